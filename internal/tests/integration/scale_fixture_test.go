package integration_test

import (
	"context"
	"slices"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// combShape is a chain with a leaf at every level. The deepest leaf is claimed first.
func combShape() storetest.TreeShape {
	return storetest.TreeShape{Name: "comb", Build: func(size int, options ...tree.Option) *tree.Node {
		node := tree.New(storetest.Task{})
		for range size - 1 {
			node = tree.New(storetest.Task{}, options...).Add(node, tree.New(storetest.Task{}))
		}
		return node
	}}
}

// fanShape is a root with size leaves.
func fanShape() storetest.TreeShape {
	return storetest.TreeShape{Name: "fan", Build: func(size int, options ...tree.Option) *tree.Node {
		return tree.New(storetest.Task{}, options...).Add(storetest.Tasks(size)...)
	}}
}

// scaleTree is the only tree in a database.
type scaleTree struct {
	*storetest.Fixture
	shape storetest.TreeShape
	size  int
	jobs  []tree.ID // in preorder
}

// newScaleTree checks the invariants and then removes all jobs.
func newScaleTree(k *storetest.Fixture, shape storetest.TreeShape, size int) *scaleTree {
	testcheck.AssertInvariants(k.T, k.Store)
	k.Exec(`TRUNCATE coppice.jobs, coppice.dead_jobs, coppice.history, coppice.results, coppice.job_errors`)
	return &scaleTree{Fixture: k, shape: shape, size: size}
}

func (f *scaleTree) root() tree.ID { return f.jobs[0] }

func (f *scaleTree) live(options ...tree.Option) {
	f.jobs = f.MustInsert(f.shape.Build(f.size, options...))
}

// deadLetters moves the tree to the dead-letter queue, children first, without the code under test.
func (f *scaleTree) deadLetters(options ...tree.Option) {
	f.live(options...)
	f.Exec(`WITH moved AS (DELETE FROM coppice.jobs RETURNING *)
		INSERT INTO coppice.dead_jobs (id, root_id, parent_id, round, dead, on_dead, queue, kind, args, state, reason, error, failed_at)
		SELECT id, root_id, parent_id, round, pending, on_dead, queue, kind, args, 'dead', 'fatal', 'no such file',
			now() - interval '1 day' - (id - root_id) * interval '1 microsecond' FROM moved`)
}

// orphans leaves the tree as if every leaf had died and every finalizer had completed without them.
func (f *scaleTree) orphans() {
	f.deadLetters(tree.OnDead(tree.Proceed))
	f.Exec(`WITH moved AS (DELETE FROM coppice.dead_jobs WHERE round > 0 RETURNING *)
		INSERT INTO coppice.history (id, root_id, parent_id, round, completed, dead, on_dead, queue, kind, args, state, result)
		SELECT id, root_id, parent_id, round, completed_children, dead - completed_children, on_dead, queue, kind, args, 'completed', '1'
		FROM moved, LATERAL (SELECT (id < (SELECT max(id) FROM moved))::integer AS completed_children) c`)
}

// stalled kills every leaf, while the finalizers wait for them.
func (f *scaleTree) stalled() {
	f.live()
	w := f.Worker()
	for f.runBatch(f.Store, w, 1_000, storetest.Dead) > 0 {
	}
}

// runBatch claims and settles up to n jobs, and returns their number.
func (f *scaleTree) runBatch(s *store.Store, w tree.WorkerID, n int, end func(*claim.Claim) settle.Outcome) int {
	got, err := storetest.Claim(f.T.Context(), s, storetest.ClaimRequest(w, tree.DefaultQueue, n))
	require.NoError(f.T, err)
	outcomes := make([]settle.Outcome, len(got.Jobs))
	for i := range got.Jobs {
		outcomes[i] = end(&got.Jobs[i])
	}
	_, err = settle.Settle(f.T.Context(), pgdb.Of(s), w, outcomes)
	require.NoError(f.T, err)
	return len(outcomes)
}

// deadIDs lists as many dead letters as one call may name, or with leaves only those without children.
func (f *scaleTree) deadIDs(leaves bool) []tree.ID {
	ids, err := f.QueryIDs(`SELECT id FROM coppice.dead_jobs WHERE round = 0 OR NOT $1 ORDER BY id LIMIT $2`, leaves, deadletter.MaxRestoreEntries)
	require.NoError(f.T, err)
	return ids
}

// treeOperation is something that a user can do to a whole tree. prepare sets the tree up and returns the operation.
type treeOperation struct {
	name    string
	prepare func(f *scaleTree) storetest.ScaleRun
}

func treeChanges() []treeOperation {
	return slices.Concat(liveTreeOperations(), terminatingOperations(), deadTreeOperations())
}

func liveTreeOperations() []treeOperation {
	return []treeOperation{
		{"insert", func(f *scaleTree) storetest.ScaleRun {
			root := f.shape.Build(f.size)
			return func(ctx context.Context, s *store.Store) error {
				plan, err := tree.NewPlan(root)
				require.NoError(f.T, err)
				return storetest.ErrorOf(s.Insert(ctx, plan))
			}
		}},
		{"run", func(f *scaleTree) storetest.ScaleRun {
			f.live()
			w := f.Worker()
			return func(_ context.Context, s *store.Store) error {
				for f.runBatch(s, w, 1_000, storetest.Completed) > 0 {
				}
				f.RequireState(tree.Completed, f.root())
				return nil
			}
		}},
		{"hold", func(f *scaleTree) storetest.ScaleRun {
			f.live()
			return func(ctx context.Context, s *store.Store) error {
				return storetest.ErrorOf(s.Hold(ctx, f.root(), store.ScopeBranch, storetest.Actor()))
			}
		}},
		{"release", func(f *scaleTree) storetest.ScaleRun {
			f.live()
			f.Exec(`UPDATE coppice.jobs SET held = true, hold_below = true`)
			return func(ctx context.Context, s *store.Store) error {
				return storetest.ErrorOf(s.Release(ctx, f.root(), store.ScopeTree, storetest.Actor()))
			}
		}},
		{"priority", func(f *scaleTree) storetest.ScaleRun {
			f.live()
			return func(ctx context.Context, s *store.Store) error {
				return storetest.ErrorOf(s.SetPriority(ctx, f.root(), store.ScopeBranch, 1, storetest.Actor()))
			}
		}},
		{"run-now", func(f *scaleTree) storetest.ScaleRun {
			f.live()
			f.Exec(`UPDATE coppice.jobs SET run_at = now() + interval '1 day', state = CASE state WHEN 'ready' THEN 'scheduled' ELSE state END`)
			return func(ctx context.Context, s *store.Store) error {
				return storetest.ErrorOf(s.RunNow(ctx, f.root(), store.ScopeTree, storetest.Actor()))
			}
		}},
	}
}

func terminatingOperations() []treeOperation {
	terminates := func(f *scaleTree, run storetest.ScaleRun) storetest.ScaleRun {
		return func(ctx context.Context, s *store.Store) error {
			require.NoError(f.T, run(ctx, s))
			require.Zero(f.T, f.QueryInt(`SELECT count(*) FROM coppice.jobs`), "live jobs")
			return nil
		}
	}
	cancel := func(scope store.Scope) func(*scaleTree) storetest.ScaleRun {
		return func(f *scaleTree) storetest.ScaleRun {
			f.live()
			return terminates(f, func(ctx context.Context, s *store.Store) error {
				return storetest.ErrorOf(s.Cancel(ctx, f.root(), scope, storetest.Actor()))
			})
		}
	}
	return []treeOperation{
		{"cancel-tree", cancel(store.ScopeTree)},
		{"cancel-branch", cancel(store.ScopeBranch)},
		{"dead-letter", func(f *scaleTree) storetest.ScaleRun {
			f.live()
			return terminates(f, func(ctx context.Context, s *store.Store) error {
				return storetest.ErrorOf(s.DeadLetter(ctx, f.root(), store.ScopeTree, storetest.Actor(), nil))
			})
		}},
		{"fail-fast", func(f *scaleTree) storetest.ScaleRun {
			f.live(tree.OnDead(tree.Fail))
			f.runBatch(f.Store, f.Worker(), 1, storetest.Dead)
			return terminates(f, func(ctx context.Context, s *store.Store) error {
				return storetest.ErrorOf(control.Cascade(ctx, pgdb.Of(s), f.root()))
			})
		}},
		{"deadline", func(f *scaleTree) storetest.ScaleRun {
			f.live()
			f.Exec(`UPDATE coppice.jobs SET deadline_at = now() WHERE id = root_id`)
			return terminates(f, func(ctx context.Context, s *store.Store) error {
				require.NoError(f.T, storetest.ErrorOf(control.TerminateOverdue(ctx, pgdb.Of(s), 1_000)))
				return storetest.ErrorOf(control.Cascade(ctx, pgdb.Of(s), f.root()))
			})
		}},
	}
}

func (f *scaleTree) restoring(ids []tree.ID, o deadletter.RestoreOptions) storetest.ScaleRun {
	return func(ctx context.Context, s *store.Store) error {
		got, err := deadletter.Restore(ctx, pgdb.Of(s), ids, o, storetest.Actor())
		require.NoError(f.T, err)
		require.Empty(f.T, got.Refused)
		return nil
	}
}

func planning(ids []tree.ID, o deadletter.RestoreOptions) storetest.ScaleRun {
	return func(ctx context.Context, s *store.Store) error {
		return storetest.ErrorOf(deadletter.PlanRestore(ctx, pgdb.Of(s), ids, o))
	}
}

func deadTreeOperations() []treeOperation {
	return []treeOperation{
		{"restore", func(f *scaleTree) storetest.ScaleRun {
			f.deadLetters()
			return f.restoring(f.jobs[:1], deadletter.RestoreOptions{})
		}},
		{"restore-only-leaf", func(f *scaleTree) storetest.ScaleRun {
			f.deadLetters()
			return f.restoring(f.deadIDs(true)[:1], deadletter.RestoreOptions{Only: true})
		}},
		{"restore-reopen", func(f *scaleTree) storetest.ScaleRun {
			f.orphans()
			return f.restoring(f.deadIDs(true)[:1], deadletter.RestoreOptions{Reopen: true})
		}},
		{"restore-detach", func(f *scaleTree) storetest.ScaleRun {
			f.deadLetters()
			f.Exec(`DELETE FROM coppice.dead_jobs WHERE id = root_id`)
			return f.restoring(f.deadIDs(true), deadletter.RestoreOptions{Detach: true})
		}},
		{"plan", func(f *scaleTree) storetest.ScaleRun {
			f.deadLetters()
			return planning(f.deadIDs(false), deadletter.RestoreOptions{})
		}},
		{"delete", func(f *scaleTree) storetest.ScaleRun {
			f.deadLetters()
			return func(ctx context.Context, s *store.Store) error {
				for ids := range slices.Chunk(f.jobs, deadletter.MaxDeleteEntries) {
					require.NoError(f.T, storetest.ErrorOf(deadletter.DeleteDead(ctx, pgdb.Of(s), ids, storetest.Actor())))
				}
				return nil
			}
		}},
		{"purge", func(f *scaleTree) storetest.ScaleRun {
			f.deadLetters()
			f.Exec(`INSERT INTO coppice.queues (name, dead_retention) VALUES ('default', '1 hour')
				ON CONFLICT (name) DO UPDATE SET dead_retention = excluded.dead_retention`)
			return func(ctx context.Context, s *store.Store) error {
				for left := len(f.jobs); left > 0; {
					got, err := deadletter.PurgeDead(ctx, pgdb.Of(s), tree.DefaultQueue, deadletter.PurgeLimit)
					require.NoError(f.T, err)
					require.Positive(f.T, got.Entries)
					left -= got.Entries
				}
				return nil
			}
		}},
	}
}

// restoreVariants are restores whose entries share their ancestors.
func restoreVariants() []treeOperation {
	return []treeOperation{
		{"restore-only-all", func(f *scaleTree) storetest.ScaleRun {
			f.deadLetters()
			return f.restoring(f.deadIDs(false)[1:], deadletter.RestoreOptions{Only: true})
		}},
		{"restore-beside-closing", func(f *scaleTree) storetest.ScaleRun {
			f.stalled()
			f.Exec(`UPDATE coppice.jobs SET closing = 'cancelled' WHERE id = (SELECT max(id) FROM coppice.jobs)`)
			ids := f.deadIDs(true)
			return func(ctx context.Context, s *store.Store) error {
				return storetest.ErrorOf(deadletter.Restore(ctx, pgdb.Of(s), ids, deadletter.RestoreOptions{}, storetest.Actor()))
			}
		}},
		{"restore-reopen-all", func(f *scaleTree) storetest.ScaleRun {
			f.orphans()
			return f.restoring(f.deadIDs(true), deadletter.RestoreOptions{Reopen: true, Only: true})
		}},
		{"plan-reopen", func(f *scaleTree) storetest.ScaleRun {
			f.orphans()
			return planning(f.deadIDs(true), deadletter.RestoreOptions{Reopen: true, Only: true})
		}},
	}
}

// treeReads can share one tree.
func treeReads() []treeOperation {
	read := func(name string, do func(context.Context, *store.Store, tree.ID) error) treeOperation {
		return treeOperation{name, func(f *scaleTree) storetest.ScaleRun {
			if f.jobs == nil {
				f.stalled()
			}
			return func(ctx context.Context, s *store.Store) error { return do(ctx, s, f.root()) }
		}}
	}
	return []treeOperation{
		read("explain", func(ctx context.Context, s *store.Store, root tree.ID) error {
			if _, err := s.Explain(ctx, root); err != nil {
				return err
			}
			return storetest.ErrorOf(s.ExplainTree(ctx, root, 10))
		}),
		read("show", func(ctx context.Context, s *store.Store, root tree.ID) error {
			if _, _, err := s.Children(ctx, root, root, 0, store.DefaultPage); err != nil {
				return err
			}
			return storetest.ErrorOf(s.TreeCounts(ctx, root))
		}),
		read("list", func(ctx context.Context, s *store.Store, _ tree.ID) error {
			_, _, err := s.Trees(ctx, store.TreeFilter{StalledOnly: true})
			return err
		}),
		read("check", func(ctx context.Context, s *store.Store, _ tree.ID) error {
			return storetest.ErrorOf(s.Check(ctx, store.CheckOptions{}))
		}),
	}
}

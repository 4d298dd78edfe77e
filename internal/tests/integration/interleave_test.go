package integration_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// sampleTree is a tree in which every operation has something to change:
//
//	0 root (wait)
//	├─ 1 finalizer (fail)   2 a runs   3 b runs   4 c ready   5 d scheduled, keyed
//	├─ 6 finalizer (wait)   7 e runs   8 f ready and held
//	├─ 9 g runs
//	└─ 10 finalizer (fail, tolerates half), open   11 h runs
type sampleTree struct {
	*storetest.Fixture
	ids    []tree.ID
	worker tree.WorkerID
	claims map[tree.ID]*claim.Claim
}

func newSampleTree(k *storetest.Fixture) *sampleTree {
	k.T.Helper()
	// TRUNCATE would recreate the files of every table and index, which takes longer than running a pair.
	k.Exec(`DELETE FROM coppice.jobs; DELETE FROM coppice.dead_jobs; DELETE FROM coppice.history; DELETE FROM coppice.results;
		DELETE FROM coppice.job_errors; DELETE FROM coppice.workers; DELETE FROM coppice.queues; DELETE FROM coppice.audit`)
	k.Exec(`SELECT setval('coppice.job_ids', 1, false), setval('coppice.worker_ids', 1, false)`) // RESTART would recreate files too
	running := func() *tree.Node { return tree.New(storetest.Task{}, tree.Priority(-1)) }
	g := &sampleTree{Fixture: k, worker: k.Worker(), claims: map[tree.ID]*claim.Claim{}}
	g.ids = k.MustInsert(storetest.Tree(
		tree.New(storetest.Task{}, tree.OnDead(tree.Fail)).Add(running(), running(), storetest.Tree(), tree.New(storetest.Task{}, tree.Delay(time.Hour), tree.Dedup("k"))),
		storetest.Tree(running(), storetest.Tree()),
		running(),
		tree.New(storetest.Task{}, tree.Open(time.Hour), tree.OnDead(tree.Fail), tree.TolerateRatio(0.5)).Add(running()),
	))
	for _, c := range k.MustClaim(g.worker, tree.DefaultQueue, 5) {
		g.claims[c.ID] = &c
	}
	require.Len(k.T, g.claims, 5)
	_, err := k.Hold(k.T.Context(), g.ids[8], store.ScopeJob, storetest.Actor())
	require.NoError(k.T, err)
	return g
}

// An operation changes the sample tree through the given store. It may fail if another operation came first.
type operation func(ctx context.Context, g *sampleTree, s *store.Store) error

func (g *sampleTree) settle(ctx context.Context, s *store.Store, id tree.ID, f func(*claim.Claim) settle.Outcome) error {
	got, err := settle.Settle(ctx, pgdb.Of(s), g.worker, []settle.Outcome{f(g.claims[id])})
	if err != nil {
		return err
	}
	for _, root := range got.Closing {
		if _, err := control.Cascade(ctx, pgdb.Of(s), root); err != nil {
			return err
		}
	}
	return nil
}

func operations() map[string]operation {
	settleOne := func(n int, f func(*claim.Claim) settle.Outcome) operation {
		return func(ctx context.Context, g *sampleTree, s *store.Store) error { return g.settle(ctx, s, g.ids[n], f) }
	}
	return map[string]operation{
		"settle complete": settleOne(2, storetest.Completed),
		"settle located": func(ctx context.Context, g *sampleTree, s *store.Store) error {
			return g.settle(ctx, storetest.SettlingByLocation(s), g.ids[2], storetest.Completed)
		},
		"settle dead": settleOne(7, storetest.Dead),
		"fail fast":   settleOne(3, storetest.Dead),
		"stop":        settleOne(9, func(c *claim.Claim) settle.Outcome { return storetest.Outcome(c, settle.Stopped) }),
		"snooze": settleOne(2, func(c *claim.Claim) settle.Outcome {
			e := storetest.Outcome(c, settle.Snoozed)
			e.Delay = time.Hour
			return e
		}),
		"fan out": func(ctx context.Context, g *sampleTree, s *store.Store) error {
			plan, err := tree.NewFanOut(storetest.Tree(), storetest.Tree(storetest.Tree()))
			if err == nil {
				_, err = enqueue.FanOut(ctx, pgdb.Of(s), g.worker, g.claims[g.ids[9]].Fence, plan)
			}
			return err
		},
		"settle last": settleOne(11, storetest.Completed),
		"die last":    settleOne(11, storetest.Dead),
		"add children": func(ctx context.Context, g *sampleTree, s *store.Store) error {
			plan, err := tree.NewFanOut(storetest.Tree(), storetest.Tree(storetest.Tree()))
			if err == nil {
				_, err = enqueue.AddChildren(ctx, pgdb.Of(s), g.ids[10], plan)
			}
			return err
		},
		"add keyed children": func(ctx context.Context, g *sampleTree, s *store.Store) error {
			plan, err := tree.NewFanOut(tree.New(storetest.Task{}, tree.Key("k")))
			if err == nil {
				_, err = enqueue.AddChildren(ctx, pgdb.Of(s), g.ids[10], plan)
			}
			return err
		},
		"seal": func(ctx context.Context, g *sampleTree, s *store.Store) error {
			_, err := enqueue.Seal(ctx, pgdb.Of(s), g.ids[10])
			return err
		},
		"seal timeout": func(ctx context.Context, g *sampleTree, s *store.Store) error {
			_, err := s.Pool().Exec(ctx, `UPDATE coppice.jobs SET seal_by = now() - interval '1 second' WHERE NOT sealed AND closing IS NULL`)
			if err == nil {
				_, err = control.TerminateOverdue(ctx, pgdb.Of(s), 10)
			}
			return err
		},
		"cancel branch": func(ctx context.Context, g *sampleTree, s *store.Store) error {
			_, err := s.Cancel(ctx, g.ids[1], store.ScopeBranch, storetest.Actor())
			return err
		},
		"cancel tree": func(ctx context.Context, g *sampleTree, s *store.Store) error {
			_, err := s.Cancel(ctx, g.ids[0], store.ScopeTree, storetest.Actor())
			return err
		},
		"hold": func(ctx context.Context, g *sampleTree, s *store.Store) error {
			_, err := s.Hold(ctx, g.ids[0], store.ScopeTree, storetest.Actor())
			return err
		},
		"release": func(ctx context.Context, g *sampleTree, s *store.Store) error {
			_, err := s.Release(ctx, g.ids[0], store.ScopeTree, storetest.Actor())
			return err
		},
		"replace": func(ctx context.Context, _ *sampleTree, s *store.Store) error {
			plan, err := tree.NewPlan(storetest.Replacing("new", tree.Priority(3)))
			if err == nil {
				_, err = s.Insert(ctx, plan)
			}
			return err
		},
		"run now": func(ctx context.Context, g *sampleTree, s *store.Store) error {
			_, err := s.RunNow(ctx, g.ids[0], store.ScopeTree, storetest.Actor())
			return err
		},
		"priority": func(ctx context.Context, g *sampleTree, s *store.Store) error {
			_, err := s.SetPriority(ctx, g.ids[0], store.ScopeTree, 7, storetest.Actor())
			return err
		},
		"rescue": func(ctx context.Context, g *sampleTree, s *store.Store) error {
			_, err := s.Pool().Exec(ctx, `UPDATE coppice.workers SET expires_at = now() - interval '1 second'`)
			if err == nil {
				_, err = lease.Rescue(ctx, pgdb.Of(s), 10)
			}
			return err
		},
	}
}

// finalState finishes what is overdue or terminating and describes every job. It omits columns that are irrelevant once a job has
// ended.
func (g *sampleTree) finalState() string {
	g.T.Helper()
	ctx := g.T.Context()
	_, err := control.TerminateOverdue(ctx, pgdb.Of(g), 10) // a pass skips rows that stay locked for two seconds
	require.NoError(g.T, err)
	roots, _, err := control.TerminatingTrees(ctx, pgdb.Of(g), 0, 10)
	require.NoError(g.T, err)
	for _, root := range roots {
		_, err := control.Cascade(ctx, pgdb.Of(g), root)
		require.NoError(g.T, err)
	}
	report, err := g.Check(ctx, store.CheckOptions{History: true})
	require.NoError(g.T, err)
	require.True(g.T, report.OK(), report.String())
	const counters = `format('%s %s/%s/%s/%s round %s', state, pending, completed, dead, cancelled, round)`
	rows, err := g.DB.Pool.Query(ctx, `
		SELECT id, `+counters+` || format(' held %s %s, closing %s, priority %s, attempt %s, due %s', held, hold_below, closing, priority, attempt, run_at > now()) FROM coppice.jobs
		UNION ALL SELECT id, `+counters+` || ' ' || reason FROM coppice.dead_jobs
		UNION ALL SELECT id, `+counters+` FROM coppice.history ORDER BY 1`)
	require.NoError(g.T, err)
	n := 0
	lines, err := pgx.CollectRows(rows, func(row pgx.CollectableRow) (line string, err error) {
		var id int64
		err = row.Scan(&id, &line)
		n++ // not the id, since a retried insert draws new ones
		return fmt.Sprintf("%d: %s", n-1, line), err
	})
	require.NoError(g.T, err)
	return strings.Join(lines, "\n")
}

// Each operation is paused mid-transaction, after its first, second and third change, while another one runs. The result must equal
// that of one of the two serial orders. Each run tries all pairs of the twelve main operations, the pairs that once found a bug, and
// a seeded sample of the rest; make soak tries all.
func TestEveryPairOfOperationsIsSerializable(t *testing.T) {
	testspeed.Long(t)
	t.Parallel()
	all := operations()
	var known sync.Map // the final state of each serial order, which is the same on every database
	seed := storetest.SeedOf(t)
	main := []string{
		"settle complete", "settle dead", "fan out", "seal", "add children", "cancel tree", "fail fast", "hold", "release", "snooze", "replace", "run now",
	}
	require.Subset(t, slices.Collect(maps.Keys(all)), main)
	for n := range storetest.Databases {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			t.Parallel()
			k := storetest.New(t)
			k.Interruptible()
			a, b := k.Session("first"), k.Session("second")
			// A separate connection holds and releases the advisory lock.
			gate, err := pgx.Connect(t.Context(), k.DB.URL)
			require.NoError(t, err)
			defer func() { _ = gate.Close(context.Background()) }()
			for _, pair := range storetest.PairsOn(n, all, all) {
				first, second := pair[0], pair[1]
				always := first == "cancel branch" || first != second && slices.Contains(main, first) && slices.Contains(main, second)
				if !always && !storetest.Sampled(23, seed, min(first, second), max(first, second)) {
					continue
				}
				var serial []string
				for _, pair := range [][2]string{{first, second}, {second, first}} {
					state, ok := known.Load(pair)
					if !ok {
						state = runSerially(k, all[pair[0]], all[pair[1]])
						known.Store(pair, state)
					}
					serial = append(serial, state.(string))
				}
				for at := 1; at <= 3; at++ {
					if !interleave(k, gate, at, func(g *sampleTree) (x, y func() error) {
						return func() error { return all[first](t.Context(), g, a) }, func() error { return all[second](t.Context(), g, b) }
					}, func(state string) {
						require.Contains(t, serial, state, "%s, stopped after change %d, and %s", first, at, second)
					}) {
						break // it makes no more changes
					}
				}
			}
		})
	}
}

// runSerially runs two operations, one after the other.
func runSerially(k *storetest.Fixture, x, y operation) string {
	k.T.Helper()
	g := newSampleTree(k)
	for _, m := range []operation{x, y} {
		if err := m(k.T.Context(), g, k.Store); !storetest.IsNilOrLostRace(err) {
			require.NoError(k.T, err)
		}
	}
	return g.finalState()
}

// interleave pauses x after its change number at, starts y, and resumes x once y has finished or is blocked. It returns false if x
// finished before that change.
func interleave(k *storetest.Fixture, gate *pgx.Conn, at int, bind func(*sampleTree) (x, y func() error), check func(string)) bool {
	k.T.Helper()
	ctx := k.T.Context()
	g := newSampleTree(k)
	k.InterruptAt(at)
	_, err := gate.Exec(ctx, `SELECT pg_advisory_lock(42)`)
	require.NoError(k.T, err)
	x, y := bind(g)
	xDone, yDone := make(chan error, 1), make(chan error, 1)
	go func() { xDone <- storetest.RetryOnLockTimeout(x) }()
	ended, err := k.WaitDoneOr(xDone, func() bool { return k.IsBlocked("first", "advisory") })
	if !ended {
		go func() { yDone <- storetest.RetryOnLockTimeout(y) }()
		var yEnded bool
		var yErr error
		if yEnded, yErr = k.WaitDoneOr(yDone, func() bool { return k.IsBlocked("second", "") }); yEnded {
			yDone <- yErr
		}
	}
	_, unlocked := gate.Exec(ctx, `SELECT pg_advisory_unlock(42)`)
	require.NoError(k.T, unlocked)
	if ended {
		require.True(k.T, storetest.IsNilOrLostRace(err), "%v", err)
		return false
	}
	for _, done := range []chan error{xDone, yDone} {
		err := <-done
		require.True(k.T, storetest.IsNilOrLostRace(err), "%v", err)
	}
	check(g.finalState())
	return true
}

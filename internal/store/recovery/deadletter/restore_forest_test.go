package deadletter_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// forest has every kind of dead letter below every kind of parent. Each job is identified by its queue:
//
//	root (wait), waits
//	├─ runs (proceed), running            runs.dead †   runs.done ✓
//	├─ waits (wait), waiting              waits.dead †  waits.live, running
//	├─ ready (proceed), ready             ready.dead †
//	├─ open, not sealed                   open.dead †   open.live, running
//	├─ fails (fail), waiting              fails.live, fails.more, both running
//	├─ dead (wait) †                      dead.dead †   dead.live, running
//	├─ alone (wait) †                     alone.live, running
//	├─ past (proceed) ✓                   past.dead †   past.more †   past.done ✓
//	├─ leaf, running
//	old (proceed) ✓                       old.dead (proceed) †  old.dead.dead †
//	stump (wait) †                        stump.dead †  stump.mid (wait) †  stump.mid.dead †
type forest struct {
	*storetest.Fixture
	id     map[string]tree.ID
	claims map[string]*claim.Claim
	worker tree.WorkerID
}

// forestTables lists the tables that reset restores.
func forestTables() []string {
	return []string{"jobs", "dead_jobs", "history", "results", "job_errors", "workers", "queues", "audit"}
}

func newForest(k *storetest.Fixture) *forest {
	k.T.Helper()
	d := &forest{Fixture: k, id: map[string]tree.ID{}, claims: map[string]*claim.Claim{}, worker: k.Worker()}
	n := func(name string, options ...tree.Option) *tree.Node {
		return tree.New(storetest.Task{}, append(options, tree.Queue(name))...)
	}
	proceeds, fails := tree.OnDead(tree.Proceed), tree.OnDead(tree.Fail)
	ids := k.MustInsert(
		n("root").Add(
			n("runs", proceeds).Add(n("runs.dead", tree.Key("a")), n("runs.done", tree.Key("b"))),
			n("waits").Add(n("waits.dead"), n("waits.live")),
			n("ready", proceeds).Add(n("ready.dead")),
			n("open", tree.Open(time.Hour)).Add(n("open.dead"), n("open.live")),
			n("fails", fails).Add(n("fails.live"), n("fails.more")),
			n("dead").Add(n("dead.dead", tree.Dedup("d")), n("dead.live")),
			n("alone").Add(n("alone.live")),
			n("past", proceeds).Add(n("past.dead"), n("past.more"), n("past.done")),
			n("leaf"),
		),
		n("old", proceeds).Add(n("old.dead", proceeds).Add(n("old.dead.dead"))),
		n("stump").Add(n("stump.dead"), n("stump.mid").Add(n("stump.mid.dead"))),
	)
	for _, id := range ids {
		d.id[k.MustJob(id).Queue] = id
	}
	end := func(f func(*claim.Claim) settle.Outcome, names ...string) {
		for _, name := range names {
			c := k.MustClaim(d.worker, name, 1)
			require.Len(k.T, c, 1, name)
			k.MustSettle(d.worker, f(&c[0]))
		}
	}
	end(storetest.Completed, "runs.done", "past.done")
	end(storetest.Dead, "runs.dead", "waits.dead", "ready.dead", "open.dead", "dead.dead", "past.dead", "past.more",
		"old.dead.dead", "old.dead", "stump.dead", "stump.mid.dead")
	end(storetest.Completed, "past", "old")
	for _, name := range []string{"runs", "waits.live", "open.live", "fails.live", "fails.more", "dead.live", "alone.live", "leaf"} {
		c := k.MustClaim(d.worker, name, 1)
		require.Len(k.T, c, 1, name)
		d.claims[name] = &c[0]
	}
	d.moveToDead("dead", "alone", "stump.mid", "stump")
	k.Exec(`UPDATE coppice.dead_jobs SET failed_at = now() - interval '1 day'`)
	k.Exec(`UPDATE coppice.dead_jobs SET dropped_key = 'taken' WHERE queue IN ('waits.dead', 'past.dead', 'stump.mid')`)
	k.MustInsert(n("newer", tree.Dedup("taken")))
	k.Exec(`UPDATE coppice.jobs SET held = true, hold_below = true WHERE queue IN ('open', 'open.live')`)
	k.Exec(`INSERT INTO coppice.queues (name, dead_retention) SELECT queue, interval '1 hour' FROM coppice.dead_jobs
		ON CONFLICT (name) DO UPDATE SET dead_retention = excluded.dead_retention`)
	k.Exec(`CREATE SCHEMA kept`)
	for _, table := range forestTables() {
		k.Exec(`CREATE TABLE kept.` + table + ` AS SELECT * FROM coppice.` + table)
	}
	d.reset()
	return d
}

// moveToDead moves waiting finalizers to the dead-letter queue, whatever the state of their children.
func (d *forest) moveToDead(names ...string) {
	for _, name := range names {
		d.Exec(`WITH gone AS (DELETE FROM coppice.jobs WHERE id = $1 RETURNING *), moved AS (
				INSERT INTO coppice.dead_jobs (id, root_id, parent_id, claim_seq, pending, completed, dead, round, queue, kind,
				on_dead, state, reason, args)
				SELECT id, root_id, parent_id, claim_seq, pending, completed, dead, round, queue, kind, on_dead, 'dead', 'fatal', args
				FROM gone)
			UPDATE coppice.jobs p SET pending = p.pending - 1, dead = p.dead + 1, stalled_at = now() FROM gone g
			WHERE p.id = g.parent_id`, int64(d.id[name]))
	}
}

// reset restores the forest's initial state.
func (d *forest) reset() {
	var b strings.Builder
	for _, table := range forestTables() {
		fmt.Fprintf(&b, "DELETE FROM coppice.%[1]s; INSERT INTO coppice.%[1]s OVERRIDING SYSTEM VALUE SELECT * FROM kept.%[1]s;", table)
	}
	d.Exec(b.String())
}

// An operation changes the forest through a store.
type operation func(ctx context.Context, d *forest, s *store.Store) error

func restores() map[string]operation {
	restore := func(o deadletter.RestoreOptions, names ...string) operation {
		return func(ctx context.Context, d *forest, s *store.Store) error {
			var ids []tree.ID
			for _, name := range names {
				ids = append(ids, d.id[name])
			}
			_, err := deadletter.Restore(ctx, pgdb.Of(s), ids, o, storetest.Actor())
			return err
		}
	}
	only := deadletter.RestoreOptions{Only: true}
	return map[string]operation{
		"restore":              restore(deadletter.RestoreOptions{}, "waits.dead"),
		"restore only runs":    restore(only, "runs.dead"),
		"restore only waits":   restore(only, "waits.dead"),
		"restore only ready":   restore(only, "ready.dead"),
		"restore only open":    restore(only, "open.dead"),
		"restore only dead":    restore(only, "dead.dead"),
		"restore only alone":   restore(only, "alone"),
		"restore only two":     restore(only, "alone", "waits.dead"),
		"restore stump":        restore(deadletter.RestoreOptions{}, "stump.mid.dead"),
		"restore only stump":   restore(only, "stump.mid.dead"),
		"reopen past":          restore(deadletter.RestoreOptions{Reopen: true}, "past.dead"),
		"reopen only past":     restore(deadletter.RestoreOptions{Reopen: true, Only: true}, "past.dead"),
		"reopen only past too": restore(deadletter.RestoreOptions{Reopen: true, Only: true}, "past.more"),
		"detach past":          restore(deadletter.RestoreOptions{Detach: true}, "past.dead"),
		"detach only past":     restore(deadletter.RestoreOptions{Detach: true, Only: true}, "past.dead", "past.more"),
		"reopen old":           restore(deadletter.RestoreOptions{Reopen: true}, "old.dead.dead"),
		"detach old":           restore(deadletter.RestoreOptions{Detach: true}, "old.dead.dead"),
		"skip":                 restore(deadletter.RestoreOptions{SkipSuperseded: true, Reopen: true}, "past.more"),
		"skip only":            restore(deadletter.RestoreOptions{SkipSuperseded: true, Only: true}, "waits.dead", "past.dead"),
		"skip stump":           restore(deadletter.RestoreOptions{SkipSuperseded: true, Only: true}, "stump.mid.dead"),
		"restore and release":  restore(deadletter.RestoreOptions{Release: true, Only: true}, "open.dead"),
		"edit and restore": func(ctx context.Context, d *forest, s *store.Store) error {
			_, err := deadletter.EditAndRestore(ctx, pgdb.Of(s), d.id["waits.dead"], deadletter.Edit{Args: json.RawMessage(`{"edited": 2}`)},
				deadletter.RestoreOptions{}, storetest.Actor())
			if errors.Is(err, deadletter.ErrNotDead) {
				err = nil
			}
			return err
		},
	}
}

// removals returns deletes and purges. Like restores, they are sent one statement at a time.
func removals() map[string]operation {
	remove := func(names ...string) operation {
		return func(ctx context.Context, d *forest, s *store.Store) error {
			var ids []tree.ID
			for _, name := range names {
				ids = append(ids, d.id[name])
			}
			_, err := deadletter.DeleteDead(ctx, pgdb.Of(s), ids, storetest.Actor())
			return err
		}
	}
	purge := func(names ...string) operation {
		return func(ctx context.Context, _ *forest, s *store.Store) error {
			for _, name := range names {
				if _, err := deadletter.PurgeDead(ctx, pgdb.Of(s), name, 10); err != nil {
					return err
				}
			}
			return nil
		}
	}
	return map[string]operation{
		"delete runs.dead":  remove("runs.dead"),
		"delete waits.dead": remove("waits.dead"),
		"delete ready.dead": remove("ready.dead"),
		"delete dead":       remove("dead.dead", "dead"),
		"delete past.dead":  remove("past.dead"),
		"delete past.more":  remove("past.more"),
		"delete old.dead":   remove("old.dead"),
		"delete old":        remove("old.dead", "old.dead.dead"),
		"delete stump":      remove("stump"),
		"delete stump.mid":  remove("stump.mid", "stump.mid.dead"),
		"purge waits.dead":  purge("waits.dead"),
		"purge past.dead":   purge("past.dead"),
		"purge old.dead":    purge("old.dead"),
		"purge stump.mid":   purge("stump.mid"),
		"purge stump":       purge("stump"),
	}
}

// rivalOperations returns everything else that can race with restores and removals.
func rivalOperations() map[string]operation {
	settle := func(name string, f func(*claim.Claim) settle.Outcome) operation {
		return func(ctx context.Context, d *forest, s *store.Store) error {
			got, err := settle.Settle(ctx, pgdb.Of(s), d.worker, []settle.Outcome{f(d.claims[name])})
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
	}
	act := func(f func(ctx context.Context, d *forest, s *store.Store) (any, error)) operation {
		return func(ctx context.Context, d *forest, s *store.Store) error {
			_, err := f(ctx, d, s)
			return err
		}
	}
	return map[string]operation{
		"complete runs":       settle("runs", storetest.Completed),
		"kill runs":           settle("runs", storetest.Dead),
		"retry runs":          settle("runs", storetest.Failed),
		"complete waits.live": settle("waits.live", storetest.Completed),
		"kill waits.live":     settle("waits.live", storetest.Dead),
		"complete dead.live":  settle("dead.live", storetest.Completed),
		"kill dead.live":      settle("dead.live", storetest.Dead),
		"complete alone.live": settle("alone.live", storetest.Completed),
		"kill alone.live":     settle("alone.live", storetest.Dead),
		"complete open.live":  settle("open.live", storetest.Completed),
		"kill leaf":           settle("leaf", storetest.Dead),
		"fail fast":           settle("fails.live", storetest.Dead),
		"claim ready": act(func(ctx context.Context, d *forest, s *store.Store) (any, error) {
			return storetest.Claim(ctx, s, storetest.ClaimRequest(d.worker, "ready", 1))
		}),
		"fan out runs": func(ctx context.Context, d *forest, s *store.Store) error {
			plan, err := tree.NewFanOut(storetest.Tree(), storetest.Tree(storetest.Tree()))
			if err == nil {
				_, err = enqueue.FanOut(ctx, pgdb.Of(s), d.worker, d.claims["runs"].Fence, plan)
			}
			return err
		},
		"add child": func(ctx context.Context, d *forest, s *store.Store) error {
			plan, err := tree.NewFanOut(storetest.Tree())
			if err == nil {
				_, err = enqueue.AddChildren(ctx, pgdb.Of(s), d.id["open"], plan)
			}
			return err
		},
		"seal": act(func(ctx context.Context, d *forest, s *store.Store) (any, error) {
			return enqueue.Seal(ctx, pgdb.Of(s), d.id["open"])
		}),
		"cancel tree": act(func(ctx context.Context, d *forest, s *store.Store) (any, error) {
			return s.Cancel(ctx, d.id["root"], store.ScopeTree, storetest.Actor())
		}),
		"cancel waits": act(func(ctx context.Context, d *forest, s *store.Store) (any, error) {
			return s.Cancel(ctx, d.id["waits"], store.ScopeBranch, storetest.Actor())
		}),
		"cancel ready": act(func(ctx context.Context, d *forest, s *store.Store) (any, error) {
			return s.Cancel(ctx, d.id["ready"], store.ScopeBranch, storetest.Actor())
		}),
		"cancel alone.live": act(func(ctx context.Context, d *forest, s *store.Store) (any, error) {
			return s.Cancel(ctx, d.id["alone.live"], store.ScopeJob, storetest.Actor())
		}),
		"dead-letter tree": act(func(ctx context.Context, d *forest, s *store.Store) (any, error) {
			return s.DeadLetter(ctx, d.id["root"], store.ScopeTree, storetest.Actor(), nil)
		}),
		"dead-letter waits": act(func(ctx context.Context, d *forest, s *store.Store) (any, error) {
			return s.DeadLetter(ctx, d.id["waits"], store.ScopeBranch, storetest.Actor(), nil)
		}),
		"dead-letter ready": act(func(ctx context.Context, d *forest, s *store.Store) (any, error) {
			return s.DeadLetter(ctx, d.id["ready"], store.ScopeBranch, storetest.Actor(), nil)
		}),
		"hold": act(func(ctx context.Context, d *forest, s *store.Store) (any, error) {
			return s.Hold(ctx, d.id["waits"], store.ScopeBranch, storetest.Actor())
		}),
		"rescue": func(ctx context.Context, _ *forest, s *store.Store) error {
			_, err := s.Pool().Exec(ctx, `UPDATE coppice.workers SET expires_at = now() - interval '1 second'`)
			if err == nil {
				_, err = lease.Rescue(ctx, pgdb.Of(s), 10)
			}
			return err
		},
		"edit": func(ctx context.Context, d *forest, s *store.Store) error {
			err := deadletter.EditDead(ctx, pgdb.Of(s), d.id["waits.dead"], deadletter.Edit{Args: json.RawMessage(`{"edited": 1}`)}, storetest.Actor())
			if errors.Is(err, deadletter.ErrNotDead) {
				err = nil
			}
			return err
		},
		"keep": act(func(ctx context.Context, d *forest, s *store.Store) (any, error) {
			return deadletter.KeepDead(ctx, pgdb.Of(s), []tree.ID{
				d.id["stump.mid.dead"], d.id["waits.dead"], d.id["past.dead"], d.id["stump"], d.id["dead"],
			}, true, storetest.Actor())
		}),
	}
}

// finalState finishes all cascades and describes every job.
func (d *forest) finalState() string {
	d.T.Helper()
	ctx := d.T.Context()
	roots, _, err := control.TerminatingTrees(ctx, pgdb.Of(d), 0, 10)
	require.NoError(d.T, err)
	for _, root := range roots {
		_, err := control.Cascade(ctx, pgdb.Of(d), root)
		require.NoError(d.T, err)
	}
	report, err := d.Check(ctx, store.CheckOptions{History: true})
	require.NoError(d.T, err)
	require.True(d.T, report.OK(), report.String())
	const counters = `format('%s %s of %s in %s: %s/%s/%s/%s/%s round %s %s, %s results', queue, state,
		(SELECT queue FROM places p WHERE p.id = j.parent_id), (SELECT queue FROM places p WHERE p.id = j.root_id),
		pending, completed, dead, cancelled, removed, round, sealed, (SELECT count(*) FROM coppice.results r WHERE r.parent_id = j.id))`
	rows, err := d.DB.Pool.Query(ctx, `WITH places AS (
			SELECT id, queue FROM coppice.jobs UNION ALL SELECT id, queue FROM coppice.dead_jobs
			UNION ALL SELECT id, queue FROM coppice.history)
		SELECT `+counters+` || format(' held %s %s, attempt %s lost %s, stalled %s, due %s, %s', held, hold_below, attempt, lost,
		stalled_at IS NOT NULL, run_at > now(), args) FROM coppice.jobs j
		UNION ALL SELECT `+counters+` || format(' %s kept %s %s', reason, kept, args) FROM coppice.dead_jobs j
		UNION ALL SELECT `+counters+` FROM coppice.history j ORDER BY 1`)
	require.NoError(d.T, err)
	lines, err := pgx.CollectRows(rows, pgx.RowTo[string])
	require.NoError(d.T, err)
	return strings.Join(lines, "\n")
}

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

	"github.com/coppicehq/coppice/internal/store/storetest"
	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// grove is one tree in which every way to move has something to move:
//
//	0 root (wait)
//	├─ 1 finalizer (fail)   2 a runs   3 b runs   4 c ready   5 d scheduled, keyed
//	├─ 6 finalizer (wait)   7 e runs   8 f ready and held
//	├─ 9 g runs
//	└─ 10 finalizer (fail, but for a half), open   11 h runs
type grove struct {
	*storetest.Fixture
	ids    []tree.ID
	worker tree.WorkerID
	claims map[tree.ID]*store.Claim
}

func newGrove(k *storetest.Fixture) *grove {
	k.T.Helper()
	// A TRUNCATE makes files anew for every table and index, which takes longer than all that a pair does.
	k.Exec(`DELETE FROM coppice.jobs; DELETE FROM coppice.dead_jobs; DELETE FROM coppice.history; DELETE FROM coppice.results;
		DELETE FROM coppice.job_errors; DELETE FROM coppice.workers; DELETE FROM coppice.queues; DELETE FROM coppice.audit`)
	k.Exec(`SELECT setval('coppice.job_ids', 1, false), setval('coppice.worker_ids', 1, false)`) // a RESTART makes them anew as well
	running := func() *tree.Node { return tree.New(storetest.Task{}, tree.Priority(-1)) }
	g := &grove{Fixture: k, worker: k.Worker(), claims: map[tree.ID]*store.Claim{}}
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

// A move is one thing that can happen to the grove, done by somebody's store. What it finds changed already it may refuse.
type move func(ctx context.Context, g *grove, s *store.Store) error

func (g *grove) ends(ctx context.Context, s *store.Store, id tree.ID, f func(*store.Claim) store.Ending) error {
	got, err := s.Settle(ctx, g.worker, []store.Ending{f(g.claims[id])})
	if err != nil {
		return err
	}
	for _, root := range got.Closing {
		if _, err := s.Sweep(ctx, root); err != nil {
			return err
		}
	}
	return nil
}

func moves() map[string]move {
	settle := func(n int, f func(*store.Claim) store.Ending) move {
		return func(ctx context.Context, g *grove, s *store.Store) error { return g.ends(ctx, s, g.ids[n], f) }
	}
	return map[string]move{
		"settle complete": settle(2, storetest.Completed),
		"settle located": func(ctx context.Context, g *grove, s *store.Store) error {
			return g.ends(ctx, storetest.SettlingByLocation(s), g.ids[2], storetest.Completed)
		},
		"settle dead": settle(7, storetest.Dead),
		"fail fast":   settle(3, storetest.Dead),
		"stop":        settle(9, func(c *store.Claim) store.Ending { return storetest.Outcome(c, store.EndStopped) }),
		"snooze": settle(2, func(c *store.Claim) store.Ending {
			e := storetest.Outcome(c, store.EndSnoozed)
			e.Delay = time.Hour
			return e
		}),
		"fan out": func(ctx context.Context, g *grove, s *store.Store) error {
			plan, err := tree.NewFanOut(storetest.Tree(), storetest.Tree(storetest.Tree()))
			if err == nil {
				_, err = s.FanOut(ctx, g.worker, g.claims[g.ids[9]].Fence, plan)
			}
			return err
		},
		"settle last": settle(11, storetest.Completed),
		"die last":    settle(11, storetest.Dead),
		"add children": func(ctx context.Context, g *grove, s *store.Store) error {
			plan, err := tree.NewFanOut(storetest.Tree(), storetest.Tree(storetest.Tree()))
			if err == nil {
				_, err = s.AddChildren(ctx, g.ids[10], plan)
			}
			return err
		},
		"add keyed children": func(ctx context.Context, g *grove, s *store.Store) error {
			plan, err := tree.NewFanOut(tree.New(storetest.Task{}, tree.Key("k")))
			if err == nil {
				_, err = s.AddChildren(ctx, g.ids[10], plan)
			}
			return err
		},
		"seal": func(ctx context.Context, g *grove, s *store.Store) error {
			_, err := s.Seal(ctx, g.ids[10])
			return err
		},
		"give up": func(ctx context.Context, g *grove, s *store.Store) error {
			_, err := s.Pool().Exec(ctx, `UPDATE coppice.jobs SET seal_by = now() - interval '1 second' WHERE NOT sealed AND closing IS NULL`)
			if err == nil {
				_, err = s.CloseOverdue(ctx, 10)
			}
			return err
		},
		"cancel branch": func(ctx context.Context, g *grove, s *store.Store) error {
			_, err := s.Cancel(ctx, g.ids[1], store.ScopeBranch, storetest.Actor())
			return err
		},
		"cancel tree": func(ctx context.Context, g *grove, s *store.Store) error {
			_, err := s.Cancel(ctx, g.ids[0], store.ScopeTree, storetest.Actor())
			return err
		},
		"hold": func(ctx context.Context, g *grove, s *store.Store) error {
			_, err := s.Hold(ctx, g.ids[0], store.ScopeTree, storetest.Actor())
			return err
		},
		"release": func(ctx context.Context, g *grove, s *store.Store) error {
			_, err := s.Release(ctx, g.ids[0], store.ScopeTree, storetest.Actor())
			return err
		},
		"replace": func(ctx context.Context, _ *grove, s *store.Store) error {
			plan, err := tree.NewPlan(storetest.Replacing("new", tree.Priority(3)))
			if err == nil {
				_, err = s.Insert(ctx, plan)
			}
			return err
		},
		"run now": func(ctx context.Context, g *grove, s *store.Store) error {
			_, err := s.RunNow(ctx, g.ids[0], store.ScopeTree, storetest.Actor())
			return err
		},
		"priority": func(ctx context.Context, g *grove, s *store.Store) error {
			_, err := s.SetPriority(ctx, g.ids[0], store.ScopeTree, 7, storetest.Actor())
			return err
		},
		"rescue": func(ctx context.Context, g *grove, s *store.Store) error {
			_, err := s.Pool().Exec(ctx, `UPDATE coppice.workers SET expires_at = now() - interval '1 second'`)
			if err == nil {
				_, err = s.Rescue(ctx, 10)
			}
			return err
		},
	}
}

// outcome closes what is overdue or closing and says what became of everything. What is left on rows that have ended, and does not
// matter there, is not told.
func (g *grove) outcome() string {
	g.T.Helper()
	ctx := g.T.Context()
	_, err := g.CloseOverdue(ctx, 10) // a pass leaves what the other move keeps locked for two seconds to the next
	require.NoError(g.T, err)
	roots, _, err := g.ClosingTrees(ctx, 0, 10)
	require.NoError(g.T, err)
	for _, root := range roots {
		_, err := g.Sweep(ctx, root)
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
		n++ // not the id: what was tried twice has drawn two
		return fmt.Sprintf("%d: %s", n-1, line), err
	})
	require.NoError(g.T, err)
	return strings.Join(lines, "\n")
}

// TestEveryPairOfMovesEndsAsOneAfterTheOther stops each move in the middle of a transaction, after its first, second and
// third change, lets another move run into it, and expects that all ends as if one had come after the other. Each run tries every pair of
// the twelve main moves in both orders, those that found a fault once, and some others by the seed; make soak tries all.
func TestEveryPairOfMovesEndsAsOneAfterTheOther(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	all := moves()
	var known sync.Map // what two moves come to, one after the other: the same on every database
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
			// The gate is held, and let go, by a connection of its own.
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
					outcome, ok := known.Load(pair)
					if !ok {
						outcome = inTurn(k, all[pair[0]], all[pair[1]])
						known.Store(pair, outcome)
					}
					serial = append(serial, outcome.(string))
				}
				for at := 1; at <= 3; at++ {
					if !interleave(k, gate, at, func(g *grove) (x, y func() error) {
						return func() error { return all[first](t.Context(), g, a) }, func() error { return all[second](t.Context(), g, b) }
					}, func(outcome string) {
						require.Contains(t, serial, outcome, "%s, stopped after change %d, and %s", first, at, second)
					}) {
						break // it makes no more changes
					}
				}
			}
		})
	}
}

// inTurn makes two moves, one after the other.
func inTurn(k *storetest.Fixture, x, y move) string {
	k.T.Helper()
	g := newGrove(k)
	for _, m := range []move{x, y} {
		if err := m(k.T.Context(), g, k.Store); !storetest.IsNilOrLostRace(err) {
			require.NoError(k.T, err)
		}
	}
	return g.outcome()
}

// interleave stops x after its change at, starts y, and lets x go on when y has ended or waits. It answers false if x came
// to its end first.
func interleave(k *storetest.Fixture, gate *pgx.Conn, at int, of func(*grove) (x, y func() error), check func(string)) bool {
	k.T.Helper()
	ctx := k.T.Context()
	g := newGrove(k)
	k.InterruptAt(at)
	_, err := gate.Exec(ctx, `SELECT pg_advisory_lock(42)`)
	require.NoError(k.T, err)
	x, y := of(g)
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
	check(g.outcome())
	return true
}

//go:build unix

package chaos_test

import (
	"errors"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/attempt"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// storeCall calls the store, with the same arguments each time.
type storeCall func(*store.Store) error

// operation is a store call that gets a fault at each of its statements.
type operation struct {
	name    string
	prepare func(*fixture) storeCall // makes the rows that it needs
	parts   bool                     // it writes in several transactions, between which the invariants must hold
	adds    bool                     // every call adds a row, so one that has committed is not repeated
	long    bool                     // only the long form has it
}

func operations() []operation {
	by := store.By{Actor: "test"}
	restore := func(o deadletter.RestoreOptions, dead func(*fixture) []tree.ID) func(*fixture) storeCall {
		return func(s *fixture) storeCall {
			ids := dead(s)[:1]
			return func(st *store.Store) error {
				return errorOf(deadletter.Restore(s.t.Context(), pgdb.Of(st), ids, o, by))
			}
		}
	}
	return []operation{
		{name: "settle", prepare: func(s *fixture) storeCall {
			w, claims := s.running(flatTree(1), flatTree(3, tree.Limit("l")), tree.New(leaf{}))
			ends := outcomes(claims, settle.Completed, settle.Dead, settle.Retry, settle.Cancelled, settle.Completed)
			return func(st *store.Store) error { return errorOf(settle.Settle(s.t.Context(), pgdb.Of(st), w, ends)) }
		}},
		{name: "settle outside trees", prepare: func(s *fixture) storeCall {
			w, claims := s.running(leaves(2)...)
			ends := outcomes(claims, settle.Completed, settle.Completed)
			return func(st *store.Store) error { return errorOf(settle.Settle(s.t.Context(), pgdb.Of(st), w, ends)) }
		}},
		{name: "settle in a cancelled tree", parts: true, long: true, prepare: func(s *fixture) storeCall {
			w, claims := s.running(flatTree(2))
			require.NoError(s.t, errorOf(s.Cancel(s.t.Context(), claims[0].ID, store.ScopeTree, by)))
			ends := outcomes(claims, settle.Completed, settle.Retry)
			return func(st *store.Store) error { return errorOf(settle.Settle(s.t.Context(), pgdb.Of(st), w, ends)) }
		}},
		{name: "fan-out", prepare: fanOutTo(flatTree(1), tree.New(leaf{}, tree.Key("k")))},
		{name: "fan-out that starts over without a duplicate", long: true, prepare: func(s *fixture) storeCall {
			s.running(tree.New(leaf{}, tree.Dedup("d")))
			return fanOutTo(flatTree(1), flatTree(1).With(tree.Dedup("d"), tree.OnDuplicate(tree.Skip)))(s)
		}},
		{name: "fan-out with dedup keys", long: true, prepare: fanOutTo(flatTree(1), tree.New(leaf{}, tree.Dedup("d")))},
		{name: "fan-out by COPY", long: true, prepare: fanOutTo(leaves(450)...)},
		{name: "restore", prepare: restore(deadletter.RestoreOptions{}, (*fixture).stalled)},
		{name: "restore that reopens", long: true, prepare: restore(deadletter.RestoreOptions{Reopen: true}, (*fixture).orphaned)},
		{name: "restore that detaches", long: true, prepare: restore(deadletter.RestoreOptions{Detach: true}, (*fixture).orphaned)},
		{name: "purge", prepare: func(s *fixture) storeCall {
			s.stalled()
			s.exec(`UPDATE coppice.queues SET dead_retention = '1 hour';
				UPDATE coppice.dead_jobs SET failed_at = failed_at - interval '1 day'`)
			return func(st *store.Store) error {
				return errorOf(deadletter.PurgeDead(s.t.Context(), pgdb.Of(st), tree.DefaultQueue, 10))
			}
		}},
		{name: "purge of the history", parts: true, long: true, prepare: func(s *fixture) storeCall {
			w, claims := s.running(leaves(2)...)
			s.settle(w, claims, settle.Completed, settle.Completed)
			s.exec(`CREATE TABLE coppice.history_20200101 PARTITION OF coppice.history
					FOR VALUES FROM ('2020-01-01 UTC') TO ('2020-01-02 UTC');
				UPDATE coppice.history SET finished_at = '2020-01-01 12:00 UTC'::timestamptz
					+ id % 2 * interval '1 day'`) // one is dropped, one deleted
			return func(st *store.Store) error {
				return errorOf(retention.PurgeHistory(s.t.Context(), pgdb.Of(st), retention.DefaultPurgePages))
			}
		}},
		{name: "delete", long: true, prepare: func(s *fixture) storeCall {
			ids := s.stalled()
			return func(st *store.Store) error {
				return errorOf(deadletter.DeleteDead(s.t.Context(), pgdb.Of(st), ids, by))
			}
		}},
		{name: "register", adds: true, prepare: func(s *fixture) storeCall {
			return func(st *store.Store) error { return errorOf(s.register(st)) }
		}},
		{name: "claim", prepare: claimOf(flatTree(2))},
		{name: "claim with keys", long: true, prepare: claimOf(flatTree(2, tree.Group("g")), flatTree(1, tree.Limit("l")))},
		{name: "begin", prepare: func(s *fixture) storeCall {
			w, claims := s.running(leaves(2, tree.MaxAttempts(1))...)
			fences := []jobsql.Fence{claims[0].Fence, claims[1].Fence}
			return func(st *store.Store) error { return errorOf(claim.Begin(s.t.Context(), pgdb.Of(st), w, fences)) }
		}},
		{name: "begin of a step", long: true, prepare: func(s *fixture) storeCall {
			w, claims := s.running(leaves(1)...)
			return func(st *store.Store) error {
				return errorOf(attempt.BeginStep(s.t.Context(), pgdb.Of(st), w, claims[0].Fence, "a", "a"))
			}
		}},
		{name: "end of a step", long: true, prepare: func(s *fixture) storeCall {
			w, claims := s.running(leaves(1)...)
			require.NoError(s.t, errorOf(attempt.BeginStep(s.t.Context(), pgdb.Of(s), w, claims[0].Fence, "a", "a")))
			return func(st *store.Store) error {
				return errorOf(attempt.EndStep(s.t.Context(), pgdb.Of(st), w, claims[0].Fence, "a", "", true, []byte("1")))
			}
		}},
		{name: "rescue", long: true, prepare: func(s *fixture) storeCall {
			s.running(flatTree(1).Add(leaves(1, tree.MaxAttempts(1))...))
			s.exec(`UPDATE coppice.jobs SET started_at = now() WHERE state = 'running';
				UPDATE coppice.workers SET expires_at = '-infinity'`)
			return func(st *store.Store) error { return errorOf(lease.Rescue(s.t.Context(), pgdb.Of(st), 10)) }
		}},
		{name: "cancel", parts: true, long: true, prepare: func(s *fixture) storeCall {
			_, claims := s.running(flatTree(1).Add(flatTree(1, tree.Delay(time.Hour))))
			return func(st *store.Store) error {
				return errorOf(st.Cancel(s.t.Context(), claims[0].RootID, store.ScopeTree, by))
			}
		}},
	}
}

func fanOutTo(children ...*tree.Node) func(*fixture) storeCall {
	return func(s *fixture) storeCall {
		w, claims := s.running(flatTree(1))
		plan, err := tree.NewFanOut(children...)
		require.NoError(s.t, err)
		return func(st *store.Store) error {
			return errorOf(enqueue.FanOut(s.t.Context(), pgdb.Of(st), w, claims[0].Fence, plan))
		}
	}
}

func claimOf(nodes ...*tree.Node) func(*fixture) storeCall {
	return func(s *fixture) storeCall {
		w := s.ready(nodes...)
		return func(st *store.Store) error { return errorOf(storetest.Claim(s.t.Context(), st, claimAll(w))) }
	}
}

func errorOf[T any](_ T, err error) error { return err }

func leaves(n int, options ...tree.Option) []*tree.Node {
	nodes := make([]*tree.Node, n)
	for i := range nodes {
		nodes[i] = tree.New(leaf{}, options...)
	}
	return nodes
}

// flatTree is a finalizer with n leaves, which have the options.
func flatTree(n int, options ...tree.Option) *tree.Node {
	return tree.New(sum{}).Add(leaves(n, options...)...)
}

func claimAll(w tree.WorkerID) storetest.Request {
	return storetest.Request{Request: claim.Request{
		WorkerID: w, Queue: tree.DefaultQueue, Limit: 10, WorkKinds: []string{"leaf"}, FinalizeKinds: []string{"sum"}, Promote: true,
	}}
}

// outcomes returns one outcome per claim, of the given kinds.
func outcomes(claims []claim.Claim, ends ...settle.Kind) (all []settle.Outcome) {
	for i, end := range ends {
		c := claims[i]
		e := settle.Outcome{Fence: c.Fence, ParentID: c.ParentID, Round: c.Round, Queue: c.Queue, Keys: c.Keys, End: end, Keep: true}
		if end == settle.Completed {
			e.Result = []byte("1")
		} else {
			e.Reason, e.Outcome, e.Error = tree.ReasonFatal, tree.OutcomeError, "no such file"
		}
		all = append(all, e)
	}
	return all
}

func (s *fixture) register(st *store.Store) (tree.WorkerID, error) {
	w, _, err := lease.Register(s.t.Context(), pgdb.Of(st), lease.WorkerInfo{Name: "test", Queues: []string{tree.DefaultQueue}, Lease: time.Hour})
	return w, err
}

// ready inserts jobs and registers a worker.
func (s *fixture) ready(nodes ...*tree.Node) tree.WorkerID {
	plan, err := tree.NewPlan(nodes...)
	require.NoError(s.t, err)
	s.jobs += len(plan.Specs)
	w, err := s.register(s.Store)
	require.NoError(s.t, errors.Join(err, errorOf(s.Insert(s.t.Context(), plan))))
	return w
}

// running inserts jobs and claims those that are ready.
func (s *fixture) running(nodes ...*tree.Node) (tree.WorkerID, []claim.Claim) {
	w := s.ready(nodes...)
	return w, s.claim(w)
}

func (s *fixture) claim(w tree.WorkerID) []claim.Claim {
	got, err := storetest.Claim(s.t.Context(), s, claimAll(w))
	require.NoError(s.t, err)
	return got.Jobs
}

func (s *fixture) settle(w tree.WorkerID, claims []claim.Claim, ends ...settle.Kind) {
	require.NoError(s.t, errorOf(settle.Settle(s.t.Context(), pgdb.Of(s), w, outcomes(claims, ends...))))
}

// stalled makes a root that waits for a dead finalizer, of whose leaves one is dead too. It returns the dead letters.
func (s *fixture) stalled() []tree.ID {
	w, claims := s.running(tree.New(sum{}).Add(tree.New(sum{}, tree.OnDead(tree.Proceed)).Add(leaves(2)...)))
	s.settle(w, claims, settle.Dead, settle.Completed)
	s.settle(w, s.claim(w), settle.Dead)
	return []tree.ID{claims[0].ID, claims[0].ParentID}
}

// orphaned makes a dead letter whose parent has completed without it.
func (s *fixture) orphaned() []tree.ID {
	w, claims := s.running(tree.New(sum{}, tree.OnDead(tree.Proceed)).Add(leaves(2)...))
	s.settle(w, claims, settle.Dead, settle.Completed)
	s.settle(w, s.claim(w), settle.Completed)
	return []tree.ID{claims[0].ID}
}

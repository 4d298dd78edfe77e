package dbtest_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// line is a group with a queue of its own, both named name, whose first job is running.
type line struct {
	*storetest.Fixture
	name    string
	worker  tree.WorkerID
	running claim.Claim
	behind  []tree.ID
}

func newLine(t *testing.T, k *storetest.Fixture) *line {
	t.Helper()
	own := *k
	own.T = t
	l := &line{Fixture: &own, name: "g" + k.QueryText(`SELECT nextval('coppice.job_ids')::text`)}
	l.worker = l.Worker()
	t.Cleanup(func() { testcheck.AssertInvariants(t, k.Store) })
	return l
}

func (l *line) job(options ...tree.Option) *tree.Node {
	return storetest.Grouped(l.name, tree.Queue(l.name)).With(options...)
}

// start inserts the jobs and claims the first that can run. A third job is parked behind it, whatever the second is.
func (l *line) start(first, second *tree.Node) *line {
	l.T.Helper()
	ids := l.MustInsert(first, second, l.job())
	claims := l.MustClaim(l.worker, l.name, 10)
	require.Len(l.T, claims, 1)
	l.running, l.behind = claims[0], ids[len(ids)-2:]
	return l
}

// handOver completes the running job, with a handover.
func (l *line) handOver(s *store.Store) ([]claim.Claim, *settle.Result, error) {
	outcomes, h := handoverAfter(l.running)
	result, err := settle.AndHandOver(l.T.Context(), pgdb.Of(s), l.worker, outcomes, []*claim.Handover{h}, "")
	return h.Jobs, result, err
}

// requireNext requires that completing the running job hands over the given one.
func (l *line) requireNext(id tree.ID) *settle.Result {
	l.T.Helper()
	jobs, result, err := l.handOver(l.Store)
	require.NoError(l.T, err)
	require.Equal(l.T, []tree.ID{id}, storetest.IDsOf(jobs))
	l.running = jobs[0]
	return result
}

// requireRefused requires that completing the running job leaves the group to the queue's claims.
func (l *line) requireRefused() {
	l.T.Helper()
	jobs, result, err := l.handOver(l.Store)
	require.NoError(l.T, err)
	require.Empty(l.T, jobs)
	require.Empty(l.T, result.Lost)
	require.Contains(l.T, result.Woken, l.name)
	require.Equal(l.T, 1, l.requests())
}

func (l *line) requests() int {
	return l.QueryInt(`SELECT count(*) FROM coppice.marks WHERE $1 = ANY (group_keys)`, l.name)
}

func TestHandoverStartsOnlyWhatAClaimWould(t *testing.T) { //nolint:tparallel // the subtests share a database
	t.Parallel()
	k, by := storetest.New(t), storetest.Actor()
	for name, test := range map[string]func(*line){
		"the jobs in order": func(l *line) {
			l.start(l.job(), l.job(tree.Priority(9)))
			for _, id := range l.behind {
				require.Empty(l.T, l.requireNext(id).Woken)
				require.Zero(l.T, l.requests())
				require.Equal(l.T, []any{1, l.name, l.name, false}, []any{l.running.Attempt, l.running.Queue, l.running.Keys.Group, l.running.MustBegin})
				require.Empty(l.T, l.MustClaim(l.Worker(), l.name, 10))
			}
			l.requireRefused()
		},
		"a last attempt must record its start": func(l *line) {
			l.start(l.job(), l.job(tree.MaxAttempts(1))).requireNext(l.behind[0])
			require.True(l.T, l.running.MustBegin)
		},
		"a finalizer that the settle makes ready": func(l *line) {
			l.start(l.job().Add(l.job()), l.job()).requireNext(l.running.ParentID)
			require.Equal(l.T, 1, l.running.Round)
		},
		"a restored job": func(l *line) {
			dead := l.MustInsert(l.job())
			l.Kill(l.worker, l.name, 1)
			l.start(l.job(), l.job()).MustRestore(deadletter.RestoreOptions{}, dead...)
			l.requireNext(dead[0])
		},
		"a job released from a hold": func(l *line) {
			l.start(l.job(), l.job())
			require.NoError(l.T, storetest.ErrorOf(l.Hold(l.T.Context(), l.behind[0], store.ScopeJob, by)))
			require.NoError(l.T, storetest.ErrorOf(l.Release(l.T.Context(), l.behind[0], store.ScopeJob, by)))
			l.requireNext(l.behind[0])
		},
		"held": func(l *line) {
			l.start(l.job(), l.job())
			require.NoError(l.T, storetest.ErrorOf(l.Hold(l.T.Context(), l.behind[0], store.ScopeJob, by)))
			l.Exec(`DELETE FROM coppice.marks WHERE queue = $1`, l.name)
			l.requireRefused()
		},
		"scheduled":     func(l *line) { l.start(l.job(), l.job(tree.Delay(time.Hour))).requireRefused() },
		"another queue": func(l *line) { l.start(l.job(), l.job(tree.Queue(l.name+"b"))).requireRefused() },
		"another kind": func(l *line) {
			l.start(l.job(), tree.New(storetest.Rare{}, tree.Group(l.name), tree.Queue(l.name))).requireRefused()
		},
		"limited":         func(l *line) { l.start(l.job(), l.job(tree.Limit("l"))).requireRefused() },
		"after a limited": func(l *line) { l.start(l.job(tree.Limit("l")), l.job()).requireRefused() },
		"in a limited tree": func(l *line) {
			l.start(l.job(), tree.New(storetest.Task{}, tree.MaxRunning(1)).Add(l.job())).requireRefused()
		},
		"a tree that got its limit meanwhile": func(l *line) {
			l.start(storetest.Tree(l.job()), l.job())
			require.NoError(l.T, storetest.ErrorOf(l.LimitTree(l.T.Context(), l.running.RootID, 1, by)))
			l.Exec(`DELETE FROM coppice.marks WHERE queue = $1`, l.name)
			l.requireRefused()
		},
		"a limited queue": func(l *line) {
			l.start(l.job(), l.job())
			require.NoError(l.T, storetest.ErrorOf(l.LimitQueue(l.T.Context(), l.name, 5, by)))
			l.requireRefused()
		},
		"paused": func(l *line) {
			l.start(l.job(), l.job())
			require.NoError(l.T, storetest.ErrorOf(l.PauseQueue(l.T.Context(), l.name, by)))
			l.requireRefused()
		},
		"no lease": func(l *line) {
			l.start(l.job(), l.job()).ExpireLease(l.worker)
			l.requireRefused()
		},
		"locked": func(l *line) {
			l.start(l.job(), l.job())
			commit := l.Lock(`SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE`, l.behind[0])
			l.requireRefused()
			commit()
			require.Equal(l.T, l.behind[:1], storetest.IDsOf(l.MustClaim(l.worker, l.name, 10)))
		},
		"a stale fence": func(l *line) {
			l.start(l.job(), l.job()).MustSettle(l.worker, storetest.Outcome(&l.running, settle.Released))
			jobs, result, err := l.handOver(l.Store)
			require.NoError(l.T, err)
			require.Empty(l.T, jobs)
			require.Len(l.T, result.Lost, 1)
			l.RequireState(tree.Ready, l.running.ID)
		},
	} {
		t.Run(name, func(t *testing.T) { test(newLine(t, k)) })
	}
}

func TestHandoverWritesRequestsForTheOtherGroupsOfItsBatch(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	const odd = `a "b", {NULL}\`
	ids := k.MustInsert(storetest.Grouped(odd), storetest.Grouped("c"), storetest.Grouped(odd), storetest.Grouped("c"))
	claims := k.MustClaim(w, tree.DefaultQueue, 10)
	_, h := handoverAfter(claims[0])
	outcomes := []settle.Outcome{storetest.Completed(&claims[0]), storetest.Completed(&claims[1])}
	result, err := settle.AndHandOver(t.Context(), pgdb.Of(k.Store), w, outcomes, []*claim.Handover{h}, "")
	require.NoError(t, err)
	require.Equal(t, ids[2:3], storetest.IDsOf(h.Jobs))
	require.Equal(t, []string{tree.DefaultQueue}, result.Woken)
	require.Equal(t, ids[3:], storetest.IDsOf(k.MustClaim(w, tree.DefaultQueue, 10)))
}

func TestHandoverAndClaimInterleaved(t *testing.T) { //nolint:tparallel // the subtests share a database
	t.Parallel()
	k := storetest.New(t)
	k.Interruptible()
	first := k.Session("first")
	// interrupted runs op up to its nth change to jobs, and then meanwhile.
	interrupted := func(l *line, n int, op func() error, meanwhile func()) {
		l.InterruptAt(n)
		resume := l.Lock(`SELECT pg_advisory_xact_lock(42)`)
		done := make(chan error, 1)
		go func() { done <- op() }()
		l.WaitBlocked(1)
		meanwhile()
		resume()
		require.NoError(l.T, <-done)
	}
	// late inserts a job whose id is the lowest so far, and which is visible only after commit.
	late := func(l *line) (id tree.ID, commit func()) {
		id = tree.ID(l.QueryInt(`SELECT nextval('coppice.job_ids')`))
		return id, l.Lock(`INSERT INTO coppice.jobs (id, root_id, state, run_at, kind, args, queue, max_attempts, group_key)
			VALUES ($1, $1, 'ready', now(), 'task', '{}', $2, 10, $2)`, id, l.name)
	}
	for n, name := range map[int]string{1: "before the next job is taken", 2: "after the next job is taken"} {
		t.Run("an earlier job commits and a claim runs "+name, func(t *testing.T) {
			l := newLine(t, k)
			earlier, commit := late(l)
			l.start(l.job(), l.job())
			var jobs []claim.Claim
			interrupted(l, n, func() (err error) { jobs, _, err = l.handOver(first); return err }, func() {
				commit()
				require.Empty(t, l.MustClaim(l.Worker(), l.name, 10))
			})
			order := map[int][]tree.ID{1: {earlier, l.behind[0]}, 2: {l.behind[0], earlier}}[n]
			require.Equal(t, order[:1], storetest.IDsOf(jobs))
			l.MustSettle(l.worker, storetest.Completed(&jobs[0])) // as a worker without handovers does
			require.Equal(t, order[1:], storetest.IDsOf(l.MustClaim(l.Worker(), l.name, 10)))
		})
	}
	t.Run("a claim parks a job behind one that has ended", func(t *testing.T) {
		l := newLine(t, k)
		l.start(l.job(), l.job()).requireNext(l.behind[0])
		last := l.MustInsert(l.job())
		request := storetest.ClaimRequest(l.Worker(), l.name, 10)
		request.Keyed = true
		interrupted(l, 2, func() error { return storetest.ErrorOf(storetest.Claim(t.Context(), first, request)) }, func() { // 1 only unparks
			l.requireNext(l.behind[1])
			l.requireRefused() // the claim has the last job locked
		})
		l.RequireState(tree.Running, last...) // by the claim's second transaction
		require.Equal(t, 1, l.QueryInt(`SELECT count(unparked_at) FROM coppice.jobs WHERE id = $1`, last[0]))
	})
}

func TestHandoverPlansIgnoreStatistics(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.NewSparse(t)
	for _, change := range []func(){
		func() {},
		func() { k.Exec(`ANALYZE`) },
		func() { k.MustInsert(storetest.Tasks(3_000, tree.Group("crowd"))...) },
		func() { k.Exec(`ANALYZE`) },
	} {
		change()
		l := newLine(t, k)
		s, recorder := k.WithRecorder()
		_, _, err := l.start(l.job(), l.job()).handOver(s)
		require.NoError(t, err)
		for _, mode := range []string{"force_generic_plan", "force_custom_plan"} {
			plans := k.MustExplain(recorder.Sent, mode, false)
			storetest.RequirePlan(t, plans["complete vacating"], []string{"jobs_pkey", "workers_pkey"}, mode)
			storetest.RequirePlan(t, plans["hand over"], []string{"jobs_group", "jobs_group_blocked", "jobs_pkey", "queues_pkey", "workers_pkey"}, mode)
		}
	}
}

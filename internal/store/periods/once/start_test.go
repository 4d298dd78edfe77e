package once_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/failure"
	"github.com/coppicehq/coppice/internal/store/periods/once"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestMain(m *testing.M) { testdb.Main(m) }

// Texts of the statements of Start, in their order.
const (
	lockWork = "FOR UPDATE SKIP LOCKED"
	begin    = "WITH begun AS"
)

// payer is a worker that has claimed a job for the one order of these tests.
type payer struct {
	*storetest.Fixture

	worker tree.WorkerID
	claim  *claim.Claim
}

// newPayer inserts and claims a job. Dropping its key, as a retry does, lets the next one in.
func newPayer(k *storetest.Fixture) payer {
	k.T.Helper()
	id := k.MustInsert(tree.New(storetest.Task{}, tree.Dedup("order:1"), tree.OnceFor(time.Hour)))[0]
	k.Exec(`UPDATE coppice.jobs SET dedup_key = NULL, dedup_ms = NULL WHERE id = $1`, id)
	return claimPayer(k)
}

func claimPayer(k *storetest.Fixture) payer {
	k.T.Helper()
	w := k.Worker()
	got, err := storetest.Claim(k.T.Context(), k, storetest.ClaimRequest(w, tree.DefaultQueue, 1))
	require.NoError(k.T, err)
	require.Len(k.T, got.Jobs, 1)
	return payer{k, w, &got.Jobs[0]}
}

func (p payer) startOn(s *store.Store) once.Answer {
	p.T.Helper()
	answers, err := once.Start(p.T.Context(), pgdb.Of(s), p.worker, []once.Request{{Fence: p.claim.Fence}})
	require.NoError(p.T, err)
	return answers[p.claim.Fence]
}

func (p payer) start() once.Verdict { return p.startOn(p.Store).Verdict }

func (p payer) complete() { p.MustSettle(p.worker, storetest.Completed(p.claim)) }

// giveUp ends the job with a failure that it reports itself, which leaves a free row of once_work.
func (p payer) giveUp() {
	p.Exec(`UPDATE coppice.jobs SET effect = NULL WHERE id = $1`, p.claim.ID)
	p.MustSettle(p.worker, storetest.Dead(p.claim))
}

func TestOfTwoJobsThatStartTogetherOneRuns(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		hasRow      bool
		before      string
		first, next once.Verdict
	}{
		"new work, before the lock":    {false, lockWork, once.Release, once.Run},
		"new work, before the write":   {false, begin, once.Locked, once.Run},
		"known work, before the lock":  {true, lockWork, once.Release, once.Run},
		"known work, before the write": {true, begin, once.Run, once.Locked},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := storetest.New(t)
			if c.hasRow {
				failed := newPayer(k)
				require.Equal(t, once.Run, failed.start())
				failed.giveUp()
			}
			first := newPayer(k)
			next := newPayer(k)
			overtaken := k.WithHooks(storetest.Hook{Before: c.before, Do: func() { require.Equal(t, c.next, next.start()) }})
			require.Equal(t, c.first, first.startOn(overtaken).Verdict)

			winner, loser := first, next
			if c.next == once.Run {
				winner, loser = next, first
			}
			require.Equal(t, once.Release, loser.start())
			require.Equal(t, once.Run, winner.start(), "its response may have been lost")
			winner.complete()
			require.Equal(t, once.Skip, loser.start())
		})
	}
}

func TestOfTwoJobsInOneCallOneRuns(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	a := newPayer(k)
	b := newPayer(k)
	k.Exec(`UPDATE coppice.jobs SET worker_id = $1`, a.worker)
	answers, err := once.Start(t.Context(), pgdb.Of(k.Store), a.worker, []once.Request{{Fence: a.claim.Fence}, {Fence: b.claim.Fence}})
	require.NoError(t, err)
	require.Equal(t, map[jobsql.Fence]once.Answer{
		a.claim.Fence: {Verdict: once.Run}, b.claim.Fence: {Verdict: once.Release, Delay: time.Second},
	}, answers)
}

func TestAStartThatRacesACompletionDoesNotRun(t *testing.T) {
	t.Parallel()
	t.Run("it commits before the lock", func(t *testing.T) {
		t.Parallel()
		k := storetest.New(t)
		paying := newPayer(k)
		late := newPayer(k)
		require.Equal(t, once.Run, paying.start())
		require.Equal(t, once.Skip, late.startOn(k.WithHooks(storetest.Hook{Before: lockWork, Do: paying.complete})).Verdict)
	})
	t.Run("it has not committed", func(t *testing.T) {
		t.Parallel()
		k := storetest.New(t)
		paying := newPayer(k)
		late := newPayer(k)
		require.Equal(t, once.Run, paying.start())
		commit := k.Lock(`DELETE FROM coppice.jobs WHERE id = $1`, paying.claim.ID) // the statement by which every completion ends a job
		require.Equal(t, once.Locked, late.start())
		commit()
		require.Equal(t, once.Skip, late.start())
	})
	t.Run("it starts and commits before the write", func(t *testing.T) {
		t.Parallel()
		k := storetest.New(t)
		paying := newPayer(k)
		late := newPayer(k)
		overtaken := k.WithHooks(storetest.Hook{Before: begin, Do: func() {
			require.Equal(t, once.Run, paying.start())
			paying.complete()
		}})
		require.Equal(t, once.Locked, late.startOn(overtaken).Verdict)
		require.Equal(t, once.Skip, late.start())
	})
}

func TestALostWorkerLeavesAQuestion(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	lost := newPayer(k)
	next := newPayer(k)
	require.Equal(t, once.Run, lost.start())
	k.ExpireLease(lost.worker)
	k.MustRescue(10)
	require.Equal(t, tree.ReasonEffectInFlight, k.MustJob(lost.claim.ID).Reason)
	require.Equal(t, once.Release, lost.start(), "its claim is stale")

	answer := next.startOn(k.Store)
	require.Equal(t, once.Ask, answer.Verdict)
	k.MustSettle(next.worker, failure.OfOnce(next.claim, answer))
	require.Equal(t, tree.ReasonEffectInFlight, k.MustJob(next.claim.ID).Reason)
}

func TestACompletionIsForgottenAfterItsPeriod(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	paid := newPayer(k)
	late := newPayer(k)
	require.Equal(t, once.Run, paid.start())
	paid.complete()
	k.Exec(`UPDATE coppice.once_work SET done_at = done_at - interval '59 minutes'`)
	require.Equal(t, once.Skip, late.start())
	k.Exec(`UPDATE coppice.once_work SET done_at = done_at - interval '2 minutes'`)
	require.Equal(t, once.Run, newPayer(k).start())
}

func TestSkippingAChildReadsNoOtherWork(t *testing.T) {
	t.Parallel()
	k := storetest.NewWithoutAutovacuum(t)
	first := newPayer(k)
	require.Equal(t, once.Run, first.start())
	first.complete()
	skip := func() float64 {
		k.MustInsert(storetest.Tree(tree.New(storetest.Task{}, tree.Dedup("order:2"), tree.OnceFor(time.Hour))))
		k.Exec(`UPDATE coppice.jobs SET dedup_key = NULL, dedup_ms = NULL, once_key = 'order:1' WHERE once_key = 'order:2'`)
		p := claimPayer(k)
		return k.WorkOf(func(_ context.Context, s *store.Store) error {
			require.Equal(t, once.Skip, p.startOn(s).Verdict)
			return nil
		}).Rows
	}
	alone := skip()
	k.Exec(`INSERT INTO coppice.once_work (due_at, once_ms, done_by, done_in, done_at, name, schedule, period, item, run)
		SELECT now() + interval '1 day', 86400000, -n, -n, now(), md5(n::text), '', '', '', '' FROM generate_series(1, 2000) AS n`)
	require.Less(t, skip(), 2*alone)
}

package once_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/failure"
	"github.com/coppicehq/coppice/internal/store/periods/once"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

// outage runs the ready jobs until none is left. Once-only ones lose their worker after their start, and all others fail.
func outage(k *storetest.Fixture) {
	k.T.Helper()
	for {
		w := k.Worker()
		got, err := storetest.Claim(k.T.Context(), k, storetest.ClaimRequest(w, tree.DefaultQueue, 1))
		require.NoError(k.T, err)
		if len(got.Jobs) == 0 {
			sweep(k)
			return
		}
		p := payer{k, w, &got.Jobs[0]}
		if k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE id = $1 AND once_ms IS NOT NULL`, p.claim.ID) == 0 {
			k.MustSettle(w, storetest.Dead(p.claim))
			continue
		}
		require.Equal(k.T, once.Run, p.start())
		k.ExpireLease(w)
		k.MustRescue(10)
	}
}

// sweep ends the parents that fail with their children.
func sweep(k *storetest.Fixture) {
	k.T.Helper()
	roots, _, err := control.TerminatingTrees(k.T.Context(), pgdb.Of(k), 0, 100)
	require.NoError(k.T, err)
	for _, root := range roots {
		_, err = control.Cascade(k.T.Context(), pgdb.Of(k), root)
		require.NoError(k.T, err)
	}
}

// randomBranch returns a tree whose leaves are payments and ordinary jobs, and whose parents wait or fail with their children.
func randomBranch(r *rand.Rand, depth int) *tree.Node {
	if depth == 0 || r.IntN(5) == 0 {
		if r.IntN(3) == 0 {
			return tree.New(storetest.Task{}, tree.Dedup(fmt.Sprint("order:", r.Int64())), tree.OnceFor(time.Hour))
		}
		return tree.New(storetest.Task{})
	}
	children := make([]*tree.Node, 1+r.IntN(3))
	for i := range children {
		children[i] = randomBranch(r, depth-1)
	}
	if r.IntN(2) == 0 {
		return storetest.FailFastParent(children...)
	}
	return storetest.Tree(children...)
}

func TestOnlyARetryByIDRestoresAnUndecidedJob(t *testing.T) {
	t.Parallel()
	for seed, retry := range []func(*storetest.Fixture, []tree.ID){
		func(k *storetest.Fixture, _ []tree.ID) { k.RunBulk(k.MustStartBulk(storetest.RetryAll()).ID) },
		func(k *storetest.Fixture, _ []tree.ID) {
			letters := dlq.New(k.Store)
			plan, _, err := letters.PlanMatching(k.T.Context(), dlq.Options{}, dlq.Filter{All: true})
			require.NoError(k.T, err)
			got, err := letters.RetryMatching(k.T.Context(), storetest.Actor(), dlq.Options{}, dlq.Filter{All: true}, nil)
			require.NoError(k.T, err)
			require.Equal(k.T, plan.Jobs, got.Jobs)
		},
		func(k *storetest.Fixture, _ []tree.ID) {
			_, err := dlq.New(k.Store).RetryMatching(k.T.Context(), storetest.Actor(), dlq.Options{Only: true}, dlq.Filter{All: true}, nil)
			require.NoError(k.T, err)
		},
		func(k *storetest.Fixture, siblings []tree.ID) {
			_, err := dlq.New(k.Store).Retry(k.T.Context(), storetest.Actor(), dlq.Options{}, siblings...)
			require.NoError(k.T, err)
		},
	} {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			k := storetest.New(t)
			dead := func(where string) []tree.ID {
				ids, err := k.QueryIDs(`SELECT id FROM coppice.dead_jobs WHERE ` + where + ` ORDER BY id`)
				require.NoError(t, err)
				return ids
			}
			const isUndecided = `reason = 'effect_in_flight'`
			const isOtherLeaf = `reason <> 'effect_in_flight' AND NOT EXISTS (SELECT FROM coppice.dead_jobs c WHERE c.parent_id = dead_jobs.id)`
			r := rand.New(rand.NewPCG(uint64(seed), 0))
			for range 8 {
				k.MustInsert(randomBranch(r, 2))
			}
			outage(k)
			undecided := dead(isUndecided)
			require.NotEmpty(t, undecided)
			require.NotEmpty(t, dead(isOtherLeaf))

			retry(k, dead(isOtherLeaf))
			require.Equal(t, undecided, dead(isUndecided))
			require.Empty(t, dead(isOtherLeaf), "the rest of each tree goes ahead")

			k.MustRestore(deadletter.RestoreOptions{}, undecided...)
			require.Empty(t, dead("true"))
			outage(k) // in which each payment is allowed to start
		})
	}
}

func TestADecisionCoversOnlyWhatHadHappenedByThen(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	first := newPayer(k)
	second := newPayer(k)
	require.Equal(t, once.Run, first.start())
	k.ExpireLease(first.worker)
	k.MustRescue(10)
	k.MustSettle(second.worker, failure.OfOnce(second.claim, second.startOn(k.Store)))
	k.MustRestore(deadletter.RestoreOptions{}, first.claim.ID, second.claim.ID)

	first = claimPayer(k)
	require.Equal(t, once.Run, first.start())
	k.ExpireLease(first.worker)
	k.MustRescue(10)
	require.Equal(t, once.Ask, claimPayer(k).start())
}

func TestAnUndoneCompletionDoesNotCount(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	pay := tree.New(storetest.Task{}, tree.Dedup("order:1"), tree.OnceFor(time.Hour))
	k.MustInsert(storetest.FailFastParent(pay, tree.New(storetest.Task{})).With(tree.UndoOnFailure(tree.New(storetest.Task{}))))
	paid := claimPayer(k)
	require.Equal(t, once.Run, paid.start())
	paid.complete()
	k.Kill(paid.worker, tree.DefaultQueue, 1)
	sweep(k)
	refund := claimPayer(k)
	k.Exec(`DELETE FROM coppice.kept_keys`)
	require.Equal(t, once.Ask, newPayer(k).start(), "the undo job may have reversed it")
	refund.complete()
	require.Equal(t, once.Run, newPayer(k).start())
}

func TestARecordIsPurgedWhenNoJobCanAskAboutIt(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	purgeAfter := func(d string) int64 {
		k.Exec(`UPDATE coppice.once_work SET due_at = due_at - $1::interval`, d)
		removed, _, err := retention.PurgeOnceWork(t.Context(), pgdb.Of(k.Store))
		require.NoError(t, err)
		return removed
	}
	paid := newPayer(k)
	require.Equal(t, once.Run, paid.start())
	require.Zero(t, purgeAfter("1 year"), "its job is running")
	paid.complete()
	require.Zero(t, purgeAfter("59 minutes"))
	require.EqualValues(t, 1, purgeAfter("2 minutes"))

	lost := newPayer(k)
	require.Equal(t, once.Run, lost.start())
	k.ExpireLease(lost.worker)
	k.MustRescue(10)
	require.Zero(t, purgeAfter("1 year"), "its dead letter waits for a decision")
	k.MustDeleteDead(lost.claim.ID)
	require.Zero(t, purgeAfter("29 days"))
	require.EqualValues(t, 1, purgeAfter("2 days"))
}

func TestACompletionDoesNotExpireForAnOlderJob(t *testing.T) {
	t.Parallel()
	for name, o := range map[string]deadletter.RestoreOptions{"a plain retry": {}, "a retry with an option": {Only: true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := storetest.New(t)
			purgeAfter := func(d string) int64 {
				k.Exec(`UPDATE coppice.once_work SET due_at = due_at - $1::interval, done_at = done_at - $1::interval`, d)
				k.Exec(`UPDATE coppice.dead_jobs SET created_at = created_at - $1::interval`, d)
				k.Exec(`UPDATE coppice.jobs SET created_at = created_at - $1::interval`, d)
				removed, _, err := retention.PurgeOnceWork(t.Context(), pgdb.Of(k.Store))
				require.NoError(t, err)
				return removed
			}
			declined := newPayer(k)
			require.Equal(t, once.Run, declined.start())
			declined.giveUp()
			paid := newPayer(k)
			require.Equal(t, once.Run, paid.start())
			paid.complete()
			require.Zero(t, purgeAfter("1 year"), "the dead letter needs it")

			k.MustRestore(o, declined.claim.ID)
			require.Zero(t, purgeAfter("29 days"), "so does the retried job")
			retried := claimPayer(k)
			answer := retried.startOn(k.Store)
			require.Equal(t, once.Skip, answer.Verdict)
			k.MustSettle(retried.worker, failure.OfOnce(retried.claim, answer))

			next := newPayer(k)
			require.Equal(t, once.Run, next.start(), "a job from after the period is new work")
			next.complete()
			require.EqualValues(t, 1, purgeAfter("2 hours"))
		})
	}
}

func TestAnUndoMayHaveReversedTheWorkThatItsTreeSkipped(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	first := newPayer(k)
	require.Equal(t, once.Run, first.start())
	first.complete()

	pay := tree.New(storetest.Task{}, tree.Dedup("order:1"), tree.OnceFor(time.Hour))
	k.MustInsert(storetest.FailFastParent(pay, tree.New(storetest.Task{})).With(tree.UndoOnFailure(tree.New(storetest.Task{}))))
	second := claimPayer(k)
	require.Equal(t, once.Skip, second.start())
	second.complete()
	k.Kill(second.worker, tree.DefaultQueue, 1)
	sweep(k)
	claimPayer(k).complete() // the refund

	k.Exec(`DELETE FROM coppice.kept_keys`)
	answer := newPayer(k).startOn(k.Store)
	require.Equal(t, once.Ask, answer.Verdict)
	require.Contains(t, answer.Why, "undo job")
}

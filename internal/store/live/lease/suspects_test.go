package lease_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/failure"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func claimUnstarted(k *storetest.Fixture, w tree.WorkerID, n int) []claim.Claim {
	k.T.Helper()
	got, _, err := claim.Jobs(k.T.Context(), pgdb.Of(k.Store),
		claim.Request{WorkerID: w, Queue: tree.DefaultQueue, Limit: n, WorkKinds: []string{"task"}}, claim.Hints{})
	require.NoError(k.T, err)
	return got.Jobs
}

// verdicts tries to start jobs, and counts the verdicts.
func verdicts(k *storetest.Fixture, w tree.WorkerID, jobs ...claim.Claim) counts {
	k.T.Helper()
	got, err := claim.Start(k.T.Context(), pgdb.Of(k.Store), w, pgdb.Column(jobs, func(c claim.Claim) jobsql.Fence { return c.Fence }))
	require.NoError(k.T, err)
	out := counts{}
	for i := range jobs {
		out[got[jobs[i].Fence].Verdict]++
	}
	return out
}

type counts map[claim.Verdict]int

func TestEvictedJobsDoNotRunOneByOne(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	k.MustInsert(storetest.Tasks(1_000, tree.MaxAttempts(2))...)
	for _, want := range []int{1_000, 1_000, 125} {
		w := k.Worker()
		jobs := claimUnstarted(k, w, 1_000)
		for range 2 { // the first response may be lost
			require.Equal(t, want, verdicts(k, w, jobs...)[claim.Started])
		}
		k.ExpireLease(w)
		require.Equal(t, 1_000, k.MustRescue(1_000).Retried)
	}
}

// The workers start whatever they claim.
func TestJobsLostTogetherAreSparedAFiniteNumberOfTimes(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, batch := range []int{1, 2, 100} { // with 2, the last job is alone in its transaction
		k := storetest.New(t)
		k.MustInsert(storetest.Tasks(3, tree.MaxAttempts(2))...)
		k.MustInsert(tree.New(storetest.Task{}, tree.MaxAttempts(1)), tree.New(storetest.Task{}, tree.OnLost(tree.LostDeadLetter)))
		for _, dead := range []int{2, 0, 0, 3} {
			w := k.Worker()
			k.MustClaim(w, tree.DefaultQueue, 10)
			k.ExpireLease(w)
			require.Equal(t, dead, k.MustRescue(batch).DeadLettered, "batches of %d", batch)
		}
	}
}

func TestNoJobHoldsUpASuspectForever(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids, w := k.MustInsert(storetest.Tasks(3)...), k.Worker()
	k.MakeSuspects(0, ids[1:]...)
	k.Exec(`UPDATE coppice.jobs SET attempt = max_attempts - 1 WHERE id = $1`, ids[2])
	jobs := claimUnstarted(k, w, 3)
	require.Equal(t, counts{claim.Draining: 1, claim.Refused: 1}, verdicts(k, w, jobs[1:]...))
	require.Equal(t, w, k.Obstacle(ids[1], store.BecauseSuspect).Worker)
	for _, step := range []struct {
		after    string
		reserved bool
		job      int
		want     claim.Verdict
	}{
		{"0", true, 1, claim.Draining},
		{"2 minutes", true, 1, claim.Started},
		{"30 minutes", true, 2, claim.Refused},
		{"30 minutes", false, 2, claim.Draining},
		{"2 minutes", true, 2, claim.Draining}, // it is on its last attempt
		{"15 minutes", true, 2, claim.Started},
	} {
		k.Exec(`UPDATE coppice.workers SET reserved_at = reserved_at - $1::text::interval`, step.after)
		k.Exec(`UPDATE coppice.jobs SET started_at = started_at - $1::text::interval`, step.after)
		reserved, err := claim.StillReserved(t.Context(), pgdb.Of(k.Store), w)
		require.NoError(t, err)
		require.Equal(t, step.reserved, reserved, "%+v", step)
		require.Equal(t, counts{step.want: 1}, verdicts(k, w, jobs[step.job]), "%+v", step)
	}
}

func TestAttemptThatEndsWithoutACrashClearsASuspect(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids, w := k.MustInsert(storetest.Tasks(4)...), k.Worker()
	k.MakeSuspects(4, ids...)
	jobs := claimUnstarted(k, w, 4)
	for i, end := range []settle.Kind{settle.Released, settle.Retry, settle.Snoozed} {
		k.MustSettle(w, failure.OutcomeOf(&jobs[i], end))
	}
	dead := failure.OutcomeOf(&jobs[3], settle.Dead)
	dead.Reason, dead.Outcome = tree.ReasonLost, tree.OutcomeLost
	k.MustSettle(w, dead)
	k.MustRestore(deadletter.RestoreOptions{}, ids[3])
	jobs = claimUnstarted(k, w, 4)
	require.Len(t, jobs, 4)
	suspects := slices.DeleteFunc(jobs, func(c claim.Claim) bool { return !c.MustBegin })
	require.Equal(t, ids[:1], pgdb.Column(suspects, func(c claim.Claim) tree.ID { return c.ID }))
}

func TestSuspectThatOutlastsItsLossesIsCleared(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, losses := range []int{2, 3} { // after the third, each job runs alone
		k := storetest.New(t)
		ids := k.MustInsert(storetest.Tasks(2, tree.MaxAttempts(2))...)
		for range losses {
			w := k.Worker()
			k.MustClaim(w, tree.DefaultQueue, 2)
			k.ExpireLease(w)
			require.Equal(t, 2, k.MustRescue(100).Retried)
		}
		k.Exec(`UPDATE coppice.job_errors e SET at = at - interval '10 minutes'
			WHERE at = (SELECT min(at) FROM coppice.job_errors WHERE job_id = e.job_id)`)
		w := k.Worker()
		first := claimUnstarted(k, w, 1)
		verdicts(k, w, first...) // which may only reserve the worker
		require.Equal(t, counts{claim.Started: 1}, verdicts(k, w, first...))
		second := claimUnstarted(k, w, 1)
		for _, suspect := range []bool{true, false} {
			k.Exec(`UPDATE coppice.jobs SET started_at = started_at - interval '15 minutes' WHERE id = $1`, ids[0])
			reserved, err := claim.StillReserved(t.Context(), pgdb.Of(k.Store), w)
			require.NoError(t, err)
			require.Equal(t, suspect && losses == 3, reserved)
			require.Equal(t, suspect, verdicts(k, w, second...)[claim.Refused] == 1, "after %d losses", losses)
		}
	}
}

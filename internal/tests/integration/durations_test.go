package integration_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/queues"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// centuries is close to the longest duration.
const centuries = 290 * 365 * 24 * time.Hour

func TestFarFutureDueTimeIsReadable(t *testing.T) { //nolint:tparallel // the cases share the job
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	id := k.MustInsert(tree.New(storetest.Task{}, tree.Delay(time.Hour)))[0]
	for _, due := range []string{"2400-01-01", "2700-01-01", "9999-12-31 23:59:59+00", "294276-01-01", "infinity"} {
		k.Exec(`UPDATE coppice.jobs SET run_at = $1::text::timestamptz`, due)
		t.Run(due, func(t *testing.T) {
			got, err := storetest.Claim(t.Context(), k, storetest.Request{Request: claim.Request{
				WorkerID: w, Queue: tree.DefaultQueue, Limit: 1, WorkKinds: []string{"task"}, Promote: true,
			}})
			require.NoError(t, err)
			require.Greater(t, got.NextDue, centuries)

			job, err := k.Job(t.Context(), id)
			require.NoError(t, err)
			require.Greater(t, job.DueIn, centuries)
			require.LessOrEqual(t, job.RunAt.UTC().Year(), 9999)

			e, err := k.ExplainTree(t.Context(), id, 1)
			require.NoError(t, err)
			require.Greater(t, e.Jobs[0].Reasons[0].In, centuries)
			require.Greater(t, e.Crowds[0].In, centuries)
		})
	}
}

func TestFarPastDueTimeIsReadable(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	id := k.MustInsert(tree.New(storetest.Task{}))[0]
	for _, due := range []string{"1600-01-01", "4000-01-01 BC", "-infinity"} {
		k.Exec(`UPDATE coppice.jobs SET run_at = $1::text::timestamptz`, due)
		require.Positive(t, k.MustJob(id).RunAt.UTC().Year(), due)
		_, err := k.ExplainTree(t.Context(), id, 1)
		require.NoError(t, err, due)
		queues, err := k.Queues(t.Context(), store.QueueFilter{})
		require.NoError(t, err, due)
		require.Greater(t, queues[0].OldestReady, centuries, due)
	}
}

func TestOpenJobWithoutDeadlineIsExplained(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	id := k.MustInsert(tree.New(storetest.Task{}, tree.Open(time.Hour)))[0]
	k.Exec(`UPDATE coppice.jobs SET seal_by = 'infinity', deadline_at = 'infinity'`)
	e, err := k.Explain(t.Context(), id)
	require.NoError(t, err)
	require.Greater(t, e.Reasons[0].In, centuries)
}

func TestRetentionOfCenturiesKeepsHistory(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.Worker()
	k.Exec(`UPDATE coppice.queues SET history_retention = '500 years'`)
	settings, err := queues.ReadSettings(t.Context(), pgdb.Of(k), []string{tree.DefaultQueue})
	require.NoError(t, err)
	require.Greater(t, settings[tree.DefaultQueue].KeepHistory, centuries)
}

func TestTinyRateIsExplainedAsLongWait(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.Worker()
	id := k.MustInsert(tree.New(storetest.Task{}, tree.Limit("slow")))[0]
	k.Exec(`INSERT INTO coppice.limits (key, rate) VALUES ('slow', 1e-12)`)
	e, err := k.ExplainTree(t.Context(), id, 1)
	require.NoError(t, err)
	require.Greater(t, e.Jobs[0].Reasons[0].In, centuries)
	require.Greater(t, e.Crowds[0].In, centuries)
}

// A reader sees rows whose transaction began after its own. Times in the future stand in for them.
func TestNoAgeIsNegative(t *testing.T) {
	t.Parallel()
	k, ctx := storetest.New(t), t.Context()
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}).Add(tree.New(storetest.Task{}), tree.New(storetest.Task{})))
	claims := k.MustClaim(w, tree.DefaultQueue, 2)
	k.MustSettle(w, storetest.Dead(&claims[0]))
	_, err := k.Hold(ctx, ids[0], store.ScopeJob, storetest.Actor())
	require.NoError(t, err)
	k.Exec(`UPDATE coppice.jobs SET created_at = created_at + '1h', started_at = started_at + '1h', stalled_at = stalled_at + '1h';
		UPDATE coppice.dead_jobs SET created_at = created_at + '1h', failed_at = failed_at + '1h';
		UPDATE coppice.job_errors SET at = at + '1h';
		UPDATE coppice.audit SET at = at + '1h';
		UPDATE coppice.workers SET beat_at = beat_at + '1 minute'`)

	ages := map[string]time.Duration{"job": k.MustJob(ids[0]).Age, "stalled": k.MustJob(ids[0]).StalledFor, "running": k.MustJob(ids[2]).RunningFor}
	failures, err := k.Errors(ctx, ids[1], 0)
	require.NoError(t, err)
	ages["error"] = failures[0].Age
	trees, _, err := k.Trees(ctx, store.TreeFilter{})
	require.NoError(t, err)
	ages["tree"], ages["stalled tree"] = trees[0].Age, trees[0].StalledFor
	workers, err := k.Workers(ctx, 0, 0)
	require.NoError(t, err)
	ages["worker"] = workers[0].SilentFor
	for what, age := range ages {
		require.Zero(t, age, what)
	}

	k.Exec(`UPDATE coppice.workers SET beat_at = now() - interval '2h', expires_at = now() - interval '1h'`)
	workers, err = k.Workers(ctx, 0, 0)
	require.NoError(t, err)
	require.Less(t, workers[0].ExpiresIn, -time.Hour, "the time until a lease expires is signed")
}

package integration_test

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestMaxRetentionPurgesNothing(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.Exec(`INSERT INTO coppice.audit (action, actor) VALUES ('repair', 'ann');
		INSERT INTO coppice.job_errors (job_id, root_id, attempt, round, outcome, error) VALUES (1, 1, 1, 0, 'error', 'gone')`)
	audit, err := retention.PurgeAudit(t.Context(), pgdb.Of(k), math.MaxInt64)
	require.NoError(t, err)
	failures, _, err := retention.PurgeErrors(t.Context(), pgdb.Of(k), math.MaxInt64, 0)
	require.NoError(t, err)
	require.Equal(t, []int{0, 0}, []int{audit, failures})
	k.Exec(`DELETE FROM coppice.job_errors`)
}

func TestMaxRetryDelayPostponesJob(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	id := k.MustInsert(tree.New(storetest.Task{}))[0]
	e := storetest.Failed(&k.MustClaim(w, tree.DefaultQueue, 1)[0])
	e.Delay = math.MaxInt64
	k.MustSettle(w, e)
	require.Greater(t, k.MustJob(id).DueIn, centuries)
}

func TestJobDueAtMinusInfinityIsClaimed(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.MustInsert(tree.New(storetest.Task{}), tree.New(storetest.Task{}, tree.Group("g"), tree.Queue("keyed")))
	k.Exec(`UPDATE coppice.jobs SET run_at = '-infinity'`)
	require.Len(t, k.MustClaim(w, tree.DefaultQueue, 1), 1)
	require.Len(t, k.MustClaim(w, "keyed", 1), 1)
}

func TestRetentionFloorOfCenturiesIsReported(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.Worker()
	k.Exec(`UPDATE coppice.queues SET dead_floor = '500 years'`)
	_, err := deadletter.SetDeadRetention(t.Context(), pgdb.Of(k), tree.DefaultQueue, new(24*time.Hour), storetest.Actor())
	require.ErrorAs(t, err, new(*dlqtype.FloorError))
}

func TestMaxSpreadDoesNotOverflowOnLargeTree(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	const n = 30_000 // times the microseconds of tree.MaxDuration is more than a bigint holds
	k := storetest.New(t)
	k.Exec(`INSERT INTO coppice.jobs (id, root_id, state, kind, queue, round, dead, stalled_at, args)
		VALUES (1, 1, 'waiting', 'task', 'default', 1, $1, now(), '{}')`, n)
	k.Exec(`INSERT INTO coppice.dead_jobs (id, root_id, parent_id, state, reason, kind, queue, args)
		SELECT i + 1, 1, 1, 'dead', 'fatal', 'task', 'default', '{}' FROM generate_series(1, $1::bigint) i`, n)
	k.Exec(`SELECT setval('coppice.job_ids', 100000)`)
	k.MustRestore(deadletter.RestoreOptions{Spread: tree.MaxDuration}, 2)
	require.InEpsilon(t, tree.MaxDuration, k.MustJob(n+1).DueIn, 0.001)
}

package store_test

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestTheLongestRetentionPurgesNothing(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	k.exec(`INSERT INTO coppice.audit (action, actor) VALUES ('repair', 'ann');
		INSERT INTO coppice.job_errors (job_id, root_id, attempt, round, outcome, error) VALUES (1, 1, 1, 0, 'error', 'gone')`)
	audit, err := k.PurgeAudit(t.Context(), math.MaxInt64)
	require.NoError(t, err)
	failures, _, err := k.PurgeErrors(t.Context(), math.MaxInt64, 0)
	require.NoError(t, err)
	require.Equal(t, []int{0, 0}, []int{audit, failures})
	k.exec(`DELETE FROM coppice.job_errors`)
}

func TestTheLongestDelayOfAnOutcomePostponesTheJob(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	id := k.insert(tree.New(task{}))[0]
	e := failed(&k.claim(w, tree.DefaultQueue, 1)[0])
	e.Delay = math.MaxInt64
	k.settle(w, e)
	require.Greater(t, k.job(id).DueIn, centuries)
}

func TestAJobDueSinceMinusInfinityIsClaimed(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	k.insert(tree.New(task{}), tree.New(task{}, tree.Group("g"), tree.Queue("keyed")))
	k.exec(`UPDATE coppice.jobs SET run_at = '-infinity'`)
	require.Len(t, k.claim(w, tree.DefaultQueue, 1), 1)
	require.Len(t, k.claim(w, "keyed", 1), 1)
}

func TestAFloorOfCenturiesIsReported(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	k.worker()
	k.exec(`UPDATE coppice.queues SET dead_floor = '500 years'`)
	_, err := k.SetDeadRetention(t.Context(), tree.DefaultQueue, new(24*time.Hour), me())
	require.ErrorAs(t, err, new(*store.FloorError))
}

func TestTheLongestSpreadWorksOnALargeTree(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	const n = 30_000 // times the microseconds of tree.MaxDuration is more than a bigint holds
	k := newKit(t)
	k.exec(`INSERT INTO coppice.jobs (id, root_id, state, kind, queue, round, dead, stalled_at, args)
		VALUES (1, 1, 'waiting', 'task', 'default', 1, $1, now(), '{}')`, n)
	k.exec(`INSERT INTO coppice.dead_jobs (id, root_id, parent_id, state, reason, kind, queue, args)
		SELECT i + 1, 1, 1, 'dead', 'fatal', 'task', 'default', '{}' FROM generate_series(1, $1::bigint) i`, n)
	k.exec(`SELECT setval('coppice.job_ids', 100000)`)
	k.restore(store.RestoreOptions{Spread: tree.MaxDuration}, 2)
	require.InEpsilon(t, tree.MaxDuration, k.job(n+1).DueIn, 0.001)
}

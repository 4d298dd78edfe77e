package engine_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// Under an old snapshot such a scan takes seconds. A second one, while the queue is blocked, would never end here.
func TestScanForUnknownClaimsBlocksNeitherQueueNorHeartbeat(t *testing.T) {
	t.Parallel()
	scans, resume := make(chan struct{}), make(chan struct{})
	over, end := context.WithCancel(t.Context())
	defer end()
	k := newFixture(t).intercepted(8, func(_ context.Context, sql string, _ []any) string {
		if strings.Contains(sql, "j.state = 'running' AND j.worker_id = $1") {
			select {
			case scans <- struct{}{}:
				select {
				case <-resume:
				case <-over.Done():
				}
			case <-over.Done():
			}
		}
		return ""
	})
	started := k.starts()
	lost := k.insert(tree.New(roll{})).ID // the worker has no handler for it
	w := k.work(engine.WorkerConfig{Lease: time.Hour})
	k.claimLost(w, 1)
	w.HeartbeatSoon()
	receive(t, scans)
	k.insert(tree.New(task{1}))
	require.Equal(t, 1, receive(t, started))
	const beatAt = `SELECT beat_at FROM coppice.workers`
	last := one[time.Time](k, beatAt)
	w.HeartbeatSoon()
	k.eventually(func() bool { return one[time.Time](k, beatAt).After(last) }, "heartbeats wait for the scan")
	resume <- struct{}{}
	require.Zero(t, k.await(lost, tree.Ready).Attempt, "without a second scan")
}

func TestFailureShortensThePauseAfterASlowScanForUnknownClaims(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, change := range map[string]string{"claim": "UPDATE ON coppice.jobs", "heartbeat": "UPDATE ON coppice.workers"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newFixture(t)
			k.starts()
			lost := k.insert(tree.New(roll{})).ID // the worker has no handler for it
			w, err := engine.NewWorker(k.Client, k.reg, engine.WorkerConfig{Lease: 3 * time.Second})
			require.NoError(t, err)
			w.DelayReconciliation()
			require.NoError(t, w.Start(t.Context()))
			defer func() { require.NoError(t, w.Stop(context.Background())) }()
			k.eventually(func() bool { // a claim finds nothing while the short lease is expired
				got, err := storetest.Claim(t.Context(), k.Store(),
					storetest.Request{Request: claim.Request{WorkerID: w.ID(), Queue: tree.DefaultQueue, Limit: 1, WorkKinds: []string{"roll"}}})
				return err == nil && len(got.Jobs) == 1
			}, "the job is not claimed")
			k.exec(`CREATE SEQUENCE tries;
				CREATE FUNCTION once() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
					IF nextval('tries') = 1 THEN RAISE 'not now'; END IF;
					RETURN NULL;
				END $$;
				CREATE TRIGGER once BEFORE ` + change + ` EXECUTE FUNCTION once()`)
			w.ClaimSoon(tree.DefaultQueue) // a poll updates nothing
			k.await(lost, tree.Ready)
		})
	}
}

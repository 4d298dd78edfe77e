package engine_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

// Under an old snapshot such a search takes seconds. A second one, while the queue is blocked, would never end here.
func TestNoSearchForUnknownClaimsBlocksAQueue(t *testing.T) {
	t.Parallel()
	searches, resume := make(chan struct{}), make(chan struct{})
	over, end := context.WithCancel(t.Context())
	defer end()
	k := newKit(t).intercepted(8, func(_ context.Context, sql string, _ []any) string {
		if strings.Contains(sql, "j.state = 'running' AND j.worker_id = $1") {
			select {
			case searches <- struct{}{}:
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
	w.BeatSoon()
	receive(t, searches)
	k.insert(tree.New(task{1}))
	require.Equal(t, 1, receive(t, started))
	resume <- struct{}{}
	require.Zero(t, k.await(lost, tree.Ready).Attempt, "without a second search")
}

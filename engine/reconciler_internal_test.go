package engine

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSlowReconciliationsAreRareUnlessClaimsAreInDoubt(t *testing.T) {
	t.Parallel()
	const lease, began, took = 30 * time.Second, time.Hour, 4 * time.Second
	for name, c := range map[string]struct{ doubted, cleanAt, wait time.Duration }{
		"no doubt":                        {0, began, scanShare * took},
		"no doubt, and the scan failed":   {0, 0, scanShare * took},
		"an old doubt":                    {began - lease, began, scanShare * took},
		"an old doubt and a failed scan":  {began - lease, began - 2*lease, lease},
		"a claim may have committed late": {began - time.Second, began, lease},
		"a new doubt":                     {began + took, began, lease},
	} {
		state := reconciler{workerEnv: newWorkerEnv(nil, WorkerConfig{Lease: lease}), began: began, ended: began + took, cleanAt: c.cleanAt}
		state.doubtedAt.Store(int64(c.doubted))
		require.False(t, state.due(began+took+c.wait-1), name)
		require.True(t, state.due(began+took+c.wait), name)
	}
}

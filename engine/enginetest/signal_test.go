package enginetest_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestHoldDoesNotChangeASignalsTimeout(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const timeout = 72 * time.Hour
	env := enginetest.New(t, nil, enginetest.Config{})
	step, by := env.Insert(t, tree.WaitFor("approve", timeout)), engine.By{Actor: "test"}
	requireWholeTimeout := func() {
		t.Helper()
		env.Advance(t, timeout-time.Hour)
		env.Tree(t, step).RequireShape(t, "coppice.signal waiting")
		env.Advance(t, 2*time.Hour)
		env.Tree(t, step).RequireShape(t, "coppice.signal dead reason=signal_timeout")
	}
	_, err := env.Client().Hold(t.Context(), step, engine.ScopeJob, by)
	require.NoError(t, err)
	env.Advance(t, 2*timeout)
	_, err = env.Client().Release(t.Context(), step, engine.ScopeJob, by)
	require.NoError(t, err)
	requireWholeTimeout()

	_, err = dlq.New(env.Client().Store()).Retry(t.Context(), by, dlq.Options{}, step)
	require.NoError(t, err)
	requireWholeTimeout()
}

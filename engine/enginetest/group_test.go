package enginetest_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/tree"
)

func TestGroupsCompleteAroundSkippedSteps(t *testing.T) {
	t.Parallel()
	env := enginetest.New(t, withTask(func(context.Context, *engine.Job[task]) (any, error) {
		return 1, fmt.Errorf("wrapped: %w", engine.Skip(""))
	}), enginetest.Config{Worker: engine.WorkerConfig{Queues: map[string]engine.QueueConfig{"steps": {}}}})
	step := tree.New(task{}, tree.Queue("steps"))
	attempts := env.Drain(t, env.Insert(t, tree.NewGroup(tree.MaxRunning(1)).Add(
		step.With(tree.Key("a")), tree.NewGroup(tree.Key("join"), tree.After("a"), tree.Delay(time.Hour)), step.With(tree.After("join")))))
	require.Len(t, attempts, 2)
	require.Equal(t, engine.StatusSkipped, attempts[1].Status)
}

package engine_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
)

func TestJobBuiltByATestHasUsableMethods(t *testing.T) {
	t.Parallel()
	for name, job := range map[string]*engine.Job[task]{
		"only args": {Args: task{}},
		"an id":     {JobInfo: &engine.JobInfo{ID: 1}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Nil(t, job.Client())
			require.Nil(t, job.Meta())
			require.Zero(t, job.FencingToken())
			require.NotPanics(t, func() { job.LogAttrs() })

			found, err := job.Checkpoint(new(int))
			require.NoError(t, err)
			require.False(t, found)

			inputs, err := job.Inputs(t.Context())
			require.NoError(t, err)
			require.Empty(t, inputs)

			require.ErrorContains(t, job.SetProgress(t.Context(), 1, 7), "not run by a worker")
			require.Error(t, job.Effect(t.Context(), engine.Once, "send", func(context.Context) error { return nil }))
		})
	}
}

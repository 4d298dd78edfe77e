package enginetest_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/tree"
)

type loggingJob struct{}

func (loggingJob) Kind() string { return "logging" }

func TestAttemptHasItsLog(t *testing.T) {
	t.Parallel()
	reg := engine.NewRegistry()
	require.NoError(t, engine.Work(reg, func(_ context.Context, job *engine.Job[loggingJob]) (engine.None, error) {
		job.Logger().Info("read the file", "rows", 3)
		fmt.Fprint(job.LogWriter(), "done")
		return engine.None{}, nil
	}))
	a := enginetest.Call(t, reg, tree.New(loggingJob{}), enginetest.Input{})
	require.Regexp(t, `^time=\S+ level=INFO msg="read the file" rows=3\ndone\n$`, a.Log)
}

package engine_test

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/attempt"
	"github.com/coppicehq/coppice/tree"
)

func TestIgnoredChildrenAndErrorsAreOnTheJobsRecord(t *testing.T) {
	t.Parallel()
	k := newFanOutTxFixture(t, engine.WorkerConfig{})
	child := k.copies(idleHandler)
	snoozes := 0
	jobs := map[tree.ID]string{}
	for want, handler := range map[string]txHandler{
		"after its transaction had completed the job, so 2 children were not created": func(ctx context.Context, job *engine.JobInfo) (any, error) {
			return nil, errors.Join(k.commit(ctx, job, 1), engine.FanOut(child(), child()))
		},
		"a handler failed after its transaction had fanned out, which had no effect: panic: late": func(ctx context.Context, job *engine.JobInfo) (any, error) {
			_ = k.fanOut(ctx, job, child())
			panic("late")
		},
		"returned FanOut together with an error, which was ignored: row 7 é": func(context.Context, *engine.JobInfo) (any, error) {
			return nil, errors.Join(errors.New("row 7 é"), engine.FanOut(child()))
		},
		"returned Skip together with an error, which was ignored: row 8": func(context.Context, *engine.JobInfo) (any, error) {
			return nil, errors.Join(errors.New("row 8"), engine.Skip(""))
		},
		"returned Snooze together with an error, which was ignored: busy": func(context.Context, *engine.JobInfo) (any, error) {
			if snoozes++; snoozes > 3 {
				return nil, nil
			}
			return nil, errors.Join(errors.New("busy"), engine.Snooze(0))
		},
	} {
		id := k.insert(k.node(handler)).ID
		k.await(id, tree.Completed)
		jobs[id] = want
	}
	require.NoError(t, k.worker.Stop(t.Context()))
	for id, want := range jobs {
		warnings, err := attempt.JobWarnings(t.Context(), pgdb.Of(k.Store()), id, id)
		require.NoError(t, err)
		require.Len(t, warnings, 1, want)
		require.Contains(t, warnings[0], want)
	}
	require.Equal(t, len(jobs), one[int](k.fixture, `SELECT count(*) FROM coppice.audit WHERE action = 'warning'`))
	require.Contains(t, k.warnings.String(), "part of what a handler returned was ignored")
}

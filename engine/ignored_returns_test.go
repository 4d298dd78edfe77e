package engine_test

import (
	"context"
	"errors"
	"testing"

	"github.com/jackc/pgx/v5"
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
		"had fanned out; that commit stands, and this was ignored: panic: late": func(ctx context.Context, job *engine.JobInfo) (any, error) {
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

func TestAKeyOfAnEarlierPageIsOnTheJobsRecord(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil })
	row := func(key string) *tree.Node { return tree.New(task{}, tree.Key(key)) }
	k.onRoll(func(ctx context.Context, job *engine.Job[roll], _ *engine.Children) (any, error) {
		if job.Round > 1 {
			return nil, nil
		}
		return nil, pgx.BeginFunc(ctx, k.db.Pool, func(tx pgx.Tx) error { return engine.FanOutTx(ctx, tx, row("a"), row("b")) })
	})
	worker := k.work(engine.WorkerConfig{})
	id := k.insert(tree.New(roll{}).Add(row("a"))).ID
	require.Equal(t, 2, k.await(id, tree.Completed).Completed)
	require.NoError(t, worker.Stop(t.Context()))
	require.Contains(t, one[string](k, `SELECT reason FROM coppice.audit WHERE job_id = $1`, id), "1 child was not created")
}

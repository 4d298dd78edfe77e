package cost

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"

	"github.com/coppicehq/coppice/bench/wire"
	"github.com/coppicehq/coppice/tree"
)

// riverCompleteTx is completeTx in River.
func riverCompleteTx(t *trial) {
	runInRiver(t, func(ctx context.Context, j *river.Job[item]) error {
		return t.write(ctx, j.Args.N, func(tx pgx.Tx) error {
			_, err := river.JobCompleteTx[*riverpgxv5.Driver](ctx, tx, j)
			return err
		})
	})
}

// inRiver runs the default handler in River.
func inRiver(t *trial) {
	runInRiver(t, func(_ context.Context, j *river.Job[item]) error {
		t.workOn(j.Args.N)
		return nil
	})
}

// runInRiver replaces Coppice with River, which has the settings of the peer river-matched.
func runInRiver(t *trial, work func(context.Context, *river.Job[item]) error) {
	driver, logger, workers := riverpgxv5.New(t.pool), slog.New(slog.DiscardHandler), river.NewWorkers()
	river.AddWorker(workers, river.WorkFunc(func(ctx context.Context, j *river.Job[item]) error {
		t.startClock()
		defer t.count(j.Args.N)
		return work(ctx, j)
	}))
	var client *river.Client[pgx.Tx]
	t.prepare = append(t.prepare, func(ctx context.Context) error {
		migrator, err := rivermigrate.New(driver, &rivermigrate.Config{Logger: logger})
		if err != nil {
			return err
		}
		if _, err := migrator.Migrate(ctx, rivermigrate.DirectionUp, nil); err != nil {
			return err
		}
		client, err = river.NewClient(driver, &river.Config{
			Logger: logger, Workers: workers, FetchCooldown: river.FetchCooldownMin, FetchPollInterval: 20 * time.Millisecond,
			Queues: map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: t.workerConfig.Queues[tree.DefaultQueue].MaxRunning}},
		})
		return err
	})
	t.load = func(ctx context.Context) error {
		for first := 0; first < t.jobs; first += t.batch {
			jobs := make([]river.InsertManyParams, min(t.batch, t.jobs-first))
			for i := range jobs {
				jobs[i].Args = t.item(first + i)
			}
			if _, err := client.InsertManyFast(ctx, jobs); err != nil {
				return err
			}
		}
		return nil
	}
	t.measure = func(ctx context.Context) (figures *wire.Figures, err error) {
		err = t.measured(ctx, func(ctx context.Context) (err error) {
			if err := client.Start(ctx); err != nil {
				return err
			}
			figures, err = t.timeJobs(ctx, "SELECT EXISTS (SELECT FROM river_job WHERE state <> 'completed')")
			return err
		})
		return figures, errors.Join(err, client.Stop(ctx), t.checkRuns())
	}
}

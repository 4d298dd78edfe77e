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
)

// riverCompleteTx is completeTx in River, with the settings of the peer river-matched.
func riverCompleteTx(t *trial) {
	driver, logger, workers := riverpgxv5.New(t.pool), slog.New(slog.DiscardHandler), river.NewWorkers()
	river.AddWorker(workers, river.WorkFunc(func(ctx context.Context, j *river.Job[item]) error {
		t.startClock()
		defer t.count(j.Args.N)
		return t.write(ctx, j.Args.N, func(tx pgx.Tx) error {
			_, err := river.JobCompleteTx[*riverpgxv5.Driver](ctx, tx, j)
			return err
		})
	}))
	var client *river.Client[pgx.Tx]
	t.load = func(ctx context.Context) error {
		migrator, err := rivermigrate.New(driver, &rivermigrate.Config{Logger: logger})
		if err != nil {
			return err
		}
		if _, err := migrator.Migrate(ctx, rivermigrate.DirectionUp, nil); err != nil {
			return err
		}
		client, err = river.NewClient(driver, &river.Config{
			Logger: logger, Workers: workers, FetchCooldown: river.FetchCooldownMin, FetchPollInterval: 20 * time.Millisecond,
			Queues: map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: slots}},
		})
		if err != nil {
			return err
		}
		jobs := make([]river.InsertManyParams, t.jobs)
		for n := range jobs {
			jobs[n].Args = item{n}
		}
		_, err = client.InsertManyFast(ctx, jobs)
		return err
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

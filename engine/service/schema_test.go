package service_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/tree"
)

func TestEachPartExitsWhenTheSchemaExcludesItsVersion(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const upgrade = `INSERT INTO coppice.goose_db_version (version_id, is_applied) VALUES (999, true);
		COMMENT ON TABLE coppice.goose_db_version IS 'Coppice schema version 999; oldest program version 999';`
	worker := func(ctx context.Context, s *service.Service) error { return s.Worker().Run(ctx) }
	for name, c := range map[string]struct {
		run           func(context.Context, *service.Service) error
		started, more string
	}{
		"worker":                       {worker, "workers", ""},
		"worker that has lost its row": {worker, "workers", "DELETE FROM coppice.workers"},
		"worker whose heartbeat fails": {worker, "workers", "ALTER TABLE coppice.workers ADD CHECK (false) NOT VALID"},
		"scheduler":                    {func(ctx context.Context, s *service.Service) error { return s.Scheduler().Run(ctx) }, "schedules", ""},
		"service":                      {func(ctx context.Context, s *service.Service) error { return s.Run(ctx) }, "schedule_runs", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, db := t.Context(), testdb.New(t)
			svc := newService(t, service.Config{
				Pool: db.Pool, Client: engine.ClientConfig{Logger: new(logs).logger()},
				Worker:   engine.WorkerConfig{RenewInterval: 100 * time.Millisecond},
				Schedule: schedule.Config{Schedules: []schedule.Definition{{Name: "tick", Cron: "@every 1s", Job: tree.New(CountWords{})}}},
			})
			ended := make(chan error, 1)
			go func() { ended <- c.run(ctx, svc) }()
			eventually(t, func() bool { return db.Pool.QueryRow(ctx, `SELECT FROM coppice.`+c.started).Scan() == nil })
			_, err := db.Pool.Exec(ctx, upgrade+c.more)
			require.NoError(t, err)
			require.ErrorAs(t, receive(t, ended), new(*migrations.NewerError))
			testcheck.AssertInvariants(t, svc.Client().Store())
		})
	}
}

package service_test

import (
	"context"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/tree"
	"strings"
	"testing"
)

func TestMain(m *testing.M) { testdb.Main(m) }

func databaseOfExample() (release func()) { return testcheck.DatabaseOfExample() }

func counting() *engine.Registry {
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, func(_ context.Context, job *engine.Job[CountWords]) (int, error) {
		return len(strings.Fields(job.Args.Text)), nil
	})
	return handlers
}

func oneJob(svc *service.Service) func(context.Context) error {
	return func(ctx context.Context) error {
		job, err := svc.Client().Insert(ctx, tree.New(CountWords{"dark and deep"}))
		if err == nil {
			_, err = engine.Wait[int](ctx, svc.Client(), job.ID)
		}
		return err
	}
}

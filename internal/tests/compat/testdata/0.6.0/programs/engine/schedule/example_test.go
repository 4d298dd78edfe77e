package schedule_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/tree"
)

type Report struct{ Team string }

func (Report) Kind() string { return "report" }

// A program declares its schedules and runs a scheduler. Here a trigger saves waiting for the night.
func Example() {
	defer testcheck.DatabaseOfExample()()
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	client := connect(ctx)
	defer client.Store().Pool().Close()

	handlers := engine.NewRegistry()
	reported := make(chan schedule.Tick, 1)
	engine.MustWork(handlers, engine.NoResult(func(ctx context.Context, job *engine.Job[Report]) error {
		tick, err := schedule.TickOf(ctx, job.JobInfo)
		reported <- tick
		return err
	}))
	worker, err := engine.NewWorker(client, handlers, engine.WorkerConfig{})
	orExit(err)

	scheduler, err := schedule.New(client, schedule.Config{Schedules: []schedule.Definition{{
		Name: "nightly-report",
		Cron: "30 2 * * *",
		Zone: "Europe/Berlin",
		Job:  tree.New(Report{Team: "sales"}),
	}}})
	orExit(err)
	_, err = scheduler.RunDue(ctx) // declares the schedule before the trigger needs it
	orExit(err)
	ended := make(chan error, 2)
	go func() { ended <- scheduler.Run(ctx) }()
	go func() { ended <- worker.Run(ctx) }()

	_, err = scheduler.Trigger(ctx, "nightly-report", "", schedule.By{Actor: "deploy"})
	orExit(err)
	fmt.Println((<-reported).Schedule)

	stop()
	orExit(<-ended)
	orExit(<-ended)
	// Output: nightly-report
}

// Each customer has a schedule of their own, which the program manages at run time.
func ExampleScheduler_Create() {
	defer testcheck.DatabaseOfExample()()
	ctx := context.Background()
	client := connect(ctx)
	defer client.Store().Pool().Close()
	scheduler, err := schedule.New(client, schedule.Config{})
	orExit(err)

	by := schedule.By{Actor: "settings-page"}
	s, err := scheduler.Create(ctx, schedule.Definition{
		Name:    "digest:customer-17",
		Cron:    "0 9 * * MON",
		Zone:    "Asia/Tokyo",
		Job:     tree.New(Report{Team: "customer-17"}),
		Overlap: schedule.OverlapQueue,
	}, by)
	orExit(err)
	fmt.Println(s.State, s.Next[0].Format("Monday 15:04 MST"))

	s, err = scheduler.Pause(ctx, s.Name, schedule.By{Actor: "billing", Reason: "unpaid invoice"})
	orExit(err)
	fmt.Println(s.State, s.Note)
	// Output:
	// active Monday 00:00 UTC
	// paused unpaid invoice
}

// A new schedule makes up for a week in the past, after counting its ticks.
func ExampleScheduler_Backfill() {
	defer testcheck.DatabaseOfExample()()
	ctx := context.Background()
	client := connect(ctx)
	defer client.Store().Pool().Close()
	scheduler, err := schedule.New(client, schedule.Config{})
	orExit(err)
	by := schedule.By{Actor: "deploy"}
	_, err = scheduler.Create(ctx, schedule.Definition{Name: "daily-report", Cron: "@daily", Job: tree.New(Report{}), Paused: true}, by)
	orExit(err)

	week := schedule.BackfillOptions{
		From:   time.Date(2025, time.March, 1, 0, 0, 0, 0, time.UTC),
		To:     time.Date(2025, time.March, 7, 0, 0, 0, 0, time.UTC),
		DryRun: true,
	}
	plan, err := scheduler.Backfill(ctx, "daily-report", week, by)
	orExit(err)
	fmt.Println(plan.Ticks, "ticks to run")

	week.DryRun = false
	_, err = scheduler.Backfill(ctx, "daily-report", week, by)
	orExit(err)
	_, err = scheduler.RunDue(ctx)
	orExit(err)
	s, err := scheduler.Get(ctx, "daily-report")
	orExit(err)
	fmt.Println(s.Backfill.Done, "started:", s.Last.ScheduledAt.Format(time.DateOnly))
	// Output:
	// 7 ticks to run
	// 1 started: 2025-03-01
}

func connect(ctx context.Context) *engine.Client {
	pool, err := pgxpool.New(ctx, os.Getenv("COPPICE_DATABASE_URL"))
	orExit(err)
	client, err := engine.NewClient(pool, engine.ClientConfig{})
	orExit(err)
	return client
}

func orExit(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

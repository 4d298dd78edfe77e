package service_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/tree"
)

type SendMail struct{ To string }

func (SendMail) Kind() string { return "send_mail" }

func (SendMail) DefaultOptions() []tree.Option {
	return []tree.Option{tree.Queue("mail"), tree.MaxAttempts(5)}
}

// A service with a queue of its own and a schedule runs until it gets a signal.
func ExampleService_Run() {
	defer databaseOfExample()()
	var stop func()
	send := func(_ context.Context, to string) error {
		fmt.Println("sent to", to)
		stop()
		return nil
	}
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, engine.NoResult(func(ctx context.Context, job *engine.Job[SendMail]) error {
		if !strings.Contains(job.Args.To, "@") {
			return engine.Fatal(errors.New("invalid address")) // not retried
		}
		return send(ctx, job.Args.To) // any other error is retried
	}))

	svc, err := service.New(service.Config{
		URL: os.Getenv("COPPICE_DATABASE_URL"), Migrate: true, Handlers: handlers,
		Worker: engine.WorkerConfig{Queues: map[string]engine.QueueConfig{"mail": {MaxRunning: 10}}},
		Schedule: schedule.Config{Schedules: []schedule.Definition{
			{Name: "new-year", Cron: "0 9 1 1 *", Zone: "Europe/Berlin", Job: tree.New(SendMail{"all@example.com"})},
		}},
	})
	if err != nil {
		log.Fatal(err)
	}
	if _, err := svc.Client().Insert(context.Background(), tree.New(SendMail{"ada@example.com"})); err != nil {
		log.Fatal(err)
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	err = svc.Run(ctx) // returns after a signal, when the last handler has returned
	fmt.Println("stopped:", err)
	// Output:
	// sent to ada@example.com
	// stopped: <nil>
}

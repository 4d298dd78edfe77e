// This command is a service with dedup keys that outlive their jobs. It reads COPPICE_DATABASE_URL, and runs until SIGTERM.
//
//	outage QUEUE   starts a digest, which pauses after a page whose mails were all duplicates
//	work QUEUE     lets it finish
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/tree"
)

type digest struct{}

// Kind implements [tree.Args].
func (digest) Kind() string { return "digest" }

type mail struct{ To string }

// Kind implements [tree.Args].
func (mail) Kind() string { return "mail" }

// page has a mail for each way to derive a key. A later release must derive the same keys, or it would send them again.
func page(more ...*tree.Node) error {
	once := func(to string, key tree.Option) *tree.Node {
		return tree.New(mail{to}, key, tree.DedupFor(24*time.Hour), tree.OnDuplicate(tree.Skip))
	}
	return engine.FanOut(append(more, once("ann", tree.DedupByArgs()), once("bob", tree.DedupBy("bob", 7)))...)
}

func newHandlers(outage bool) *engine.Registry {
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, func(_ context.Context, job *engine.Job[mail]) (string, error) { return job.Args.To, nil }, engine.Alias("letter"))
	engine.MustWork(handlers, engine.NoResult(func(context.Context, *engine.Job[digest]) error { return page() }))
	engine.MustFinalize(handlers, engine.NoResultFinalizer(func(_ context.Context, job *engine.Job[digest], _ *engine.Children) error {
		switch {
		case job.Round == 1:
			return page()
		case outage:
			return engine.Snooze(time.Hour)
		case job.Round == 2:
			return page(tree.New(mail{"eve"}))
		default:
			return nil
		}
	}))
	return handlers
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) != 2 {
		return errors.New("usage: outage QUEUE | work QUEUE")
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	outage := args[0] == "outage"
	queue := args[1]
	svc, err := service.New(service.Config{
		URL: os.Getenv("COPPICE_DATABASE_URL"), Handlers: newHandlers(outage),
		Worker: engine.WorkerConfig{Queues: map[string]engine.QueueConfig{queue: {}}},
		Schedule: schedule.Config{Owner: "digest", Schedules: []schedule.Definition{
			{Name: "digest", Cron: "@manual", RunOnStart: outage, Job: tree.New(digest{}, tree.Queue(queue))},
		}},
	})
	if err != nil {
		return err
	}
	defer svc.Close()
	return svc.Run(ctx)
}

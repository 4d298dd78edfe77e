// This command is a service that makes payments. It notes each one that reaches the bank in a file. It reads COPPICE_DATABASE_URL, and runs
// until SIGTERM.
//
//	outage FILE   jobs show their faults
//	work FILE     they succeed
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/tree"
)

// payment is a job that its insert makes once-only.
type payment struct{ Name, Fault string }

// Kind implements [tree.Args].
func (payment) Kind() string { return "pay" }

// charge is an ordinary job that pays in a once-only effect.
type charge struct{ Name, Fault string }

// Kind implements [tree.Args].
func (charge) Kind() string { return "charge" }

type bank struct {
	ledger io.Writer
	outage bool
}

// pay returns a receipt.
func (b bank) pay(ctx context.Context, name, fault string) (string, error) {
	if !b.outage {
		fault = ""
	}
	switch fault {
	case "declined":
		return "", engine.Fatal(errors.New("card declined"))
	case "refused":
		return "", errors.New("connection refused")
	}
	if _, err := fmt.Fprintln(b.ledger, name); err != nil {
		return "", err
	}
	switch fault {
	case "cut off":
		return "", io.ErrUnexpectedEOF
	case "timeout":
		return "", context.DeadlineExceeded
	case "hangs":
		<-ctx.Done()
		return "", ctx.Err()
	}
	return "receipt of " + name, nil
}

func newHandlers(b bank) *engine.Registry {
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, func(ctx context.Context, job *engine.Job[payment]) (string, error) {
		return b.pay(ctx, job.Args.Name, job.Args.Fault)
	})
	engine.MustWork(handlers, func(ctx context.Context, job *engine.Job[charge]) (string, error) {
		receipt, err := engine.Effect(ctx, engine.Once, "charge card", func(ctx context.Context) (string, error) {
			return b.pay(ctx, job.Args.Name, job.Args.Fault)
		})
		if err == nil && b.outage && job.Args.Fault == "fails later" {
			return "", engine.Fatal(errors.New("the mail relay is down"))
		}
		return receipt, err
	})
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
		return errors.New("usage: outage FILE | work FILE")
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	ledger, err := os.OpenFile(args[1], os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600) //nolint:gosec // the caller names its own file
	if err != nil {
		return err
	}
	svc, err := service.New(service.Config{
		URL: os.Getenv("COPPICE_DATABASE_URL"), Handlers: newHandlers(bank{ledger, args[0] == "outage"}),
		Worker:    engine.WorkerConfig{PollInterval: 200 * time.Millisecond},
		Reaper:    reaper.Config{Rescue: "@every 1s"},
		Retention: map[string]service.Retention{tree.DefaultQueue: {Dead: service.Forever, History: tree.MaxDuration}},
	})
	if err != nil {
		return errors.Join(err, ledger.Close())
	}
	defer svc.Close()
	return errors.Join(svc.Run(ctx), ledger.Close())
}

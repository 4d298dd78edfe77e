//go:build unix

package conformance

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/encryption"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/tree"
)

func (script) Kind() string { return string(inGo) }

// runGoWorker serves a queue with a concurrency, in the modes that follow.
func runGoWorker(args []string) error {
	handlers := engine.NewRegistry()
	if !slices.Contains(args[2:], noFinalizer) {
		engine.MustFinalize(handlers, handle)
	}
	if slices.Contains(args[2:], inBatches) {
		engine.MustWorkBatch(handlers, batchConfig(args[2:]), handleBatch)
	} else {
		engine.MustWork(handlers, func(ctx context.Context, job *engine.Job[script]) (json.RawMessage, error) {
			return handle(ctx, job, nil)
		})
	}
	concurrency, err := strconv.Atoi(args[1])
	if err != nil {
		return err
	}
	config := service.Config{URL: os.Getenv("COPPICE_DATABASE_URL"), Handlers: handlers, Worker: engine.WorkerConfig{
		Queues: map[string]engine.QueueConfig{args[0]: {MaxRunning: concurrency}}, Grace: graceOf(args[2:]), Lease: leaseOf(args[0]),
	}}
	if keys := os.Getenv("COPPICE_ENCRYPTION_KEYS"); keys != "" {
		if config.Client.Codec, err = encryption.ParseKeyring(keys); err != nil {
			return err
		}
	}
	svc, err := service.New(config)
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	return svc.Run(ctx)
}

func handle(ctx context.Context, job *engine.Job[script], kids *engine.Children) (json.RawMessage, error) {
	a := attempt{
		facts: facts{
			ID: job.ID, RootID: job.RootID, ParentID: job.ParentID, Kind: path(job.Kind), Queue: job.Queue, Priority: job.Priority,
			Attempt: job.Attempt, MaxAttempts: job.MaxAttempts, Round: job.Round, Finalizer: kids != nil, Tags: job.Tags, Meta: job.Meta(),
		},
		Args: job.Args, log: job.LogWriter(),
		progress: func(fraction float64, checkpoint json.RawMessage) error {
			return job.SetProgress(ctx, fraction, checkpoint)
		},
		family: func() (family, error) { return readFamily(ctx, kids) },
	}
	if kids != nil {
		a.Children = counts{kids.Completed, kids.Dead, kids.Cancelled, kids.Removed}
	}
	if _, err := job.Checkpoint(&a.Checkpoint); err != nil {
		return nil, err
	}
	a.Failure = tree.FailureOf(job.Meta())
	if t, err := schedule.TickOf(ctx, job.JobInfo); err == nil {
		a.Tick = &tick{t.Schedule, t.Local().Format(time.RFC3339), t.Zone, string(t.Cause)}
	}
	var err error
	if a.Inputs, err = job.Inputs(ctx); err != nil {
		return nil, err
	}
	outcome, err := a.run(ctx)
	switch outcome.Do {
	case "retry":
		err = errors.New(fromJSON[string](outcome.Value))
	case "not_done":
		err = engine.NotDone(errors.New(fromJSON[string](outcome.Value)))
	case "fatal":
		err = engine.Fatal(errors.New(fromJSON[string](outcome.Value)))
	case "cancel":
		err = engine.Cancel(errors.New(fromJSON[string](outcome.Value)))
	case "skip":
		err = engine.Skip(fromJSON[string](outcome.Value))
	case "snooze":
		err = engine.Snooze(time.Duration(fromJSON[int](outcome.Value)) * time.Second)
	case "fan_out":
		var children []*tree.Node
		for _, child := range fromJSON[[]document](outcome.Value) {
			children = append(children, child.node())
		}
		err = engine.FanOut(children...)
	}
	return outcome.Value, err
}

// charge runs a once-only effect, whose result is the attempt that it ran in.
func (a *attempt) charge(ctx context.Context, how string) error {
	n, err := engine.Effect(ctx, engine.Once, "charge", func(ctx context.Context) (int, error) {
		a.record("charge")
		switch how {
		case "done":
			return a.Attempt, nil
		case "wait":
			return a.Attempt, a.wait(ctx, "charged")
		case "not done":
			return 0, engine.NotDone(errors.New(how))
		}
		return 0, errors.New(how)
	})
	if err == nil {
		a.record("charged in attempt " + strconv.Itoa(n))
	}
	return err
}

func readFamily(ctx context.Context, kids *engine.Children) (f family, err error) {
	for r, err := range engine.Results[json.RawMessage](ctx, kids) {
		if err != nil {
			return f, err
		}
		f.Results = append(f.Results, childResult{r.ID, r.Key, path(r.Kind), r.Value})
	}
	for d, err := range kids.DeadJobs(ctx) {
		if err != nil {
			return f, err
		}
		f.Dead = append(f.Dead, deadChild{d.ID, d.Key, path(d.Kind), d.Reason, d.Error})
	}
	return f, nil
}

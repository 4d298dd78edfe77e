package enginetest

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/internal/bridge"
	"github.com/coppicehq/coppice/internal/store/base/joblog"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/attempt"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/tree"
)

const (
	// defaultTimeout bounds one attempt, or one operation on the database.
	defaultTimeout = time.Minute
	// graceTime is how long a handler gets to return once it is cancelled, and a test to release its connections.
	graceTime = 10 * time.Second
	// directiveInterval is how often a running handler's job is checked for a request to stop.
	directiveInterval = 100 * time.Millisecond
)

// runner runs attempts on a worker that is never started, and records what they do. It wraps the worker's store.
type runner struct {
	bridge.Store
	worker  bridge.Worker
	cipher  payload.Cipher
	timeout time.Duration
	// write records outcomes. poll, if not nil, is called periodically during an attempt.
	write func(context.Context, []settle.Outcome) (*settle.Result, error)
	poll  func(context.Context)
	// sharesConn is set if the handler may be using the store's connection, so that nothing can be written in the background.
	sharesConn bool

	mu       sync.Mutex // protects following fields, and those of current
	current  *Attempt
	fence    jobsql.Fence
	inFlight bool             // a once-only effect has begun and not ended
	script   *script          // never nil during an attempt
	logs     [][]joblog.Entry // that sharesConn has delayed
}

// script holds the functions that change the course of one attempt. Each may be nil.
type script struct {
	before  func()              // outside all middleware
	instead func() error        // inside all middleware, instead of the handler
	stepped func(name string)   // after a step's function, before its end is recorded
	after   func(inFlight bool) // outside all middleware, before the outcome is recorded
}

func newRunner(client *engine.Client, reg *engine.Registry, config engine.WorkerConfig, store bridge.Store) (*runner, error) {
	r := &runner{Store: store, cipher: pgdb.Of(client.Store()).Cipher(), timeout: defaultTimeout}
	if i := slices.IndexFunc(config.Middleware, func(m engine.Middleware) bool { return m == nil }); i >= 0 {
		return nil, fmt.Errorf("the worker's Middleware[%d] is nil", i) // the worker would report the index in the longer list
	}
	config.Middleware = slices.Concat([]engine.Middleware{r.outermost}, config.Middleware, []engine.Middleware{r.innermost})
	if len(config.Queues) == 0 { // any batch size must fit
		config.Queues = map[string]engine.QueueConfig{tree.DefaultQueue: {MaxRunning: 10_000}}
	}
	worker, err := engine.NewWorker(client, reg, config)
	if err != nil {
		return nil, err
	}
	r.worker = bridge.Of(worker)
	r.worker.SetStore(r)
	client.AddHooks(engine.Hooks{OnOutcome: r.ended, AfterInsert: r.inserted})
	return r, nil
}

func (r *runner) outermost(next engine.Next) engine.Next {
	return func(ctx context.Context, job *engine.JobInfo) error {
		if r.script.before != nil {
			r.script.before()
		}
		if after := r.script.after; after != nil {
			defer func() {
				var inFlight bool
				r.record(r.fence, func(*Attempt) { inFlight = r.inFlight })
				after(inFlight)
			}()
		}
		return next(ctx, job)
	}
}

func (r *runner) innermost(next engine.Next) engine.Next {
	return func(ctx context.Context, job *engine.JobInfo) error {
		if r.script.instead != nil {
			return r.worker.CallInstead(ctx, r.script.instead)
		}
		return next(ctx, job)
	}
}

// run runs a claimed job and records its outcome.
func (r *runner) run(c *claim.Claim, s *script) (*Attempt, error) {
	a := &Attempt{
		JobID: c.ID, Kind: c.Kind, Number: c.Attempt, Round: c.Round,
		Args: plaintext(r.cipher, payload.Args(c.Kind), c.Args), Checkpoint: plaintext(r.cipher, payload.Checkpoint(c.Kind), c.Checkpoint),
	}
	r.mu.Lock()
	r.current, r.fence, r.inFlight, r.script = a, c.Fence, false, s
	r.mu.Unlock()
	defer r.record(c.Fence, func(*Attempt) { r.current = nil })

	ran, err := r.await(c)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), r.timeout)
	defer cancel()
	if len(ran.Outcomes) > 0 {
		result, err := r.write(ctx, ran.Outcomes)
		if err != nil {
			return nil, fmt.Errorf("record the outcome of job %d (%s): %w", c.ID, c.Kind, err)
		}
		r.worker.Settled(ran.Outcomes, result)
	}
	if err := r.flushLogs(ctx); err != nil {
		return nil, err
	}
	if err := r.worker.FlushHooks(ctx); err != nil {
		return nil, err
	}
	r.record(c.Fence, func(a *Attempt) {
		a.Stack, a.Log = ran.Stack, ran.Log
		if a.Status != engine.StatusFannedOut {
			a.Err = ran.Err
			a.Children = nil // those of engine.FanOutTx have been rolled back
		}
		switch {
		case a.Status == engine.StatusCompleted:
			a.Result = plaintext(r.cipher, payload.Result(c.Kind), ran.Result)
		case a.Status == engine.StatusDead && a.Reason == "" && len(ran.Outcomes) > 0:
			a.Reason = ran.Outcomes[0].Reason
		case a.Status == "": // the handler was not allowed to start
			a.Status = engine.StatusReleased
		}
	})
	return a, nil
}

// await runs the attempt, and gives up on it after the timeout.
func (r *runner) await(c *claim.Claim) (bridge.Ran, error) {
	done := make(chan bridge.Ran, 1)
	go func() { done <- r.worker.Run(c) }()
	ctx, cancel := context.WithTimeout(context.Background(), r.timeout)
	defer cancel()
	ticker := time.NewTicker(directiveInterval)
	defer ticker.Stop()
	for ctx.Err() == nil {
		select {
		case ran := <-done:
			return ran, nil
		case <-ctx.Done():
		case <-ticker.C:
			if r.poll != nil {
				r.poll(ctx)
			}
		}
	}
	r.worker.Close()
	ignored := ""
	select {
	case <-done:
	case <-time.After(graceTime):
		ignored = ", and ignores the end of its context"
	}
	return bridge.Ran{}, fmt.Errorf("the handler of job %d (%s) has not returned after %v%s. Jobs run one at a time, "+
		"so a handler cannot wait for another job. If it is just slow, raise Timeout", c.ID, c.Kind, r.timeout, ignored)
}

// record calls f with the current attempt, if it has that claim.
func (r *runner) record(fence jobsql.Fence, f func(*Attempt)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.current != nil && r.fence == fence {
		f(r.current)
	}
}

func fenceOf(job *engine.JobInfo) jobsql.Fence {
	return jobsql.Fence{ID: job.ID, Seq: job.FencingToken()}
}

func (r *runner) ended(o engine.Outcome) {
	r.record(fenceOf(o.Job), func(a *Attempt) {
		a.Status, a.Message, a.Failure, a.Reason, a.Delay = o.Status, o.Error, o.Failure, o.Reason, o.Delay
	})
}

func (r *runner) inserted(ctx context.Context, in *engine.Insertion, result engine.InsertResult) {
	if in.From == nil && !bridge.InBatch(ctx) || result.Err != nil {
		return
	}
	r.mu.Lock()
	fence := r.fence // a batch has only the current job
	r.mu.Unlock()
	if in.From != nil {
		fence = fenceOf(in.From)
	}
	r.record(fence, func(a *Attempt) {
		if in.FanOut {
			a.Children = plannedJobs(in)
		} else {
			a.Inserted = append(a.Inserted, plannedJobs(in)...)
		}
	})
}

// SaveLogs implements [bridge.Store].
func (r *runner) SaveLogs(ctx context.Context, logs []joblog.Entry) error {
	if !r.sharesConn {
		return r.Store.SaveLogs(ctx, logs)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.logs = append(r.logs, slices.Clone(logs))
	return nil
}

// flushLogs stores the log of an attempt that has ended.
func (r *runner) flushLogs(ctx context.Context) error {
	if err := r.worker.FlushLogs(ctx); err != nil {
		return err
	}
	r.mu.Lock()
	delayed := r.logs
	r.logs = nil
	r.mu.Unlock()
	for _, logs := range delayed {
		if err := r.Store.SaveLogs(ctx, logs); err != nil {
			return err
		}
	}
	return nil
}

// SaveProgress implements [bridge.Store].
func (r *runner) SaveProgress(ctx context.Context, w tree.WorkerID, f jobsql.Fence, fraction float64, checkpoint []byte) (bool, error) {
	held, err := r.Store.SaveProgress(ctx, w, f, fraction, checkpoint)
	if held && err == nil {
		r.recordProgress(f, float32(fraction), checkpoint)
	}
	return held, err
}

func (r *runner) recordProgress(f jobsql.Fence, fraction float32, checkpoint []byte) {
	r.record(f, func(a *Attempt) {
		a.Progress = append(a.Progress, shortest(fraction))
		if checkpoint != nil {
			a.Checkpoint = plaintext(r.cipher, payload.Checkpoint(a.Kind), checkpoint)
		}
	})
}

// FanOutBatch implements [bridge.Store]. Jobs run one at a time, so it leaves everything to FanOut.
func (r *runner) FanOutBatch(_ context.Context, _ tree.WorkerID, requests []enqueue.FanOutRequest) ([]*enqueue.FanOutResult, error) {
	return make([]*enqueue.FanOutResult, len(requests)), nil
}

// FanOut implements [bridge.Store].
func (r *runner) FanOut(ctx context.Context, w tree.WorkerID, request enqueue.FanOutRequest) (*enqueue.FanOutResult, error) {
	got, err := r.Store.FanOut(ctx, w, request)
	switch p := request.Progress; {
	case p == nil, err != nil, got.Lost, got.Stopped:
	case request.Page != nil:
		r.record(request.Fence, func(a *Attempt) {
			var at jobsql.PagePosition
			a.Checkpoint = plaintext(r.cipher, payload.Checkpoint(a.Kind), p.Checkpoint)
			_ = json.Unmarshal(a.Checkpoint, &at) // the worker has just encoded it
			a.Cursor = at.Cursor
		})
	default:
		r.recordProgress(request.Fence, p.Fraction, p.Checkpoint)
	}
	return got, err
}

// BeginStep implements [bridge.Store].
func (r *runner) BeginStep(ctx context.Context, w tree.WorkerID, f jobsql.Fence, name, inFlight string) (attempt.StepStatus, error) {
	s, err := r.Store.BeginStep(ctx, w, f, name, inFlight)
	if err == nil && s.Held && s.Asked == nil && (s.Done || !s.Full) {
		r.record(f, func(a *Attempt) {
			r.inFlight = r.inFlight || !s.Done
			result := plaintext(r.cipher, payload.Step(a.Kind, name), s.Result)
			a.Steps = append(a.Steps, Step{Name: name, Done: s.Done, Replayed: s.Done, Result: result})
		})
	}
	return s, err
}

// EndStep implements [bridge.Store].
func (r *runner) EndStep(
	ctx context.Context, w tree.WorkerID, f jobsql.Fence, name, inFlight string, done bool, result []byte,
) (bool, error) {
	var stepped func(string)
	r.record(f, func(*Attempt) { stepped = r.script.stepped })
	if stepped != nil {
		stepped(name)
	}
	held, err := r.Store.EndStep(ctx, w, f, name, inFlight, done, result)
	if held && err == nil {
		r.record(f, func(a *Attempt) {
			r.inFlight = inFlight != ""
			for i, step := range slices.Backward(a.Steps) {
				if step.Name == name {
					a.Steps[i].Done, a.Steps[i].Result = done, plaintext(r.cipher, payload.Step(a.Kind, name), result)
					break
				}
			}
		})
	}
	return held, err
}

// plaintext returns a stored value decrypted, or as it is if that fails. It returns nil for null.
func plaintext(cipher payload.Cipher, field payload.Field, stored []byte) json.RawMessage {
	raw, err := cipher.Decrypt(field, stored)
	if err != nil {
		raw = stored
	}
	if len(raw) == 0 || string(raw) == "null" && field != payload.Args(field.Kind) {
		return nil
	}
	return slices.Clone(raw)
}

// testLog writes to a test's log until it is closed. Writing to the log of a finished test would panic.
type testLog struct {
	mu sync.Mutex
	t  testing.TB // nil once closed; guarded by mu
}

func (l *testLog) logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(l, &slog.HandlerOptions{Level: slog.LevelWarn}))
}

// Write implements io.Writer.
func (l *testLog) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.t != nil {
		l.t.Logf("%s", strings.TrimSpace(string(line)))
	}
	return len(line), nil
}

func (l *testLog) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.t = nil
}

package bench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// MaxLevels is the maximum depth of a tree.
const MaxLevels = tree.MaxDepth

// RestoreOptions configure [Restore].
type RestoreOptions struct {
	Trees    int // at least 1, with at most MaxJobs jobs in total
	Children int // per root, up to MaxChildren; 0: independent jobs
	Levels   int // if not 0, each tree is a chain of this many jobs instead
	// Progress, if set, is called periodically with the numbers of dead and restored jobs.
	Progress func(dead, restored int)
}

// Check validates the options.
func (o RestoreOptions) Check() error {
	switch {
	case o.Trees < 1 || o.Trees > MaxJobs || o.Total() > MaxJobs:
		return fmt.Errorf("invalid size of %d trees with %d jobs each: expected 1 to %d jobs in total", o.Trees, o.size(), MaxJobs)
	case o.Children < 0 || o.Children > MaxChildren:
		return fmt.Errorf("invalid number of children %d: expected 0 to %d", o.Children, MaxChildren)
	case o.Levels < 0 || o.Levels > MaxLevels || o.Levels > 0 && o.Children > 0:
		return fmt.Errorf("invalid number of levels %d: expected 0 to %d, and 0 with children", o.Levels, MaxLevels)
	}
	return nil
}

func (o RestoreOptions) size() int {
	if o.Levels > 0 {
		return o.Levels
	}
	return 1 + o.Children
}

// Total returns the number of dead letters that the run creates.
func (o RestoreOptions) Total() int { return o.Trees * o.size() }

// RestoreResult holds the measurements of [Restore]. Foreground jobs are inserted into another queue one at a time, and
// their latency during the restore is compared with that before it.
type RestoreResult struct {
	Trees            int     `json:"trees"`
	Children         int     `json:"children"` // of each root
	Levels           int     `json:"levels"`   // 0: no chains
	Entries          int     `json:"entries"`  // dead letters restored
	Seconds          float64 `json:"seconds"`
	EntriesPerSecond float64 `json:"entries_per_second"`
	PlanSeconds      float64 `json:"plan_seconds"` // of a plan of the oldest entries, at most dlq.MaxEntries
	// From the insert of a foreground job to its handler, in milliseconds.
	Before Latency `json:"foreground_before"`
	During Latency `json:"foreground_during"`
	// Resident memory at the start of the restore and its peak during the restore, excluding setup; 0 if unknown.
	MemoryBytes     uint64 `json:"memory_bytes"`
	PeakMemoryBytes uint64 `json:"peak_memory_bytes"`
}

// Latency is a distribution, in milliseconds.
type Latency struct {
	Jobs int     `json:"jobs"`
	P50  float64 `json:"p50_ms"`
	P99  float64 `json:"p99_ms"`
}

// Queues of the restore benchmark.
const (
	deadQueue       = "bench"
	warmQueue       = "warm"
	foregroundQueue = "foreground"
)

// Restore creates trees in which every job is dead, and restores them with one bulk operation, as "coppice dlq retry"
// does, while a worker serves another queue. It fails unless every job is restored.
func Restore(ctx context.Context, client *engine.Client, o RestoreOptions) (out RestoreResult, err error) {
	if err := o.Check(); err != nil {
		return out, err
	}
	if o.Progress == nil {
		o.Progress = func(int, int) {}
	}
	out = RestoreResult{Trees: o.Trees, Children: o.Children, Levels: o.Levels}
	// An operator's command has its own connection, which warmUp prepares.
	config := client.Store().Pool().Config()
	config.MinConns, config.MinIdleConns, config.MaxConns = 0, 0, 1
	pool, err := pgxpool.NewWithConfig(ctx, config)
	if err != nil {
		return out, err
	}
	defer pool.Close()
	operator, err := store.New(pool, client.Store().Schema())
	if err != nil {
		return out, err
	}
	letters := dlq.New(operator)
	if err := warmUp(ctx, client, letters, o); err != nil {
		return out, err
	}
	if err := makeDead(ctx, client, deadQueue, o); err != nil {
		return out, err
	}
	fg := &foreground{client: client, started: map[int]time.Time{}}
	if err := fg.startWorker(ctx); err != nil {
		return out, err
	}
	defer func() { err = errors.Join(err, fg.stopWorker(context.WithoutCancel(ctx))) }()
	if out.Before, err = fg.during(ctx, func() error {
		select {
		case <-time.After(3 * time.Second):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}); err != nil {
		return out, err
	}
	filter := dlq.Filter{Queue: deadQueue}
	start := time.Now()
	if _, _, err := letters.PlanMatching(ctx, dlq.Options{}, filter); err != nil {
		return out, err
	}
	out.PlanSeconds = time.Since(start).Seconds()
	var elapsed time.Duration
	hasPeak := resetPeakMemory()
	if hasPeak {
		out.MemoryBytes = peakMemory()
	}
	out.During, err = fg.during(ctx, func() (err error) {
		elapsed, err = retryAll(ctx, letters, deadQueue, o)
		return err
	})
	if err != nil {
		return out, err
	}
	if hasPeak {
		out.PeakMemoryBytes = peakMemory()
	}
	out.Entries, out.Seconds, out.EntriesPerSecond = o.Total(), elapsed.Seconds(), float64(o.Total())/elapsed.Seconds()
	return out, nil
}

// warmUp restores a small tree of the same shape. The first restore on a connection parses and plans each statement,
// which takes as long as restoring a few hundred dead letters.
func warmUp(ctx context.Context, client *engine.Client, letters *dlq.Letters, o RestoreOptions) error {
	o.Trees, o.Children, o.Levels, o.Progress = 1, min(o.Children, 10), min(o.Levels, 10), func(int, int) {}
	if err := makeDead(ctx, client, warmQueue, o); err != nil {
		return err
	}
	_, err := retryAll(ctx, letters, warmQueue, o)
	return err
}

// retryAll retries all dead letters of a queue, and returns the time taken.
func retryAll(ctx context.Context, letters *dlq.Letters, queue string, o RestoreOptions) (time.Duration, error) {
	start := time.Now()
	bulk, err := letters.Start(ctx, dlq.By{Actor: "bench"}, dlq.BulkSpec{Kind: dlq.BulkRetry, Filter: dlq.Filter{Queue: queue}})
	if err != nil {
		return 0, err
	}
	bulk, err = letters.Run(ctx, bulk.ID, func(b dlq.Bulk) { o.Progress(o.Total(), int(b.Jobs)) })
	elapsed := time.Since(start)
	if err == nil && bulk.Jobs != int64(o.Total()) {
		err = fmt.Errorf("%d of %d dead letters were restored", bulk.Jobs, o.Total())
	}
	return elapsed, err
}

// makeDead inserts the trees and dead-letters every job, children before their parents.
func makeDead(ctx context.Context, client *engine.Client, queue string, o RestoreOptions) error {
	options := []tree.Option{tree.Queue(queue), tree.OnDead(tree.Proceed)}
	newTree := func(n int) *tree.Node {
		node := tree.New(noop{n}, options...)
		for range o.Children {
			node.Add(tree.New(noop{n}, options...))
		}
		for range max(o.Levels-1, 0) {
			node = tree.New(noop{n}, options...).Add(node)
		}
		return node
	}
	for n := 0; n < o.Trees; {
		var batch []*tree.Node
		for size := 0; n < o.Trees && size < insertBatch; size += o.size() {
			batch = append(batch, newTree(n))
			n++
		}
		if _, err := client.InsertMany(ctx, batch...); err != nil {
			return err
		}
	}
	db := pgdb.Of(client.Store())
	kinds := []string{noop{}.Kind()}
	w, _, err := lease.Register(ctx, db, lease.WorkerInfo{Name: "bench", Queues: []string{queue}, Kinds: kinds, Lease: time.Hour})
	if err != nil {
		return err
	}
	for died := 0; died < o.Total(); {
		request := claim.Request{WorkerID: w, Queue: queue, Limit: 1000, WorkKinds: kinds, FinalizeKinds: kinds}
		got, _, err := claim.Jobs(ctx, db, request, claim.Hints{})
		if err != nil {
			return err
		}
		ends := make([]settle.Outcome, len(got.Jobs))
		for i, c := range got.Jobs {
			ends[i] = settle.Outcome{
				Fence: c.Fence, ParentID: c.ParentID, Round: c.Round, Queue: c.Queue, End: settle.Dead,
				Reason: tree.ReasonFatal, Outcome: tree.OutcomeError, Error: "failed by the benchmark",
			}
		}
		if _, err := settle.Settle(ctx, db, w, ends); err != nil {
			return err
		}
		died += len(ends)
		o.Progress(died, 0)
	}
	return lease.Unregister(ctx, db, w)
}

// foreground is the workload that runs beside the restore.
type foreground struct {
	client *engine.Client
	worker *engine.Worker
	n      int

	mu      sync.Mutex // protects following field
	started map[int]time.Time
}

// foregroundJob is a foreground job.
type foregroundJob struct {
	N int `json:"n"`
}

// Kind implements tree.Args.
func (foregroundJob) Kind() string { return "coppice.bench.visit" }

func (f *foreground) startWorker(ctx context.Context) error {
	reg := engine.NewRegistry()
	err := engine.Work(reg, func(_ context.Context, job *engine.Job[foregroundJob]) (engine.None, error) {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.started[job.Args.N] = time.Now()
		return engine.None{}, nil
	})
	if err == nil {
		f.worker, err = engine.NewWorker(f.client, reg, engine.WorkerConfig{
			Name: "foreground", Queues: map[string]engine.QueueConfig{foregroundQueue: {MaxRunning: 10}},
		})
	}
	if err == nil {
		err = f.worker.Start(ctx)
	}
	return err
}

func (f *foreground) stopWorker(ctx context.Context) error { return f.worker.Stop(ctx) }

// foregroundInterval is the time between foreground inserts.
const foregroundInterval = 20 * time.Millisecond

// during inserts foreground jobs while do runs, and returns their latency from insert to start.
func (f *foreground) during(ctx context.Context, do func() error) (Latency, error) {
	done := make(chan error, 1)
	go func() { done <- do() }()
	inserted := map[int]time.Time{}
	tick := time.NewTicker(foregroundInterval)
	defer tick.Stop()
	for {
		select {
		case err := <-done:
			if err != nil {
				return Latency{}, err
			}
			return f.latency(ctx, inserted)
		case <-tick.C:
		}
		inserted[f.n] = time.Now()
		if _, err := f.client.Insert(ctx, tree.New(foregroundJob{f.n}, tree.Queue(foregroundQueue), tree.KeepFor(0))); err != nil {
			return Latency{}, errors.Join(err, <-done)
		}
		f.n++
	}
}

func (f *foreground) latency(ctx context.Context, inserted map[int]time.Time) (Latency, error) {
	waited := make([]float64, 0, len(inserted))
	for n, at := range inserted {
		start, err := f.awaitStart(ctx, n)
		if err != nil {
			return Latency{}, err
		}
		waited = append(waited, float64(start.Sub(at))/float64(time.Millisecond))
	}
	if len(waited) == 0 {
		return Latency{}, nil
	}
	slices.Sort(waited)
	return Latency{Jobs: len(waited), P50: waited[len(waited)/2], P99: waited[len(waited)*99/100]}, nil
}

// awaitStart waits for a foreground job's handler.
func (f *foreground) awaitStart(ctx context.Context, n int) (time.Time, error) {
	timeout := time.After(stuckAfter)
	for {
		f.mu.Lock()
		at, ok := f.started[n]
		f.mu.Unlock()
		if ok {
			return at, nil
		}
		select {
		case <-timeout:
			return at, ErrStuck
		case <-ctx.Done():
			return at, ctx.Err()
		case <-time.After(5 * time.Millisecond):
		}
	}
}

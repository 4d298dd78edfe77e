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
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// MaxLevels is how deep trees are at most.
const MaxLevels = tree.MaxDepth

// RestoreOptions say what to restore.
type RestoreOptions struct {
	Trees    int // 1 to MaxJobs in all
	Children int // of each tree's root, up to MaxChildren; 0: jobs stand alone
	Levels   int // each tree is a chain of so many jobs instead; 0: it is not
	// Progress, if set, is told now and then how many jobs have died and how many have come back.
	Progress func(dead, restored int)
}

// Check says what is wrong with the options; nil: nothing.
func (o RestoreOptions) Check() error {
	switch {
	case o.Trees < 1 || o.Trees > MaxJobs || o.Total() > MaxJobs:
		return fmt.Errorf("%d trees of %d jobs are outside 1 to %d jobs in all", o.Trees, o.size(), MaxJobs)
	case o.Children < 0 || o.Children > MaxChildren:
		return fmt.Errorf("the number of children is %d, outside 0 to %d", o.Children, MaxChildren)
	case o.Levels < 0 || o.Levels > MaxLevels || o.Levels > 0 && o.Children > 0:
		return fmt.Errorf("the number of levels is %d, outside 0 to %d, or of trees with children", o.Levels, MaxLevels)
	}
	return nil
}

func (o RestoreOptions) size() int {
	if o.Levels > 0 {
		return o.Levels
	}
	return 1 + o.Children
}

// Total is how many dead letters there will be.
func (o RestoreOptions) Total() int { return o.Trees * o.size() }

// RestoreResult is what was measured. While everything comes back, jobs of another queue are inserted one by one, and
// how long each waits for its handler is held against what it was before.
type RestoreResult struct {
	Trees            int     `json:"trees"`
	Children         int     `json:"children"` // of each root
	Levels           int     `json:"levels"`   // 0: no chains
	Entries          int     `json:"entries"`  // dead letters that came back
	Seconds          float64 `json:"seconds"`
	EntriesPerSecond float64 `json:"entries_per_second"`
	PlanSeconds      float64 `json:"plan_seconds"` // of a plan of the oldest entries, at most dlq.PlanEntries
	// From the insert of a foreground job to its handler, in milliseconds.
	Before Latency `json:"foreground_before"`
	During Latency `json:"foreground_during"`
	// What this process had in memory when it began to bring them back, and at most until they were; 0: not
	// known on this system. That it made the trees before does not count.
	MemoryBytes     uint64 `json:"memory_bytes"`
	PeakMemoryBytes uint64 `json:"peak_memory_bytes"`
}

// Latency is a distribution, in milliseconds.
type Latency struct {
	Jobs int     `json:"jobs"`
	P50  float64 `json:"p50_ms"`
	P99  float64 `json:"p99_ms"`
}

// Queues of a restore's measurement.
const (
	deadQueue       = "bench"
	warmQueue       = "warm"
	foregroundQueue = "foreground"
)

// Restore makes trees of which every job dies, then brings all of them back with one bulk operation, as
// "coppice dlq retry" does, while a worker serves another queue. Errors: whatever keeps the numbers from
// being true.
func Restore(ctx context.Context, client *engine.Client, o RestoreOptions) (out RestoreResult, err error) {
	if err := o.Check(); err != nil {
		return out, err
	}
	if o.Progress == nil {
		o.Progress = func(int, int) {}
	}
	out = RestoreResult{Trees: o.Trees, Children: o.Children, Levels: o.Levels}
	// An operator's command has a connection of its own. It is also the one that warmUp warms.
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
	fore := &foreground{client: client, started: map[int]time.Time{}}
	if err := fore.begin(ctx); err != nil {
		return out, err
	}
	defer func() { err = errors.Join(err, fore.end(context.WithoutCancel(ctx))) }()
	if out.Before, err = fore.during(ctx, func() error {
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
	began := time.Now()
	if _, _, err := letters.PlanMatching(ctx, dlq.Options{}, filter); err != nil {
		return out, err
	}
	out.PlanSeconds = time.Since(began).Seconds()
	var took time.Duration
	anew := forgetPeak()
	if anew {
		out.MemoryBytes = peakMemory()
	}
	out.During, err = fore.during(ctx, func() (err error) {
		took, err = bringBack(ctx, letters, deadQueue, o)
		return err
	})
	if err != nil {
		return out, err
	}
	if anew {
		out.PeakMemoryBytes = peakMemory()
	}
	out.Entries, out.Seconds, out.EntriesPerSecond = o.Total(), took.Seconds(), float64(o.Total())/took.Seconds()
	return out, nil
}

// warmUp brings a small tree of the same shape back, so that what is measured is a process that has done so
// before: the first time on a connection the server parses and plans each statement, which takes as long as
// some hundred dead letters.
func warmUp(ctx context.Context, client *engine.Client, letters *dlq.Letters, o RestoreOptions) error {
	o.Trees, o.Children, o.Levels, o.Progress = 1, min(o.Children, 10), min(o.Levels, 10), func(int, int) {}
	if err := makeDead(ctx, client, warmQueue, o); err != nil {
		return err
	}
	_, err := bringBack(ctx, letters, warmQueue, o)
	return err
}

// bringBack retries all that is dead in a queue, and says how long it took.
func bringBack(ctx context.Context, letters *dlq.Letters, queue string, o RestoreOptions) (time.Duration, error) {
	began := time.Now()
	bulk, err := letters.Start(ctx, dlq.By{Actor: "bench"}, dlq.BulkSpec{Kind: dlq.BulkRetry, Filter: dlq.Filter{Queue: queue}})
	if err != nil {
		return 0, err
	}
	bulk, err = letters.Run(ctx, bulk.ID, func(b dlq.Bulk) { o.Progress(o.Total(), int(b.Jobs)) })
	took := time.Since(began)
	if err == nil && bulk.Jobs != int64(o.Total()) {
		err = fmt.Errorf("%d of %d dead letters came back", bulk.Jobs, o.Total())
	}
	return took, err
}

// makeDead inserts the trees and has every job die, children before their parents.
func makeDead(ctx context.Context, client *engine.Client, queue string, o RestoreOptions) error {
	options := []tree.Option{tree.Queue(queue), tree.OnDead(tree.Proceed)}
	grow := func(n int) *tree.Node {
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
			batch = append(batch, grow(n))
			n++
		}
		if _, err := client.InsertMany(ctx, batch...); err != nil {
			return err
		}
	}
	st := client.Store()
	kinds := []string{noop{}.Kind()}
	w, _, err := st.Register(ctx, store.WorkerInfo{Name: "bench", Queues: []string{queue}, Kinds: kinds, Lease: time.Hour})
	if err != nil {
		return err
	}
	for died := 0; died < o.Total(); {
		got, err := st.Claim(ctx, store.ClaimRequest{WorkerID: w, Queue: queue, Limit: 1000, WorkKinds: kinds, FinalizeKinds: kinds})
		if err != nil {
			return err
		}
		ends := make([]store.Ending, len(got.Jobs))
		for i, c := range got.Jobs {
			ends[i] = store.Ending{
				Fence: c.Fence, ParentID: c.ParentID, Round: c.Round, Queue: c.Queue, End: store.EndDead,
				Reason: tree.ReasonFatal, Outcome: tree.OutcomeError, Error: "the bench has it die",
			}
		}
		if _, err := st.Settle(ctx, w, ends); err != nil {
			return err
		}
		died += len(ends)
		o.Progress(died, 0)
	}
	return st.Unregister(ctx, w)
}

// foreground is the work that goes on beside.
type foreground struct {
	client *engine.Client
	worker *engine.Worker
	n      int

	mu      sync.Mutex // protects following field
	started map[int]time.Time
}

// visit is a foreground job.
type visit struct {
	N int `json:"n"`
}

// Kind names it.
func (visit) Kind() string { return "coppice.bench.visit" }

func (f *foreground) begin(ctx context.Context) error {
	reg := engine.NewRegistry()
	err := engine.Work(reg, func(_ context.Context, job *engine.Job[visit]) (engine.None, error) {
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

func (f *foreground) end(ctx context.Context) error { return f.worker.Stop(ctx) }

// visitEvery is how often a foreground job comes.
const visitEvery = 20 * time.Millisecond

// during inserts foreground jobs while do runs, and says how long they waited for their handlers.
func (f *foreground) during(ctx context.Context, do func() error) (Latency, error) {
	done := make(chan error, 1)
	go func() { done <- do() }()
	inserted := map[int]time.Time{}
	tick := time.NewTicker(visitEvery)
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
		if _, err := f.client.Insert(ctx, tree.New(visit{f.n}, tree.Queue(foregroundQueue), tree.KeepFor(0))); err != nil {
			return Latency{}, errors.Join(err, <-done)
		}
		f.n++
	}
}

func (f *foreground) latency(ctx context.Context, inserted map[int]time.Time) (Latency, error) {
	waited := make([]float64, 0, len(inserted))
	for n, at := range inserted {
		began, err := f.begun(ctx, n)
		if err != nil {
			return Latency{}, err
		}
		waited = append(waited, float64(began.Sub(at))/float64(time.Millisecond))
	}
	if len(waited) == 0 {
		return Latency{}, nil
	}
	slices.Sort(waited)
	return Latency{Jobs: len(waited), P50: waited[len(waited)/2], P99: waited[len(waited)*99/100]}, nil
}

// begun waits for a foreground job's handler.
func (f *foreground) begun(ctx context.Context, n int) (time.Time, error) {
	limit := time.After(stuckAfter)
	for {
		f.mu.Lock()
		at, ok := f.started[n]
		f.mu.Unlock()
		if ok {
			return at, nil
		}
		select {
		case <-limit:
			return at, ErrStuck
		case <-ctx.Done():
			return at, ctx.Err()
		case <-time.After(5 * time.Millisecond):
		}
	}
}

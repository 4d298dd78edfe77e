package bench

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/tree"
)

// MaxJobs is the maximum number of jobs in a run.
const MaxJobs = 10_000_000

// MaxChildren is the maximum number of children per tree.
const MaxChildren = 100_000

// Options configure [Run].
type Options struct {
	Jobs       int    // total, including roots; 1 to MaxJobs
	Children   int    // per tree, up to MaxChildren; 0: independent jobs
	Stream     bool   // stream all jobs into one tree while a worker runs them
	Groups     int    // number of groups for independent jobs, up to MaxChildren; 0: no groups
	MaxRunning int    // concurrent handlers; 0: engine.DefaultMaxRunning
	Queue      string // default "bench"
	KeepNone   bool   // write no history
	// Progress, if set, is called periodically with the numbers of jobs inserted and run.
	Progress func(inserted, ran int)
}

// Check validates the options.
func (o Options) Check() error {
	switch {
	case o.Jobs < 1 || o.Jobs > MaxJobs:
		return fmt.Errorf("invalid number of jobs %d: expected 1 to %d", o.Jobs, MaxJobs)
	case o.Stream && (o.Children != 0 || o.Jobs < 2):
		return errors.New("a stream needs at least 2 jobs, and takes no number of children")
	case o.Children < 0 || o.Children > MaxChildren:
		return fmt.Errorf("invalid number of children %d: expected 0 to %d", o.Children, MaxChildren)
	case o.Groups < 0 || o.Groups > MaxChildren || o.Groups > 0 && (o.Children > 0 || o.Stream):
		return fmt.Errorf("invalid number of groups %d: expected 0 to %d, and 0 with trees", o.Groups, MaxChildren)
	case o.MaxRunning < 0 || o.MaxRunning > 10_000:
		return fmt.Errorf("invalid number of concurrent handlers %d: expected 0 to 10000", o.MaxRunning)
	}
	return nil
}

// Total returns the number of jobs in a run: Jobs, rounded up to whole trees.
func (o Options) Total() int { return o.trees() * (1 + o.Children) }

// trees counts an independent job as a tree of one.
func (o Options) trees() int { return (o.Jobs + o.Children) / (1 + o.Children) }

// children returns the number of children per tree.
func (o Options) children() int {
	if o.Stream {
		return o.Jobs - 1
	}
	return o.Children
}

// Result holds the measurements of [Run]. Seconds and JobsPerSecond cover only the drain, which starts when every job
// is inserted and ends when every outcome is committed.
type Result struct {
	Workload         string  `json:"workload"` // flat, trees or stream
	Jobs             int     `json:"jobs"`
	Trees            int     `json:"trees"`    // 0: flat
	Children         int     `json:"children"` // of each tree
	InsertSeconds    float64 `json:"insert_seconds"`
	InsertsPerSecond float64 `json:"inserts_per_second"`
	Seconds          float64 `json:"seconds"`
	JobsPerSecond    float64 `json:"jobs_per_second"`
	Groups           int     `json:"groups"` // 0: none
	MaxRunning       int     `json:"max_running"`
	History          bool    `json:"history"`
	ResultsRead      int64   `json:"results_read"` // by finalizers, of their children
	// PeakMemoryBytes is the peak resident memory of this process, including client and worker; 0 if unknown.
	PeakMemoryBytes uint64 `json:"peak_memory_bytes"`
}

// ErrStuck is wrapped by the error of a run that has made no progress for a minute.
var ErrStuck = errors.New("no job has finished for a minute")

const (
	// insertBatch is the approximate number of jobs per insert.
	insertBatch = 5_000
	// stuckAfter is how long a run may go without progress.
	stuckAfter = time.Minute
)

// Run inserts the jobs, drains them with one worker, and times both. The queue must be empty and have no other worker.
// It fails if the options are invalid, with [ErrStuck], or if verification fails, as when a job ran twice.
func Run(ctx context.Context, client *engine.Client, o Options) (Result, error) {
	if err := o.Check(); err != nil {
		return Result{}, err
	}
	if o.Queue == "" {
		o.Queue = "bench"
	}
	if o.MaxRunning == 0 {
		o.MaxRunning = engine.DefaultMaxRunning
	}
	r := newRun(o)
	result := Result{
		Workload: "flat", Jobs: r.total, Children: o.Children, Groups: o.Groups, MaxRunning: o.MaxRunning, History: !o.KeepNone,
	}
	if o.Children > 0 {
		result.Workload, result.Trees = "trees", o.trees()
	}
	// Create the history partitions now, so that the worker does not do it on the clock.
	if _, err := retention.EnsurePartitions(ctx, pgdb.Of(client.Store())); err != nil {
		return Result{}, err
	}
	if o.Stream {
		result.Workload, result.Trees, result.Children = "stream", 1, o.children()
		return r.stream(ctx, client, result)
	}
	started := time.Now()
	if err := r.insert(ctx, client); err != nil {
		return Result{}, err
	}
	elapsed := time.Since(started)
	result.InsertSeconds, result.InsertsPerSecond = elapsed.Seconds(), float64(r.total)/elapsed.Seconds()
	elapsed, err := r.drain(ctx, client)
	if err != nil {
		return Result{}, err
	}
	result.Seconds, result.JobsPerSecond = elapsed.Seconds(), float64(r.total)/elapsed.Seconds()
	result.ResultsRead, result.PeakMemoryBytes = r.read.Load(), peakMemory()
	return result, r.verify(ctx, client.Store())
}

// run is a measurement in progress.
type run struct {
	options Options
	total   int
	seen    []atomic.Uint32 // one bit per job, set once it has run
	ran     atomic.Int64    // bits set
	repeats atomic.Int64    // repeated runs of jobs
	read    atomic.Int64    // results that finalizers have read
	wrong   atomic.Int64    // finalizers that have not read exactly their children's
	all     chan struct{}   // closed when every job has run
}

func newRun(o Options) *run {
	total := o.Total()
	return &run{options: o, total: total, seen: make([]atomic.Uint32, total/32+1), all: make(chan struct{})}
}

// jobOptions returns the options that all jobs share.
func (r *run) jobOptions() []tree.Option {
	options := []tree.Option{tree.Queue(r.options.Queue)}
	if r.options.KeepNone {
		options = append(options, tree.KeepFor(0))
	}
	return options
}

// insert inserts the jobs, numbered from 0, each root before its children.
func (r *run) insert(ctx context.Context, client *engine.Client) error {
	options := r.jobOptions()
	var batch []*tree.Node
	size, n := 0, 0
	for n < r.total {
		if r.options.Children == 0 {
			batch = append(batch, tree.New(noop{n}, r.grouped(n, options)...))
			n++
			size++
		} else {
			root := tree.New(parent{n}, options...)
			for c := range r.options.Children {
				root.Add(tree.New(noop{n + 1 + c}, options...))
			}
			batch = append(batch, root)
			n += 1 + r.options.Children
			size += 1 + r.options.Children
		}
		if size < insertBatch && n < r.total {
			continue
		}
		if _, err := client.InsertMany(ctx, batch...); err != nil {
			return err
		}
		batch, size = batch[:0], 0
		r.progress(n)
	}
	return nil
}

// grouped adds job n's group, if the run has groups.
func (r *run) grouped(n int, options []tree.Option) []tree.Option {
	if r.options.Groups == 0 {
		return options
	}
	return append(options[:len(options):len(options)], tree.Group(strconv.Itoa(n%r.options.Groups)))
}

func (r *run) progress(inserted int) {
	if r.options.Progress != nil {
		r.options.Progress(inserted, int(r.ran.Load()))
	}
}

// worker creates the run's only worker.
func (r *run) worker(client *engine.Client) (*engine.Worker, error) {
	reg, err := r.registry()
	if err != nil {
		return nil, err
	}
	return engine.NewWorker(client, reg, engine.WorkerConfig{
		Name: "bench", Queues: map[string]engine.QueueConfig{r.options.Queue: {MaxRunning: r.options.MaxRunning}},
	})
}

func (r *run) drain(ctx context.Context, client *engine.Client) (time.Duration, error) {
	w, err := r.worker(client)
	if err != nil {
		return 0, err
	}
	started := time.Now()
	if err := w.Start(ctx); err != nil {
		return 0, err
	}
	if err := r.await(ctx); err != nil {
		return 0, errors.Join(err, w.Stop(context.WithoutCancel(ctx)))
	}
	// The outcomes are part of the work: Stop returns when the last is written.
	if err := w.Stop(ctx); err != nil {
		return 0, err
	}
	elapsed := time.Since(started)
	r.progress(r.total)
	return elapsed, nil
}

// await returns when every job has run.
func (r *run) await(ctx context.Context) error {
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	last, moved := int64(0), time.Now()
	for {
		select {
		case <-r.all:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
		r.progress(r.total)
		if ran := r.ran.Load(); ran != last {
			last, moved = ran, time.Now()
		} else if time.Since(moved) > stuckAfter {
			return fmt.Errorf("%w: %d of %d have run", ErrStuck, ran, r.total)
		}
	}
}

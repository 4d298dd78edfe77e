package drive

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/coppicehq/coppice/bench/wire"
)

// warmUp is the number of jobs that run before latency is measured, to open connections and prepare statements.
const warmUp = 50

// latency measures how long a job waits for its handler, from the call that inserts it.
func latency(ctx context.Context, r *run) (*wire.Figures, error) {
	single, ok := r.system.(SingleInserter)
	if !ok {
		return nil, errors.New("this system does not support single inserts")
	}
	c := newStartTimes()
	h := r.timedHandler(c)
	var inserts map[int]time.Time
	var took, scheduled float64
	err := r.withWorker(ctx, h, func() (err error) {
		if err := r.warm(ctx, single); err != nil {
			return err
		}
		if err := r.mark(ctx, wire.Begin); err != nil {
			return err
		}
		began := time.Now()
		inserts, scheduled, err = pace(ctx, single.InsertOne, warmUp, r.task.Rate, r.until(began))
		if err != nil {
			return err
		}
		took = time.Since(began).Seconds()
		if err := r.ledger.await(ctx, int64(warmUp+len(inserts))); err != nil {
			return err
		}
		return r.mark(ctx, wire.End)
	})
	if err != nil {
		return nil, err
	}
	out := c.percentiles(inserts)
	return &wire.Figures{Jobs: len(inserts), Seconds: took, Percentiles: out, Values: map[string]float64{
		wire.P50: out[50], wire.P99: out[99], wire.Rate: float64(len(inserts)) / took,
		wire.Kept: scheduled / took,
	}}, nil
}

// timedHandler returns a handler that records when each job starts.
func (r *run) timedHandler(c *startTimes) Handler {
	h := r.handler()
	h.Run = func(n int) error {
		c.start(n)
		r.ledger.mark(n)
		return nil
	}
	return h
}

// warm runs the warm-up jobs.
func (r *run) warm(ctx context.Context, single SingleInserter) error {
	for n := range warmUp {
		if err := single.InsertOne(ctx, n); err != nil {
			return fmt.Errorf("insert: %w", err)
		}
	}
	return r.ledger.await(ctx, warmUp)
}

// startTimes records when each job started.
type startTimes struct {
	mu     sync.Mutex // protects the following field
	starts map[int]time.Time
}

func newStartTimes() *startTimes { return &startTimes{starts: map[int]time.Time{}} }

func (c *startTimes) start(n int) {
	now := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.starts[n] = now
}

// percentiles returns the 0th to 100th percentiles of the jobs' waits, in milliseconds. Every job must have started.
func (c *startTimes) percentiles(inserts map[int]time.Time) []float64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	waits := make([]float64, 0, len(inserts))
	for n, at := range inserts {
		waits = append(waits, float64(c.starts[n].Sub(at))/float64(time.Millisecond))
	}
	return Percentiles(waits)
}

// Percentiles sorts values, and returns those that 0 to 100 percent of them do not exceed; 101 zeros if there are none.
func Percentiles(values []float64) []float64 {
	out := make([]float64, 101)
	if len(values) == 0 {
		return out
	}
	slices.Sort(values)
	for p := range out {
		out[p] = values[max((len(values)*p+99)/100-1, 0)]
	}
	return out
}

// inserters is the maximum number of concurrent inserts. A system that is slower than the rate delays further ones.
const inserters = 100

// until returns a function that reports whether the task's insert period is over.
func (r *run) until(began time.Time) func() bool {
	end := began.Add(time.Duration(r.task.Seconds * float64(time.Second)))
	return func() bool { return time.Now().After(end) }
}

// pace inserts jobs one at a time, numbered from first, until over returns true. It inserts rate jobs a second at
// random intervals, so that they do not synchronize with a poll. It returns when each insert began, and after how many
// seconds the last was due.
func pace(
	ctx context.Context, insert func(context.Context, int) error, first int, rate float64, over func() bool,
) (map[int]time.Time, float64, error) {
	var mu sync.Mutex
	inserts := map[int]time.Time{}
	due := make(chan int)
	group, ctx := errgroup.WithContext(ctx)
	for range inserters {
		group.Go(func() error {
			for n := range due {
				began := time.Now()
				if err := insert(ctx, n); err != nil {
					return fmt.Errorf("insert: %w", err)
				}
				mu.Lock()
				inserts[n] = began
				mu.Unlock()
			}
			return nil
		})
	}
	start := time.Now()
	next := start
	group.Go(func() error {
		defer close(due)
		for n := first; !over(); n++ {
			next = next.Add(time.Duration(rand.ExpFloat64() / rate * float64(time.Second)))
			if err := wait(ctx, time.Until(next)); err != nil {
				return err
			}
			select {
			case due <- n:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		return nil
	})
	err := group.Wait()
	return inserts, next.Sub(start).Seconds(), err
}

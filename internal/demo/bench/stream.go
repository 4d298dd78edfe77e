package bench

import (
	"context"
	"errors"
	"time"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

// stream inserts one tree as a stream while a worker runs its jobs, and times both together.
func (r *run) stream(ctx context.Context, client *engine.Client, result Result) (Result, error) {
	w, err := r.worker(client)
	if err != nil {
		return Result{}, err
	}
	started := time.Now()
	if err := w.Start(ctx); err != nil {
		return Result{}, err
	}
	options := r.jobOptions()
	n := 1
	_, err = client.Stream(ctx, tree.New(parent{0}, options...), func(yield func(*tree.Node, error) bool) {
		for ; n < r.total; n++ {
			if !yield(tree.New(noop{n}, options...), nil) {
				return
			}
			if n%insertBatch == 0 {
				r.progress(n)
			}
		}
	})
	elapsed := time.Since(started)
	result.InsertSeconds, result.InsertsPerSecond = elapsed.Seconds(), float64(r.total)/elapsed.Seconds()
	if err == nil {
		err = r.await(ctx)
	}
	// The outcomes are part of the work: Stop returns when the last is written.
	if err := errors.Join(err, w.Stop(context.WithoutCancel(ctx))); err != nil {
		return Result{}, err
	}
	elapsed = time.Since(started)
	r.progress(r.total)
	result.Seconds, result.JobsPerSecond = elapsed.Seconds(), float64(r.total)/elapsed.Seconds()
	result.ResultsRead, result.PeakMemoryBytes = r.read.Load(), peakMemory()
	return result, r.verify(ctx, client.Store())
}

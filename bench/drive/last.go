package drive

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/coppicehq/coppice/bench/wire"
)

// last measures the time from the end of a parent's last child to the parent's start: from the return of the child's
// handler and, if the system records it, from the commit that ended the child.
func last(ctx context.Context, r *run) (*wire.Figures, error) {
	inserter, ok := r.system.(TreeInserter)
	if !ok {
		return nil, errors.New("this system does not support trees")
	}
	size := r.task.TreeSize()
	children, parents := &latestTimes{at: map[int]time.Time{}}, newStartTimes()
	h := Handler{Run: func(n int) error {
		r.ledger.mark(n)
		children.record(n - n%size)
		return nil
	}, Gather: func(n, results, sum int) error {
		parents.start(n)
		return r.gather(n, results, sum)
	}}
	insert := func(ctx context.Context, i int) error {
		n := i * size
		return inserter.InsertTrees(ctx, []Node{r.newTree(&n, r.task.Levels)})
	}
	var trees map[int]time.Time
	var took float64
	err := r.withWorker(ctx, h, func() (err error) {
		for i := range warmUp {
			if err := insert(ctx, i); err != nil {
				return fmt.Errorf("insert: %w", err)
			}
		}
		if err := r.ledger.await(ctx, int64(warmUp*size)); err != nil {
			return err
		}
		if err := r.mark(ctx, wire.Begin); err != nil {
			return err
		}
		began := time.Now()
		trees, _, err = pace(ctx, insert, warmUp, r.task.Rate/float64(size), r.until(began))
		if err == nil {
			err = r.awaitDrained(ctx, (warmUp+len(trees))*size)
		}
		if err != nil {
			return err
		}
		took = time.Since(began).Seconds()
		return r.mark(ctx, wire.End)
	})
	if err != nil {
		return nil, err
	}
	if err := r.ledger.checkResults(); err != nil {
		return nil, err
	}
	ended := map[int]time.Time{}
	for i := range trees {
		ended[i*size] = children.at[i*size]
	}
	waits := parents.percentiles(ended)
	out := &wire.Figures{Jobs: len(trees) * size, Seconds: took, Percentiles: waits, Values: map[string]float64{
		wire.P50: waits[50], wire.P99: waits[99],
	}}
	if system, ok := r.system.(CommitTimer); ok {
		commits, err := system.CommitTimes(ctx)
		if err != nil {
			return nil, fmt.Errorf("read the commit times: %w", err)
		}
		for n := range ended {
			at, ok := commits[n]
			if !ok {
				return nil, fmt.Errorf("the database does not know when the last child of %d ended", n)
			}
			ended[n] = at
		}
		waits := parents.percentiles(ended)
		out.Values[wire.CommitP50], out.Values[wire.CommitP99] = waits[50], waits[99]
	}
	return out, nil
}

// latestTimes records the latest time for each job number.
type latestTimes struct {
	mu sync.Mutex // protects the following field
	at map[int]time.Time
}

func (l *latestTimes) record(n int) {
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.After(l.at[n]) {
		l.at[n] = now
	}
}

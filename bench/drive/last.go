package drive

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/coppicehq/coppice/bench/wire"
)

// last measures how long a parent waits for its handler once its last child has ended: from the return of that child's
// handler and, where the system can tell, from the commit that ended the child.
func last(ctx context.Context, r *run) (*wire.Figures, error) {
	inserter, ok := r.system.(TreeInserter)
	if !ok {
		return nil, errors.New("this system has no trees")
	}
	size := r.task.TreeSize()
	children, parents := &latest{at: map[int]time.Time{}}, newClocks()
	h := Handler{Run: func(n int) error {
		r.ledger.mark(n)
		children.note(n - n%size)
		return nil
	}, Gather: func(n, results, sum int) error {
		parents.start(n)
		return r.gather(n, results, sum)
	}}
	insert := func(ctx context.Context, i int) error {
		n := i * size
		return inserter.InsertTrees(ctx, []Node{r.grow(&n, r.task.Levels)})
	}
	var trees map[int]time.Time
	var took float64
	err := r.working(ctx, h, func() (err error) {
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
			err = r.settled(ctx, (warmUp+len(trees))*size)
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
	if wrong := r.ledger.wrong.Load(); wrong > 0 {
		return nil, fmt.Errorf("%d parents have not read exactly their children's results", wrong)
	}
	ended := map[int]time.Time{}
	for i := range trees {
		ended[i*size] = children.at[i*size]
	}
	waits := parents.percentiles(ended)
	out := &wire.Figures{Jobs: len(trees) * size, Seconds: took, Percentiles: waits, Values: map[string]float64{wire.P50: waits[50], wire.P99: waits[99]}}
	if system, ok := r.system.(Recaller); ok {
		commits, err := system.Ends(ctx)
		if err != nil {
			return nil, fmt.Errorf("ask when children ended: %w", err)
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

// latest has the newest of several times.
type latest struct {
	mu sync.Mutex // protects the following field
	at map[int]time.Time
}

func (l *latest) note(n int) {
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.After(l.at[n]) {
		l.at[n] = now
	}
}

package drive

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/coppicehq/coppice/bench/wire"
)

// burst measures what a morning is like after a night with next to no jobs: PostgreSQL has vacuumed and analysed the
// tables when one job was in them, workers have long prepared their statements, and then many jobs come at once. A plan
// that was good for one job shows here.
func burst(ctx context.Context, r *run) (*wire.Figures, error) {
	single, ok := r.system.(SingleInserter)
	if !ok {
		return nil, errors.New("this system inserts no single jobs")
	}
	// Tables that have had rows are not taken for new ones.
	jobs, err := r.sow(ctx, 0)
	if err != nil {
		return nil, err
	}
	if err := r.working(ctx, r.handler(), func() error { return r.settled(ctx, jobs) }); err != nil {
		return nil, err
	}
	r.ledger = newLedger()
	started, goOn := make(chan struct{}), make(chan struct{})
	begun := sync.OnceFunc(func() { close(started) })
	h := r.handler()
	h.Run = func(n int) error {
		if n == 0 {
			begun()
			<-goOn
		}
		r.ledger.mark(n)
		return nil
	}
	var took float64
	err = r.working(ctx, h, func() (err error) {
		if err := r.lookAt(ctx, single, started, goOn); err != nil {
			return err
		}
		if err := r.mark(ctx, wire.Begin); err != nil {
			return err
		}
		began := time.Now().Add(time.Duration(r.task.Due * float64(time.Second)))
		if _, err := r.sow(ctx, warmUp); err != nil {
			return err
		}
		if took, err = r.timeSettled(ctx, warmUp+jobs, began); err != nil {
			return err
		}
		return r.mark(ctx, wire.End)
	})
	if err != nil {
		return nil, err
	}
	if wrong := r.ledger.wrong.Load(); wrong > 0 {
		return nil, fmt.Errorf("%d parents have not read exactly their children's results", wrong)
	}
	return &wire.Figures{Jobs: jobs, Seconds: took, Values: map[string]float64{wire.Rate: float64(jobs) / took}}, nil
}

// lookAt has PostgreSQL look at its tables while one job runs, and then some more jobs run.
func (r *run) lookAt(ctx context.Context, single SingleInserter, started <-chan struct{}, goOn chan<- struct{}) error {
	err := single.InsertOne(ctx, 0)
	if err == nil {
		select {
		case <-started:
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	if err == nil && r.pool != nil {
		_, err = r.pool.Exec(ctx, "VACUUM ANALYZE")
	}
	close(goOn)
	if err != nil {
		return err
	}
	for n := 1; n < warmUp; n++ {
		if err := single.InsertOne(ctx, n); err != nil {
			return fmt.Errorf("insert: %w", err)
		}
	}
	return r.ledger.await(ctx, warmUp)
}

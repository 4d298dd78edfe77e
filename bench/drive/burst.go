package drive

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/coppicehq/coppice/bench/wire"
)

// burst measures a sudden load after an idle period. PostgreSQL has vacuumed and analyzed the tables with one job in
// them, and workers have prepared their statements. This exposes plans that are good only for one job.
func burst(ctx context.Context, r *run) (*wire.Figures, error) {
	single, ok := r.system.(SingleInserter)
	if !ok {
		return nil, errors.New("this system does not support single inserts")
	}
	// The planner treats tables that never had rows differently, so fill and drain them first.
	jobs, err := r.insertAll(ctx, 0)
	if err != nil {
		return nil, err
	}
	if err := r.withWorker(ctx, r.handler(), func() error { return r.awaitDrained(ctx, jobs) }); err != nil {
		return nil, err
	}
	r.ledger = newLedger()
	started, resume := make(chan struct{}), make(chan struct{})
	begun := sync.OnceFunc(func() { close(started) })
	h := r.handler()
	h.Run = func(n int) error {
		if n == 0 {
			begun()
			<-resume
		}
		r.ledger.mark(n)
		return nil
	}
	var took float64
	err = r.withWorker(ctx, h, func() (err error) {
		if err := r.analyze(ctx, single, started, resume); err != nil {
			return err
		}
		if err := r.mark(ctx, wire.Begin); err != nil {
			return err
		}
		began := time.Now().Add(time.Duration(r.task.Due * float64(time.Second)))
		if _, err := r.insertAll(ctx, warmUp); err != nil {
			return err
		}
		if took, err = r.timeDrained(ctx, warmUp+jobs, began); err != nil {
			return err
		}
		return r.mark(ctx, wire.End)
	})
	if err != nil {
		return nil, err
	}
	if err := r.ledger.checkResults(); err != nil {
		return nil, err
	}
	return &wire.Figures{Jobs: jobs, Seconds: took, Values: map[string]float64{wire.Rate: float64(jobs) / took}}, nil
}

// analyze runs VACUUM ANALYZE while one job is running, and then runs the warm-up jobs.
func (r *run) analyze(ctx context.Context, single SingleInserter, started <-chan struct{}, resume chan<- struct{}) error {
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
	close(resume)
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

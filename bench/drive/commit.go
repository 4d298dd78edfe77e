package drive

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/bench/wire"
)

// commitLatency measures how long a job waits for its handler in another process, from the commit of the transaction that inserts it.
func commitLatency(ctx context.Context, r *run) (*wire.Figures, error) {
	commits := newStartTimes()
	producer, err := r.newTxProducer(commits.start)
	if err != nil {
		return nil, err
	}
	worker, err := r.startProcess(ctx)
	if err != nil {
		return nil, err
	}
	defer worker.kill()
	if err := worker.answer(); err != nil {
		return nil, err
	}
	for n := range warmUp {
		if err := producer.InsertOne(ctx, n); err != nil {
			return nil, fmt.Errorf("insert: %w", err)
		}
	}
	if err := errors.Join(r.awaitNoJobs(ctx), r.mark(ctx, wire.Begin)); err != nil {
		return nil, err
	}
	began := time.Now()
	if _, _, err := pace(ctx, producer.InsertOne, warmUp, r.task.Rate, r.until(began)); err != nil {
		return nil, err
	}
	took := time.Since(began).Seconds()
	if err := errors.Join(r.awaitNoJobs(ctx), r.mark(ctx, wire.End)); err != nil {
		return nil, err
	}
	ran, err := worker.stop()
	if err != nil {
		return nil, err
	}
	if jobs := len(commits.starts); ran.Jobs != jobs || len(ran.Starts) != jobs {
		return nil, fmt.Errorf("%d runs of %d jobs, of which %d started", ran.Jobs, jobs, len(ran.Starts))
	}
	maps.DeleteFunc(commits.starts, func(n int, _ time.Time) bool { return n < warmUp })
	out := (&startTimes{starts: ran.Starts}).percentiles(commits.starts)
	values := map[string]float64{wire.P50: out[50], wire.P99: out[99]}
	return &wire.Figures{Jobs: len(commits.starts), Seconds: took, Percentiles: out, Values: values}, nil
}

// awaitNoJobs waits until a worker in another process has finished all jobs.
func (r *run) awaitNoJobs(ctx context.Context) error {
	for began := time.Now(); time.Since(began) < stuckAfter; {
		if err := wait(ctx, 50*time.Millisecond); err != nil {
			return err
		}
		if busy, err := r.system.Busy(ctx); err != nil || !busy {
			return err
		}
	}
	return fmt.Errorf("jobs are left after %v", stuckAfter)
}

// txProducer inserts each job in a transaction that it begins and commits itself, as an application does.
type txProducer struct {
	run          *run
	clients      []InsertTx
	beforeCommit func(n int)
}

func (r *run) newTxProducer(beforeCommit func(n int)) (*txProducer, error) {
	system, ok := r.system.(TxInserter)
	if !ok {
		return nil, errors.New("this system does not insert in the caller's transaction")
	}
	p := &txProducer{run: r, beforeCommit: beforeCommit}
	for range max(r.task.Clients, 1) {
		client, err := system.NewTxClient()
		if err != nil {
			return nil, err
		}
		p.clients = append(p.clients, client)
	}
	return p, nil
}

// InsertOne implements [SingleInserter].
func (p *txProducer) InsertOne(ctx context.Context, n int) error {
	return pgx.BeginFunc(ctx, p.run.pool, func(tx pgx.Tx) error {
		err := p.clients[n%len(p.clients)](ctx, tx, n)
		if hold := p.run.task.Hold; err == nil && hold > 0 {
			err = wait(ctx, time.Duration(2*rand.Float64()*hold*float64(time.Second)))
		}
		p.beforeCommit(n)
		return err
	})
}

package drive

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/bench/wire"
)

// insertWarmUp is how long producers insert before the clock starts, to open connections and prepare statements.
const insertWarmUp = 300 * time.Millisecond

// inserts measures how fast producers insert while no worker runs.
func inserts(ctx context.Context, r *run) (*wire.Figures, error) {
	single, inserts := r.system.(SingleInserter)
	counter, counts := r.system.(Counter)
	if !inserts || !counts {
		return nil, errors.New("this system does not support single inserts and counts")
	}
	if r.task.InTx {
		var err error
		if single, err = r.newTxProducer(func(int) {}); err != nil {
			return nil, err
		}
	}
	first, err := r.produce(ctx, single, 0, time.Now().Add(insertWarmUp))
	if err != nil {
		return nil, err
	}
	if err := r.mark(ctx, wire.Begin); err != nil {
		return nil, err
	}
	began := time.Now()
	end, err := r.produce(ctx, single, first, began.Add(time.Duration(r.task.Seconds*float64(time.Second))))
	if err != nil {
		return nil, err
	}
	took := time.Since(began).Seconds()
	if err := r.mark(ctx, wire.End); err != nil {
		return nil, err
	}
	if r.task.Dedup { // the count shows that the key held
		if err := single.InsertOne(ctx, 0); err != nil {
			return nil, fmt.Errorf("insert a duplicate: %w", err)
		}
	}
	stored, err := counter.Count(ctx)
	if err != nil {
		return nil, fmt.Errorf("count the jobs: %w", err)
	}
	if stored != end {
		return nil, fmt.Errorf("%d jobs were inserted, but %d are stored", end, stored)
	}
	return &wire.Figures{Jobs: end - first, Seconds: took, Values: map[string]float64{wire.Rate: float64(end-first) / took}}, nil
}

// SQLSystem inserts by calling an SQL function, so that two peers have the same driver and statements. It runs no jobs.
type SQLSystem struct {
	Pool     *pgxpool.Pool
	Function string // takes a kind and JSON args
	Table    string // has a row for each job
}

// Insert calls the function for each job, in one statement.
func (s SQLSystem) Insert(ctx context.Context, from, to int) error {
	_, err := s.Pool.Exec(ctx,
		"SELECT count("+s.Function+"('noop', json_build_object('n', n))) FROM generate_series($1::int, $2::int) AS n", from, to-1)
	return err
}

// InsertOne calls the function in a transaction of its own. Neither peer's result is sent, since their sizes differ.
func (s SQLSystem) InsertOne(ctx context.Context, n int) error {
	_, err := s.Pool.Exec(ctx, "SELECT count("+s.Function+"('noop', $1::json))", fmt.Sprintf(`{"n":%d}`, n))
	return err
}

// Count returns the number of jobs.
func (s SQLSystem) Count(ctx context.Context) (n int, err error) {
	err = s.Pool.QueryRow(ctx, "SELECT count(*) FROM "+s.Table).Scan(&n)
	return n, err
}

// Busy reports whether there are jobs.
func (s SQLSystem) Busy(ctx context.Context) (bool, error) {
	n, err := s.Count(ctx)
	return n > 0, err
}

// Work fails.
func (SQLSystem) Work(context.Context, Handler) (func(context.Context) error, error) {
	return nil, errors.New("this system only inserts")
}

// Close does nothing: the pool is the caller's.
func (SQLSystem) Close() {}

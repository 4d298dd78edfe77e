// Program bare is the baseline: a queue's work in PostgreSQL with nothing around it. One loop on one connection claims
// a thousand rows of a minimal table with SKIP LOCKED, calls the handlers and deletes the rows, in one transaction. It
// has no retries, leases, history or notifications, and is only for comparison.
//
// The variant bare-claims shows what the row writes of an engine cost by themselves, on the same minimal table.
package main

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/bench/drive"
	"github.com/coppicehq/coppice/bench/wire"
)

// batch is how many rows one transaction takes.
const batch = 1_000

func main() {
	drive.Main(drive.Program{Variants: []drive.Variant{{
		Variant: wire.Variant{
			Name: "bare", Settings: "a loop over a minimal table: 1,000 rows a transaction",
			Can: map[string]int{wire.Flat: 120_000, wire.Trees: 60_000, wire.Steady: 5_000, wire.Restore: 60_000},
		},
		Open: open,
	}, {
		Variant: wire.Variant{
			Name:     claiming,
			Settings: "the same, but claims commit, and rows move to a history or to a table of dead rows; two loops",
			Can:      map[string]int{wire.Flat: 90_000, wire.Trees: 60_000, wire.Restore: 60_000},
		},
		Open: open,
	}}})
}

const tables = `
CREATE TABLE task (id bigint PRIMARY KEY, parent bigint, pending int NOT NULL, args text NOT NULL);
CREATE INDEX task_ready ON task (id) WHERE pending = 0;
CREATE TABLE result (parent bigint, child bigint, value text NOT NULL, PRIMARY KEY (parent, child));`

type system struct {
	env drive.Env
	protocol
}

func open(ctx context.Context, env drive.Env) (drive.System, error) {
	s := &system{env, inPlace()}
	if env.Task.Variant == claiming {
		s.protocol = withClaims()
	}
	_, err := env.Pool.Exec(ctx, tables+s.moreTables)
	return s, err
}

// row is a task that was claimed.
type row struct {
	ID     int
	Parent *int
	Args   string
}

func (s *system) copy(ctx context.Context, rows [][]any) error {
	_, err := s.env.Pool.CopyFrom(ctx, pgx.Identifier{"task"}, []string{"id", "parent", "pending", "args"}, pgx.CopyFromRows(rows))
	return err
}

func (s *system) Insert(ctx context.Context, from, to int) error {
	rows := make([][]any, 0, to-from)
	for n := from; n < to; n++ {
		rows = append(rows, []any{n, nil, 0, `{"n":1}`})
	}
	return s.copy(ctx, rows)
}

func (s *system) InsertOne(ctx context.Context, n int) error {
	_, err := s.env.Pool.Exec(ctx, `INSERT INTO task VALUES ($1, NULL, 0, '{"n":1}')`, n)
	return err
}

func (s *system) InsertTrees(ctx context.Context, roots []drive.Node) error {
	var rows [][]any
	var add func(n drive.Node, parent any)
	add = func(n drive.Node, parent any) {
		rows = append(rows, []any{n.N, parent, len(n.Children), `{"n":1}`})
		for _, child := range n.Children {
			add(child, n.N)
		}
	}
	for _, root := range roots {
		add(root, nil)
	}
	return s.copy(ctx, rows)
}

func (s *system) Busy(ctx context.Context) (busy bool, err error) {
	err = s.env.Pool.QueryRow(ctx, s.busySQL).Scan(&busy)
	return busy, err
}

func (s *system) Restore(ctx context.Context) (int, error) {
	done, err := s.env.Pool.Exec(ctx, s.restoreSQL)
	return int(done.RowsAffected()), err
}

func (s *system) Close() {}

func (s *system) Work(ctx context.Context, h drive.Handler) (func(context.Context) error, error) {
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan error, s.loops)
	for range s.loops {
		go func() {
			err := s.loop(ctx, h)
			if errors.Is(err, context.Canceled) {
				err = nil
			}
			ended <- err
		}()
	}
	return func(context.Context) (err error) {
		cancel()
		for range s.loops {
			err = errors.Join(err, <-ended)
		}
		return err
	}, nil
}

// loop does rounds on a connection of its own until ctx ends.
func (s *system) loop(ctx context.Context, h drive.Handler) error {
	pooled, err := s.env.Pool.Acquire(ctx)
	if err != nil {
		return err
	}
	conn := pooled.Hijack() // its settings must not get back into the pool
	defer conn.Close(ctx)   //nolint:errcheck // the run is over
	for _, err = conn.Exec(ctx, pinSQL); err == nil && ctx.Err() == nil; {
		err = s.round(ctx, conn, h)
	}
	return err
}

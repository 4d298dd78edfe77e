package bench

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/store"
)

// remainingSQL counts a queue's remaining rows by scanning the benchmark's own tables. No locks.
const remainingSQL = `SELECT (SELECT count(*) FROM %[1]s.jobs WHERE queue = $1),
	(SELECT count(*) FROM %[1]s.dead_jobs WHERE queue = $1),
	(SELECT count(*) FROM %[1]s.history WHERE queue = $1 AND state = 'completed'),
	(SELECT count(*) FROM %[1]s.results)`

// verify checks the run against the handlers' records and the database, so that no rate is reported for work that was
// skipped or repeated.
func (r *run) verify(ctx context.Context, st *store.Store) error {
	if n := r.repeats.Load(); n > 0 {
		return fmt.Errorf("%d jobs ran more than once", n)
	}
	if n := r.wrong.Load(); n > 0 {
		return fmt.Errorf("%d finalizers have not read exactly their children's results", n)
	}
	roots := 0
	if r.options.children() > 0 {
		roots = r.total / (1 + r.options.children())
	}
	if read := r.read.Load(); read != int64(roots*r.options.children()) {
		return fmt.Errorf("finalizers have read %d results of %d children", read, roots*r.options.children())
	}
	var live, dead, history, results int
	sql := fmt.Sprintf(remainingSQL, pgx.Identifier{st.Schema()}.Sanitize())
	err := st.Pool().QueryRow(ctx, sql, r.options.Queue).Scan(&live, &dead, &history, &results)
	if err != nil {
		return fmt.Errorf("count the remaining rows: %w", err)
	}
	kept := r.total
	if r.options.KeepNone {
		kept = 0
	}
	if live != 0 || dead != 0 || results != 0 || history != kept {
		return fmt.Errorf("the database has %d live jobs, %d dead letters, %d results and %d history rows; expected 0, 0, 0 and %d",
			live, dead, results, history, kept)
	}
	return nil
}

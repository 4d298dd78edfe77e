package pgdb

import (
	"time"

	"github.com/jackc/pgx/v5"
)

// While an old transaction holds its snapshot, the index entries of finished jobs remain, and a search that passes them
// can take any time (docs/internals/sql.md, Old snapshots). These steps bound and measure such searches.

// cancelAfterSQL lowers statement_timeout to $1 milliseconds for the rest of the transaction.
const cancelAfterSQL = `SELECT set_config('statement_timeout',
	least($1::bigint, nullif(extract(epoch FROM current_setting('statement_timeout')::interval) * 1000, 0)::bigint)::text, true)`

// CancelAfter is a step after which the server cancels statements that take longer than d. Unlike a context's
// deadline, this does not count the network or the wait for a connection, and it keeps the connection open.
func CancelAfter(d time.Duration) Step {
	return Step{SQL: cancelAfterSQL, Args: []any{max(Millis(d), 1)}}
}

// AddTime is a step that adds the duration of its transaction so far to took.
func AddTime(took *time.Duration) Step {
	return Step{SQL: `SELECT ` + Nanos("clock_timestamp() - now()"), Rows: AddDuration(took)}
}

// AddDuration reads a number of nanoseconds and adds it to sum.
func AddDuration(sum *time.Duration) func(pgx.Rows) error {
	return func(rows pgx.Rows) error {
		d, err := pgx.CollectOneRow(rows, pgx.RowTo[int64])
		*sum += time.Duration(d)
		return err
	}
}

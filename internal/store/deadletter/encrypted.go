package deadletter

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
)

// encryptedSample is how many dead letters CheckSearchable examines.
const encryptedSample = 100

// CheckSearchable refuses a filter by args if the newest dead letters that match its other conditions are all encrypted.
// An empty result would suggest that no job has those args. It reads like [Sample]. Errors: [jobsql.ErrBadFilter].
func CheckSearchable(ctx context.Context, db *pgdb.DB, f DeadFilter) error {
	if len(f.args()) == 0 {
		return nil
	}
	f.Args, f.AllArgs = nil, nil
	sample, _, err := Sample(ctx, db, f, encryptedSample)
	if err != nil || len(sample.IDs) == 0 {
		return err
	}
	// It uses dead_jobs_pkey.
	all, err := pgdb.QueryOne(ctx, db, pgdb.TxOptions{}, pgx.RowTo[bool], `SELECT coalesce(bool_and(d.key IS NOT NULL), false)
		FROM unnest($1::bigint[]) AS u(id)
		CROSS JOIN LATERAL (SELECT `+jobsql.KeyOf("args")+` AS key FROM {s}.dead_jobs WHERE id = u.id OFFSET 0) d`, pgdb.Bigints(sample.IDs))
	if err == nil && all {
		return fmt.Errorf("%w: the args of these dead letters are encrypted and cannot be searched; filter by subject, tag or kind",
			jobsql.ErrBadFilter)
	}
	return err
}

package store

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/backoff"
	"github.com/coppicehq/coppice/store/storetype"
)

// auditPollInterval is how often [Store.AuditAfter] checks whether the writers that it waits for have ended.
const auditPollInterval = 100 * time.Millisecond

// auditHorizon describes up to which id the audit is final (docs/internals/dead-letters.md, Polling the audit).
type auditHorizon struct {
	Newest  int64    `db:"newest"`  // the highest visible id
	Gapless int64    `db:"gapless"` // no id is missing from the cursor up to this one
	Writers []string `db:"writers"` // open transactions that have taken an id
	Standby bool     `db:"standby"`
}

// auditHorizonSQL reads at most $2 ids above the cursor $1, by audit_pkey, and the writers of table $3: all, or those
// among $4. A prepared transaction always counts, because a restart changes its virtual id. pg_locks is read after the
// statement's snapshot is taken. It takes no locks.
const auditHorizonSQL = `SELECT coalesce((SELECT id FROM {s}.audit ORDER BY id DESC LIMIT 1), 0) AS newest,
	(SELECT coalesce(max(id), $1::bigint) FROM (
		SELECT id, row_number() OVER (ORDER BY id) AS n FROM {s}.audit WHERE id > $1::bigint ORDER BY id LIMIT $2::integer) a
		WHERE id - n = $1::bigint) AS gapless,
	ARRAY(SELECT virtualtransaction FROM pg_locks
		WHERE locktype = 'relation' AND mode = 'RowExclusiveLock'
			AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
			AND relation IN ($3::text::regclass, pg_get_serial_sequence($3::text, 'id')::regclass)
			AND ($4::text[] IS NULL OR virtualtransaction = ANY ($4::text[]) OR pid IS NULL)
		GROUP BY virtualtransaction HAVING min(relation) <> max(relation)) AS writers,
	pg_is_in_recovery() AS standby`

var errAuditOnStandby = errors.New("a standby cannot tell which rows are still being written; connect to the primary")

// AuditAfter lists a page of the matching rows with ids above after, the oldest first, and returns the value of after
// for the next call. Zero starts at the oldest row. Successive calls return every row exactly once, even if rows commit
// out of order. A page may be short although more rows follow; an empty page means that no matching row had committed
// when the call began.
//
// If the next id is missing, it waits until that row commits, the transactions that had written to the audit when the
// call began have ended, or ctx ends. So do not call it while a transaction of your own has written to the audit. Other
// transactions do not delay it, and it delays none.
//
// It fails on a standby. With an error, next is after. A server that loses commits in a failover may reuse their ids.
func (s *Store) AuditAfter(ctx context.Context, after int64, f AuditFilter) (rows []AuditRow, next int64, err error) {
	if rows, next, err = s.auditAfter(ctx, max(after, 0), f); err != nil {
		return nil, after, fmt.Errorf("read the audit after row %d: %w", after, err)
	}
	return rows, next, nil
}

func (s *Store) auditAfter(ctx context.Context, after int64, f AuditFilter) ([]AuditRow, int64, error) {
	limit := jobsql.PageSize(f.Limit)
	horizon, err := s.auditHorizon(ctx, after, nil)
	end := horizon.Newest // fixed, so that later writers need not be waited for
	if f.Before != 0 {
		end = min(end, max(f.Before, 1)-1)
	}
	for ; err == nil && after < end; horizon, err = s.auditHorizon(ctx, after, horizon.Writers) {
		final := end
		if len(horizon.Writers) > 0 {
			final = min(end, horizon.Gapless)
		}
		if final == after {
			if backoff.Sleep(ctx, auditPollInterval) != nil {
				return nil, 0, fmt.Errorf("wait for %v: %w", storetype.Locker{}, ctx.Err())
			}
			continue
		}
		f.Before = final + 1
		rows, err := s.auditRows(ctx, f, after, "a.id", limit)
		if len(rows) == limit {
			final = rows[limit-1].ID
		}
		if err != nil || len(rows) > 0 || final == end {
			return rows, final, err
		}
		after = final
	}
	return nil, after, err
}

// auditHorizon considers only the given writers, or all if that is nil.
func (s *Store) auditHorizon(ctx context.Context, after int64, writers []string) (auditHorizon, error) {
	horizon, err := pgdb.QueryOne(ctx, s.db, pgdb.TxOptions{}, pgx.RowToStructByName[auditHorizon], auditHorizonSQL,
		after, int32(MaxPage), s.db.QuotedSchema()+".audit", writers)
	if err == nil && horizon.Standby {
		err = errAuditOnStandby
	}
	return horizon, err
}

package jobsql

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// LockerSQL identifies the transaction that has locked a live or dead job, if it is at least $2 seconds old. It returns
// no row if there is none, and a pid of 0 if there are several candidates.
//
// The row's xmax gives the transaction or savepoint that locked it last, and the server reports whether that is still
// open. The id needs its correct epoch, because pg_xact_status fails for future ids. The owner of a released savepoint
// is not visible, so it is identified only if exactly one transaction is old enough and has locked jobs. Locks shared
// by several transactions are not detected. It uses jobs_pkey and dead_jobs_pkey, and takes no lock, which would make
// claims skip the job.
const LockerSQL = `
	WITH j AS MATERIALIZED (
		SELECT rel, xid, top - mod(top - xid::text::bigint + (1::bigint << 32), 1::bigint << 32) AS full_xid, top
		FROM (SELECT tableoid AS rel, xmax AS xid FROM {s}.jobs WHERE id = $1::bigint
			UNION ALL SELECT tableoid, xmax FROM {s}.dead_jobs WHERE id = $1::bigint) r,
			CAST(pg_snapshot_xmax(pg_current_snapshot())::text AS bigint) top
		WHERE xid <> 0
	), open AS MATERIALIZED (
		SELECT xid, rel FROM j
		WHERE CASE WHEN full_xid BETWEEN 3 AND top - 1 THEN pg_xact_status(full_xid::text::xid8) = 'in progress' END
			OR EXISTS (SELECT FROM pg_locks l
				WHERE l.locktype = 'transactionid' AND l.transactionid = xid AND l.mode = 'ExclusiveLock' AND l.granted)
	), candidates AS MATERIALIZED (
		SELECT a.pid, a.usename, a.xact_start, count(*) OVER () AS n
		FROM open JOIN pg_stat_activity a
			ON a.datname = current_database() AND a.pid <> pg_backend_pid() AND age(a.backend_xid) >= age(open.xid)
		WHERE (a.backend_xid = open.xid OR NOT EXISTS (SELECT FROM pg_stat_activity h WHERE h.backend_xid = open.xid))
			AND EXISTS (SELECT FROM pg_locks l WHERE l.pid = a.pid AND l.relation = open.rel AND l.mode <> 'AccessShareLock' AND l.granted)
	)
	SELECT CASE WHEN n = 1 THEN pid ELSE 0 END, CASE WHEN n = 1 THEN coalesce(usename, '') ELSE '' END, CASE WHEN n = 1 THEN xact_start END
	FROM candidates
	WHERE NOT EXISTS (SELECT FROM candidates WHERE xact_start > clock_timestamp() - $2::float8 * interval '1 second') LIMIT 1`

// FindLocker identifies the transaction that keeps a job locked, after a lock timeout.
func FindLocker(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, id int64) (l storetype.Locker, err error) {
	var since pgtype.Timestamptz
	err = pgdb.QueryTx(ctx, tx, db.SQL(LockerSQL), []any{id, 0.0}, pgdb.ScanTxRow(&l.PID, &l.Role, &since))
	l.Since = since.Time
	return l, err
}

// NewLockedError returns the error for a locked job, identifying the lock's holder if possible.
func NewLockedError(ctx context.Context, db *pgdb.DB, id int64) *storetype.LockedError {
	out := &storetype.LockedError{ID: tree.ID(id)}
	_ = db.Transact(ctx, pgdb.TxOptions{Plan: pgdb.FreePlan, PoolWait: pgdb.ShortPoolWait}, func(tx pgx.Tx) (err error) {
		out.By, err = FindLocker(ctx, db, pgdb.PgxTx(tx), id)
		return err
	})
	return out
}

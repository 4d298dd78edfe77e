package lease

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/queues"
	"github.com/coppicehq/coppice/tree"
)

// WorkerInfo describes a worker process.
type WorkerInfo struct {
	Name      string // the operator's name for it, not unique
	Host      string
	PID       int
	Queues    []string
	Kinds     []string      // kinds with a Work handler
	Finalizes []string      // kinds with a Finalize handler
	Lease     time.Duration // how long it may go without a heartbeat
	Version   string        // of the application; "": none

	Params map[string][]string // the names that its pipeline files declare, by pipeline
}

// CreatedAtSQL is a worker row's creation time in microseconds since 1970. As text, it would depend on the session's
// DateStyle.
const CreatedAtSQL = `(extract(epoch FROM started_at) * 1000000)::bigint`

// Register creates a worker's row and lease, and any missing rows for its queues. It returns the worker's id, which
// identifies one run of one process, and its creation time, for [Heartbeat]. If the schema is recreated or restored, a
// live worker's id may be reused; the creation time tells the two apart.
func Register(ctx context.Context, db *pgdb.DB, w WorkerInfo) (id tree.WorkerID, createdAt int64, err error) {
	err = db.Transact(ctx, pgdb.TxOptions{Retry: pgdb.RetryLockTimeouts}, func(tx pgx.Tx) (err error) {
		id, createdAt, err = InsertWorker(ctx, db, tx, w)
		if err != nil {
			return err
		}
		return describeHandlers(ctx, db, tx, id, &w)
	})
	if err != nil {
		return 0, 0, fmt.Errorf("register worker: %w", err)
	}
	return id, createdAt, nil
}

// InsertWorker is [Register] in the caller's transaction, but never indexes the worker's kinds or stores its params.
func InsertWorker(ctx context.Context, db *pgdb.DB, tx pgx.Tx, w WorkerInfo) (id tree.WorkerID, createdAt int64, err error) {
	if err := queues.Ensure(ctx, db, tx, w.Queues); err != nil {
		return 0, 0, err
	}
	err = tx.QueryRow(ctx, db.SQL(`
		INSERT INTO {s}.workers (id, expires_at, pid, name, host, queues, kinds, finalizes, app_version)
		VALUES (nextval({workers}), now() + $1::bigint * interval '1 millisecond', $2::integer, $3::text, $4::text,
			$5::text[], coalesce($6::text[], '{}'), coalesce($7::text[], '{}'), nullif($8::text, ''))
		RETURNING id, `+CreatedAtSQL),
		pgdb.Millis(w.Lease), int32(w.PID), w.Name, w.Host, w.Queues, w.Kinds, w.Finalizes, w.Version).Scan(&id, &createdAt)
	return id, createdAt, err
}

// HeartbeatSQL renews one worker's lease, using workers_pkey.
const HeartbeatSQL = `UPDATE {s}.workers SET beat_at = now(), expires_at = now() + $2::bigint * interval '1 millisecond',
		stopping = $3::boolean, circuits = $4::text::json, outages = 0, outage_at = NULL
	WHERE id = $1::bigint AND ` + CreatedAtSQL + ` = $5::bigint`

// Heartbeat renews the lease of the worker with the id and createdAt from [Register], and records its open and half-open
// circuits. It returns false if the row is gone or belongs to another worker, which means that its claims are lost. It
// is one UPDATE, using workers_pkey, and locks only that row. If the pool has no free connection for a ninth of the
// lease, Heartbeat opens its own, so that handlers that occupy the pool cannot cost the worker its lease.
func Heartbeat(
	ctx context.Context, db *pgdb.DB, id tree.WorkerID, createdAt int64, lease time.Duration, stopping bool, circuits ...CircuitReport,
) (bool, error) {
	var tag pgconn.CommandTag
	renew := func() error {
		return db.WithConn(pgdb.ForLease(ctx), pgdb.TxOptions{PoolWait: max(lease/9, 1)}, func(conn *pgx.Conn) (err error) {
			tag, err = conn.Exec(ctx, db.SQL(HeartbeatSQL), int64(id), pgdb.Millis(lease), stopping, encodeCircuits(circuits), createdAt)
			return err
		})
	}
	err := renew()
	if pgdb.IsUnencodable(err) {
		circuits = asciiCircuits(circuits)
		err = renew()
	}
	if err != nil {
		return false, fmt.Errorf("renew lease: %w", err)
	}
	return tag.RowsAffected() == 1, nil
}

// UnregisterSQL deletes one worker's row, using workers_pkey and jobs_running.
const UnregisterSQL = `DELETE FROM {s}.workers WHERE id = $1::bigint
	AND NOT EXISTS (SELECT FROM {s}.jobs WHERE state = 'running' AND worker_id = $1::bigint)`

// Unregister removes a worker that holds no jobs (jobs_running). Otherwise it leaves the row until the lease expires,
// because a job must never refer to a missing worker.
func Unregister(ctx context.Context, db *pgdb.DB, id tree.WorkerID) error {
	err := db.Batch(ctx, pgdb.TxOptions{}, pgdb.Step{SQL: db.SQL(UnregisterSQL), Args: []any{int64(id)}})
	if err != nil {
		return fmt.Errorf("unregister worker: %w", err)
	}
	return nil
}

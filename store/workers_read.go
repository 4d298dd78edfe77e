package store

import (
	"context"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// Lease is the state of a worker's lease.
type Lease string

// The states of a lease.
const (
	LeaseHeld     Lease = "held"     // heartbeats are on time
	LeaseStopping Lease = "stopping" // still sending heartbeats, but claiming no more jobs
	LeaseOver     Lease = "over"     // expired; the worker's jobs will be rescued
)

// WorkerRow is one worker process.
type WorkerRow struct {
	ID        tree.WorkerID `db:"id"`
	Name      string        `db:"name"`
	Host      string        `db:"host"`
	PID       int           `db:"pid"`
	Queues    []string      `db:"queues"`
	Kinds     []string      `db:"kinds"`     // kinds with a Work handler
	Finalizes []string      `db:"finalizes"` // kinds with a Finalize handler
	Lease     Lease         `db:"lease"`
	StartedAt time.Time     `db:"started_at"`
	BeatAt    time.Time     `db:"beat_at"`
	SilentFor time.Duration `db:"silent_for"` // since BeatAt
	ExpiresIn time.Duration `db:"expires_in"` // time until the lease expires; negative once it has
	Running   int64         `db:"running"`    // jobs that it has claimed
}

// workersSQL scans the small workers table and, once, jobs_running, which has an entry per running job. It clamps
// expires_at, which [Store.TakeOver] sets to -infinity, to the last heartbeat. It takes no locks.
var workersSQL = `SELECT id, name, host, pid, queues, kinds, finalizes,
	CASE WHEN expires_at <= now() THEN 'over' WHEN stopping THEN 'stopping' ELSE 'held' END AS lease,
	started_at, beat_at, ` + pgdb.Nanos("now() - beat_at") + ` AS silent_for,
	` + pgdb.SignedNanosBetween("now()", "greatest(expires_at, beat_at)") + ` AS expires_in, coalesce(running, 0) AS running
FROM {s}.workers w
LEFT JOIN (SELECT worker_id, count(*) AS running FROM {s}.jobs WHERE state = 'running' GROUP BY worker_id) j
	ON j.worker_id = w.id
WHERE id > $1::bigint ORDER BY id LIMIT $2::integer`

// Workers lists registered workers with ids above after, oldest first; zero starts at the beginning. Workers that
// stopped cleanly are not listed. limit is 1 to MaxPage, or zero for DefaultPage.
func (s *Store) Workers(ctx context.Context, after tree.WorkerID, limit int) ([]WorkerRow, error) {
	out, err := pgdb.QueryStructs[WorkerRow](ctx, s.db, workersSQL, int64(after), int32(jobsql.PageSize(limit)))
	if err != nil {
		return nil, fmt.Errorf("list workers: %w", err)
	}
	return out, nil
}

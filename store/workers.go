package store

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/store/storetype"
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
	SilentFor time.Duration `db:"silent_for"`  // since BeatAt
	ExpiresIn time.Duration `db:"expires_in"`  // time until the lease expires; negative once it has
	Running   int64         `db:"running"`     // jobs that it has claimed
	Version   string        `db:"app_version"` // of the application; "": none
}

// workersSQL scans the small workers table and, once, jobs_running, which has an entry per running job. It clamps
// expires_at, which a takeover sets to -infinity, to the last heartbeat. It takes no locks.
var workersSQL = `SELECT id, name, host, pid, queues, kinds, finalizes, coalesce(app_version, '') AS app_version,
	CASE WHEN expires_at <= now() THEN 'over' WHEN stopping THEN 'stopping' ELSE 'held' END AS lease,
	started_at, beat_at, ` + pgdb.Nanos("now() - beat_at") + ` AS silent_for,
	` + pgdb.SignedNanosBetween("now()", "greatest(expires_at, beat_at)") + ` AS expires_in, coalesce(running, 0) AS running
FROM {s}.workers w
LEFT JOIN (SELECT worker_id, count(*) AS running FROM {s}.jobs WHERE state = 'running' GROUP BY worker_id) j
	ON j.worker_id = w.id
WHERE id > $1::bigint ORDER BY id LIMIT $2::integer`

// Workers lists registered workers with ids above after, oldest first; zero starts at the beginning. Workers that
// stopped cleanly are not listed. limit is 1 to [MaxPage], or zero for [DefaultPage].
func (s *Store) Workers(ctx context.Context, after tree.WorkerID, limit int) ([]WorkerRow, error) {
	out, err := pgdb.QueryStructs[WorkerRow](ctx, s.db, workersSQL, int64(after), int32(jobsql.PageSize(limit)))
	if err != nil {
		return nil, fmt.Errorf("list workers: %w", err)
	}
	return out, nil
}

// Unserved counts due jobs of one queue and kind that no live worker can claim.
type Unserved struct {
	Queue     string `db:"queue"`
	Kind      string `db:"kind"`
	Finalizes bool   `db:"finalizes"` // they need the kind's Finalize handler, not its Work handler
	Served    bool   `db:"served"`    // a live worker serves the queue, without that handler
	Jobs      int64  `db:"jobs"`
}

// unservedSQL scans jobs once, and workers (one row per process) for each kind that is due. It takes no locks.
var unservedSQL = `SELECT d.*, w.served FROM (
	SELECT queue, kind, round > 0 AS finalizes, count(*) AS jobs FROM {s}.jobs
	WHERE (state = 'ready' OR state = 'scheduled' AND run_at <= now()) AND NOT held AND NOT ` + jobsql.IsGroup + ` GROUP BY 1, 2, 3
) d CROSS JOIN LATERAL (
	SELECT count(*) > 0 AS served, count(*) FILTER (WHERE ` + jobsql.HasHandler + `) > 0 AS handled
	FROM {s}.workers w WHERE expires_at > now() AND NOT stopping AND d.queue = ANY (queues)
) w WHERE NOT w.handled ORDER BY queue, kind, finalizes`

// Unserved lists the due jobs that no live worker can claim, by queue and kind: no worker serves their
// queue, or none of those that do has a handler for their kind, as after a deploy that left it out. It
// ignores pauses and limits, and scans all live jobs.
func (s *Store) Unserved(ctx context.Context) ([]Unserved, error) {
	out, err := pgdb.QueryAll(ctx, s.db, pgdb.AdHoc(), pgx.RowToStructByName[Unserved], unservedSQL)
	if err != nil {
		return nil, fmt.Errorf("list jobs that no worker can claim: %w", err)
	}
	return out, nil
}

// Passes lists the latest reaper passes with the given name, or with any name if it is empty, newest first. limit is 1
// to [MaxPage]. Errors: [ErrBadFilter].
func (s *Store) Passes(ctx context.Context, name string, limit int) ([]storetype.Pass, error) {
	return retention.ListPasses(ctx, s.db, name, limit)
}

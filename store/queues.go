package store

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/queues"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store/storetype"
)

// QueueRow is the state of one queue. Every live job is in exactly one of Ready, Scheduled, Due, Running,
// Waiting and Held.
type QueueRow struct {
	Name      string `db:"name"`
	Ready     int64  `db:"ready"`     // may be claimed now
	Scheduled int64  `db:"scheduled"` // due later
	Due       int64  `db:"due"`       // scheduled and now due; the next promotion makes them ready
	Running   int64  `db:"running"`   // claimed by a worker
	Waiting   int64  `db:"waiting"`   // for children
	Held      int64  `db:"held"`      // on hold and not running
	Dead      int64  `db:"dead"`      // in the dead-letter queue

	// OldestReady is the longest time that a due job has been waiting for a claim; zero: none is waiting.
	OldestReady time.Duration `db:"oldest_ready"`

	PausedAt         *time.Time     `db:"paused_at"` // nil: it is not paused
	PausedBy         string         `db:"paused_by"`
	MaxRunning       int            `db:"max_running"`       // across all processes; zero: no limit
	HistoryRetention *time.Duration `db:"history_retention"` // nil: tree.DefaultHistoryRetention; zero: none
	DeadRetention    *time.Duration `db:"dead_retention"`    // nil: forever
	DeadFloor        *time.Duration `db:"dead_floor"`        // nil: none
	Archive          bool           `db:"archive"`           // dead letters are archived before a purge
	Hidden           bool           `db:"hidden"`            // see [Store.SetHidden]
	KeepLogs         LogPolicy      `db:"keep_logs"`         // "": [LogsFailed]
	Fair             bool           `db:"fair"`              // see [Store.SetQueueFair]; false while its index is missing

	// Circuits lists the open and half-open circuits that affect the queue, ordered by name.
	Circuits []storetype.CircuitRow `db:"-"`
}

// queuesSQL scans jobs once, in parallel if the server allows it, and all dead-letter counts (one row per group). It
// takes no locks.
var queuesSQL = sync.OnceValue(func() string {
	return `WITH live AS (
	SELECT queue,
		count(*) FILTER (WHERE state = 'ready' AND NOT held) AS ready,
		count(*) FILTER (WHERE state = 'scheduled' AND NOT held AND run_at > now()) AS scheduled,
		count(*) FILTER (WHERE state = 'scheduled' AND NOT held AND run_at <= now()) AS due,
		count(*) FILTER (WHERE state = 'running') AS running,
		count(*) FILTER (WHERE state = 'waiting' AND NOT held) AS waiting,
		count(*) FILTER (WHERE state <> 'running' AND held) AS held,
		min(run_at) FILTER (WHERE (state = 'ready' OR state = 'scheduled' AND run_at <= now()) AND NOT held) AS oldest
	FROM {s}.jobs WHERE $1::text = '' OR queue = $1::text GROUP BY queue
), dead AS (
	SELECT queue, sum(n)::bigint AS dead FROM ` + deadletter.DeadTallies + ` t GROUP BY queue HAVING sum(n) > 0
)
SELECT name, coalesce(ready, 0) AS ready, coalesce(scheduled, 0) AS scheduled, coalesce(due, 0) AS due,
	coalesce(running, 0) AS running, coalesce(waiting, 0) AS waiting, coalesce(held, 0) AS held,
	coalesce(dead, 0) AS dead, coalesce(` + pgdb.NanosBetween("oldest", "now()") + `, 0) AS oldest_ready,
	paused_at, coalesce(paused_by, '') AS paused_by, coalesce(max_running, 0) AS max_running,
	` + pgdb.Nanos("history_retention") + ` AS history_retention, archive IS TRUE AS archive,
	` + pgdb.Nanos("dead_retention") + ` AS dead_retention,
	` + pgdb.Nanos("dead_floor") + ` AS dead_floor, coalesce(hidden, false) AS hidden, coalesce(keep_logs, '') AS keep_logs,
	` + queues.IsFair("n.name") + ` AS fair
FROM (SELECT name FROM {s}.queues UNION SELECT queue FROM live UNION SELECT queue FROM dead) n
LEFT JOIN {s}.queues q USING (name)
LEFT JOIN live ON live.queue = n.name
LEFT JOIN dead ON dead.queue = n.name
WHERE name > $2::text AND ($1::text = '' OR name = $1::text)
ORDER BY name LIMIT $3::integer`
})

// QueueFilter selects the queues to list.
type QueueFilter struct {
	Name  string // only this queue; "": all
	After string // only names after this one; "": from the first
	Limit int    // 1 to MaxPage; zero: DefaultPage
}

// Queues lists queues that have a row, a live job or a dead letter, by name.
//
// The counts are exact, and cost one pass over the live jobs and one over the groups of dead letters, however many
// queues and dead letters there are: call it every few seconds, not for every job. Errors: [ErrBadFilter].
func (s *Store) Queues(ctx context.Context, f QueueFilter) ([]QueueRow, error) {
	if err := cmp.Or(jobsql.CheckSearchTerm("queue", f.Name), jobsql.CheckSearchTerm("queue", f.After)); err != nil {
		return nil, fmt.Errorf("list queues: %w", err)
	}
	out, err := pgdb.QueryAll(ctx, s.db, pgdb.AdHoc(), pgx.RowToStructByName[QueueRow], queuesSQL(),
		f.Name, f.After, int32(jobsql.PageSize(f.Limit)))
	if err != nil {
		return nil, fmt.Errorf("list queues: %w", err)
	}
	open, err := lease.OpenCircuits(ctx, s.db)
	if err != nil {
		return nil, fmt.Errorf("list queues: %w", err)
	}
	for i := range out {
		out[i].Circuits = open[out[i].Name]
	}
	return out, nil
}

// PauseQueue stops all workers from claiming a queue's jobs until it is resumed. Running jobs continue. Workers return
// claimed but unstarted jobs, without consuming attempts, when they learn of the pause: immediately through LISTEN, or
// otherwise at the next heartbeat. It returns false if the queue was already paused.
func (s *Store) PauseQueue(ctx context.Context, name string, by By) (bool, error) {
	return queues.Pause(ctx, s.db, name, by)
}

// ResumeQueue ends a pause. It returns false if the queue was not paused.
func (s *Store) ResumeQueue(ctx context.Context, name string, by By) (bool, error) {
	return queues.Resume(ctx, s.db, name, by)
}

// SetHidden sets whether a queue's job data and error texts are hidden from a [Store.Redacted] store, which the coppice
// command uses. It takes effect immediately, including for finished jobs. It returns false if nothing changed.
func (s *Store) SetHidden(ctx context.Context, queue string, hidden bool, by By) (bool, error) {
	return queues.SetHidden(ctx, s.db, queue, hidden, by)
}

// The states of a circuit that is not closed.
const (
	CircuitOpen = storetype.CircuitOpen // its jobs are postponed
)

package schedule

import (
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// waitingSinceExpr is row.waitingSince. It uses schedule_runs_pkey.
const waitingSinceExpr = `CASE WHEN on_overlap = 'wait' AND watching THEN (SELECT min(q.scheduled_at) FROM {s}.schedule_runs q
	WHERE q.schedule = name AND q.state = 'queued' AND q.cause = 'tick') END`

// backlog returns for how long the oldest tick that is still to run has been due. Under MissedAll and OverlapWait, ticks pile up
// although a scheduler handles the schedule, so due_at does not show it.
func (r *row) backlog() time.Duration {
	switch {
	case r.paused(), r.removed():
		return 0
	case !r.waitingSince.IsZero():
		return r.now.Sub(r.waitingSince)
	case r.Missed != MissedAll:
		return 0
	}
	timing, err := newTiming(r.Definition)
	if err != nil { // the schedule is failing
		return 0
	}
	if tick := timing.next(r.cursor); timing.isDue(tick, r.now) {
		return r.now.Sub(timing.due(tick))
	}
	return 0
}

// backlogsSQL reads schedules_pkey, without locks. A pending tick waits for a run, for its pace or for a scheduler.
const backlogsSQL = `SELECT ` + rowColumns + ` FROM {s}.schedules
	WHERE name > '' AND (on_missed = 'all' OR on_overlap = 'wait') AND (watching OR due_at <= greatest(paced_at, now()))
	ORDER BY name LIMIT $1::integer`

// Backlog is the age of a schedule's oldest tick that is still to run.
type Backlog struct {
	Name string
	Lag  time.Duration
}

// ReadBacklogs returns a step that lists up to limit schedules that may be catching up on missed ticks.
func ReadBacklogs(db *pgdb.DB, limit int, into *[]Backlog) pgdb.Step {
	return pgdb.Step{SQL: db.SQL(backlogsSQL), Args: []any{int32(limit)}, Rows: pgdb.ScanRows(into, rowToBacklog)}
}

func rowToBacklog(from pgx.CollectableRow) (Backlog, error) {
	r, err := scanRow(from)
	if err != nil {
		return Backlog{}, err
	}
	return Backlog{r.Name, r.backlog()}, nil
}

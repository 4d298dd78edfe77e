package schedule

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	rows "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/util/cron"
)

// The keys of the metadata that a run adds to each of its jobs, including those that are added later.
const (
	MetaName  = reserved.Schedule      // "coppice.schedule": the schedule's name
	MetaTime  = reserved.ScheduledAt   // "coppice.scheduled_at": the tick, in RFC 3339 and UTC
	MetaCause = reserved.ScheduleCause // "coppice.schedule_cause": the Cause
	MetaZone  = reserved.ScheduleZone  // "coppice.schedule_zone": the time zone; absent for UTC
)

// Tick is what a job was scheduled for.
type Tick struct {
	Schedule string    // the schedule's name
	Time     time.Time // in UTC and without jitter, however late the job runs; for a trigger, when it was requested, or the tick of another period that it names
	Cause    scheduletype.Cause
	Zone     string // the schedule's time zone when the run started, such as Europe/Berlin or +05:30; "": UTC
}

// Local returns Time in the schedule's time zone. Use it for the date of a run: midnight in Berlin is still the day before in UTC.
// If Zone is invalid, which it never is in a result of [TickOf], Local returns Time.
func (t Tick) Local() time.Time {
	zone, err := cron.LoadZone(t.Zone)
	if err != nil {
		return t.Time
	}
	return t.Time.In(zone)
}

// ErrNotScheduled is returned by [TickOf] for a job whose tree no schedule inserted.
var ErrNotScheduled = errors.New("coppice: the job was not inserted by a schedule")

// TickOf returns the tick that inserted a job's tree. For a child whose own metadata lacks the tick,
// it reads the root's metadata from the database. Errors: [ErrNotScheduled], or a database error.
func TickOf(ctx context.Context, job *engine.JobInfo) (tick Tick, err error) {
	if job == nil {
		return tick, ErrNotScheduled
	}
	meta := job.Meta()
	if meta[MetaName] == "" && job.ParentID != 0 && job.Client() != nil {
		if meta, err = rows.RootMeta(ctx, pgdb.Of(job.Client().Store()), job.RootID); err != nil {
			return tick, err
		}
	}
	if meta[MetaName] == "" || meta[MetaTime] == "" { // the inserted run of a period names its schedule, but has no tick
		return tick, ErrNotScheduled
	}
	at, err := time.Parse(time.RFC3339Nano, meta[MetaTime])
	if err != nil {
		return tick, fmt.Errorf("coppice: invalid metadata %s of job %d: %w", MetaTime, job.ID, err)
	}
	if _, err := cron.LoadZone(meta[MetaZone]); err != nil {
		return tick, fmt.Errorf("coppice: invalid metadata %s of job %d: %w", MetaZone, job.ID, err)
	}
	return Tick{Schedule: meta[MetaName], Time: at, Cause: scheduletype.Cause(meta[MetaCause]), Zone: meta[MetaZone]}, nil
}

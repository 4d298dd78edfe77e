package reaper

import (
	"cmp"
	"fmt"
	"log/slog"
	"time"

	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/util/faultlog"
	"github.com/coppicehq/coppice/tree"
)

// Default values for [Config].
const (
	defaultRescue = "@every 10s"
	defaultUpkeep = "* * * * *" // once a minute

	DefaultKeepErrors = retention.DefaultErrors // 30 days
	DefaultKeepAudit  = retention.DefaultAudit  // 400 days
	DefaultKeepIdle   = retention.DefaultIdle   // 30 days
)

// Config configures a reaper. The zero value is ready to use.
//
// Schedules are five-field cron specs or descriptors such as "@every 10s". A schedule that never fires, or
// fires more than once a second, is rejected. If Rescue and a pass's own schedule are left empty, the reaper
// skips that pass when four others have just run it and found nothing to do.
//
// The fields that begin with Keep are stored in the database when the reaper starts, and all reapers apply the stored
// values. Nil leaves a value as it is. What "coppice reaper retention" sets later stays until the field changes.
type Config struct {
	// Rescue is the schedule for rescuing the jobs of dead workers, enforcing deadlines, and resuming bulk
	// operations that no other process is executing. A dead worker's jobs are rescued within one lease plus one
	// interval.
	//
	// Empty means "@every 10s", except that when the reaper sees a lease shorter than 30 s, it rescues jobs every
	// third of that lease, at most once a second. It also looks for bulk operations every second.
	//
	// Avoid long intervals. After five minutes without a pass, workers warn about unrescued jobs; after ten,
	// "coppice doctor" reports that no reaper is running.
	Rescue string
	// Upkeep is the schedule for creating history partitions, unblocking jobs whose group or limit has free
	// capacity, removing idle queues, and sampling and expiring statistics. Empty means once a minute.
	Upkeep string
	// Purge is the schedule for removing expired dead letters, at most 1,000 per queue per pass. Empty
	// means the Upkeep schedule. A pass that leaves some because of that limit logs a warning.
	//
	// Purge and History passes do a bounded amount of work, sized for one pass a minute. To purge only at night,
	// call [Reaper.Drain] at that time. "@every 24h" counts from Start and never fires in a program that restarts
	// daily; use a time of day, such as "30 3 * * *".
	Purge string
	// History is the schedule for removing expired finished jobs, errors and audit rows. Empty means the Upkeep
	// schedule.
	History string
	// Location is the time zone of the schedules. Nil means UTC. Across a daylight saving change, a pass set for a
	// fixed time of day runs once: after the gap if that time is skipped, or at its first occurrence if it is repeated.
	// One with *, a range or a step in its minute, or a range of hours, runs in both passes of a repeated hour.
	Location *time.Location

	// KeepErrors is how long an attempt's error is kept, counted from the attempt. Errors are never removed while
	// their job is live, dead or in the history. The default is DefaultKeepErrors; zero means forever.
	KeepErrors *time.Duration
	// KeepAudit is how long audit rows and finished bulk operations are kept. The default is DefaultKeepAudit; zero
	// means forever.
	KeepAudit *time.Duration
	// KeepIdle is how long to keep the row of a queue that has no workers, live jobs, dead letters or settings.
	// The queue's next worker recreates the row. The default is DefaultKeepIdle; zero means forever.
	KeepIdle *time.Duration
	// KeepDismissed is how long a dismissed job is kept, counted from its dismissal. It also stays while its tree can be retried
	// or rerun. Zero, the default, means forever.
	KeepDismissed *time.Duration
	// KeepTokens is how long an API token is listed after it was revoked or has expired. Zero, the default, means forever.
	KeepTokens *time.Duration
	// KeepLocalRuns is how long a failed or interrupted "coppice run" waits to be continued. Its tree is then cancelled, and its
	// dead letters and queue are deleted. Zero, the default, means forever.
	KeepLocalRuns *time.Duration
	// KeepHeldHistory is how long the dead letters of a completed tree hold back its expired history, counted from its
	// completion. Zero, the default, means forever.
	KeepHeldHistory *time.Duration
	// KeepPeriods is how long a schedule keeps the record of a period, counted from its last change. The default is 400 days; zero
	// means forever. A schedule keeps only its latest 10,000 periods in any case.
	KeepPeriods *time.Duration
	// NoDefaultRetention makes this reaper purge errors, audit rows, periods and queues only if their retention has been set.
	NoDefaultRetention bool

	// Archiver stores the expired dead letters of queues that require archiving; see [Directory]. If it is nil, this reaper
	// purges nothing from those queues.
	Archiver Archiver

	// OnPass, if not nil, is called with the result of every pass that could be recorded in the database. Calls
	// never overlap. A pass waits up to ten seconds for the call; after that a warning is logged, and later passes
	// are not reported until the call returns. Panics are recovered and logged.
	OnPass func(Pass)
	// Logger receives the reaper's log output. Nil disables logging.
	Logger *slog.Logger
}

// keepField is a field of a Config that sets a retention.
type keepField struct {
	name  string
	of    retention.Records
	value **time.Duration
}

// keepFields lists those fields of c.
func keepFields(c *Config) []keepField {
	return []keepField{
		{"KeepErrors", retention.Errors, &c.KeepErrors},
		{"KeepAudit", retention.Audit, &c.KeepAudit},
		{"KeepIdle", retention.Idle, &c.KeepIdle},
		{"KeepDismissed", retention.Dismissed, &c.KeepDismissed},
		{"KeepTokens", retention.Tokens, &c.KeepTokens},
		{"KeepLocalRuns", retention.LocalRuns, &c.KeepLocalRuns},
		{"KeepHeldHistory", retention.HeldHistory, &c.KeepHeldHistory},
		{"KeepPeriods", retention.SchedulePeriods, &c.KeepPeriods},
	}
}

// periods returns the retentions that are set, and an error for each that is out of range.
func (c Config) periods() (periods retention.Periods, errs []error) {
	periods = retention.Periods{}
	for _, f := range keepFields(&c) {
		switch keep := *f.value; {
		case keep == nil:
		case *keep < 0 || *keep > tree.MaxDuration:
			errs = append(errs, fmt.Errorf("%s: %v is outside 0 to %v", f.name, *keep, tree.MaxDuration))
		default:
			periods[f.of] = *keep
		}
	}
	return periods, errs
}

// withDefaults returns c with its schedules and its logger filled in.
func (c Config) withDefaults() Config {
	c.Rescue = cmp.Or(c.Rescue, defaultRescue)
	c.Upkeep = cmp.Or(c.Upkeep, defaultUpkeep)
	c.Purge = cmp.Or(c.Purge, c.Upkeep)
	c.History = cmp.Or(c.History, c.Upkeep)
	c.Location = cmp.Or(c.Location, time.UTC)
	c.Logger = faultlog.Guard(c.Logger)
	return c
}

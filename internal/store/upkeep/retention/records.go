package retention

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/store/storetype"
)

// Records names data whose retention applies to the whole schema.
type Records string

// The records that have a retention. [AllRecords] describes them.
const (
	Audit       Records = "audit"
	Errors      Records = "errors"
	Idle        Records = "idle"
	Dismissed   Records = "dismissed"
	Tokens      Records = "tokens"
	LocalRuns   Records = "local_runs"
	HeldHistory Records = "held_history"

	SchedulePeriods Records = "periods"
)

// Description says what some records are, and how long they stay unless a retention is set.
type Description struct {
	Name    Records
	What    string
	Default time.Duration // zero: forever
}

// AllRecords lists the records that have a retention. A new retention for existing data must be forever by default, so that an
// upgrade deletes nothing.
func AllRecords() []Description {
	return []Description{
		{Audit, "audit rows and ended bulk operations", DefaultAudit},
		{Errors, "errors of removed jobs", DefaultErrors},
		{Idle, "unused queues", DefaultIdle},
		{Dismissed, "dismissed jobs", 0},
		{Tokens, "revoked and expired tokens", 0},
		{LocalRuns, "failed and interrupted local runs", 0},
		{HeldHistory, "history that dead letters hold back", 0},
		{SchedulePeriods, "the periods of schedules", DefaultPeriods},
	}
}

// Option returns the name of the flag that sets the retention, without its leading dashes.
func (r Records) Option() string { return "keep-" + strings.ReplaceAll(string(r), "_", "-") }

// cutoff is the time before which records have expired, for a retention of $2 microseconds.
const cutoff = `now() - $2::bigint * interval '1 microsecond'`

// The retentions of records for which none is stored.
const (
	DefaultAudit   = 400 * 24 * time.Hour
	DefaultErrors  = 30 * 24 * time.Hour
	DefaultPeriods = period.DefaultRetention
	DefaultIdle    = 30 * 24 * time.Hour
)

// Periods holds how long records are kept. Zero means forever.
type Periods map[Records]time.Duration

// Period is the retention of some records.
type Period struct {
	Keep   time.Duration // for a reaper that applies defaults; zero: forever
	Stored bool          // false: it is the default

	// Unapplied is set for a default that the reapers of the last week have all declined to apply.
	Unapplied bool
	// Note says why a default is not applied, or may not be.
	Note string
}

// Effective returns how long the records stay with the reapers that are running. Zero means forever.
func (p Period) Effective() time.Duration {
	if p.Unapplied {
		return 0
	}
	return p.Keep
}

// periodsSQL returns the stored retentions in nanoseconds, and whether the last week had a history pass that applied the
// defaults, and whether it had only passes that did not. It scans retentions and uses passes_name, without locks.
var periodsSQL = `SELECT (SELECT coalesce(json_object_agg(name, ` + pgdb.Nanos("keep") + `), '{}') FROM {s}.retentions),
		bool_or(applies_defaults) IS TRUE, bool_and(applies_defaults IS FALSE) IS TRUE
	FROM {s}.passes WHERE name = 'history' AND started_at > now() - interval '7 days'`

// ReadPeriods returns all retentions.
func ReadPeriods(ctx context.Context, db *pgdb.DB) (map[Records]Period, error) {
	type row struct {
		Stored             Periods
		Applied, Unapplied bool
	}
	found, err := pgdb.QueryOne(ctx, db, pgdb.TxOptions{Plan: pgdb.FreePlan}, pgx.RowToStructByPos[row], periodsSQL)
	if err != nil {
		return nil, fmt.Errorf("read the retentions: %w", err)
	}
	periods := map[Records]Period{}
	for _, r := range AllRecords() {
		p := Period{Keep: r.Default}
		switch keep, stored := found.Stored[r.Name]; {
		case stored:
			p = Period{Keep: keep, Stored: true}
		case r.Default == 0:
		case found.Unapplied:
			p.Unapplied, p.Note = true, "no reaper of the last week applies the default"
		case !found.Applied:
			p.Note = `forever if only "coppice serve" or "coppice reaper run" reaps`
		}
		periods[r.Name] = p
	}
	return periods, nil
}

// ReadPeriod returns one retention of [ReadPeriods].
func ReadPeriod(ctx context.Context, db *pgdb.DB, of Records) (Period, error) {
	periods, err := ReadPeriods(ctx, db)
	return periods[of], err
}

// storeSQL sets a retention, which $3 says is a program's, and audits a change. It locks one row by retentions_pkey.
const storeSQL = `WITH stored AS (
		INSERT INTO {s}.retentions AS r (name, keep, declared)
		SELECT $1::text, keep, CASE WHEN $3::boolean THEN keep END FROM (SELECT $2::bigint * interval '1 microsecond' AS keep) k
		ON CONFLICT (name) DO UPDATE SET keep = excluded.keep, declared = coalesce(excluded.declared, r.declared)
		WHERE NOT $3::boolean OR r.declared IS DISTINCT FROM excluded.declared
		RETURNING keep
	)
	INSERT INTO {s}.audit (action, actor, reason, detail)
	SELECT $1::text || '_retention', $4::text, $5::text, json_build_object(
		'before', nullif(extract(epoch FROM b.keep)::float8, 0), 'after', nullif(extract(epoch FROM a.keep)::float8, 0))
	FROM stored a LEFT JOIN {s}.retentions b ON b.name = $1::text WHERE a.keep IS DISTINCT FROM b.keep`

// rescanHeldSQL makes all days due if storeSQL is about to change the limit on held history, and takes its first three parameters. A day
// with held rows may otherwise not be read for a week. It uses retentions_pkey, and locks all rows of history_parts.
const rescanHeldSQL = rescanSQL + ` WHERE NOT EXISTS (SELECT FROM {s}.retentions WHERE name = $1::text
	AND $2::bigint * interval '1 microsecond' IN (keep, CASE WHEN $3::boolean THEN declared END))`

// Set stores an operator's retentions. Locks: for [HeldHistory], all rows of history_parts; then the retentions' rows, by name.
func Set(ctx context.Context, db *pgdb.DB, periods Periods, by storetype.By) error {
	if err := by.Check(); err != nil {
		return err
	}
	return store(ctx, db, periods, false, by)
}

// Declare stores a program's retentions. One that equals the last declared changes nothing, so that a restart does not undo
// an operator's [Set]. Locks: as Set.
func Declare(ctx context.Context, db *pgdb.DB, periods Periods) error {
	return store(ctx, db, periods, true, storetype.By{Actor: "coppice", Reason: "a program's reaper.Config sets it"})
}

func store(ctx context.Context, db *pgdb.DB, periods Periods, declared bool, by storetype.By) error {
	if len(periods) == 0 {
		return nil
	}
	steps := pgdb.Column(slices.Sorted(maps.Keys(periods)), func(of Records) pgdb.Step {
		return pgdb.Step{SQL: db.SQL(storeSQL), Args: []any{string(of), pgdb.MicrosUp(periods[of]), declared, by.Actor, pgdb.OrNull(by.Reason)}}
	})
	if keep := periods[HeldHistory]; keep > 0 {
		steps = slices.Insert(steps, 0, pgdb.Step{SQL: db.SQL(rescanHeldSQL), Args: []any{string(HeldHistory), pgdb.MicrosUp(keep), declared}})
	}
	if err := db.Batch(ctx, pgdb.TxOptions{}, steps...); err != nil {
		return fmt.Errorf("store a retention: %w", err)
	}
	return nil
}

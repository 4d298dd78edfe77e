package schedule

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/store/storetype"
)

// systemActor is the actor of automatic changes.
const systemActor = "coppice"

// row is a row of schedules, without its document. Schedule's derived fields are not set.
type row struct {
	scheduletype.Schedule
	version       string
	versions      []string
	versionSeenAt time.Time
	seenAt        time.Time
	removedAt     time.Time
	cursor        time.Time
	pacedAt       time.Time
	dueAt         time.Time
	watching      bool
	hasNeeds      bool
	waitingSince  time.Time // the oldest tick that is queued under OverlapWait; zero: none
	covered       coverage
	backfill      *backfillState
	unrecorded

	clock  time.Time     // the database's time; leases and dueAt use it
	offset time.Duration // see SkipTime
	now    time.Time     // clock plus offset; ticks use it
}

const rowColumns = `name, created_at, updated_at, cron, zone, start_at, end_at, jitter_us * 1000, on_missed, window_us * 1000, pace,
	on_overlap, pause_on_failure, kind, queues, coalesce(owner, ''), version, versions, version_seen_at, seen_at, removed_at,
	paused_at, coalesce(paused_by, ''), coalesce(note, ''), cursor_at, paced_at, due_at, watching, covered, backfill::text,
	runs_started, ticks_skipped, ticks_missed, coalesce(error, ''), error_at, clock_offset_us * 1000, clock_timestamp(),
	covered_before, expired_from, expired_through, params::text, continue_on_failure, has_needs, ` + waitingSinceExpr

// utcScanner scans a timestamp in UTC, and NULL as the zero time.
type utcScanner struct{ into *time.Time }

func utc(into *time.Time) utcScanner { return utcScanner{into} }

// Scan implements sql.Scanner.
func (u utcScanner) Scan(value any) error {
	at, ok := value.(time.Time)
	if !ok && value != nil {
		return fmt.Errorf("expected a finite time, got %v", value)
	}
	*u.into = at.UTC()
	return nil
}

// scanRow reads rowColumns, followed by more.
func scanRow(from pgx.Row, more ...any) (*row, error) {
	r := new(row)
	var backfill, declared *string
	targets := []any{
		&r.Name, utc(&r.CreatedAt), utc(&r.UpdatedAt), &r.Cron, &r.Zone, utc(&r.Start), utc(&r.End), (*int64)(&r.Jitter), &r.Missed,
		(*int64)(&r.Window), &r.Pace, &r.Overlap, &r.PauseOnFailure, &r.Kind, &r.Queues, &r.Owner, &r.version, &r.versions,
		utc(&r.versionSeenAt), utc(&r.seenAt), utc(&r.removedAt), utc(&r.PausedAt), &r.PausedBy, &r.Note, utc(&r.cursor), utc(&r.pacedAt),
		utc(&r.dueAt), &r.watching, (*[]int64)(&r.covered), &backfill, &r.RunsStarted, &r.TicksSkipped, &r.TicksMissed, &r.Error,
		utc(&r.ErrorAt), (*int64)(&r.offset), utc(&r.clock), (*[]int64)(&r.coveredBefore), utc(&r.expiredFrom), utc(&r.expiredThrough),
		&declared, &r.ContinueOnFailure, &r.hasNeeds, utc(&r.waitingSince),
	}
	err := from.Scan(append(targets, more...)...)
	if errors.Is(err, pgx.ErrNoRows) {
		return nil, ErrNotFound
	}
	if err == nil && backfill != nil {
		err = json.Unmarshal([]byte(*backfill), &r.backfill)
	}
	if err == nil && declared != nil {
		err = json.Unmarshal([]byte(*declared), &r.Params)
	}
	r.now = r.clock.Add(r.offset)
	return r, err
}

func (r *row) paused() bool { return !r.PausedAt.IsZero() }

func (r *row) removed() bool { return !r.removedAt.IsZero() }

// locked is a schedule whose row a transaction has locked.
type locked struct {
	*row
	db   *pgdb.DB
	tx   pgdb.Tx // a pipeline
	job  []byte  // the document, if it has been read for a run
	runs []*run  // oldest first

	timing    *timing // nil if this host cannot parse the expression or the zone
	timingErr error
	added     newRecords
	withdrew  bool // a trigger, or some of a backfill, will not run after all

	idleRuns        []*run // see overlap_period.go
	hasReadIdleRuns bool

	// What the pending ticks wait for, if not for their time.
	ticksBlocked, backfillBlocked bool
	orderLimits                   []orderLimit // only a step sets them
	unserved                      bool         // the step's process drains, and no other worker would take a run
}

// txOptions keeps a frozen process from holding a schedule's lock for long.
func txOptions() pgdb.TxOptions {
	return pgdb.TxOptions{
		Plan: pgdb.CachedPlan, LockWait: pgdb.InteractiveWait, PoolWait: pgdb.ShortPoolWait,
		Set: `set_config('idle_in_transaction_session_timeout', '20s', true)`,
	}
}

// lockColumns adds the document if a run is likely to start, which saves a round trip.
const lockColumns = rowColumns + `, CASE WHEN due_at <= now() AND NOT watching THEN job::text END`

// lockSQL locks a schedule by schedules_pkey. The outer query reads the clock after any wait.
const lockSQL = `SELECT ` + lockColumns + ` FROM (SELECT * FROM {s}.schedules WHERE name = $1::text FOR UPDATE) s`

// lock runs a statement like lockSQL, whose first argument is the name, and reads the schedule's runs in the same round trip.
// Errors: [ErrNotFound].
func lock(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, text string, args ...any) (*locked, error) {
	s := &locked{db: db, tx: tx}
	err := pgdb.Queue(ctx, tx, db.SQL(text), args, pgdb.EachRow(func(from pgdb.RowScanner) (err error) {
		s.row, err = scanRow(from, &s.job)
		return err
	}))
	if err == nil {
		err = pgdb.QueryTx(ctx, tx, db.SQL(lockedRunsSQL()), args[:1], pgdb.EachRow(func(from pgdb.RowScanner) error {
			r, err := scanRun(from)
			s.runs = append(s.runs, r)
			return err
		}))
	}
	if err != nil || s.row == nil {
		return nil, cmp.Or(err, ErrNotFound)
	}
	readElsewhere(ctx, db, s.runs)
	s.timing, s.timingErr = newTiming(s.Definition)
	return s, nil
}

// modify locks a schedule, calls change and saves the result. verb names the operation in errors.
func modify(ctx context.Context, db *pgdb.DB, verb, name string, change func(*locked) error) error {
	if !validName().MatchString(name) {
		return wrap(db, verb, name, ErrNotFound)
	}
	return wrap(db, verb, name, pgdb.Pipeline(ctx, db, txOptions(), func(tx pgdb.Tx) error {
		s, err := lock(ctx, db, tx, lockSQL, name)
		if err != nil {
			return err
		}
		if err := change(s); err != nil {
			return err
		}
		s.plan()
		return s.save(ctx)
	}))
}

// wrap adds the operation to an error. An intended rollback is a success.
func wrap(db *pgdb.DB, verb, name string, err error) error {
	if err == nil || errors.Is(err, pgdb.ErrRollback) {
		return nil
	}
	return fmt.Errorf("%s schedule %q: %w", verb, clip.String(name, 128), db.ExplainMissing(err))
}

// A scheduler checks a run that something waits for at intervals that grow with the run's age.
const (
	minWatch   = 100 * time.Millisecond
	maxWatch   = 5 * time.Second
	retryWatch = time.Second // a retried run is old, but need not be slow
)

// plan sets when a scheduler next has work.
func (s *locked) plan() {
	var due time.Time
	consider := func(at time.Time) {
		if due.IsZero() || at.Before(due) {
			due = at
		}
	}
	switch {
	case s.paused(), s.ticksBlocked:
	case s.timing == nil: // another host may know the zone
		consider(s.now)
	default:
		if tick := s.timing.next(s.cursor); !tick.IsZero() {
			at := s.timing.due(tick)
			if s.Missed == MissedAll && s.timing.isMissed(tick, s.now) {
				at = latest(at, s.pacedAt)
			}
			consider(at)
		}
	}
	if s.backfill.active() && !s.backfillBlocked && !s.backfillIsBehindIdleRun() {
		consider(s.backfill.PacedAt)
	}
	if requested := s.find(RunRequested); requested != nil {
		consider(requested.ScheduledAt)
	}
	busy := s.inProgress()
	behindIdleRun := len(s.orderLimits) > 0 && len(busy) == 0 // the release of that run makes the schedule due
	if behindIdleRun {
		consider(s.now.Add(orderWatch))
	}
	s.watching = (s.ticksBlocked && !behindIdleRun) || s.backfillBlocked || s.nextQueued() != nil || (s.PauseOnFailure && len(busy) > 0)
	if s.watching && s.unserved {
		consider(s.now.Add(unservedWatch))
	} else if s.watching {
		var age time.Duration
		if len(busy) > 0 {
			age = s.now.Sub(busy[len(busy)-1].StartedAt)
		}
		consider(s.now.Add(min(max(age/4, minWatch), maxWatch)))
	}
	if slices.ContainsFunc(s.runs, (*run).isQueuedBehindIdlePeer) {
		s.watching = true
		consider(s.now.Add(maxWatch))
	}
	if s.retriesWait() {
		s.watching = true
		consider(s.now.Add(retryWatch))
	}
	if s.dueAt = (time.Time{}); !due.IsZero() && !s.removed() {
		s.dueAt = due.Add(-s.offset)
	}
}

func latest(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// saveSQL updates the locked row, by schedules_pkey, except for its definition.
const saveSQL = `UPDATE {s}.schedules SET owner = $2::text, versions = coalesce($3::text[], '{}'), version_seen_at = $4::timestamptz,
	seen_at = $5::timestamptz, removed_at = $6::timestamptz, paused_at = $7::timestamptz, paused_by = $8::text, note = $9::text,
	cursor_at = $10::timestamptz, paced_at = $11::timestamptz, due_at = $12::timestamptz, watching = $13::boolean,
	covered = coalesce($14::bigint[], '{}'), backfill = $15::text::json, runs_started = $16::bigint, ticks_skipped = $17::bigint,
	ticks_missed = $18::bigint, error = $19::text, error_at = $20::timestamptz, has_needs = $21::boolean WHERE name = $1::text`

// save queues the writes of the row and of the runs that changed.
func (s *locked) save(ctx context.Context) error {
	var backfill *string
	if s.backfill != nil {
		text, err := json.Marshal(s.backfill)
		if err != nil {
			return err
		}
		backfill = new(string(text))
	}
	err := s.db.ExecTx(ctx, s.tx, saveSQL,
		s.Name, pgdb.OrNull(s.Owner), s.versions, orNull(s.versionSeenAt), orNull(s.seenAt), orNull(s.removedAt),
		orNull(s.PausedAt), pgdb.OrNull(s.PausedBy), pgdb.OrNull(s.Note), s.cursor, orNull(s.pacedAt), orNull(s.dueAt), s.watching,
		[]int64(s.covered), backfill, s.RunsStarted, s.TicksSkipped, s.TicksMissed, pgdb.OrNull(s.Error), orNull(s.ErrorAt),
		s.hasNeeds)
	if err != nil {
		return err
	}
	if err := s.saveRecords(ctx); err != nil {
		return err
	}
	if s.withdrew {
		if err := standing.RequestWithdrawn(ctx, s.db, s.tx); err != nil {
			return err
		}
	}
	return s.saveRuns(ctx)
}

func orNull(at time.Time) *time.Time {
	if at.IsZero() {
		return nil
	}
	return &at
}

// document reads the job, by schedules_pkey.
func (s *locked) document(ctx context.Context) (document []byte, err error) {
	err = pgdb.QueryTx(ctx, s.tx, s.db.SQL(`SELECT job::text FROM {s}.schedules WHERE name = $1::text`), []any{s.Name},
		pgdb.ScanTxRow(&document))
	return document, err
}

// audit records a change. detail alternates keys and values, and must not contain args.
func (s *locked) audit(ctx context.Context, by storetype.By, action string, detail ...any) error {
	fields := map[string]any{"schedule": s.Name}
	for i := 0; i+1 < len(detail); i += 2 {
		fields[detail[i].(string)] = detail[i+1]
	}
	text, err := json.Marshal(fields)
	if err != nil {
		return err
	}
	return s.db.ExecTx(ctx, s.tx, `INSERT INTO {s}.audit (action, queue, actor, reason, detail)
		VALUES ($1::text, $2::text, $3::text, $4::text, $5::text::json)`,
		action, s.Queues[0], by.Actor, pgdb.OrNull(by.Reason), string(text))
}

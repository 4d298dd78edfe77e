package period

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// utc scans a timestamp in UTC, and NULL as the zero time.
type utc struct{ into *time.Time }

// Scan implements sql.Scanner.
func (u utc) Scan(value any) error {
	at, ok := value.(time.Time)
	if !ok && value != nil {
		return fmt.Errorf("expected a finite time, got %v", value)
	}
	*u.into = at.UTC()
	return nil
}

func orNull(at time.Time) *time.Time {
	if at.IsZero() {
		return nil
	}
	return &at
}

// Conditions on row r of period_runs.
const (
	// IsRegular is true for the run that a tick has started. Somebody asked for any other, so it waits for earlier requests (rule 3
	// in package standing).
	IsRegular = `(r.cause = 'tick' AND r.rerun_of IS NULL)`
	// HasDecidedJob is true if an operator has dismissed or completed one of its jobs, which settles that work for good (rule 4).
	HasDecidedJob = `(r.dismissed OR r.operator_completed)`
	// IsWithheld is true if a backfill leaves the run out.
	IsWithheld = `((` + HasDecidedJob + ` OR r.undo_failed) IS TRUE)`
)

// isPartial is true if run r completed without some of its jobs. The column does not show the dead letters that were deleted or purged
// below a step. It uses audit_tree.
const isPartial = `(r.partial OR CASE WHEN r.state = 'completed' THEN (SELECT ` + jobsql.LacksJobs + ` FROM {s}.audit a
	WHERE a.root_id = r.root_id AND ` + jobsql.LosesOrReturns + ` AND a.at <= r.ended_at) END) IS TRUE`

const (
	// recordColumns reads period p and its run r, either of which may be absent.
	recordColumns = `coalesce(p.kind, ''), p.starts_at, coalesce(p.position, 0), coalesce(p.value, ''), p.tick, coalesce(p.state, ''),
		coalesce(p.reason, ''), coalesce(p.root_id, 0), coalesce(r.cause, 'tick'), r.started_at, r.ended_at, p.missing IS TRUE,
		` + isPartial + `, ` + IsWithheld + `, p.given_up_at, coalesce(p.given_up_by, ''), coalesce(p.given_up_why, '')`
	joinRun     = ` LEFT JOIN LATERAL (SELECT * FROM {s}.period_runs WHERE root_id = p.root_id OFFSET 0) r ON true `
	oldestFirst = `p.starts_at, p.position, p.kind`
	newestFirst = `p.starts_at DESC, p.position DESC, p.kind DESC`
	// periodOfRun is true if p is the period of run r.
	periodOfRun = `(p.schedule, p.starts_at, p.position, p.kind) = (r.schedule, r.starts_at, r.position, r.kind)`
)

// MaybeSame is [Run.MaybeSame] for row r of period_runs. Where the column is NULL, it follows from the
// current definition (schedules_pkey).
const MaybeSame = `coalesce(r.maybe_same, r.kind IS NULL OR (r.cause = 'insert' AND (SELECT cron = '@manual' FROM {s}.schedules WHERE name = r.schedule)), false)`

// Withdrawn is true if row r of period_runs was to repeat earlier work, and was cancelled before any of its steps had started. Without
// steps, only the history can tell. It uses the primary keys, period_runs_period and history_id.
const Withdrawn = `CASE WHEN r.state <> 'cancelled' OR r.other_children THEN false
	WHEN coalesce((SELECT bool_or(num_nonnulls(s.ran_in, s.started_at) > 0) FROM {s}.period_steps s WHERE s.root_id = r.root_id AND NOT s.reused),
		(SELECT h.started_at IS NOT NULL FROM {s}.history h WHERE h.id = r.root_id LIMIT 1), true) THEN false
	ELSE r.rerun_of IS NOT NULL OR (r.cause <> 'tick' AND EXISTS (
		SELECT FROM {s}.period_runs p WHERE ` + periodOfRun + ` AND p.state IN ('completed', 'cancelled') AND p.ended_at < r.ended_at OFFSET 0)) END`

// Reverted is true if the period of such a run has gone back to an earlier one. It also uses periods_pkey.
const Reverted = `(` + Withdrawn + ` AND r.root_id > (SELECT p.root_id FROM {s}.periods p WHERE ` + periodOfRun + `))`

// targets returns the destinations of a schedule's name and recordColumns.
func (r *Record) targets() []any {
	return []any{
		&r.Schedule, (*string)(&r.Kind),
		utc{&r.Start},
		&r.Position, &r.Value,
		utc{&r.Tick},
		(*string)(&r.State), &r.Reason, (*int64)(&r.Root),
		&r.Cause,
		utc{&r.StartedAt},
		utc{&r.EndedAt},
		&r.Missing, &r.Partial, &r.Withheld,
		utc{&r.GivenUpAt},
		&r.GivenUpBy, &r.GivenUpWhy,
	}
}

// Query selects periods of a schedule.
type Query struct {
	Schedule string
	Kind     Kind      // "": any
	From, To time.Time // the first and the last start; zero: no bound
	Before   *Key      // only earlier periods
	Missing  bool      // only those that are missing
	Newest   bool      // the newest come first
	Limit    int       // 0: all
}

// listSQL reads a range of periods_pkey, without locks. The order and the limit follow it.
const listSQL = `SELECT p.schedule, ` + recordColumns + ` FROM {s}.periods p` + joinRun + `
	WHERE p.schedule = $1::text AND $2::text IN ('', p.kind) AND (p.missing OR NOT $5::boolean)
		AND p.starts_at BETWEEN coalesce($3::timestamptz, '-infinity') AND least($4::timestamptz, $6::timestamptz, 'infinity')
		AND ((` + oldestFirst + `) < ($6::timestamptz, $7::integer, $8::text)) IS NOT FALSE ORDER BY `

// List returns the records that a query selects.
func List(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, q Query) ([]Record, error) {
	order := oldestFirst
	if q.Newest {
		order = newestFirst
	}
	before := cmp.Or(q.Before, &Key{})
	return collect(ctx, db, tx, (*Record).targets, listSQL+order+` LIMIT nullif($9::bigint, 0)`, q.Schedule, string(q.Kind),
		orNull(q.From), orNull(q.To), q.Missing, orNull(before.Start), int32(before.Position), string(before.Kind), int64(q.Limit))
}

// listEachSQL reads the ends of ranges of periods_pkey, without locks. A rerun has the cause of the run that it repeats, but is not the
// run of a tick.
const listEachSQL = `SELECT p.schedule, ` + recordColumns + `, r.rerun_of IS NOT NULL FROM unnest($1::text[]) AS u(name) CROSS JOIN LATERAL (
	SELECT * FROM {s}.periods p WHERE p.schedule = u.name AND p.starts_at >= $2::timestamptz AND p.starts_at < $3::timestamptz
	ORDER BY ` + newestFirst + ` LIMIT $4::integer) p` + joinRun

// CauseRerun is the cause that [ListEach] gives a period whose current run is a rerun.
const CauseRerun = "rerun"

// ListEach returns, for each schedule, the records of its newest periods that start in a range, oldest first.
func ListEach(ctx context.Context, db *pgdb.DB, schedules []string, from, until time.Time, limit int) (map[string][]Record, error) {
	found := map[string][]Record{}
	var r Record
	var isRerun bool
	args := []any{schedules, from, until, int32(limit)}
	err := pgdb.QueryTx(ctx, db.Autocommit(), db.SQL(listEachSQL), args, pgdb.ScanEach(append(r.targets(), &isRerun), func() {
		if isRerun {
			r.Cause = CauseRerun
		}
		found[r.Schedule] = append(found[r.Schedule], r)
	}))
	for _, records := range found {
		slices.SortFunc(records, func(a, b Record) int { return cmp.Or(a.Start.Compare(b.Start), a.Position-b.Position) })
	}
	return found, err
}

func collect[T any](ctx context.Context, db *pgdb.DB, tx pgdb.Tx, targets func(*T) []any, text string, args ...any) (all []T, err error) {
	var row T
	if err := pgdb.QueryTx(ctx, tx, db.SQL(text), args, pgdb.ScanEach(targets(&row), func() { all = append(all, row) })); err != nil {
		return nil, fmt.Errorf("read the records of periods: %w", db.ExplainMissing(err))
	}
	return all, nil
}

// These statements use the primary keys and period_runs_period, without locks.
const (
	selectRuns = `SELECT r.root_id, r.schedule, coalesce(r.kind, ''), r.starts_at, coalesce(r.position, 0), coalesce(r.value, ''), r.tick, r.cause,
		coalesce(r.rerun_of, 0), coalesce((SELECT p.root_id FROM {s}.periods p WHERE ` + periodOfRun + `), 0), r.state, r.started_at, r.ended_at,
		` + isPartial + `, r.other_children, ` + IsWithheld + `, ` + MaybeSame + ` FROM {s}.period_runs r `
	ofTreesSQL = selectRuns + `WHERE r.root_id = ANY ($1::bigint[])`
	runsSQL    = selectRuns + `WHERE r.schedule = $1::text
		AND r.starts_at BETWEEN coalesce($2::timestamptz, '-infinity') AND coalesce($3::timestamptz, 'infinity')
		ORDER BY r.starts_at, r.position, r.root_id`
	stepsSQL = `SELECT root_id, job_id, name, state, by_operator, reused, once, started_at, ended_at, children, failed_children, coalesce(dependencies, '[]')
		FROM {s}.period_steps WHERE root_id = ANY ($1::bigint[]) ORDER BY root_id, job_id`
)

func (r *Run) targets() []any {
	return []any{
		&r.Root, &r.Schedule, &r.Kind,
		utc{&r.Start},
		&r.Position, &r.Value,
		utc{&r.Tick},
		&r.Cause, &r.RerunOf, &r.Current, &r.State,
		utc{&r.StartedAt},
		utc{&r.EndedAt},
		&r.Partial, &r.OtherChildren, &r.Withheld, &r.MaybeSame,
	}
}

// OfTrees returns those of the trees that are runs of schedules. A superseded run is known for as long as its tree is stored.
func OfTrees(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots []tree.ID) (map[tree.ID]Run, error) {
	runs, err := collect(ctx, db, tx, (*Run).targets, ofTreesSQL, pgdb.Bigints(roots))
	byRoot := make(map[tree.ID]Run, len(runs))
	for _, r := range runs {
		byRoot[r.Root] = r
	}
	return byRoot, err
}

// Runs returns all known trees of the periods that start in a range, by period and ID. A zero time is no bound.
func Runs(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, schedule string, from, to time.Time) ([]Run, error) {
	return collect(ctx, db, tx, (*Run).targets, runsSQL, schedule, orNull(from), orNull(to))
}

func (s *Step) targets() []any {
	return []any{&s.Root, &s.Job, &s.Name, &s.State, &s.ByOperator, &s.Reused, &s.Once, utc{&s.StartedAt}, utc{&s.EndedAt}, &s.Children, &s.FailedChildren, &s.after}
}

// Inputs returns the steps of its own run that the step comes after.
func (s Step) Inputs() (names []string) {
	_ = json.Unmarshal([]byte(s.after), &names) // the insert has checked them
	return names
}

// Steps returns the steps of runs, by root and ID.
func Steps(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots []tree.ID) ([]Step, error) {
	if len(roots) == 0 {
		return nil, nil
	}
	return collect(ctx, db, tx, (*Step).targets, stepsSQL, pgdb.Bigints(roots))
}

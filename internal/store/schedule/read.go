package schedule

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/needs"
	"github.com/coppicehq/coppice/tree"
)

// upcoming is how many future ticks a schedule shows.
const upcoming = 10

// hiddenExpr is true if the data of schedule s must be withheld. It uses queues_pkey.
var hiddenExpr = `EXISTS (SELECT FROM unnest(s.queues) AS u(queue) WHERE NOT ` + jobsql.Visible("u.queue") + `)`

// These statements use the primary keys and periods_attention, without locks. An overdue schedule may have missing periods that
// have no records yet.
var (
	getSQL  = `SELECT ` + rowColumns + `, ` + hiddenExpr + `, job::text, descriptions::text FROM {s}.schedules s WHERE name = $1::text`
	listSQL = `SELECT ` + rowColumns + `, ` + hiddenExpr + `, NULL::text, (descriptions - 'steps')::text FROM {s}.schedules s
		WHERE name > $1::text AND ($2::text[] IS NULL OR queues <@ $2::text[])
			AND NOT EXISTS (SELECT FROM unnest($4::text[]) AS u(word)
				WHERE strpos(lower(array_to_string(queues || name || kind || (descriptions ->> 'schedule'), ' ') COLLATE "default"), lower(u.word)) = 0)
			AND (NOT $5::boolean OR (SELECT true FROM {s}.periods p WHERE p.schedule = s.name AND p.missing LIMIT 1)
				OR (` + jobsql.ScheduleOverdue + ` AND paused_at IS NULL AND params::text ~ '"(date|time)":'))
		ORDER BY name LIMIT $3::integer`
	lastRunsSQL = `SELECT ` + runColumns + `, r.schedule FROM unnest($1::text[]) AS u(name) CROSS JOIN LATERAL (
		SELECT * FROM {s}.schedule_runs r WHERE r.schedule = u.name AND r.started_at IS NOT NULL ORDER BY r.id DESC LIMIT 1) r`
)

// Get returns a schedule.
func Get(ctx context.Context, db *pgdb.DB, name string) (scheduletype.Schedule, error) {
	if !validName().MatchString(name) {
		return scheduletype.Schedule{}, wrap(db, "read", name, ErrNotFound)
	}
	found, err := read(ctx, db, getSQL, name)
	if err == nil && len(found) == 0 {
		err = ErrNotFound
	}
	if err != nil {
		return scheduletype.Schedule{}, wrap(db, "read", name, err)
	}
	return found[0], nil
}

// List returns a page of schedules, and the After of the next.
func List(ctx context.Context, db *pgdb.DB, o ListOptions) ([]scheduletype.Schedule, string, error) {
	for _, term := range append([]string{o.After}, o.Queues...) {
		if err := jobsql.CheckSearchTerm("name", term); err != nil {
			return nil, "", invalidf("list schedules: %w", err)
		}
	}
	if err := jobsql.CheckSearchTerm("search", o.Search); err != nil {
		return nil, "", invalidf("list schedules: %w", err)
	}
	limit := jobsql.PageSize(o.Limit)
	page, err := read(ctx, db, listSQL, o.After, o.Queues, int32(limit+1), strings.Fields(o.Search), o.Missing)
	if err != nil {
		return nil, "", fmt.Errorf("list schedules: %w", db.ExplainMissing(err))
	}
	var next string
	if len(page) > limit {
		page = page[:limit]
		next = page[limit-1].Name
	}
	return slices.DeleteFunc(page, func(s scheduletype.Schedule) bool { return o.Missing && s.MissingPeriods == 0 }), next, nil
}

func read(ctx context.Context, db *pgdb.DB, text string, args ...any) ([]scheduletype.Schedule, error) {
	found, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, rowToSchedule, text, args...)
	if err != nil || len(found) == 0 {
		return nil, err
	}
	if err := addRecent(ctx, db, found); err != nil {
		return nil, err
	}
	if err := addBackfillOutcomes(ctx, db, found); err != nil {
		return nil, err
	}
	names := pgdb.Column(found, func(s scheduletype.Schedule) string { return s.Name })
	owners := map[*run]string{}
	last, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, func(row pgx.CollectableRow) (*run, error) {
		var name string
		r, err := scanRun(row, &name)
		owners[r] = name
		return r, err
	}, lastRunsSQL, names)
	if err != nil {
		return nil, err
	}
	readElsewhere(ctx, db, last)
	for _, r := range last {
		found[slices.Index(names, owners[r])].Last = new(r.public())
	}
	return found, markSchedules(ctx, db, found)
}

func rowToSchedule(from pgx.CollectableRow) (scheduletype.Schedule, error) {
	var hidden bool
	var document *string
	var described descriptions
	r, err := scanRow(from, &hidden, &document, &described)
	if err != nil {
		return scheduletype.Schedule{}, err
	}
	s := r.status()
	described.addTo(&s.Definition)
	if document != nil {
		if s.Document = json.RawMessage(*document); hidden {
			s.Document = json.RawMessage(jobsql.HiddenJSON)
		}
	}
	if hidden {
		s.Params = HideDefaults(s.Params, true)
	}
	if hidden && s.Error != "" { // it may quote args
		s.Error = jobsql.Hidden
	}
	return s, nil
}

// status returns the schedule with its derived fields.
func (r *row) status() scheduletype.Schedule {
	s := r.Schedule
	if r.backfill != nil {
		s.Backfill = &r.backfill.Backfill
	}
	if !r.dueAt.IsZero() {
		s.Lag = max(0, r.clock.Sub(r.dueAt))
		s.Overdue = s.Lag > grace
	}
	s.Lag = max(s.Lag, r.backlog())
	timing, err := newTiming(r.Definition)
	if err == nil {
		s.DefaultDates = timing.defaultDates(r.now)
	}
	switch {
	case r.removed():
		s.State = Removed
	case r.paused():
		s.State = Paused
	case err != nil:
		if s.State = Active; s.Error == "" {
			s.Error, s.ErrorAt = err.Error(), r.clock
		}
	case timing.next(r.cursor).IsZero() && !timing.cron.IsManual():
		s.State = Ended
	default:
		s.State = Active
		for tick := timing.next(r.cursor); !tick.IsZero() && len(s.Next) < upcoming; tick = timing.next(tick) {
			s.Next = append(s.Next, tick)
		}
	}
	return s
}

// Runs returns up to limit runs of a schedule, newest first.
func Runs(ctx context.Context, db *pgdb.DB, name string, limit int) ([]scheduletype.Run, error) {
	var exists bool
	var runs []*run
	var err error
	if validName().MatchString(name) {
		err = db.Batch(ctx, pgdb.TxOptions{},
			pgdb.Step{SQL: db.SQL(`SELECT FROM {s}.schedules WHERE name = $1::text`), Args: []any{name}, Rows: pgdb.ScanFound(&exists)},
			pgdb.Step{SQL: db.SQL(runsSQL()), Args: []any{name}, Rows: pgdb.ScanRows(&runs, rowToRun)})
	}
	if err == nil && !exists {
		err = ErrNotFound
	}
	if err != nil {
		return nil, wrap(db, "list the runs of", name, err)
	}
	if slices.Reverse(runs); limit > 0 {
		runs = runs[:min(limit, len(runs))]
	}
	readElsewhere(ctx, db, runs)
	marks, err := needs.ReadMarks(ctx, db, name)
	return pgdb.Column(runs, func(r *run) scheduletype.Run { return markRun(r.public(), marks) }), err
}

// summarySQL reads the whole table, without locks.
func summarySQL() string {
	return `SELECT count(*) FILTER (WHERE present), count(*) FILTER (WHERE present AND paused_at IS NOT NULL),
		count(*) FILTER (WHERE overdue), count(*) FILTER (WHERE failing),
		(array_agg(name ORDER BY name) FILTER (WHERE overdue))[:5], (array_agg(name ORDER BY name) FILTER (WHERE failing))[:5],
		coalesce(` + pgdb.Nanos("now() - min(due_at)") + `, 0),
		coalesce(sum(runs_started), 0)::bigint, coalesce(sum(ticks_skipped), 0)::bigint, coalesce(sum(ticks_missed), 0)::bigint
	FROM {s}.schedules, LATERAL (SELECT removed_at IS NULL AS present,
		removed_at IS NULL AND ` + jobsql.ScheduleFailing + ` AS failing, ` + jobsql.ScheduleOverdue + ` AS overdue) flags`
}

// Summarize returns the totals of all schedules.
func Summarize(ctx context.Context, db *pgdb.DB) (Summary, error) {
	var totals []Summary
	var backlogs []Backlog
	err := db.Batch(ctx, pgdb.AdHoc(), pgdb.Step{SQL: db.SQL(summarySQL()), Rows: pgdb.ScanRows(&totals, pgx.RowToStructByPos[Summary])},
		ReadBacklogs(db, math.MaxInt32, &backlogs))
	if err != nil {
		return Summary{}, fmt.Errorf("summarize schedules: %w", db.ExplainMissing(err))
	}
	summary := totals[0]
	for _, b := range backlogs {
		summary.Lag = max(summary.Lag, b.Lag)
	}
	return summary, nil
}

// rootMetaSQL takes no locks.
var rootMetaSQL = `SELECT ` + jobsql.TickOf("$1::bigint") + `::text`

// RootMeta returns the part of a root's metadata that holds its tick.
func RootMeta(ctx context.Context, db *pgdb.DB, root tree.ID) (meta map[string]string, err error) {
	text, err := pgdb.QueryOne(ctx, db, pgdb.TxOptions{PoolWait: pgdb.ShortPoolWait}, pgx.RowTo[string], rootMetaSQL, int64(root))
	if err == nil {
		err = json.Unmarshal([]byte(text), &meta)
	}
	if err != nil {
		return nil, fmt.Errorf("read the metadata of job %d: %w", root, err)
	}
	return meta, nil
}

package store

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	sq "github.com/Masterminds/squirrel"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/attempt"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// JobRow is everything stored about one job.
type JobRow = storetype.JobRow

// Job reads one job, whether live, dead or in the history. The error wraps [ErrNotFound] if it is in no table.
func (s *Store) Job(ctx context.Context, id tree.ID) (*JobRow, error) {
	return jobsql.ReadJob(ctx, s.db, id)
}

// Errors lists a job's failed attempts, newest first, including those from before a restore. limit is 1 to [MaxPage],
// or zero for [DefaultPage]. The list is empty for an unknown job or one without failures.
func (s *Store) Errors(ctx context.Context, id tree.ID, limit int) (out []storetype.AttemptError, err error) {
	return jobsql.ReadErrors(ctx, s.db, id, limit)
}

// Results lists up to limit results of a parent's children with ids above after, in id order. round selects the
// children of one round, or of all rounds if it is 0.
func (s *Store) Results(ctx context.Context, parent tree.ID, round int, after tree.ID, limit int) ([]storetype.ResultRow, error) {
	return attempt.Results(ctx, s.db, parent, round, after, limit)
}

// LiveFilter selects the live jobs to list. The zero value selects all.
type LiveFilter struct {
	Queue string     // "": any
	Kind  string     // "": any
	State tree.State // "": any
	Tags  []string   // all must be present; empty: any
	Held  bool       // only jobs on hold
	After tree.ID    // the id returned with the previous page; zero: from the oldest
	Limit int        // 1 to MaxPage; zero: DefaultPage

	// A job must have one of the values in each of these lists. Nil matches any, and an empty non-nil list matches none.
	Queues []string
	Kinds  []string
	States []tree.State

	RootID        tree.ID   // the job's tree; zero: any
	Stalled       bool      // only finalizers that a dead child blocks
	CreatedAfter  time.Time // inserted at or after this time; zero: any
	CreatedBefore time.Time // inserted before this time; zero: any

	Where []string // conditions such as "args.site=7" (docs/reference/selecting.md); see also [Store.UnevaluatedJobs]
}

// liveConditions returns the filter's conditions on job r.
func liveConditions(f LiveFilter) (sq.And, error) {
	lists := storetype.JobFilter{
		Queues: f.Queues, Kinds: f.Kinds, States: f.States, Tags: f.Tags, RootID: f.RootID, Held: f.Held, Stalled: f.Stalled,
		CreatedAfter: f.CreatedAfter, CreatedBefore: f.CreatedBefore, Where: f.Where,
	}
	single := storetype.JobFilter{Queues: pgdb.SliceOf(f.Queue), Kinds: pgdb.SliceOf(f.Kind), States: pgdb.SliceOf(f.State)}
	where := slices.Concat(sq.And{sq.Expr(`r.id > ?::bigint`, int64(f.After))}, control.JobConditions(lists), control.JobConditions(single))
	return where, cmp.Or(control.CheckTerms(lists), control.CheckTerms(single))
}

// LiveRow is one live job in a list.
type LiveRow struct {
	ChildRow
	RootID    tree.ID       `db:"root_id"`
	WorkerID  tree.WorkerID `db:"worker_id"` // zero: not running
	CreatedAt time.Time     `db:"created_at"`
	Age       time.Duration `db:"age"`  // since CreatedAt
	Runs      time.Duration `db:"runs"` // time since the attempt started; zero: not running
}

// liveSQL scans jobs_pkey until the page is full, which reads all of it if few jobs match. Running jobs come from
// jobs_running instead. The last error is looked up only for the returned rows. It takes no locks.
func liveSQL(f LiveFilter, where sq.And, limit int) sq.Sqlizer {
	from := `{s}.jobs r`
	if f.State == tree.Running || slices.Equal(f.States, []tree.State{tree.Running}) {
		from = `(SELECT * FROM {s}.jobs WHERE state = 'running' ORDER BY worker_id, id OFFSET 0) r`
	}
	page := sq.Select(`*, NULL AS error, `+errorsFrom+` AS errors_from`).From(from).Where(where).
		Suffix(`ORDER BY id LIMIT ?::integer`, int32(limit))
	return sq.Select(`'live' AS place, `+childColumns+`, '' AS reason, root_id, coalesce(worker_id, 0) AS worker_id, created_at`,
		pgdb.Nanos("now() - created_at")+` AS age, false AS skipped`,
		`CASE WHEN state = 'running' THEN coalesce(`+pgdb.Nanos("now() - started_at")+`, 0) ELSE 0 END AS runs`, lastErrorSQL).
		FromSelect(page, "p").JoinClause(lastErrorJoin).OrderBy("id")
}

// LiveJobs lists the live jobs that match f, oldest first, and returns the After of the next page, or zero if there is
// none. A filter that matches few jobs scans all of them. Errors: [ErrBadFilter].
func (s *Store) LiveJobs(ctx context.Context, f LiveFilter) ([]LiveRow, tree.ID, error) {
	limit := jobsql.PageSize(f.Limit)
	where, err := liveConditions(f)
	if err != nil {
		return nil, 0, fmt.Errorf("list jobs: %w", err)
	}
	out, err := queryBuilt[LiveRow](ctx, s.db, liveSQL(f, where, limit+1))
	if err != nil {
		return nil, 0, fmt.Errorf("list jobs: %w", err)
	}
	out, next := jobsql.Page(out, limit, func(r LiveRow) tree.ID { return r.ID })
	return out, next, nil
}

// queryBuilt is [pgdb.QueryStructs] for a statement from a builder, with ? for its parameters.
func queryBuilt[T any](ctx context.Context, db *pgdb.DB, q sq.Sqlizer) ([]T, error) {
	text, args, err := q.ToSql()
	if err == nil {
		text, err = sq.Dollar.ReplacePlaceholders(text)
	}
	if err != nil {
		return nil, err
	}
	return pgdb.QueryStructs[T](ctx, db, text, args...)
}

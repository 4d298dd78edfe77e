package control

import (
	"context"
	"errors"
	"fmt"
	"time"

	sq "github.com/Masterminds/squirrel"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/where"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// MaxFilterValues bounds each list of a [storetype.JobFilter].
const MaxFilterValues = 1_000

// ErrAllJobs is returned for an operation on live jobs whose filter is empty, unless All is set.
var ErrAllJobs = errors.New("coppice: the filter is empty and matches every live job; set All to confirm")

// IsZeroFilter reports whether the filter has no condition and All is not set.
func IsZeroFilter(f storetype.JobFilter) bool { return !f.All && len(JobConditions(f)) == 0 }

// CheckFilter reports what is wrong with the filter, or nil. Errors: [jobsql.ErrBadFilter].
func CheckFilter(f storetype.JobFilter) error {
	if err := CheckTerms(f); err != nil {
		return err
	}
	if n := max(len(f.Queues), len(f.Kinds), len(f.States), len(f.Tags)); n > MaxFilterValues {
		return fmt.Errorf("%w: a list has %d values; the maximum is %d", jobsql.ErrBadFilter, n, MaxFilterValues)
	}
	for _, s := range f.States {
		if !s.Live() {
			return fmt.Errorf("%w: invalid state %q: expected ready, scheduled, running or waiting", jobsql.ErrBadFilter, clip.String(string(s), 40))
		}
	}
	if !f.CreatedBefore.IsZero() && f.CreatedAfter.After(f.CreatedBefore) {
		return fmt.Errorf("%w: the earliest creation time is later than the latest", jobsql.ErrBadFilter)
	}
	return nil
}

// CheckTerms is the part of [CheckFilter] that lists need: it rejects values that cannot be sent to the server.
func CheckTerms(f storetype.JobFilter) error {
	for field, terms := range map[string][]string{"queue": f.Queues, "kind": f.Kinds, "state": pgdb.Strings(f.States), "tag": f.Tags} {
		for _, term := range terms {
			if err := jobsql.CheckSearchTerm(field, term); err != nil {
				return err
			}
		}
	}
	for _, at := range []time.Time{f.CreatedAfter, f.CreatedBefore} {
		if year := at.UTC().Year(); year < 1 || year > 9999 {
			return fmt.Errorf("%w: the year %d is outside 1 to 9999", jobsql.ErrBadFilter, year)
		}
	}
	return where.Texts(f.Where).Check()
}

// JobConditions returns the filter's conditions on job r, which must be live if the filter has a Where.
func JobConditions(f storetype.JobFilter) sq.And {
	all := sq.And{}
	match := func(set bool, c where.Condition) {
		if set {
			all = append(all, c.Matches(where.Jobs, "r"))
		}
	}
	addIf := func(set bool, condition string, args ...any) {
		if set {
			all = append(all, sq.Expr(condition, args...))
		}
	}
	root := int64(f.RootID)
	match(f.Queues != nil, where.Compare("queue", where.Equal, f.Queues))
	match(f.Kinds != nil, where.Compare("kind", where.Equal, f.Kinds))
	match(f.States != nil, where.Compare("state", where.Equal, append([]string{}, pgdb.Strings(f.States)...)))
	match(len(f.Tags) > 0, where.HasTags(f.Tags))
	addIf(root != 0, `r.id >= ?::bigint AND (r.id = ?::bigint OR r.root_id = ?::bigint AND r.parent_id IS NOT NULL)`, root, root, root)
	addIf(f.Held, `r.held AND r.state IN ('ready', 'scheduled', 'running', 'waiting')`) // the column is stale once a job has ended
	addIf(f.Stalled, jobsql.Stalled)
	match(!f.CreatedAfter.IsZero(), where.Compare("created", where.GreaterOrEqual, f.CreatedAfter))
	match(!f.CreatedBefore.IsZero(), where.Compare("created", where.Less, f.CreatedBefore))
	if len(f.Where) > 0 {
		all = append(all, where.Texts(f.Where).Matches(where.Jobs, "r"))
	}
	return all
}

// Conditions on the root r of a tree.
const (
	HasStalledJob = `r.id IN (SELECT root_id FROM {s}.jobs WHERE ` + jobsql.Stalled + `)`
	IsIncomplete  = `r.state = 'completed' AND (r.dead + r.removed + r.cancelled > 0 OR ` + lostJobsBelow + ` OR ` + jobsql.HasEarlySteps + `)`
)

// lostJobsBelow is true if dead letters of a tree were deleted, purged or dismissed before its root r finished. The root's counters show
// that only for its own children. A rerun that reuses such a branch lacks the same work, and its copy of the branch keeps the counter.
// It uses audit_tree, reruns_pkey and the indexes of trees.
const lostJobsBelow = `((SELECT ` + jobsql.LacksJobs + ` FROM {s}.audit a WHERE a.root_id = r.id AND ` + jobsql.LosesOrReturns + ` AND a.at <= r.finished_at) IS TRUE
	OR (SELECT true FROM {s}.dismissed_jobs WHERE root_id = r.id LIMIT 1) IS TRUE
	OR CASE WHEN (SELECT true FROM {s}.audit a WHERE a.root_id = (SELECT work_id FROM {s}.reruns WHERE root_id = r.id AND work_id <> r.id)
			AND a.action IN ('delete', 'purge') LIMIT 1)
		THEN (SELECT true FROM {s}.history h WHERE h.root_id = r.id AND h.parent_id IS NOT NULL AND h.removed > 0 LIMIT 1) END IS TRUE)`

// IsTreeIncomplete reports whether id is the root of a tree that has completed without some of its jobs. It uses history_id and the
// indexes of [IsIncomplete], without locks.
func IsTreeIncomplete(ctx context.Context, db *pgdb.DB, id tree.ID) (incomplete bool, err error) {
	const text = `SELECT (SELECT ` + IsIncomplete + ` FROM {s}.history r WHERE r.id = $1::bigint AND r.parent_id IS NULL AND r.round > 0 LIMIT 1) IS TRUE`
	err = pgdb.QueryTx(ctx, db.Autocommit(), db.SQL(text), []any{int64(id)}, pgdb.ScanTxRow(&incomplete))
	return incomplete, err
}

// MatchingIDs returns the live jobs that match the filter, by ascending id. If among is not nil, it looks only at those (jobs_pkey).
// Otherwise it may read all of jobs. It takes no locks.
func MatchingIDs(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, f storetype.JobFilter, among []int64) (ids []int64, err error) {
	query := sq.Select(`r.id`).From(`{s}.jobs r`)
	if among != nil {
		query = query.FromSelect(sq.Select(`*`).From(`{s}.jobs`).Where(`id = ANY (?::bigint[])`, among).Suffix(`OFFSET 0`), "r")
	}
	text, args, err := query.Where(JobConditions(f)).PlaceholderFormat(sq.Dollar).ToSql()
	if err != nil {
		return nil, err
	}
	var id int64
	err = pgdb.QueryTx(ctx, tx, db.SQL(text), args, pgdb.ScanEach([]any{&id}, func() { ids = append(ids, id) }))
	return pgdb.SortedUnique(ids), err
}

// treeConditions returns the conditions for r to be the root of a tree that matches the filter, even a tree of one job.
func treeConditions(f storetype.JobFilter) sq.And {
	all := sq.And{sq.Expr(`r.parent_id IS NULL`)}
	if f.Stalled {
		all = append(all, sq.Expr(HasStalledJob))
	}
	f.Stalled = false
	return append(all, JobConditions(f)...)
}

// unevaluatedConditions returns the conditions for r to be left out of a selection only because the filter's Where cannot be
// evaluated for it, or nil if that cannot happen.
func unevaluatedConditions(scope storetype.Scope, f storetype.JobFilter) sq.Sqlizer {
	selection := where.Texts(f.Where).Selection()
	if !selection.CanBeUnevaluated() {
		return nil
	}
	f.Where = nil
	others := JobConditions(f)
	if scope == storetype.ScopeTree {
		if others = treeConditions(f); needsChildren(f) {
			others = append(others, sq.Expr(`r.round > 0`))
		}
	}
	return append(others, selection.Unevaluated(where.Jobs, "r"))
}

// needsChildren reports whether a filter for trees leaves out the roots that have had no children. A root that has yet to
// fan out looks like any single job. Only a kind or an id shows that it is meant.
func needsChildren(f storetype.JobFilter) bool { return f.Kinds == nil && f.RootID == 0 }

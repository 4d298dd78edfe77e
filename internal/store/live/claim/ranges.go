package claim

import (
	"cmp"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// Range is a part of a queue that a claim searches. The ranges of one claim must not overlap.
type Range struct {
	After jobsql.Position // exclusive start; with a zero RunAt, the start of the priority
	Until jobsql.Position // inclusive end; with a zero RunAt, the end of the priority
	Only  jobsql.Position // if its ID is not 0, the range is just this position and the other fields are ignored
}

// search describes a subquery that lists ready jobs j in queue order.
type search struct {
	keyed    bool   // jobs with keys (jobs_keyed) instead of those without (jobs_ready)
	columns  string // besides place (the ctid), priority, run_at and id, each after a comma
	when     string // a condition that does not depend on j; "": none
	limit    string
	lock     bool // lock the jobs, and skip those that are locked
	unranked bool // with quotas, take one after the other, which locks no more jobs than the limit
}

// queueOrder is the order of jobs_ready and jobs_keyed.
const queueOrder = ` ORDER BY j.priority, j.run_at, j.id`

// text returns the subquery. ranges is the number of the first parameter from rangeArgs, or 0 for the whole queue. If it is
// negative, it is minus that of the first from quotaArgs.
func (q search) text(ranges int) string {
	if ranges < 0 {
		return q.inQuotas(-ranges)
	}
	parts := q.parts(ranges)
	if len(parts) == 1 {
		return parts[0]
	}
	return `SELECT DISTINCT ON (j.priority, j.run_at, j.id) j.* FROM (SELECT * FROM (` + parts[0] + `) AS ranges
	UNION ALL SELECT * FROM (` + parts[1] + `) AS unparked) j` + queueOrder + ` LIMIT ` + q.limit
}

// exists returns the condition that the search finds a job. OFFSET keeps the planner from dropping the order, which
// decides the index.
func (q search) exists(ranges int) string {
	if ranges < 0 { // quotas already say which jobs they have
		return "false"
	}
	q.limit = "1"
	return `(EXISTS (` + strings.Join(q.parts(ranges), ` OFFSET 0) OR EXISTS (`) + ` OFFSET 0))`
}

// parts returns the one or two subqueries whose union is the search.
//
// A single position is found by jobs_pkey, which is forced by wrapping state in an expression. The index of the queue's
// order would not do, because a row comparison ends its scan only when the priority changes.
//
// An unparked job returns to its old position, which is usually outside the ranges. A search for keyed jobs therefore
// includes those unparked recently (jobs_unparked). Otherwise newer jobs would take the capacity meant for them. If they
// exceed the limit, it takes those that were unparked first.
func (q search) parts(ranges int) []string {
	where, when, lock := jobsql.EligibleUnkeyed, cmp.Or(q.when, "true"), ""
	if q.keyed {
		where = jobsql.EligibleKeyed
	}
	if q.lock {
		lock = ` FOR UPDATE OF j SKIP LOCKED`
	}
	from := `SELECT j.ctid AS place, j.priority, j.run_at, j.id` + q.columns + ` FROM {s}.jobs j WHERE `
	if ranges == 0 {
		return []string{from + where + ` AND j.state = 'ready' AND ` + when + queueOrder + ` LIMIT ` + q.limit + lock}
	}
	arrays := []string{"smallint", "timestamptz", "bigint", "smallint", "timestamptz", "bigint", "bigint"}
	for i, typ := range arrays {
		arrays[i] = fmt.Sprintf("unnest($%d::%s[])", ranges+i, typ)
	}
	within := `SELECT found.*
	FROM (SELECT ` + strings.Join(arrays, ", ") + `) AS r(priority, run_at, id, until_priority, until_run_at, until_id, only_id)
	CROSS JOIN LATERAL (
		SELECT * FROM (` + from + where + ` AND j.state || '' = 'ready'
			AND r.only_id <> 0 AND j.id = ANY (ARRAY[r.only_id]) AND j.priority = r.priority AND j.run_at = r.run_at` + lock + `) AS one
		UNION ALL
		SELECT * FROM (` + from + where + ` AND j.state = 'ready'
			AND r.only_id = 0 AND (j.priority, j.run_at, j.id) > (r.priority, r.run_at, r.id)
			AND (j.priority, j.run_at, j.id) <= (r.until_priority, r.until_run_at, r.until_id)` + queueOrder + lock + `) AS many) found
	WHERE ` + when + ` LIMIT ` + q.limit
	if !q.keyed {
		return []string{within}
	}
	return []string{within, from + when + ` AND ` + unparkedSince(ranges+rangeParameters) + ` LIMIT ` + q.limit + lock}
}

// unparkedSince ends a query for the ready jobs that were unparked within the milliseconds in the given parameter. It
// asks for keys through an expression, so that jobs_unparked is the only index that matches.
func unparkedSince(parameter int) string {
	return jobsql.Eligible + fmt.Sprintf(` AND j.state = 'ready' AND coalesce(j.group_key, j.limit_key) IS NOT NULL
		AND j.unparked_at > now() - $%d::bigint * interval '1 millisecond'
	ORDER BY j.unparked_at`, parameter)
}

// rangeParameters is how many parameters rangeArgs returns.
const rangeParameters = 7

// rangeArgs returns the parameters of a search of ranges.
func rangeArgs(ranges []Range) []any {
	n := len(ranges)
	after, until := make([]int16, n), make([]int16, n)
	afterAt, untilAt := make([]pgtype.Timestamptz, n), make([]pgtype.Timestamptz, n)
	afterID, untilID, only := make([]int64, n), make([]int64, n), make([]int64, n)
	for i, r := range ranges {
		if only[i] = int64(r.Only.ID); only[i] != 0 {
			r.After = r.Only
		}
		after[i], afterAt[i], afterID[i] = r.After.Priority, bound(r.After.RunAt, pgtype.NegativeInfinity), int64(r.After.ID)
		until[i], untilAt[i], untilID[i] = r.Until.Priority, bound(r.Until.RunAt, pgtype.Infinity), int64(r.Until.ID)
	}
	return []any{after, afterAt, afterID, until, untilAt, untilID, only}
}

// bound returns a due time as a parameter, or the given infinity for the zero time.
func bound(at time.Time, open pgtype.InfinityModifier) pgtype.Timestamptz {
	if at.IsZero() {
		return pgtype.Timestamptz{InfinityModifier: open, Valid: true}
	}
	return pgtype.Timestamptz{Time: at, Valid: true}
}

// searchSQL holds the forms of a statement that searches a queue.
type searchSQL struct {
	whole, within, byShare string
	byShareParameters      int
	keyed                  bool // it searches for jobs with keys, and so takes Hints.UnparkedWithin after the ranges
}

// The statements that search a queue.
var (
	plainSearchSQL       = sync.OnceValue(func() searchSQL { return newSearchSQL(plainSQL) })
	probeSearchSQL       = sync.OnceValue(func() searchSQL { return newSearchSQL(probeSQL) })
	admitSearchSQL       = sync.OnceValue(func() searchSQL { return newSearchSQL(admitSQL) })
	saturatedSearchSQL   = sync.OnceValue(func() searchSQL { return newSearchSQL(saturatedSQL) })
	parkBacklogSearchSQL = sync.OnceValue(func() searchSQL { return newSearchSQL(parkBacklogSQL) })
	leftSearchSQL        = sync.OnceValue(func() searchSQL { return newSearchSQL(leftSQL) })
	unblockedSearchSQL   = sync.OnceValue(func() searchSQL { return newSearchSQL(unblockedSQL) })
)

// newSearchSQL builds the forms of a statement. The parameters of the ranges follow its own.
func newSearchSQL(text func(ranges int) string) searchSQL {
	whole := text(0)
	ranges := parameterCount(whole) + 1
	within, byShare := text(ranges), text(-ranges)
	return searchSQL{
		whole: whole, within: within, keyed: parameterCount(within) == ranges+rangeParameters,
		byShare: byShare, byShareParameters: parameterCount(byShare),
	}
}

// parameterCount returns the number of the highest parameter in a statement that uses them all, each with a cast.
func parameterCount(text string) (n int) {
	for strings.Contains(text, fmt.Sprintf("$%d::", n+1)) {
		n++
	}
	return n
}

// searchStep returns the form of a statement that the claim needs. Its own parameters are the queue, the two lists of
// kinds, and more.
func (o *operation) searchStep(q searchSQL, rows func(pgx.Rows) error, more ...any) pgdb.Step {
	var text string
	var args []any
	switch {
	case o.Quotas != nil:
		limit := o.offered()
		if q.whole == plainSearchSQL().whole {
			limit = o.Limit
		}
		text, args = o.Bind(q.byShare, more...)
		text, args = jobsql.ForFairQueue(text, o.Queue), append(args, quotaArgs(o.Quotas, limit)...)[:q.byShareParameters]
	case o.Ranges != nil:
		text, args = o.Bind(q.within, more...)
		args = append(args, rangeArgs(o.Ranges)...)
		if q.keyed {
			args = append(args, pgdb.Millis(o.hints.UnparkedWithin))
		}
	default:
		text, args = o.Bind(q.whole, more...)
	}
	return pgdb.Step{SQL: o.sql(text), Args: args, Rows: rows}
}

// unparkedSQL returns the nanoseconds since the first job was unparked that is still ready, or 0, among those of the
// last $4 milliseconds. It uses jobs_unparked and takes no locks.
var unparkedSQL = `SELECT greatest(0, (SELECT ` + pgdb.Nanos("now() - j.unparked_at") +
	` FROM {s}.jobs j WHERE ` + unparkedSince(4) + ` LIMIT 1))`

// unparkedSteps returns the step for Progress.UnparkedAgo, if the claim needs it.
func (o *operation) unparkedSteps() []pgdb.Step {
	if o.Ranges == nil {
		return nil
	}
	text, args := o.Bind(unparkedSQL, pgdb.Millis(o.hints.UnparkedWithin))
	return []pgdb.Step{{SQL: o.sql(text), Args: args, Rows: pgdb.ScanValue((*int64)(&o.progress.UnparkedAgo))}}
}

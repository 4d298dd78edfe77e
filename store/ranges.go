package store

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
)

// MaxUnparked is how many recently unparked jobs one claim reports in [Claimed.Unparked].
const MaxUnparked = 1_000

// Range is a part of a queue that a claim searches. The ranges of one claim must not overlap.
type Range struct {
	After Position // exclusive start; with a zero RunAt, the start of the priority
	Until Position // inclusive end; with a zero RunAt, the end of the priority
	Only  Position // if its ID is not 0, the range is just this position and the other fields are ignored
}

// search describes a subquery that lists ready jobs j in queue order.
type search struct {
	columns string
	where   string // everything but the state, so as to match jobs_ready or jobs_keyed
	when    string // a condition that does not depend on j; "": none
	limit   string
	lock    bool // lock the jobs, and skip those that are locked
}

// text returns the subquery. ranges is the number of the first parameter from rangeArgs, or 0 for the whole queue.
//
// A single position is found by jobs_pkey, which is forced by wrapping state in an expression. The index of the queue's
// order would not do, because a row comparison ends its scan only when the priority changes.
func (q search) text(ranges int) string {
	when, lock := "true", ""
	if q.when != "" {
		when = q.when
	}
	if q.lock {
		lock = ` FOR UPDATE OF j SKIP LOCKED`
	}
	from := `SELECT ` + q.columns + ` FROM {s}.jobs j WHERE ` + q.where
	if ranges == 0 {
		return from + ` AND j.state = 'ready' AND ` + when + `
	ORDER BY j.priority, j.run_at, j.id LIMIT ` + q.limit + lock
	}
	arrays := []string{"smallint", "timestamptz", "bigint", "smallint", "timestamptz", "bigint", "bigint"}
	for i, of := range arrays {
		arrays[i] = fmt.Sprintf("unnest($%d::%s[])", ranges+i, of)
	}
	return `SELECT found.*
	FROM (SELECT ` + strings.Join(arrays, ", ") + `) AS r(priority, run_at, id, until_priority, until_run_at, until_id, only_id)
	CROSS JOIN LATERAL (
		SELECT * FROM (` + from + ` AND j.state || '' = 'ready'
			AND r.only_id <> 0 AND j.id = ANY (ARRAY[r.only_id]) AND j.priority = r.priority AND j.run_at = r.run_at` + lock + `) AS one
		UNION ALL
		SELECT * FROM (` + from + ` AND j.state = 'ready'
			AND r.only_id = 0 AND (j.priority, j.run_at, j.id) > (r.priority, r.run_at, r.id)
			AND (j.priority, j.run_at, j.id) <= (r.until_priority, r.until_run_at, r.until_id)
			ORDER BY j.priority, j.run_at, j.id` + lock + `) AS many) found
	WHERE ` + when + ` LIMIT ` + q.limit
}

// exists returns the condition that the search finds a job.
func (q search) exists(ranges int) string {
	q.columns, q.limit = "j.id", "1"
	return `(` + q.text(ranges) + `) IS NOT NULL`
}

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

func bound(at time.Time, open pgtype.InfinityModifier) pgtype.Timestamptz {
	if at.IsZero() {
		return pgtype.Timestamptz{InfinityModifier: open, Valid: true}
	}
	return pgtype.Timestamptz{Time: at, Valid: true}
}

// searchSQL holds both forms of a statement that searches a queue.
type searchSQL struct{ whole, within string }

// searching builds both forms of a statement with so many parameters of its own. The ranges follow these.
func (s *Store) searching(text func(ranges int) string, parameters int) searchSQL {
	return searchSQL{whole: s.sql(text(0)), within: s.sql(text(parameters + 1))}
}

// step returns the form that a claim needs. Its parameters are the queue, the two lists of kinds, and more.
func (q searchSQL) step(r *ClaimRequest, rows func(pgx.Rows) error, more ...any) step {
	text, args := q.whole, append([]any{r.Queue, r.WorkKinds, r.FinalizeKinds}, more...)
	if r.Within != nil {
		text, args = q.within, append(args, rangeArgs(r.Within)...)
	}
	return step{sql: but(text, r.Except), args: args, rows: rows}
}

// named returns the positions of the request's single-job ranges.
func (r *ClaimRequest) named() (places []Position) {
	for _, part := range r.Within {
		if part.Only.ID != 0 {
			places = append(places, part.Only)
		}
	}
	return places
}

// unreached returns the named jobs that a plain claim did not reach, because earlier jobs filled it.
func (r *ClaimRequest) unreached(jobs []Claim) []Position {
	if len(jobs) < max(r.Limit, 1) {
		return nil
	}
	last := jobs[len(jobs)-1].Position
	return slices.DeleteFunc(r.named(), func(p Position) bool { return p.Compare(last) <= 0 })
}

// stillReadySQL lists the jobs $4 that a later claim may take, using jobs_pkey. It skips locked rows, which could
// otherwise fill the ranges of every claim for as long as they stay locked.
const stillReadySQL = `SELECT j.* FROM unnest($4::bigint[]) AS u(id) CROSS JOIN LATERAL (
	SELECT j.priority, j.run_at, j.id FROM {s}.jobs j
	WHERE j.id = ANY (ARRAY[u.id]) AND j.state || '' = 'ready' AND ` + inLine + ` FOR UPDATE OF j SKIP LOCKED) j`

// missedSteps returns the step, if one is needed, that finds the named jobs left by a careful claim. Such a claim may
// leave jobs anywhere, and may stop for lack of capacity without being full.
func (s *Store) missedSteps(r *ClaimRequest, got *Claimed) []step {
	ids := column(r.named(), func(p Position) int64 { return int64(p.ID) })
	if len(ids) == 0 {
		return nil
	}
	return []step{{sql: but(s.stillReadySQL, r.Except), args: []any{r.Queue, r.WorkKinds, r.FinalizeKinds, ids}, rows: positions(&got.Missed)}}
}

// unparkedSQL lists the first $5 jobs that were unparked in the last $4 milliseconds and are still ready, using
// jobs_unparked. It takes no locks.
const unparkedSQL = `SELECT j.priority, j.run_at, j.id FROM {s}.jobs j
WHERE j.state = 'ready' AND ` + inLine + ` AND j.unparked_at > now() - $4::bigint * interval '1 millisecond'
ORDER BY j.unparked_at LIMIT $5::integer`

// unparkedSteps returns the step for [ClaimRequest.UnparkedFor], if the claim needs it.
func (s *Store) unparkedSteps(r *ClaimRequest, got *Claimed) []step {
	if r.Within == nil || r.UnparkedFor <= 0 {
		return nil
	}
	args := []any{r.Queue, r.WorkKinds, r.FinalizeKinds, millis(r.UnparkedFor), int32(MaxUnparked)}
	return []step{{sql: but(s.unparkedSQL, r.Except), args: args, rows: positions(&got.Unparked)}}
}

// positions reads rows of a priority, a due time and an id.
func positions(into *[]Position) func(pgx.Rows) error {
	return func(rows pgx.Rows) error {
		var p Position
		var places []Position
		_, err := pgx.ForEachRow(rows, []any{&p.Priority, &p.RunAt, (*int64)(&p.ID)}, func() error {
			places = append(places, p)
			return nil
		})
		if err == nil {
			*into = places
		}
		return err
	}
}

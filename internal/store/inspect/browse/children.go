package browse

import (
	"context"
	"fmt"
	"math"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// childWindow is the number of children that one scan examines.
const childWindow = 10_000

// ChildFilter selects a page of a job's children.
type ChildFilter struct {
	State    tree.State // "": all
	Position int64      // how many matching children to skip
	After    tree.ID    // the Next of the previous page, instead of Position
	Limit    int        // as for [jobsql.PageSize]
}

// ChildPage is the result of [Children].
type ChildPage struct {
	IDs       []tree.ID
	Next      tree.ID // the After of the next page; zero: there is none
	Total     int64   // the number of matching children; not set for a filter with After
	Estimated bool    // Total, and positions past the first 10,000 children, may be inexact
}

// children scans the children of one parent.
type children struct {
	db     *pgdb.DB
	parent *storetype.JobRow
	state  tree.State
}

// scan examines up to n children after from or, if backward is set, the last n (jobs_tree, dead_jobs_tree,
// history_tree). The order includes the parent, so that the primary key cannot provide it.
func (c children) scan(ctx context.Context, from int64, backward bool, n int) (scanned, error) {
	order, bounds := "parent_id, id", "(parent_id, id) > ($2::bigint, $3::bigint) AND parent_id <= $2::bigint"
	if backward {
		order, bounds = "parent_id DESC, id DESC", "(parent_id, id) <= ($2::bigint, $3::bigint) AND parent_id >= $2::bigint"
	}
	return scan(ctx, c.db, tablesOf(pgdb.SliceOf(c.state)), `SELECT parent_id, id, $4::text IN ('', state) AS matches FROM {table}
		WHERE root_id = $1::bigint AND parent_id IS NOT NULL AND `+bounds, order, "$5::integer",
		int64(c.parent.RootID), int64(c.parent.ID), from, string(c.state), int32(n))
}

// Children returns the ids of a page of a job's children, oldest first, from any position, at a cost that does not depend on their
// number. With a state, a page may be short although another follows. Errors: [jobsql.ErrNotFound], [jobsql.ErrBadFilter].
func Children(ctx context.Context, db *pgdb.DB, id tree.ID, f ChildFilter) (out ChildPage, err error) {
	parent, err := jobsql.ReadJob(ctx, db, id)
	if err != nil {
		return out, err
	}
	switch {
	case f.Position < 0 || f.After < 0:
		return out, fmt.Errorf("%w: the position and the cursor must not be negative", jobsql.ErrBadFilter)
	case f.Position > 0 && f.After > 0:
		return out, fmt.Errorf("%w: a position cannot be combined with a cursor", jobsql.ErrBadFilter)
	}
	if err := checkStates(pgdb.SliceOf(f.State)); err != nil {
		return out, err
	}
	c, after, limit := children{db, parent, f.State}, int64(f.After), jobsql.PageSize(f.Limit)
	if after == 0 {
		if after, err = c.seek(ctx, f.Position, &out); err != nil || f.Position > 0 && f.Position >= out.Total {
			return out, err
		}
	}
	var got scanned
	for _, n := range []int{limit + 1, childWindow} { // the first suffices unless children of other states are in between
		if got, err = c.scan(ctx, after, false, n); err != nil {
			return out, err
		}
		if got.Examined < n || len(got.Matches) > limit {
			break
		}
	}
	out.IDs, out.Next = jobsql.Page(toIDs(got.Matches), limit, func(id tree.ID) tree.ID { return id })
	if out.Next == 0 && got.Examined == childWindow {
		out.Next = tree.ID(got.Last)
	}
	return out, nil
}

// seek returns the id after which a position lies, and sets the page's Total and Estimated. It counts rows near either
// end of the list. In between it interpolates, which is exact if the ids are evenly spaced, as those of one fan-out are.
func (c children) seek(ctx context.Context, position int64, page *ChildPage) (after int64, err error) {
	head, err := c.scan(ctx, 0, false, childWindow)
	if err != nil {
		return 0, err
	}
	counted := int64(len(head.Matches))
	page.Total = counted
	var tail scanned
	if head.Examined == childWindow {
		rest, n := max(c.expected(head)-counted, 0), 1
		if position >= counted && position-counted >= rest-childWindow {
			n = childWindow
		}
		if tail, err = c.scan(ctx, math.MaxInt64, true, n); err != nil {
			return 0, err
		}
		// The counters include children that have left the history, but there are no more rows than ids.
		span := max(tail.First-head.Last, 0)
		page.Total += min(rest, span)
		page.Estimated = span != rest || c.state.Live()
	}
	switch fromEnd := page.Total - 1 - position; {
	case position == 0 || fromEnd < 0:
		return 0, nil
	case position < counted:
		return head.Matches[position] - 1, nil
	case fromEnd < int64(len(tail.Matches)):
		return tail.Matches[fromEnd] - 1, nil
	}
	spacing := float64(tail.First-head.Last) / float64(page.Total-counted)
	return head.Last + int64(float64(position-counted)*spacing), nil
}

// expected returns the number of children in the state, according to the parent's counters. These do not distinguish
// live states, so the live children that head did not examine count as ready.
func (c children) expected(head scanned) int64 {
	n := c.parent.Counters
	return int64(map[tree.State]int{
		"": n.Pending + n.Completed + n.Cancelled + n.Dead, tree.Completed: n.Completed, tree.Cancelled: n.Cancelled, tree.Dead: n.Dead,
		tree.Ready: n.Pending - head.Examined + len(head.Matches),
	}[c.state])
}

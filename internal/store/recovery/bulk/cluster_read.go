package bulk

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
)

// nodeRow is what one node has of an operation.
type nodeRow struct {
	node cluster.Node
	row  *bulkRow // nil: nothing, or it is down
	down bool
}

// nodeRows are the parts of one operation. At least one has a row.
type nodeRows []nodeRow

// queryNodes reads operations on all nodes at once. It returns the rows of each by its id, and the nodes without any rows.
func queryNodes(ctx context.Context, db *pgdb.DB, text string, args ...any) (map[ID]nodeRows, []nodeRow, error) {
	nodes, err := cluster.Nodes(ctx, db)
	if err != nil {
		return nil, nil, err
	}
	results := cluster.EachReachable(ctx, nodes, func(node cluster.Node) ([]*bulkRow, error) {
		return pgdb.QueryAll(ctx, node.DB, pgdb.TxOptions{}, scanBulk, text, args...)
	})
	asked := pgdb.Column(results, func(r cluster.Result[[]*bulkRow]) nodeRow { return nodeRow{node: r.Node, down: cluster.IsDown(r.Err)} })
	found := map[ID]nodeRows{}
	for i, r := range results {
		if asked[i].down {
			continue
		}
		err = cmp.Or(err, r.Node.Wrap(r.Err))
		for _, row := range r.Value {
			if found[row.ID] == nil {
				found[row.ID] = slices.Clone(asked)
			}
			found[row.ID][i].row = row
		}
	}
	for id, rows := range found {
		whole := cmp.Or(rows.first().span, &span{})
		found[id] = slices.DeleteFunc(rows, func(r nodeRow) bool {
			_, hasPart := whole.Matched[r.node.Number]
			return r.row == nil && !hasPart
		})
	}
	return found, asked, cmp.Or(ctx.Err(), err)
}

// readParts reads the parts of an operation if db is a coordinator, and otherwise returns nil. Errors: [ErrNoBulk].
func readParts(ctx context.Context, db *pgdb.DB, id ID) (nodeRows, error) {
	if is, err := cluster.Is(ctx, db); !is {
		return nil, err
	}
	found, asked, err := queryNodes(ctx, db, bulkSQL, int64(id))
	if err == nil && found[id] == nil {
		err = cmp.Or(nodeRows(asked).unreachable(), ErrNoBulk)
	}
	if err != nil {
		return nil, fmt.Errorf("read bulk operation %d: %w", id, err)
	}
	return found[id], nil
}

// The statements of ListReachable take no locks. The first scans all three tables, and the second uses the primary keys.
const (
	startedBefore = ` WHERE b.started_at <= coalesce($1::timestamptz, 'infinity') ORDER BY b.started_at DESC LIMIT $2::integer`
	startedSQL    = `(` + bulksRows + startedBefore + `) UNION ALL (` + jobBulksRows + startedBefore + `)
		UNION ALL (` + rerunBulksRows + startedBefore + `)`
	namedSQL = bulksRows + ` WHERE b.id = ANY ($1::bigint[]) UNION ALL ` + jobBulksRows + ` WHERE b.id = ANY ($1::bigint[])
		UNION ALL ` + rerunBulksRows + ` WHERE b.id = ANY ($1::bigint[])`
)

// ListReachable is [List] for all nodes, in the order of time, which ids of different nodes do not follow. It leaves out the
// operations that exist only on nodes that are down. Errors: [ErrNoBulk] for an unknown before.
func ListReachable(ctx context.Context, db *pgdb.DB, before ID, limit int) (_ []Bulk, err error) {
	last := &Bulk{}
	if before != 0 {
		if last, err = Get(ctx, db, before); err != nil {
			return nil, err
		}
	}
	limit = jobsql.PageSize(limit)
	const overlapping = 20 // the parts of concurrent operations may have started in another order
	found, _, err := queryNodes(ctx, db, startedSQL, pgdb.OrNull(last.StartedAt), int32(limit+overlapping))
	if err == nil { // some may lack parts so far
		found, _, err = queryNodes(ctx, db, namedSQL, pgdb.Column(slices.Collect(maps.Keys(found)), func(id ID) int64 { return int64(id) }))
	}
	if err != nil {
		return nil, fmt.Errorf("list bulk operations: %w", err)
	}
	order := func(a, b Bulk) int { return cmp.Or(b.StartedAt.Compare(a.StartedAt), cmp.Compare(b.ID, a.ID)) }
	var list []Bulk
	for _, rows := range found {
		b, err := rows.sumWithOutcomes(ctx)
		if err != nil {
			return nil, err
		}
		if before == 0 || order(*last, *b) < 0 {
			list = append(list, *b)
		}
	}
	slices.SortFunc(list, order)
	return list[:min(len(list), limit)], nil
}

func (rows nodeRows) found() nodeRows {
	return slices.DeleteFunc(slices.Clone(rows), func(r nodeRow) bool { return r.row == nil })
}

func (rows nodeRows) first() *bulkRow { return rows.found()[0].row }

// unreachable returns an error that names the first node that is down, if any.
func (rows nodeRows) unreachable() error {
	if i := slices.IndexFunc(rows, func(r nodeRow) bool { return r.down }); i >= 0 {
		return rows[i].node.Wrap(pgdb.ErrNoResponse)
	}
	return nil
}

// why says why a part has stopped or waits, beginning with the node that is the cause.
func (r nodeRow) why() string {
	switch {
	case r.down:
		return fmt.Sprintf("%v cannot be reached, so its progress is not included", r.node)
	case r.row == nil:
		return fmt.Sprintf("%v has no record of its part, which was purged or never started", r.node)
	case r.row.Why == "" || strings.HasPrefix(r.row.Why, "node "):
		return r.row.Why
	}
	return fmt.Sprintf("%v: %s", r.node, r.row.Why)
}

// state is that of the least advanced part. One that is down counts as running, unless it will follow the others on its return.
func (rows nodeRows) state() State {
	has := map[State]bool{}
	for _, r := range rows {
		if r.row != nil {
			has[r.row.State] = true
		}
	}
	stopped := has[StateStopped]
	for _, r := range rows {
		switch {
		case r.down && !stopped:
			has[cmp.Or(rows.request().State, StateRunning)] = true
		case r.row == nil:
			has[StateStopped] = true
		}
	}
	order := []State{StateCanary, StateRunning, StatePaused, StateStopped, StateCancelled, StateDone}
	return order[slices.IndexFunc(order, func(s State) bool { return has[s] })]
}

// sum returns the whole operation.
func (rows nodeRows) sum() *Bulk {
	found := rows.found()
	b, whole := found[0].row.Bulk, found[0].row.span
	if whole == nil {
		return &b
	}
	for _, r := range found[1:] {
		b.add(&r.row.Bulk)
	}
	b.State, b.Pace, b.Matched, b.Outcomes = rows.state(), whole.Pace, 0, rows.outcomes()
	for _, n := range whole.Matched {
		b.Matched += n
	}
	if c := b.Canary; c != nil {
		b.Canary = &Canary{Trees: whole.Canary, Share: c.Share, Within: c.Within}
		b.CanaryPassed = b.CanaryPassed && !slices.ContainsFunc(found, nodeRow.inCanary)
	}
	if !b.State.Ended() {
		b.FinishedAt, b.Took = time.Time{}, max(b.Took, found[0].row.now.Sub(b.StartedAt))
	}
	reasons := pgdb.Column(rows, nodeRow.why)
	for _, node := range whole.Without {
		if b.State.Ended() { // before that, a reason means that it waits
			reasons = append(reasons, fmt.Sprintf("node %d was down at the start, so its matches need another operation", node))
		}
	}
	if len(rows) < len(whole.Matched) {
		reasons = append(reasons, "the progress of nodes that have left the cluster is not included")
	}
	b.Why = strings.Join(slices.DeleteFunc(pgdb.SortedUnique(reasons), func(why string) bool { return why == "" }), "; ")
	return &b
}

// inCanary reports whether a part of an operation with a canary has yet to pass it.
func (r nodeRow) inCanary() bool {
	return r.row != nil && !r.row.CanaryPassed && r.row.State != StateDone
}

// add adds the progress of another part, without changing what b points to.
func (b *Bulk) add(p *Bulk) {
	b.Done, b.Entries, b.Trees, b.Jobs = b.Done+p.Done, b.Entries+p.Entries, b.Trees+p.Trees, b.Jobs+p.Jobs
	b.Resumed, b.Refused, b.Failed, b.Died = b.Resumed+p.Resumed, b.Refused+p.Refused, b.Failed+p.Failed, b.Died+p.Died
	s, t := &b.Sums, p.Sums
	s.Waiting, s.Again, s.Stopped, s.Reopened = s.Waiting+t.Waiting, s.Again+t.Again, s.Stopped+t.Stopped, s.Reopened+t.Reopened
	s.Detached, s.Keys, s.Held, s.Released = s.Detached+t.Detached, s.Keys+t.Keys, s.Held+t.Held, s.Released+t.Released
	s.Skipped, s.Along, s.Cancelled = s.Skipped+t.Skipped, s.Along+t.Along, s.Cancelled+t.Cancelled
	s.Handled += t.Handled
	refusedBy := map[deadletter.RefusedBecause]int64{}
	maps.Copy(refusedBy, b.RefusedBy)
	for because, n := range p.RefusedBy {
		refusedBy[because] += n
	}
	refusals, failures := slices.Concat(b.Refusals, p.Refusals), slices.Concat(b.Failures, p.Failures)
	b.RefusedBy, b.Refusals, b.Failures = refusedBy, deadletter.FirstRefusals(refusals, maxListed), failures[:min(len(failures), maxListed)]
	b.CanaryTrees, b.CanaryPassed = slices.Concat(b.CanaryTrees, p.CanaryTrees), b.CanaryPassed || p.CanaryPassed
	b.tried += p.tried
	b.FinishedAt, b.SteppedAt, b.Took = latest(b.FinishedAt, p.FinishedAt), latest(b.SteppedAt, p.SteppedAt), max(b.Took, p.Took)
	if b.Rerun != nil && p.Rerun != nil {
		b.Rerun = new(*b.Rerun)
		b.Rerun.Unevaluated += p.Rerun.Unevaluated
		addRerunOutcomes(&b.Rerun.Outcomes, p.Rerun.Outcomes)
	}
	if b.Filter != nil && p.Filter != nil && len(p.Filter.IDs) > 0 {
		b.Filter = new(*b.Filter)
		b.Filter.IDs = pgdb.SortedUnique(slices.Concat(b.Filter.IDs, p.Filter.IDs))
	}
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

// outcomes adds up the outcomes, once those of each part have been counted.
func (rows nodeRows) outcomes() *Outcomes {
	sum := &Outcomes{Final: rows.unreachable() == nil}
	for _, r := range rows.found() {
		o := r.row.Outcomes
		if o == nil {
			return nil
		}
		sum.Completed, sum.Died, sum.Cancelled = sum.Completed+o.Completed, sum.Died+o.Died, sum.Cancelled+o.Cancelled
		sum.Live, sum.Held, sum.Stalled, sum.Awaiting = sum.Live+o.Live, sum.Held+o.Held, sum.Stalled+o.Stalled, sum.Awaiting+o.Awaiting
		sum.Signals = strings.Trim(sum.Signals+", "+o.Signals, ", ")
		sum.Final, sum.CountedAt = sum.Final && o.Final, latest(sum.CountedAt, o.CountedAt)
	}
	return sum
}

// countOutcomes counts the outcomes of each part now.
func (rows nodeRows) countOutcomes(ctx context.Context) (*Bulk, error) {
	for i, r := range rows {
		if r.row == nil {
			continue
		}
		switch b, err := CountOutcomes(ctx, r.node.DB, r.row.ID); {
		case cluster.IsDown(err):
			rows[i].down = true
		case err != nil:
			return nil, r.node.Wrap(err)
		default:
			r.row.Bulk = *b
		}
	}
	return rows.sum(), nil
}

package deadletter

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/tree"
)

// declareOptionsSQL passes options to the trigger failed_tree_restored and to refuse_undone, until the transaction ends.
const declareOptionsSQL = `SELECT set_config('coppice.allow_undone', $1::text, true), set_config('coppice.whole_trees', $2::text, true),
	set_config('coppice.later_part', $3::text, true)`

// namesEntries reports whether a filter is a list of ids. With All, ids only bound its matches.
func (f *DeadFilter) namesEntries() bool { return f.namedByBulk != 0 || f.IDs != nil && !f.All }

// FoundBy returns the options for a restore by id of entries that f has found. It counts as a retry by that filter.
func FoundBy(f *DeadFilter, o RestoreOptions) RestoreOptions {
	o.foundBy = f
	return o
}

// namesEntries reports whether the request is a retry by id.
func (o *RestoreOptions) namesEntries() bool {
	return (o.foundBy == nil || o.foundBy.namesEntries()) && (o.filter == nil || o.filter.namesEntries())
}

// operations returns the columns of the table of end states that apply to a restore.
func (o *RestoreOptions) operations() []endstate.Operation {
	ops := []endstate.Operation{endstate.RetryByID}
	if !o.namesEntries() {
		ops[0] = endstate.RetryByFilter
	}
	if o.Reopen {
		ops = append(ops, endstate.Reopen)
	}
	if o.Detach {
		ops = append(ops, endstate.Detach)
	}
	if o.skips() {
		ops = append(ops, endstate.Skip)
	}
	return ops
}

// obstacle returns the state that prevents the restore of a tree, or nil.
func (o *RestoreOptions) obstacle(t endstate.Tree) (found *endstate.Fact) {
	for _, op := range o.operations() {
		found = cmp.Or(found, t.Obstacle(op, o.AllowUndone))
	}
	return found
}

// RefusalFor returns the refusal of a dead letter because of a state of its tree.
func RefusalFor(id tree.ID, f *endstate.Fact, allowUndone bool) Refusal {
	r := Refusal{ID: id, Because: RefusedUndone, Ancestor: f.Job}
	switch {
	case f.State == endstate.Undoing && allowUndone:
		r.Because = RefusedUndoing
	case f.State == endstate.UndoFailed:
		r.Because = RefusedUndoFailed
	case f.State == endstate.FailureJobRetried:
		r.Because = RefusedFailureJob
	case f.State == endstate.Superseded:
		r.Because, r.Ancestor = RefusedRerun, f.Tree
		if f.Job != 0 {
			r.Detail = fmt.Sprintf("dead letter %d stays: %v; dismiss or delete it", id, f)
		}
	case f.State == endstate.GivenUp:
		r.Because = RefusedGivenUp
		r.Detail = fmt.Sprintf("dead letter %d stays: %v; dismiss or delete it, or retry it by id to run it anyway", id, f)
	case f.State == endstate.RelatedRunLive:
		r.Because, r.Ancestor = RefusedRelatedRun, f.Tree
	}
	return r
}

// stateCheck applies the table of end states to the trees of one transaction, or to all batches of a plan.
type stateCheck struct {
	db *pgdb.DB
	tx pgdb.Tx
	o  RestoreOptions

	trees     map[int64]endstate.Tree // of the current batch
	scheduled map[int64]bool          // its runs of schedules
	started   map[tree.ID]tree.ID     // by original, the run that this request restores

	onlySkipped map[int64]bool // see admitReplaced
}

func newStateCheck(db *pgdb.DB, tx pgdb.Tx, o RestoreOptions) *stateCheck {
	return &stateCheck{db: db, tx: tx, o: o, started: map[tree.ID]tree.ID{}}
}

// refuse refuses the entries of the trees whose states prevent a restore, and returns the other trees. It takes no locks.
func (c *stateCheck) refuse(ctx context.Context, e entrySet, roots []int64) (rest []int64, refused []Refusal, err error) {
	var runs []int64
	c.trees, runs, err = endstate.OfTreesAndRuns(ctx, c.db, c.tx, roots)
	c.scheduled = pgdb.SetOf(runs)
	if err != nil || len(c.trees) == 0 {
		return roots, nil, err
	}
	if c.o.plainOnly {
		return nil, nil, pgdb.ErrRollback
	}
	if err := c.admitReplaced(ctx, e); err != nil {
		return nil, nil, err
	}
	obstacles := map[int64]*endstate.Fact{}
	for root, t := range c.trees {
		obstacles[root] = c.o.obstacle(t)
	}
	if err := c.separate(ctx, e, obstacles); err != nil {
		return nil, nil, err
	}
	orphans, err := c.lastingOrphans(ctx, e, obstacles)
	if err != nil {
		return nil, nil, err
	}
	for _, root := range roots {
		if obstacles[root] == nil {
			rest = append(rest, root)
			continue
		}
		for _, id := range e.byTree[root] {
			refused = append(refused, cmp.Or(orphans[id], RefusalFor(tree.ID(id), obstacles[root], c.o.AllowUndone)))
		}
	}
	return rest, refused, c.db.ExecTx(ctx, c.tx, declareOptionsSQL, strconv.FormatBool(c.o.AllowUndone), strconv.FormatBool(c.o.restoresWholeTrees()),
		strconv.FormatBool(c.o.part != nil && c.o.part.isLater))
}

// lastingOrphans returns, by id, the refusals of the entries that no retry could restore, in the trees whose obstacles would make it fail.
// If an operator has dismissed the root of an undone tree, its steps are orphans like any others, and no work that is still to be done.
func (c *stateCheck) lastingOrphans(ctx context.Context, e entrySet, obstacles map[int64]*endstate.Fact) (map[int64]Refusal, error) {
	rs, err := c.foresee(ctx, e, pgdb.Without(pgdb.SortedKeys(obstacles), func(root int64) bool {
		return obstacles[root] == nil || !RefusalFor(0, obstacles[root], c.o.AllowUndone).fails()
	}))
	orphans := map[int64]Refusal{}
	for _, r := range rs.refused {
		if r.Because == RefusedCancelled || r.Because == RefusedGone {
			orphans[int64(r.ID)] = r
		}
	}
	return orphans, err
}

// admitReplaced lets a retry that cancels superseded dead letters reach a run whose period a trigger or an insert has run again.
//
// A retry by filter leaves such a run alone, so that the day's work is not done twice. But if each of its dead letters has a newer job,
// the retry restores nothing there, and refusing would only keep the run stalled. If any would be restored, the refusal stands.
func (c *stateCheck) admitReplaced(ctx context.Context, e entrySet) error {
	if !c.o.skips() {
		return nil
	}
	roots := pgdb.Without(pgdb.SortedKeys(c.trees), func(root int64) bool {
		return c.o.obstacle(c.trees[root]) == nil || c.o.obstacle(c.trees[root].WithoutPeriodSuccessor()) != nil
	})
	rs, err := c.foresee(ctx, e, roots)
	restored := pgdb.SetOf(rs.restoredTrees())
	c.onlySkipped = pgdb.SetOf(pgdb.Without(rs.changedTrees(), func(root int64) bool { return restored[root] }))
	for root := range c.onlySkipped {
		c.trees[root] = c.trees[root].WithoutPeriodSuccessor()
	}
	return err
}

// separate adds the obstacles that the restore itself would create. If it selects both a tree and its failure job, the tree runs
// and the failure job stays dead. If it selects several runs of a tree with an undo job, only the latest is restored.
func (c *stateCheck) separate(ctx context.Context, e entrySet, obstacles map[int64]*endstate.Fact) (err error) {
	candidates := pgdb.Without(pgdb.SortedKeys(c.trees), func(root int64) bool { return obstacles[root] != nil })
	related := map[tree.ID]int{} // candidates by original
	for _, root := range candidates {
		related[cmp.Or(c.trees[root].FailureJobOf, c.trees[root].Runs[0])]++
	}
	if c.o.bulk != 0 { // its earlier steps count too, as in its plan
		if c.started, err = endstate.RestoredBy(ctx, c.db, c.tx, c.o.bulk, slices.Collect(maps.Keys(related))); err != nil {
			return err
		}
	}
	rs, err := c.foresee(ctx, e, pgdb.Without(candidates, func(root int64) bool { return related[c.trees[root].Runs[0]] < 2 }))
	for _, root := range slices.Backward(rs.changedTrees()) {
		original := c.trees[root].Runs[0]
		c.started[original] = cmp.Or(c.started[original], tree.ID(root))
	}
	for _, root := range candidates {
		t := c.trees[root]
		run := c.started[t.FailureJobOf]
		if t.HasUndo {
			run = c.started[t.Runs[0]]
		}
		if run != 0 && run != tree.ID(root) {
			obstacles[root] = &endstate.Fact{State: endstate.RelatedRunLive, Tree: run}
		}
	}
	return err
}

// foresee decides on the entries of some trees as their restore would, but without locks, and apart from their states.
func (c *stateCheck) foresee(ctx context.Context, e entrySet, roots []int64) (*readSet, error) {
	if len(roots) == 0 {
		return &readSet{}, nil
	}
	rs, err := loadReadSet(ctx, c.db, c.tx, e, roots, c.o, noLock)
	if err != nil {
		return &readSet{}, err
	}
	return rs, decideEntries(ctx, c.db, c.tx, rs, e, roots, c.o)
}

// restoredTrees returns the trees whose dead letters are restored or detached.
func (rs *readSet) restoredTrees() (roots []int64) {
	for _, root := range rs.chosen {
		if rs.detached[root] {
			root = rs.dead[root].root
		}
		roots = append(roots, root)
	}
	return roots
}

// changedTrees returns the trees whose dead letters are restored, detached or skipped, in ascending order.
func (rs *readSet) changedTrees() []int64 {
	roots := rs.restoredTrees()
	for _, job := range rs.skip.jobs {
		roots = append(roots, job.root)
	}
	return pgdb.SortedUnique(roots)
}

// record notes which trees are restored, and counts those for which the table has a warning.
func (c *stateCheck) record(roots []int64, out *Restored) {
	for _, root := range roots {
		t, ok := c.trees[root]
		if !ok {
			continue
		}
		c.started[t.Runs[0]] = tree.ID(root)
		for _, f := range t.With(c.o.operations()[0], endstate.Warn) {
			switch f.State {
			case endstate.Superseded:
				out.AlreadyRerun++
			case endstate.GivenUp:
				out.GivenUp++
			default:
				out.BesideFailureJob++
			}
		}
	}
}

// confirm follows the restore of trees. It returns pgdb.ErrTreeChanged if a rerun or another retry has got ahead of it.
func (c *stateCheck) confirm(ctx context.Context, roots []int64, out *Restored) error {
	c.record(roots, out)
	trees, err := endstate.Recheck(ctx, c.db, c.tx, roots)
	if err != nil {
		return err
	}
	for root, t := range trees {
		if c.onlySkipped[root] {
			t = t.WithoutPeriodSuccessor()
		}
		if c.o.obstacle(t) != nil {
			return pgdb.ErrTreeChanged
		}
	}
	return nil
}

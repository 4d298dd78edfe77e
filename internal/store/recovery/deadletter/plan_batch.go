package deadletter

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"sync"

	"github.com/coppicehq/coppice/internal/store/base/endstate"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pauses"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/onfailure"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/tree"
)

// planSQL counts the rows of pickedSQL except @skipped, using dead_jobs_pkey, dead_jobs_tree and the indexes of groups.
// @waiting_parents would wait for a reopened child, and @skipped_children maps parents to their number of skipped children.
// It takes no locks.
var planSQL = sync.OnceValue(func() statement {
	return named(`WITH RECURSIVE ` + pickedSQL + `, planned AS MATERIALIZED (
	SELECT p.id, p.root_id, p.dropped_key, p.effect, p.removed, p.kept, p.parent_round, b.inherited_hold AS held, ` + jobsql.MissingChild("p") + ` AS missing,
		p.parent_id, p.queue, ` + jobsql.Blocked + ` AS blocked, ` + jobsql.BlockedLeaf + ` AS blocked_leaf, ` + endstate.DiedInterrupted("p") + ` AS lost,
		p.round = 0 OR (p.sealed AND ` + jobsql.PendingAfter + ` = coalesce(((SELECT @skipped_children::text::jsonb) ->> p.id::text)::integer, 0)
			AND ` + jobsql.Tolerated + ` AND p.id NOT IN (SELECT unnest(@waiting_parents::bigint[]))) AS open,
		CASE WHEN @postponed::boolean AND (SELECT true FROM {s}.jobs g
			WHERE g.group_key = p.group_key AND g.state <> 'waiting' AND CASE WHEN g.state = 'running' THEN 0 ELSE g.id END > p.id
			UNION ALL SELECT true FROM {s}.jobs WHERE group_key = p.group_key AND ` + jobsql.BlockedLeaf + ` AND id + 0 > p.id LIMIT 1)
				THEN p.group_key END AS blocked_group
	FROM subtree b
	CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs d WHERE d.id = b.id OFFSET 0) p
	CROSS JOIN LATERAL (SELECT -b.regained AS n, -b.regained AS dead) m
	WHERE b.id NOT IN (SELECT unnest(@skipped::bigint[]))
)
SELECT 'totals', 0::bigint, count(*), count(*) FILTER (WHERE NOT open), count(dropped_key), count(effect), '' FROM planned
UNION ALL (SELECT 'sample', id, 0, 0, 0, 0, '' FROM planned ORDER BY id LIMIT ` + fmt.Sprint(planSample) + `)
UNION ALL (SELECT 'interrupted', id, 0, 0, 0, 0, effect FROM planned WHERE effect IS NOT NULL ORDER BY id LIMIT ` + fmt.Sprint(planSample) + `)
UNION ALL SELECT 'lost', id, 0, 0, 0, 0, '' FROM planned WHERE lost
UNION ALL SELECT 'incomplete', 0, count(*), 0, 0, 0, '' FROM planned WHERE removed > 0 AND missing IS NULL
UNION ALL SELECT 'kept', 0, count(*), 0, 0, 0, '' FROM planned WHERE kept
UNION ALL SELECT 'local', 0, count(*), 0, 0, 0, '' FROM planned WHERE starts_with(queue, '` + jobsql.LocalRunPrefix + `')
UNION ALL SELECT 'later_rounds', 0, 0, 0, 0, 0, r.* FROM (` + laterRoundsSQL + `) r
UNION ALL SELECT 'held', root_id, count(*), 0, 0, 0, '' FROM planned WHERE held GROUP BY root_id
UNION ALL SELECT DISTINCT 'blocked_group', 0, 0, 0, 0, 0, blocked_group FROM planned WHERE (open OR blocked_leaf) AND blocked_group IS NOT NULL
UNION ALL SELECT 'cancelled', id, 0, 0, 0, 0, '' FROM (` + cancelledOnRestore("planned", "@skipped") + `) c`)
})

// planner builds a plan from batches of whole trees, all read from one snapshot.
type planner struct {
	db   *pgdb.DB
	tx   pgdb.Tx
	o    RestoreOptions
	plan *RestorePlan

	leaving []int64 // the jobs of the current batch that would be skipped or cancelled

	// Failure jobs, groups, schedules and dedup keys span trees, so they are remembered between batches.
	states *stateCheck
	groups map[string]bool
	turns  schedule.Turns
	shared map[uint64]int // restored jobs by the hash of their key, only for keys that several dead letters had
	seed   maphash.Seed
}

func newPlanner(db *pgdb.DB, tx pgdb.Tx, o RestoreOptions) *planner {
	plan := &RestorePlan{RefusedBy: map[RefusedBecause]int{}}
	return &planner{
		db: db, tx: tx, o: o, plan: plan, states: newStateCheck(db, tx, o),
		groups: map[string]bool{}, turns: schedule.Turns{}, shared: map[uint64]int{}, seed: maphash.MakeSeed(),
	}
}

// planBatch holds all entries of some trees.
type planBatch struct {
	ids   []tree.ID
	infos []entryInfo   // parallel to ids; nil: not known
	alike map[int64]int // for an entry, the number of siblings that are left out because they fare the same
}

// add plans a batch and adds it to the plan.
func (p *planner) add(ctx context.Context, batch planBatch) error {
	e, refused, err := groupEntries(ctx, p.db, p.tx, batch.ids, batch.infos, p.o)
	if err != nil {
		return err
	}
	var byState []Refusal
	if e.roots, byState, err = p.states.refuse(ctx, e, e.roots); err != nil {
		return err
	}
	rs, out := &readSet{}, &Restored{}
	if len(e.roots) > 0 {
		if rs, err = loadReadSet(ctx, p.db, p.tx, e, e.roots, p.o, noLock); err != nil {
			return err
		}
		if err := decideEntries(ctx, p.db, p.tx, rs, e, e.roots, p.o); err != nil {
			return err
		}
	}
	out.Refused, out.Skipped, out.Released = slices.Concat(refused, byState, rs.refused), len(rs.skip.jobs), len(rs.released)
	lifts, err := pauses.OfJobs(ctx, p.db, p.tx, rs.released)
	if err != nil {
		return err
	}
	p.plan.Lifts = pauses.Merge(p.plan.Lifts, lifts)
	p.states.record(rs.changedTrees(), out)
	sortRefusals(out.Refused, e.order)
	p.addRefusals(out.Refused, &e, batch.alike)
	p.plan.Superseded = slices.AppendSeq(p.plan.Superseded, maps.Values(rs.skip.superseded))
	p.leaving = pgdb.SortedKeys(rs.skip.jobs)
	if out.Cancelled, err = countCancelledWithout(ctx, p.db, p.tx, p.leaving); err != nil {
		return err
	}
	if len(rs.chosen) > 0 {
		if err := p.addRestored(ctx, rs, batch.alike, out); err != nil {
			return err
		}
	}
	if err := p.addSideEffects(ctx, rs, &e, batch.alike); err != nil {
		return err
	}
	starting, err := onfailure.AfterRetry(ctx, p.db, p.tx, rs.chosen, p.leaving)
	if err != nil {
		return err
	}
	p.plan.FailureJobs = onfailure.Sum(p.plan.FailureJobs, starting)
	selected := len(e.info)
	for _, n := range batch.alike {
		selected += n
	}
	if out.Jobs > selected || out.Jobs > 0 && len(out.Refused)+out.Skipped > 0 {
		if err := p.addUnselected(ctx, rs, batch.ids); err != nil {
			return err
		}
	}
	out.leftByTree, out.detachedTrees = nil, nil // no tree spans batches
	p.plan.Add(out)
	p.plan.trim()
	return nil
}

// addRefusals counts refusals by reason, and orphans by parent.
func (p *planner) addRefusals(refused []Refusal, e *entrySet, alike map[int64]int) {
	index := map[tree.ID]int{}
	for _, r := range refused {
		n := 1 + alike[int64(r.ID)]
		if p.plan.RefusedBy[r.Because] += n; !r.Because.orphaned() {
			continue
		}
		if _, known := index[r.Ancestor]; !known {
			index[r.Ancestor] = len(p.plan.OrphanGroups)
			group := OrphanGroup{ParentID: r.Ancestor, RootID: tree.ID(e.info[int64(r.ID)].root), Because: r.Because}
			p.plan.OrphanGroups = append(p.plan.OrphanGroups, group)
		}
		p.plan.OrphanGroups[index[r.Ancestor]].Entries += n
	}
	p.plan.OrphanParents += len(index)
}

// addRestored counts what the chosen trees would restore.
func (p *planner) addRestored(ctx context.Context, rs *readSet, alike map[int64]int, out *Restored) error {
	out.Detached, out.Reopened = len(rs.detached), len(rs.reopened)
	rs.reportTrees(slices.Sorted(slices.Values(rs.chosen)), out)
	held := rs.addAlike(alike, out)
	skipped, err := json.Marshal(rs.skip.perParent)
	if err != nil {
		return err
	}
	picked, parents := rs.pickedParams()
	var n, waiting, keys, interrupted int
	var id int64
	var kind, text string
	var lost []tree.ID
	var laterRounds []string
	err = planSQL().query(ctx, p.db, p.tx, pgdb.ScanEach([]any{&kind, &id, &n, &waiting, &keys, &interrupted, &text}, func() {
		switch kind {
		case "totals":
			out.Jobs, out.Waiting, out.Keys = out.Jobs+n, waiting, keys
			p.plan.InFlight += interrupted
		case "sample":
			p.plan.Sample = append(p.plan.Sample, tree.ID(id))
		case "interrupted":
			p.plan.HalfDone = append(p.plan.HalfDone, InterruptedStep{ID: tree.ID(id), Step: text})
		case "lost":
			lost = append(lost, tree.ID(id))
		case "incomplete":
			p.plan.sideEffects.Incomplete += n
		case "local":
			p.plan.sideEffects.Local += n
		case "kept":
			p.plan.Unkept += n
		case "later_rounds":
			laterRounds = append(laterRounds, text)
		case "held":
			held[id] += n
		case "blocked_group":
			p.groups[text] = true
		case "cancelled":
			out.Cancelled++
			p.leaving = append(p.leaving, id)
		}
	}), picked, params{
		"waiting_parents": p.addFinalizers(rs, parents, out), "postponed": p.o.Delay+p.o.Spread > 0,
		"skipped": pgdb.SortedKeys(rs.skip.jobs), "skipped_children": string(skipped), "reopened": pgdb.SortedKeys(rs.reopened),
	})
	if err := cmp.Or(err, p.addLaterRounds(laterRounds)); err != nil {
		return err
	}
	if err := p.addStalledKeys(ctx, rs); err != nil {
		return err
	}
	p.plan.sideEffects.Add(SideEffects{Interrupted: len(lost), InterruptedJobs: lost})
	for root, n := range held {
		p.plan.HeldTrees, out.Held = append(p.plan.HeldTrees, HeldTree{RootID: tree.ID(root), Jobs: n}), out.Held+n
	}
	p.plan.TreesHeld, p.plan.Groups = p.plan.TreesHeld+len(held), len(p.groups)
	if err := p.addWaitingRuns(ctx, rs, out); err != nil {
		return err
	}
	if err := p.addPeriods(ctx, rs); err != nil {
		return err
	}
	if err := p.addKeys(ctx, rs, out); err != nil {
		return err
	}
	if err := p.addValues(ctx, rs); err != nil {
		return err
	}
	return p.countLeft(ctx, rs, alike, out)
}

// addWaitingRuns notes the scheduled runs among the restored trees that would wait for their turn.
func (p *planner) addWaitingRuns(ctx context.Context, rs *readSet, out *Restored) error {
	runs, err := schedule.FindRestoredRuns(ctx, p.db, p.tx, pgdb.Without(rs.chosen, func(root int64) bool { return rs.detached[root] }), false)
	for _, run := range p.turns.Assign(runs, out.Roots) {
		if run.Waits {
			p.plan.RunsWaiting, p.plan.WaitingRuns = p.plan.RunsWaiting+1, append(p.plan.WaitingRuns, run.RootID)
		}
	}
	return err
}

// addAlike counts the siblings that were left out of the batch, where each is restored as an entry of its own and not
// along with an ancestor. It returns how many of them would be held, by tree.
func (rs *readSet) addAlike(alike map[int64]int, out *Restored) map[int64]int {
	held, isHeld := map[int64]int{}, rs.inheritedHolds()
	for id, n := range alike {
		switch {
		case rs.detached[id]:
			out.Trees, out.Detached = out.Trees+n, out.Detached+n
		case rs.only == nil || !rs.only.whole[id]:
			continue
		default:
			if rs.only.regained[rs.dead[id].parent] += n; isHeld(id) {
				held[rs.dead[id].root] += n
			}
		}
		out.Jobs, out.Entries = out.Jobs+n, out.Entries+n
	}
	return held
}

// addFinalizers counts the live finalizers that would wait again, given those that regain dead children, and lists the
// ones that would run a second time. It returns the parents of the reopened ones.
func (p *planner) addFinalizers(rs *readSet, regaining []*liveParent, out *Restored) (parents []int64) {
	for id := range rs.reopened {
		ended := rs.ended[id]
		parents = append(parents, ended.parent)
		p.plan.Finalizers = append(p.plan.Finalizers, RepeatedFinalizer{ID: tree.ID(id), RootID: tree.ID(ended.root), State: tree.Completed})
		if parent := rs.live[ended.parent]; parent != nil {
			regaining = append(regaining, parent)
		}
	}
	for _, live := range regaining {
		if live.running && !live.waiting {
			p.plan.Finalizers = append(p.plan.Finalizers, RepeatedFinalizer{ID: tree.ID(live.id), RootID: tree.ID(live.root), State: tree.Running})
		}
		rs.countSuspended(live, out)
	}
	return parents
}

// addKeys counts the dedup keys that other jobs have had too, including those of reopened ancestors (history_id,
// jobs_dedup).
func (p *planner) addKeys(ctx context.Context, rs *readSet, out *Restored) error {
	if out.Keys > 0 {
		err := eachSuccessor(ctx, p.db, p.tx, rs, nil, func(s successors) {
			if !rs.skip.has(int64(s.id)) {
				p.addKey(s)
			}
		})
		if err != nil {
			return err
		}
	}
	if len(rs.reopened) == 0 {
		return nil
	}
	const keysSQL = `SELECT h.id, h.dedup_key, coalesce(j.id, 0) FROM unnest($1::bigint[]) AS u(id)
		CROSS JOIN LATERAL (SELECT id, dedup_key FROM {s}.history h WHERE h.id = u.id AND h.dedup_key IS NOT NULL LIMIT 1) h
		LEFT JOIN LATERAL (SELECT j.id FROM {s}.jobs j WHERE j.dedup_key = h.dedup_key) j ON true`
	var s successors
	return pgdb.QueryTx(ctx, p.tx, p.db.SQL(keysSQL), []any{pgdb.SortedKeys(rs.reopened)}, pgdb.ScanEach([]any{&s.id, &s.key, &s.live}, func() {
		out.Keys++
		p.addKey(s)
	}))
}

// addKey counts one dropped key.
func (p *planner) addKey(s successors) {
	switch plan := p.plan; {
	case s.live != 0:
		plan.KeysHeld, plan.HeldKeys = plan.KeysHeld+1, append(plan.HeldKeys, HeldKey{ID: s.id, Key: s.key, By: s.live})
	case s.completed != 0:
		plan.KeysCompleted++
		plan.CompletedKeys = append(plan.CompletedKeys, HeldKey{ID: s.id, Key: s.key, By: s.completed})
	case s.unknown:
		plan.KeysUnknown++
	}
	if len(p.plan.HeldKeys)+len(p.plan.CompletedKeys) > restoreBatchSize {
		p.plan.trim()
	}
	if s.later == 0 && !s.hasEarlier {
		return
	}
	hash := maphash.String(p.seed, s.key)
	if p.shared[hash]++; p.shared[hash] == 2 {
		p.plan.KeysShared += 2
	} else if p.shared[hash] > 2 {
		p.plan.KeysShared++
	}
}

// countLeft counts the dead letters that would remain in the restored trees.
func (p *planner) countLeft(ctx context.Context, rs *readSet, alike map[int64]int, out *Restored) error {
	chosen := pgdb.SetOf(rs.chosen)
	if err := countLeft(ctx, p.db, p.tx, rs, pgdb.Without(rs.chosen, func(root int64) bool { return rs.detached[root] }), out); err != nil {
		return err
	}
	orphans := pgdb.Without(pgdb.SortedKeys(rs.detached), func(id int64) bool { return chosen[rs.dead[id].root] }) // not yet counted
	var detached []int64
	if len(orphans) > 0 {
		var err error
		if detached, err = p.db.QueryIDsTx(ctx, p.tx, detachedIDsSQL, orphans); err != nil {
			return err
		}
	}
	for _, id := range detached {
		if !rs.skip.has(id) {
			out.Left++
		}
	}
	for _, id := range orphans {
		out.Left += alike[id]
	}
	for _, job := range rs.skip.jobs {
		if chosen[job.root] {
			out.Left--
		}
	}
	out.Left = max(out.Left-out.Jobs, 0)
	return nil
}

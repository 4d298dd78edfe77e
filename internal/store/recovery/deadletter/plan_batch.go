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

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pauses"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/onfailure"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/periods/once"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/tree"
)

// planSQL counts the rows of pickedSQL except @skipped, using dead_jobs_pkey, dead_jobs_tree and the indexes of groups.
// @waiting_parents would wait for a reopened child, and @skipped_children maps parents to their number of skipped children.
// It takes no locks.
var planSQL = sync.OnceValue(func() statement {
	return named(`WITH RECURSIVE ` + pickedSQL + `, planned AS MATERIALIZED (
	SELECT p.id, p.root_id, p.dropped_key, p.effect, p.removed, p.parent_round, b.inherited_hold AS held, ` + jobsql.MissingChild("p") + ` AS missing,
		p.once_ms, p.parent_id, p.queue, ` + jobsql.Blocked + ` AS blocked, ` + jobsql.BlockedLeaf + ` AS blocked_leaf, ` + endstate.DiedInterrupted("p") + ` AS lost,
		p.reason = 'rejected' AND p.skip_on_timeout AND p.parent_id IS NOT NULL AS lapses,
		p.round = 0 OR (p.sealed AND ` + jobsql.PendingAfter + ` = coalesce(((SELECT @skipped_children::text::jsonb) ->> p.id::text)::integer, 0)
			AND ` + jobsql.Tolerated + ` AND p.id NOT IN (SELECT unnest(@waiting_parents::bigint[]))) AS open,
		CASE WHEN @postponed::boolean AND (SELECT true FROM {s}.jobs g
			WHERE g.group_key = p.group_key AND g.state <> 'waiting' AND CASE WHEN g.state = 'running' THEN 0 ELSE g.id END > p.id
			UNION ALL SELECT true FROM {s}.jobs WHERE group_key = p.group_key AND ` + jobsql.BlockedLeaf + ` AND id + 0 > p.id LIMIT 1)
				THEN p.group_key END AS blocked_group
	FROM subtree b
	CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs d WHERE d.ctid = b.tid OFFSET 0) p
	CROSS JOIN LATERAL (SELECT -b.regained AS n, -b.regained AS dead) m
	WHERE b.id NOT IN (SELECT unnest(@skipped::bigint[]))
)
SELECT 'totals', 0::bigint, count(*), count(*) FILTER (WHERE NOT open), count(dropped_key), count(effect), '' FROM planned
UNION ALL (SELECT 'sample', id, 0, 0, 0, 0, '' FROM planned ORDER BY id LIMIT ` + fmt.Sprint(planSample) + `)
UNION ALL (SELECT 'interrupted', id, 0, 0, 0, 0, effect FROM planned WHERE effect IS NOT NULL ORDER BY id LIMIT ` + fmt.Sprint(planSample) + `)
UNION ALL SELECT 'lost', id, 0, 0, 0, 0, '' FROM planned WHERE lost
UNION ALL SELECT 'lapsing', id, 0, 0, 0, 0, '' FROM planned WHERE lapses
UNION ALL SELECT 'incomplete', 0, count(*), 0, 0, 0, '' FROM planned WHERE removed > 0 AND missing IS NULL
UNION ALL SELECT 'once', 0, count(once_ms), 0, 0, 0, '' FROM planned
UNION ALL SELECT 'local', 0, count(*), 0, 0, 0, '' FROM planned WHERE starts_with(queue, '` + jobsql.LocalRunPrefix + `')
UNION ALL SELECT 'later_rounds', 0, 0, 0, 0, 0, r.* FROM (` + laterRoundsSQL + `) r
UNION ALL SELECT 'large', root_id, count(*), 0, 0, 0, '' FROM planned WHERE @divides::boolean
	GROUP BY root_id HAVING count(*) > ` + fmt.Sprint(MaxUndivided) + `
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

// batchPlanner has the decisions on one batch. Its methods read their consequences, and add them to the plan.
type batchPlanner struct {
	*planner
	planBatch

	entries entrySet
	rs      *readSet
	picked  params // of pickedSQL; set by addRestored

	out     *Restored
	effects SideEffects
	leaving []int64       // the jobs that would be skipped or cancelled
	large   map[int64]int // by tree, the dead letters to be restored, if the tree may be divided
	lapsing []int64       // the rejected steps to be restored that have skip_on_timeout
}

// add plans a batch and adds it to the plan.
func (p *planner) add(ctx context.Context, batch planBatch) error {
	b := &batchPlanner{planner: p, planBatch: batch, large: map[int64]int{}}
	if err := b.decide(ctx); err != nil {
		return err
	}
	steps := []func(context.Context) error{b.addLifts, b.addSkipped, b.addParentsOfSkipped, b.addOtherParams}
	if len(b.rs.chosen) > 0 {
		steps = append(steps, b.addRestored, b.dropAnswered, b.addLeft, b.addUnselected, b.addKeys, b.addValues, b.addStalledKeys,
			b.addWaitingRuns, b.addPeriods, b.addRemovedSteps, b.addOptional, b.addDivided, b.addRejections)
	}
	for _, step := range append(steps, b.addFailureJobs) {
		if err := step(ctx); err != nil {
			return err
		}
	}
	b.out.leftByTree, b.out.detachedTrees = nil, nil // no tree spans batches
	p.plan.Add(b.out)
	p.plan.sideEffects.add(b.effects)
	p.plan.trim()
	return nil
}

// decide accepts, skips or refuses each entry.
func (p *batchPlanner) decide(ctx context.Context) (err error) {
	var refused, byState []Refusal
	if p.entries, refused, err = groupEntries(ctx, p.db, p.tx, p.ids, p.infos, p.o); err != nil {
		return err
	}
	if p.entries.roots, byState, err = p.states.refuse(ctx, p.entries, p.entries.roots); err != nil {
		return err
	}
	var stops stopped
	for {
		if p.rs, err = p.states.foresee(ctx, p.entries, p.entries.roots); err != nil {
			return err
		}
		outlook, err := p.states.judge(ctx, p.rs, nil)
		if err != nil {
			return err
		}
		if len(outlook.Stopped) == 0 {
			p.effects.Outlook = outlook.Plus(stops.outlook)
			break
		}
		if p.entries.roots, err = stops.leaveOut(outlook, p.entries, p.entries.roots); err != nil {
			return err
		}
	}
	p.out = &Restored{Refused: slices.Concat(refused, byState, stops.refused, p.rs.refused), Skipped: len(p.rs.skip.jobs), Released: len(p.rs.released)}
	p.states.record(p.rs.changedTrees(), p.out)
	sortRefusals(p.out.Refused, p.entries.order)
	p.out.noteSelection(p.o)
	p.addRefusals()
	p.plan.Superseded = slices.AppendSeq(p.plan.Superseded, maps.Values(p.rs.skip.superseded))
	p.leaving = pgdb.SortedKeys(p.rs.skip.jobs)
	return nil
}

func (p *batchPlanner) addLifts(ctx context.Context) error {
	lifts, err := pauses.OfJobs(ctx, p.db, p.tx, p.rs.released)
	p.plan.Lifts = pauses.Merge(p.plan.Lifts, lifts)
	return err
}

func (p *batchPlanner) addFailureJobs(ctx context.Context) error {
	starting, err := onfailure.AfterRetry(ctx, p.db, p.tx, p.rs.chosen, p.leaving)
	p.plan.FailureJobs = onfailure.Sum(p.plan.FailureJobs, starting)
	return err
}

// addRefusals counts refusals by reason, and orphans by parent.
func (p *batchPlanner) addRefusals() {
	index := map[tree.ID]int{}
	for _, r := range p.out.Refused {
		n := 1 + p.alike[int64(r.ID)]
		if p.plan.RefusedBy[r.Because] += n; !r.Because.orphaned() {
			continue
		}
		if _, known := index[r.Ancestor]; !known {
			index[r.Ancestor] = len(p.plan.OrphanGroups)
			group := OrphanGroup{ParentID: r.Ancestor, RootID: tree.ID(p.entries.info[int64(r.ID)].root), Because: r.Because}
			p.plan.OrphanGroups = append(p.plan.OrphanGroups, group)
		}
		p.plan.OrphanGroups[index[r.Ancestor]].Entries += n
	}
	p.plan.OrphanParents += len(index)
}

// addRestored counts what the chosen trees would restore.
func (p *batchPlanner) addRestored(ctx context.Context) error {
	p.out.Detached, p.out.Reopened = len(p.rs.detached), len(p.rs.reopened)
	p.effects.AllowsUndecided = p.o.Allow.Has(tree.FindingUndecided)
	p.rs.reportTrees(slices.Sorted(slices.Values(p.rs.chosen)), p.out)
	held := p.rs.addAlike(p.alike, p.out)
	skipped, err := json.Marshal(p.rs.skip.perParent)
	if err != nil {
		return err
	}
	var parents []*liveParent
	p.picked, parents = p.rs.pickedParams()
	var n, waiting, keys, interrupted int
	var id int64
	var kind, text string
	var laterRounds []string
	err = planSQL().query(ctx, p.db, p.tx, pgdb.ScanEach([]any{&kind, &id, &n, &waiting, &keys, &interrupted, &text}, func() {
		switch kind {
		case "totals":
			p.out.Jobs, p.out.Waiting, p.out.Keys = p.out.Jobs+n, waiting, keys
			p.plan.InFlight += interrupted
		case "sample":
			p.plan.Sample = append(p.plan.Sample, tree.ID(id))
		case "interrupted":
			p.plan.HalfDone = append(p.plan.HalfDone, dlqtype.InterruptedStep{ID: tree.ID(id), Step: text})
		case "lost":
			p.effects.Interrupted++
			p.effects.InterruptedJobs = append(p.effects.InterruptedJobs, tree.ID(id))
		case "lapsing":
			p.lapsing = append(p.lapsing, id)
		case "incomplete":
			p.effects.Incomplete += n
		case "once":
			p.effects.OnceOnly += n
		case "local":
			p.effects.Local += n
		case "later_rounds":
			laterRounds = append(laterRounds, text)
		case "large":
			p.large[id] = n
		case "held":
			held[id] += n
		case "blocked_group":
			p.groups[text] = true
		case "cancelled":
			p.out.Cancelled++
			p.leaving = append(p.leaving, id)
		}
	}), p.picked, params{
		"waiting_parents": p.addFinalizers(p.rs, parents, p.out), "postponed": p.o.Delay+p.o.Spread > 0,
		"skipped": pgdb.SortedKeys(p.rs.skip.jobs), "skipped_children": string(skipped), "reopened": pgdb.SortedKeys(p.rs.reopened),
		"divides": p.o.limits.Least() > 0 && !p.o.Only && len(p.rs.detached) == 0, // otherwise the entries return singly anyway
	})
	for root, n := range held {
		p.plan.HeldTrees, p.out.Held = append(p.plan.HeldTrees, dlqtype.HeldTree{RootID: tree.ID(root), Jobs: n}), p.out.Held+n
	}
	p.plan.TreesHeld, p.plan.Groups = p.plan.TreesHeld+len(held), len(p.groups)
	return cmp.Or(err, p.addLaterRounds(laterRounds))
}

// dropAnswered takes back the warning about an undecided job whose work another job has completed since. Its retry repeats nothing,
// because the job will be skipped.
func (p *batchPlanner) dropAnswered(ctx context.Context) error {
	undecided := pgdb.Without(p.plan.HalfDone, func(s dlqtype.InterruptedStep) bool { return s.Step != reserved.OnceEffect })
	if len(undecided) == 0 {
		return nil
	}
	answered, err := once.Answered(ctx, p.db, p.tx, pgdb.Column(undecided, func(s dlqtype.InterruptedStep) int64 { return int64(s.ID) }))
	p.plan.HalfDone = slices.DeleteFunc(p.plan.HalfDone, func(s dlqtype.InterruptedStep) bool { return answered[s.ID].Job != 0 })
	p.plan.InFlight -= len(answered)
	return err
}

// addDivided counts the trees that would return in parts.
func (p *batchPlanner) addDivided(ctx context.Context) error {
	if len(p.large) == 0 {
		return nil
	}
	together, err := findIndivisible(ctx, p.db, p.tx, p.picked, pgdb.SortedKeys(p.large))
	for root, n := range p.large {
		switch limits := p.o.limits; {
		case n <= limits.Least():
		case together[root]:
			p.effects.Undivided++
		case limits.Pace > 0 && n > limits.Pace:
			p.effects.Divided++
		default:
			p.effects.DividedInCanary++
		}
	}
	return err
}

// addWaitingRuns notes the scheduled runs among the restored trees that would wait for their turn.
func (p *batchPlanner) addWaitingRuns(ctx context.Context) error {
	runs, err := schedule.FindRestoredRuns(ctx, p.db, p.tx, pgdb.Without(p.rs.chosen, func(root int64) bool { return p.rs.detached[root] }), false)
	for _, run := range p.turns.Assign(runs, p.out.Roots) {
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
		p.plan.Finalizers = append(p.plan.Finalizers, dlqtype.RepeatedFinalizer{ID: tree.ID(id), RootID: tree.ID(ended.root), State: tree.Completed})
		if parent := rs.live[ended.parent]; parent != nil {
			regaining = append(regaining, parent)
		}
	}
	for _, live := range regaining {
		if live.running && !live.waiting {
			p.plan.Finalizers = append(p.plan.Finalizers, dlqtype.RepeatedFinalizer{ID: tree.ID(live.id), RootID: tree.ID(live.root), State: tree.Running})
		}
		rs.countSuspended(live, out)
	}
	return parents
}

// addKeys counts the dedup keys that other jobs have had too, including those of reopened ancestors (history_id,
// jobs_dedup).
func (p *batchPlanner) addKeys(ctx context.Context) error {
	if p.out.Keys > 0 {
		list, err := readSuccessors(ctx, p.db, p.tx, p.rs, nil)
		if err != nil {
			return err
		}
		var isOnce map[int64]bool // a newer job with the same key is no hazard for these
		if p.effects.OnceOnly > 0 {
			const onceSQL = `SELECT u.id FROM unnest($1::bigint[]) AS u(id) WHERE (SELECT once_key IS NOT NULL FROM {s}.dead_jobs WHERE id = u.id)`
			ids, err := p.db.QueryIDsTx(ctx, p.tx, onceSQL, pgdb.Column(list, func(s successors) int64 { return int64(s.id) }))
			if err != nil {
				return err
			}
			isOnce = pgdb.SetOf(ids)
		}
		for _, s := range list {
			if !p.rs.skip.has(int64(s.id)) && !isOnce[int64(s.id)] {
				p.addKey(s)
			}
		}
	}
	if len(p.rs.reopened) == 0 {
		return nil
	}
	const keysSQL = `SELECT h.id, h.dedup_key, coalesce(j.id, 0) FROM unnest($1::bigint[]) AS u(id)
		CROSS JOIN LATERAL (SELECT id, dedup_key FROM {s}.history h WHERE h.id = u.id AND h.dedup_key IS NOT NULL LIMIT 1) h
		LEFT JOIN LATERAL (SELECT j.id FROM {s}.jobs j WHERE j.dedup_key = h.dedup_key) j ON true`
	var s successors
	return pgdb.QueryTx(ctx, p.tx, p.db.SQL(keysSQL), []any{pgdb.SortedKeys(p.rs.reopened)}, pgdb.ScanEach([]any{&s.id, &s.key, &s.live}, func() {
		p.out.Keys++
		p.addKey(s)
	}))
}

// addKey counts one dropped key.
func (p *planner) addKey(s successors) {
	switch plan := p.plan; {
	case s.live != 0:
		plan.KeysHeld, plan.HeldKeys = plan.KeysHeld+1, append(plan.HeldKeys, dlqtype.HeldKey{ID: s.id, Key: s.key, By: s.live})
	case s.completed != 0:
		plan.KeysCompleted++
		plan.CompletedKeys = append(plan.CompletedKeys, dlqtype.HeldKey{ID: s.id, Key: s.key, By: s.completed})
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

// addLeft counts the dead letters that would remain in the restored trees.
func (p *batchPlanner) addLeft(ctx context.Context) error {
	chosen := pgdb.SetOf(p.rs.chosen)
	if err := countLeft(ctx, p.db, p.tx, p.rs, pgdb.Without(p.rs.chosen, func(root int64) bool { return p.rs.detached[root] }), p.out); err != nil {
		return err
	}
	orphans := pgdb.Without(pgdb.SortedKeys(p.rs.detached), func(id int64) bool { return chosen[p.rs.dead[id].root] }) // not yet counted
	var detached []int64
	if len(orphans) > 0 {
		var err error
		if detached, err = p.db.QueryIDsTx(ctx, p.tx, detachedIDsSQL, orphans); err != nil {
			return err
		}
	}
	for _, id := range detached {
		if !p.rs.skip.has(id) {
			p.out.Left++
		}
	}
	for _, id := range orphans {
		p.out.Left += p.alike[id]
	}
	for _, job := range p.rs.skip.jobs {
		if chosen[job.root] {
			p.out.Left--
		}
	}
	p.out.Left = max(p.out.Left-p.out.Jobs, 0)
	return nil
}

package bulk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/onfailure"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/tree"
)

// CanaryPlan is the result of [PlanCanary]. dlq.CanaryPlan documents the fields.
type CanaryPlan struct {
	Causes      int
	Missed      []deadletter.DeadCause
	MissedKinds []string

	Jobs         int
	JobsWithOnly int

	size  int // as requested
	limit int // of the dead letters that a tree restores at once
}

// PlanCanary reports the size of a bulk retry's canary, and the causes and kinds that it would not try. It looks for the canary
// among the oldest deadletter.MaxRestoreEntries entries, and reads the causes like [deadletter.DeadCauses]. It takes no locks.
func PlanCanary(ctx context.Context, db *pgdb.DB, spec Spec) (*CanaryPlan, error) {
	return PlanCanaries(ctx, []Part{{DB: db, Dead: spec}})
}

// PlanCanaries is [PlanCanary] for the parts of an operation, whose causes must have the same ids on all nodes.
func PlanCanaries(ctx context.Context, parts []Part) (*CanaryPlan, error) {
	if err := parts[0].Dead.Check(); err != nil {
		return nil, err
	}
	if parts[0].Dead.Canary == nil {
		return nil, errors.New("coppice: the bulk operation has no canary")
	}
	plan := &CanaryPlan{size: parts[0].Dead.Canary.Trees, limit: partLimits(parts[0].Dead.Pace, parts[0].Dead.Canary).Least()}
	var all []deadletter.DeadCause
	causes, kinds := map[string]bool{}, map[string]bool{}
	trees := divideCanary(parts)
	for i, part := range parts {
		spec := part.Dead
		spec.Canary = &Canary{Trees: trees[i]}
		found, err := plan.addPart(ctx, part.DB, spec, causes, kinds)
		if err != nil {
			return nil, fmt.Errorf("plan a canary: %w", part.Node.Wrap(err))
		}
		all = append(all, found...)
	}
	all = mergeCauses(all)
	plan.Causes = len(all)
	for _, c := range all {
		if !causes[c.ID] {
			plan.Missed = append(plan.Missed, c)
		}
		plan.MissedKinds = append(plan.MissedKinds, pgdb.Without(c.Kinds, func(kind string) bool { return kinds[kind] })...)
	}
	plan.MissedKinds = pgdb.SortedUnique(plan.MissedKinds)
	return plan, nil
}

// mergeCauses adds up the counts and kinds of causes with the same id. The other fields are those of the first.
func mergeCauses(causes []deadletter.DeadCause) (merged []deadletter.DeadCause) {
	for _, c := range causes {
		if i := slices.IndexFunc(merged, func(m deadletter.DeadCause) bool { return m.ID == c.ID }); i >= 0 {
			merged[i].Count, merged[i].Kinds = merged[i].Count+c.Count, pgdb.SortedUnique(slices.Concat(merged[i].Kinds, c.Kinds))
		} else {
			merged = append(merged, c)
		}
	}
	slices.SortStableFunc(merged, func(a, b deadletter.DeadCause) int { return cmp.Compare(b.Count, a.Count) })
	return merged
}

// addPart adds the size of one node's canary to the plan, and the causes and kinds that it would try to the sets. It returns all
// causes of the selection.
func (p *CanaryPlan) addPart(ctx context.Context, db *pgdb.DB, spec Spec, causes, kinds map[string]bool) ([]deadletter.DeadCause, error) {
	if len(spec.IDs) > 0 {
		spec.Filter.IDs = spec.IDs
	}
	if err := deadletter.Prepare(ctx, db, &spec.Filter); err != nil {
		return nil, err
	}
	all, err := deadletter.DeadCauses(ctx, db, spec.Filter, 0)
	if err != nil {
		return nil, err
	}
	members, jobs, err := selectCanary(ctx, db, spec, p.limit)
	p.Jobs += jobs
	if err == nil && !spec.Options.Only && jobs > spec.Canary.Trees {
		spec.Options.Only = true
		_, jobs, err = selectCanary(ctx, db, spec, p.limit)
	}
	if err != nil {
		return nil, err
	}
	p.JobsWithOnly += jobs
	for _, f := range members {
		tried, err := deadletter.DeadCauses(ctx, db, f, 0)
		if err != nil {
			return nil, err
		}
		for _, c := range tried.Causes {
			causes[c.ID] = true
			for _, kind := range c.Kinds {
				kinds[kind] = true
			}
		}
	}
	return all.Causes, nil
}

// selectCanary returns filters for the entries of a canary, and the number of jobs that it would restore.
func selectCanary(ctx context.Context, db *pgdb.DB, spec Spec, limit int) (members []deadletter.DeadFilter, jobs int, err error) {
	c := &plannedCanary{db: db, spec: spec, limit: limit, sizes: map[int64]int{}, divided: map[tree.ID]bool{}}
	err = c.fill(ctx, false)
	if err == nil && c.size() == 0 {
		err = c.fill(ctx, true)
	}
	entries, roots := c.entries, c.roots
	if err == nil && spec.Options.Only {
		spec.Canary = &Canary{Trees: spec.Canary.Trees - len(c.parts)}
		entries, err = withJoining(ctx, db, spec, entries, limit)
	}
	if err != nil {
		return nil, 0, err
	}
	if len(entries) > 0 {
		alone := spec.Filter
		alone.IDs = entries[:min(len(entries), MaxIDs)]
		jobs = len(entries) - len(alone.IDs) // a filter cannot name these, so each counts as one job
		members = append(members, alone)
	}
	if len(roots) > 0 {
		withTrees := spec.Filter
		withTrees.RootID = 0
		withTrees.RootIDs = roots
		members = append(members, withTrees)
	}
	for _, f := range members {
		plan, _, err := deadletter.PlanMatching(ctx, db, f, spec.Options)
		if err != nil {
			return nil, 0, err
		}
		jobs += plan.Jobs
	}
	if len(c.parts) > 0 {
		inParts := spec.Filter
		inParts.IDs = c.parts
		members = append(members, inParts)
	}
	return members, jobs + len(c.parts), nil
}

// withJoining returns the entries that a canary with Only takes, given the oldest ones. The children of a finalizer that tolerates
// deaths return together, so a step may take many more than it asked for. The canary is then full, and takes no further step.
func withJoining(ctx context.Context, db *pgdb.DB, spec Spec, oldest []tree.ID, limit int) (taken []tree.ID, err error) {
	first := bulkRow{Bulk: Bulk{Pace: spec.Pace}, stepSize: firstStepSize}
	for len(oldest) > 0 && len(taken) < spec.Canary.Trees {
		taken = append(taken, oldest[:min(len(oldest), first.batchSize(), spec.Canary.Trees-len(taken))]...)
		joining, err := deadletter.Joining(ctx, db, &spec.Filter, taken, spec.Options, limit)
		if err != nil {
			return nil, err
		}
		taken = append(taken, joining...)
		isTaken := pgdb.SetOf(taken)
		oldest = pgdb.Without(oldest, func(id tree.ID) bool { return isTaken[id] })
	}
	return taken, nil
}

// plannedCanary is what a canary would restore.
type plannedCanary struct {
	db    *pgdb.DB
	spec  Spec
	limit int
	sizes map[int64]int // the dead letters of each tree, counted to just over the limit

	entries []tree.ID        // without the rest of their trees
	roots   []tree.ID        // whole trees
	parts   []tree.ID        // the first dead letters of trees that return in parts
	divided map[tree.ID]bool // those trees
}

func (c *plannedCanary) size() int { return len(c.entries) + len(c.roots) + len(c.parts) }

// take adds what an entry would restore, and reports whether the canary is full.
func (c *plannedCanary) take(ctx context.Context, d deadletter.DeadRow, detached bool) (full bool, err error) {
	if c.divided[d.RootID] || slices.Contains(c.roots, d.RootID) {
		return false, nil
	}
	singly := c.spec.Options.Only || detached
	var division *deadletter.Division
	if c.sizes[int64(d.RootID)] > c.limit && (!singly || d.Dead > 0) { // withJoining looks at the others
		if division, err = deadletter.PlanDivision(ctx, c.db, &c.spec.Filter, d.ID, c.spec.Options, c.limit); err != nil {
			return false, err
		}
	}
	switch {
	case division != nil:
		c.divided[d.RootID] = true
		for _, id := range division.Jobs[:min(len(division.Jobs), c.spec.Canary.Trees-c.size())] {
			c.parts = append(c.parts, tree.ID(id))
		}
	case singly:
		c.entries = append(c.entries, d.ID)
	default:
		c.roots = append(c.roots, d.RootID)
	}
	return c.size() == c.spec.Canary.Trees, nil
}

// fill takes the oldest entries. As in a step, those that are refused or skipped do not count.
func (c *plannedCanary) fill(ctx context.Context, withFailureJobs bool) error {
	db, spec := c.db, c.spec
	page := deadletter.DeadPage{OldestFirst: true, Limit: MaxCanaryTrees}
	options := deadletter.FoundBy(&spec.Filter, spec.Options)
	var postponed []int64 // runs that follow those of earlier periods
	entriesOf := map[int64][]deadletter.DeadRow{}
	for range deadletter.MaxRestoreEntries / MaxCanaryTrees {
		list, next, err := deadletter.DeadLetters(ctx, db, spec.Filter, page)
		if err != nil {
			return err
		}
		if len(list) == 0 {
			break
		}
		last := list[len(list)-1]
		trees := pgdb.Column(list, func(d deadletter.DeadRow) int64 { return int64(d.RootID) })
		early, err := deadletter.OutOfTurn(ctx, db, db.Autocommit(), spec.Filter, trees, deadletter.DeadKey{FailedAt: last.FailedAt, ID: last.ID}, postponed)
		if err != nil {
			return err
		}
		postponed = append(postponed, early...)
		sizes, err := deadletter.TreeSizes(ctx, db, db.Autocommit(), pgdb.SortedUnique(trees), int32(c.limit+1))
		if err != nil {
			return err
		}
		maps.Copy(c.sizes, sizes)
		plan, err := deadletter.PlanRestore(ctx, db, pgdb.Column(list, func(d deadletter.DeadRow) tree.ID { return d.ID }), options)
		if err != nil {
			return err
		}
		failureJobs, err := onfailure.Among(ctx, db, db.Autocommit(), pgdb.Bigints(plan.Roots))
		if err != nil {
			return err
		}
		restored, refused := pgdb.SetOf(plan.Roots), pgdb.SetOf(pgdb.Column(plan.Refused, func(r deadletter.Refusal) tree.ID { return r.ID }))
		for _, d := range list {
			switch {
			case refused[d.ID] || !restored[d.ID] && !restored[d.RootID]:
			case !withFailureJobs && slices.Contains(failureJobs, int64(d.RootID)):
			case slices.Contains(postponed, int64(d.RootID)):
				entriesOf[int64(d.RootID)] = append(entriesOf[int64(d.RootID)], d)
			default:
				if full, err := c.take(ctx, d, restored[d.ID] && d.ID != d.RootID); full || err != nil {
					return err
				}
			}
		}
		if page.After = next; next == nil {
			break
		}
	}
	turns, err := schedule.ByPeriod(ctx, db, db.Autocommit(), postponed)
	for _, t := range turns {
		for _, d := range entriesOf[t.Root] {
			if full, err := c.take(ctx, d, false); full || err != nil {
				return err
			}
		}
	}
	return err
}

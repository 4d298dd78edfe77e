package deadletter

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pauses"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/onfailure"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
)

// ErrBadPlanCursor is returned for a cursor that [PlanInParts] did not issue.
var ErrBadPlanCursor = errors.New("the cursor was not returned by a plan; start again without it")

// PartialPlan is the plan of a part of a selection.
type PartialPlan struct {
	RestorePlan
	Planned int64  `json:"planned"`  // matches that the plan covers
	AtLeast bool   `json:"at_least"` // Groups and KeysShared are lower bounds, because they span parts
	Matched *int64 `json:"-"`        // all matches; nil: not known yet
	Next    string `json:"-"`        // the cursor that continues the plan; "": it is complete
}

// planCursor is the sum of the parts up to a tree.
type planCursor struct {
	Root int64       `json:"root"`
	Sum  PartialPlan `json:"sum"`

	SideEffects SideEffects `json:"side_effects,omitzero"` // of Sum, whose JSON omits them
}

// partSizes bounds the work of one call of PlanInParts.
type partSizes struct {
	sample int // matches in the first response
	trees  int // dead letters in their trees
	part   int // dead letters in a later part, which is extended to the end of a tree
}

// PlanInParts is [PlanMatching] in calls of bounded length. Without a cursor, it plans a small [Sample] of the matches.
// If that is not all of them, calls with the same filter and options go through the trees by id, each in a snapshot of
// its own, and return the sum so far, without the sample. A tree is never divided. The last sum has the differences.
// Errors: [ErrAll], [ErrBadPlanCursor], [jobsql.ErrBadFilter].
func PlanInParts(ctx context.Context, db *pgdb.DB, f DeadFilter, o RestoreOptions, cursor string) (*PartialPlan, error) {
	part, err := planInParts(ctx, db, f, o, cursor, partSizes{sample: 1_000, trees: 5_000, part: 100_000})
	if err == nil && part.Next == "" {
		err = addDifferences(ctx, db, &part.RestorePlan, f, o)
	}
	return part, err
}

func planInParts(ctx context.Context, db *pgdb.DB, f DeadFilter, o RestoreOptions, cursor string, sizes partSizes) (*PartialPlan, error) {
	if f.IsZero() {
		return nil, ErrAll
	}
	if err := Prepare(ctx, db, &f); err != nil {
		return nil, fmt.Errorf("plan a restore: %w", err)
	}
	var plan *PartialPlan
	var err error
	if cursor == "" {
		plan, err = planSampled(ctx, db, f, o, sizes)
	} else {
		plan, err = planNextPart(ctx, db, f, o, cursor, sizes.part)
	}
	switch {
	case err != nil:
		return nil, err
	case plan.Next == "":
		plan.Matched = &plan.Planned
	case f.selectsWholeGroups():
		plan.Matched = new(int64)
		*plan.Matched, err = CountDead(ctx, db, f)
	}
	return plan, err
}

// smallTreesSQL selects the dead letters $1 without the trees from the one on with which they exceed $2 dead letters. It
// uses dead_jobs_pkey and dead_jobs_tree, and takes no locks.
const smallTreesSQL = `WITH entries AS MATERIALIZED (SELECT d.id, d.root_id FROM unnest($1::bigint[]) AS u(id)
		CROSS JOIN LATERAL (SELECT id, root_id FROM {s}.dead_jobs WHERE id = u.id OFFSET 0) d)
	SELECT id FROM entries WHERE root_id < coalesce((
		SELECT t.root FROM unnest(ARRAY(SELECT DISTINCT root_id FROM entries ORDER BY 1)) AS t(root)
		CROSS JOIN LATERAL (SELECT FROM {s}.dead_jobs WHERE root_id = t.root OFFSET 0) d OFFSET $2::integer LIMIT 1), root_id + 1)`

func planSampled(ctx context.Context, db *pgdb.DB, f DeadFilter, o RestoreOptions, sizes partSizes) (*PartialPlan, error) {
	sample, more, err := Sample(ctx, db, f, sizes.sample)
	if err != nil {
		return nil, err
	}
	ids, err := db.QueryIDs(ctx, smallTreesSQL, pgdb.Bigints(sample.IDs), int32(sizes.trees))
	if err != nil {
		return nil, fmt.Errorf("plan a restore: %w", err)
	}
	o.filter = &f // the sample is part of this request
	plan, planned, err := PlanMatching(ctx, db, byIDs(treeIDs(ids)), o)
	if err != nil {
		return nil, err
	}
	out := &PartialPlan{RestorePlan: *plan, Planned: planned}
	if more || len(ids) < len(sample.IDs) {
		out.Next, err = planCursor{}.encode()
	}
	return out, err
}

func planNextPart(ctx context.Context, db *pgdb.DB, f DeadFilter, o RestoreOptions, cursor string, size int) (*PartialPlan, error) {
	var c planCursor
	if raw, err := base64.RawURLEncoding.DecodeString(cursor); err != nil || json.Unmarshal(raw, &c) != nil || c.Root < 0 {
		return nil, ErrBadPlanCursor
	}
	last, err := endOfPart(ctx, db, &f, c.Root, size)
	if err != nil {
		return nil, fmt.Errorf("plan a restore: %w", err)
	}
	if c.Root > 0 || last < math.MaxInt64 {
		f.treeRange = &[2]int64{c.Root, last}
	}
	plan, planned, err := PlanMatching(ctx, db, f, o)
	if err != nil {
		return nil, err
	}
	c.Root, c.Sum.Planned = last, c.Sum.Planned+planned
	c.Sum.sideEffects = c.SideEffects
	c.Sum.merge(plan)
	c.Sum.AtLeast = f.treeRange != nil && (c.Sum.Groups > 0 || c.Sum.Keys > 1)
	if last < math.MaxInt64 {
		c.Sum.Next, err = c.encode()
	}
	return &c.Sum, err
}

// endOfPartSQL finds the tree of the dead letter that comes $2 after tree $1 in dead_jobs_tree. It takes no locks.
const endOfPartSQL = `SELECT coalesce((SELECT root_id FROM {s}.dead_jobs WHERE root_id > $1::bigint
	ORDER BY root_id OFFSET $2::integer - 1 LIMIT 1), $3::bigint)`

// endOfPart returns the last tree of the part that follows a tree, or math.MaxInt64 if it is the last part. A filter for
// some trees or for few groups has only one.
func endOfPart(ctx context.Context, db *pgdb.DB, f *DeadFilter, after int64, size int) (last int64, err error) {
	if f.narrow() || f.byParent() {
		return math.MaxInt64, nil
	}
	if after == 0 {
		var n int64
		if err := readDead(ctx, db, f, false, f.countInGroups, pgdb.ScanValue(&n)); err != nil || n <= int64(size) {
			return math.MaxInt64, err
		}
	}
	return pgdb.QueryOne(ctx, db, pgdb.TxOptions{}, pgx.RowTo[int64], endOfPartSQL, after, int32(size), int64(math.MaxInt64))
}

// encode returns the cursor, with few of the examples that can be long.
func (c planCursor) encode() (string, error) {
	p := &c.Sum
	c.SideEffects = p.sideEffects
	c.SideEffects.Outlook.Findings = gate.Merge(p.sideEffects.Outlook.Findings)
	for _, keys := range []*[]dlqtype.HeldKey{&p.HeldKeys, &p.CompletedKeys, &p.Superseded} {
		*keys = (*keys)[:min(len(*keys), planSample)]
	}
	p.Refused = p.Refused[:min(len(p.Refused), planExamples)]
	p.UnselectedIDs = p.UnselectedIDs[:min(len(p.UnselectedIDs), MaxFilterIDs/10)]
	raw, err := json.Marshal(c)
	return base64.RawURLEncoding.EncodeToString(raw), err
}

// SumOfNodes returns the plan of two nodes of a cluster, which share no group or dedup key. It has no differences.
func SumOfNodes(a, b *RestorePlan) RestorePlan {
	var sum RestorePlan
	sum.merge(a)
	sum.merge(b)
	sum.Groups = a.Groups + b.Groups
	return sum
}

// merge adds the plan of other trees. Groups and KeysShared become lower bounds.
func (p *RestorePlan) merge(more *RestorePlan) {
	p.Add(&more.Restored)
	p.sideEffects.add(more.sideEffects)
	p.Lifts = pauses.Merge(p.Lifts, more.Lifts)
	sample := MaxFilterIDs
	if len(p.UnselectedIDs) < p.Unselected {
		sample = len(p.UnselectedIDs)
	}
	p.UnselectedIDs, p.Unselected = sampleOf(slices.Concat(p.UnselectedIDs, more.UnselectedIDs), sample), p.Unselected+more.Unselected
	p.KeptIDs, p.Kept = slices.Concat(p.KeptIDs, more.KeptIDs), p.Kept+more.Kept
	p.RejectedIDs, p.Rejected = slices.Concat(p.RejectedIDs, more.RejectedIDs), p.Rejected+more.Rejected
	p.Sample, p.Finalizers = slices.Concat(p.Sample, more.Sample), slices.Concat(p.Finalizers, more.Finalizers)
	p.HeldKeys, p.KeysHeld = slices.Concat(p.HeldKeys, more.HeldKeys), p.KeysHeld+more.KeysHeld
	p.CompletedKeys, p.KeysCompleted = slices.Concat(p.CompletedKeys, more.CompletedKeys), p.KeysCompleted+more.KeysCompleted
	p.Superseded, p.KeysShared = slices.Concat(p.Superseded, more.Superseded), p.KeysShared+more.KeysShared
	p.HalfDone, p.InFlight = slices.Concat(p.HalfDone, more.HalfDone), p.InFlight+more.InFlight
	p.HeldTrees, p.TreesHeld = slices.Concat(p.HeldTrees, more.HeldTrees), p.TreesHeld+more.TreesHeld
	p.OrphanGroups, p.OrphanParents = slices.Concat(p.OrphanGroups, more.OrphanGroups), p.OrphanParents+more.OrphanParents
	p.FailureJobs = onfailure.Sum(p.FailureJobs, more.FailureJobs)
	p.WaitingRuns, p.RunsWaiting = slices.Concat(p.WaitingRuns, more.WaitingRuns), p.RunsWaiting+more.RunsWaiting
	p.Groups, p.KeysUnknown = max(p.Groups, more.Groups), p.KeysUnknown+more.KeysUnknown
	p.ValuesMissing += more.ValuesMissing
	p.StalledKeys = slices.Concat(p.StalledKeys, more.StalledKeys)
	p.TreesWithStalledKeys += more.TreesWithStalledKeys
	p.LaterRounds = slices.Concat(p.LaterRounds, more.LaterRounds)
	p.FinalizersWithLaterRounds += more.FinalizersWithLaterRounds
	if p.RefusedBy == nil {
		p.RefusedBy = map[RefusedBecause]int{}
	}
	for because, n := range more.RefusedBy {
		p.RefusedBy[because] += n
	}
	p.trim()
}

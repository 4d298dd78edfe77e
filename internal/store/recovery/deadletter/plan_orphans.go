package deadletter

import (
	"context"
	"fmt"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// OrphanRemedy says which options would let the orphans of an [OrphanGroup] run.
type OrphanRemedy struct {
	OrphanGroup
	Entry          tree.ID // the one that was examined
	Reopen, Detach bool
	ResultUsed     bool // later work has used the result that lacks them
	Undecided      bool // Entry is an [UndecidedLeaf]
}

// undecidedLeavesSQL uses dead_jobs_pkey and takes no locks.
const undecidedLeavesSQL = `SELECT u.id FROM unnest($1::bigint[]) AS u(id) WHERE (SELECT ` + UndecidedLeaf + ` FROM {s}.dead_jobs d WHERE d.id = u.id)`

// FindOrphanRemedies plans the retry of one entry of each group of orphans with Reopen, and with Detach. The reason for a refusal does
// not tell whether these work, because a retry without them stops at the first ancestor that has ended.
func FindOrphanRemedies(ctx context.Context, db *pgdb.DB, plan *RestorePlan) (remedies []OrphanRemedy, err error) {
	entries := map[tree.ID]tree.ID{} // by ancestor
	for _, r := range plan.Refused {
		if r.Because.orphaned() && entries[r.Ancestor] == 0 {
			entries[r.Ancestor] = r.ID
		}
	}
	for _, g := range plan.OrphanGroups {
		if id := entries[g.ParentID]; id != 0 {
			remedies = append(remedies, OrphanRemedy{OrphanGroup: g, Entry: id})
		}
	}
	if len(remedies) == 0 {
		return nil, nil
	}
	ids := pgdb.Column(remedies, func(r OrphanRemedy) tree.ID { return r.Entry })
	reopening, err := refusalsWith(ctx, db, ids, RestoreOptions{Reopen: true})
	if err != nil {
		return nil, err
	}
	detaching, err := refusalsWith(ctx, db, ids, RestoreOptions{Detach: true})
	if err != nil {
		return nil, err
	}
	undecided, err := db.QueryIDs(ctx, undecidedLeavesSQL, pgdb.Bigints(ids))
	if err != nil {
		return nil, fmt.Errorf("find the undecided orphans: %w", err)
	}
	for i, id := range ids {
		remedies[i].Reopen = !reopening[id].orphaned()
		remedies[i].ResultUsed = reopening[id] == RefusedResultUsed
		remedies[i].Undecided = slices.Contains(undecided, int64(id))
		remedies[i].Detach = detaching[id] != RefusedInputsGone
	}
	return remedies, nil
}

// refusalsWith returns why entries would be refused with an option, leaving aside what other options can lift.
func refusalsWith(ctx context.Context, db *pgdb.DB, ids []tree.ID, o RestoreOptions) (map[tree.ID]RefusedBecause, error) {
	o.Only = true
	o.Again = true
	o.AllowUndone = true
	plan, err := PlanRestore(ctx, db, ids, o)
	if err != nil {
		return nil, err
	}
	reasons := map[tree.ID]RefusedBecause{}
	for _, r := range plan.Refused {
		reasons[r.ID] = r.Because
	}
	return reasons, nil
}

// IsOrphaned reports whether the reason for a refusal is that an ancestor has ended.
func IsOrphaned(b RefusedBecause) bool { return b.orphaned() }

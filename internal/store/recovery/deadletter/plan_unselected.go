package deadletter

import (
	"cmp"
	"context"

	sq "github.com/Masterminds/squirrel"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// pickedForBuilder is pickedSQL with the placeholders of a builder. It uses each parameter once, in order.
func pickedForBuilder() string { return paramPattern().ReplaceAllString(pickedSQL, "?") }

// addUnselected counts the dead letters that would be restored without being selected. It takes no locks.
func (p *batchPlanner) addUnselected(ctx context.Context) error {
	selected := len(p.entries.info)
	for _, n := range p.alike {
		selected += n
	}
	if p.out.Jobs <= selected && len(p.out.Refused)+p.out.Skipped == 0 { // the entries account for all jobs
		return nil
	}
	q := sq.Select("d.id, d.kept, d.reason = 'rejected'", failedItself).PlaceholderFormat(sq.Dollar).
		Prefix("WITH RECURSIVE "+pickedForBuilder(), pickedIDsSQL().args(p.picked)...).
		From("subtree b CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs WHERE id = b.id OFFSET 0) d").
		Where("b.id NOT IN (SELECT unnest(?::bigint[]))", append(pgdb.Bigints(p.ids), pgdb.SortedKeys(p.rs.skip.jobs)...)).
		Where(p.unmatched())
	var id tree.ID
	var kept, rejected, failed bool
	plan := p.plan
	return queryBuilt(ctx, p.db, p.tx, q, pgdb.ScanEach([]any{&id, &kept, &rejected, &failed}, func() {
		plan.Unselected, plan.UnselectedIDs = plan.Unselected+1, append(plan.UnselectedIDs, id)
		p.effects.WholeTrees = !p.o.Only
		if failed {
			p.effects.OtherFailures++
		}
		if kept {
			plan.Kept, plan.KeptIDs = plan.Kept+1, append(plan.KeptIDs, id)
		}
		if rejected {
			plan.Rejected, plan.RejectedIDs = plan.Rejected+1, append(plan.RejectedIDs, id)
		}
		if len(plan.UnselectedIDs) > 4*MaxFilterIDs {
			plan.trim()
		}
	}))
}

// unmatched returns the condition that dead letter d does not match the request's filter, if it has one. The entries of a batch may
// stand for other matches.
func (p *planner) unmatched() sq.Sqlizer {
	if p.o.filter == nil {
		return sq.Expr("true")
	}
	f := *p.o.filter
	f.RootID = 0
	matches := f.withQueueAndTimes(sq.Select("1").Where(f.conditions()))
	if f.IDs != nil {
		matches = matches.Where("d.id = ANY (?::bigint[])", pgdb.Bigints(f.IDs))
	}
	return sq.ConcatExpr("NOT EXISTS (", matches, " OFFSET 0)")
}

// sampleOf returns the n ids with the lowest hashes, so that samples can be merged.
func sampleOf(ids []tree.ID, n int) []tree.ID {
	const golden = 0x9e3779b97f4a7c15
	return firstN(ids, n, func(a, b tree.ID) int { return cmp.Compare(uint64(a)*golden, uint64(b)*golden) })
}

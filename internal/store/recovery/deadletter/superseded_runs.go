package deadletter

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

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
	if len(roots) == 0 {
		return nil
	}
	rs, err := loadReadSet(ctx, c.db, c.tx, e, roots, c.o, noLock)
	if err != nil {
		return err
	}
	if err := decideEntries(ctx, c.db, c.tx, rs, e, roots, c.o); err != nil {
		return err
	}
	restored := pgdb.SetOf(rs.restoredTrees())
	c.onlySkipped = pgdb.SetOf(pgdb.Without(rs.changedTrees(), func(root int64) bool { return restored[root] }))
	for root := range c.onlySkipped {
		c.trees[root] = c.trees[root].WithoutPeriodSuccessor()
	}
	return nil
}

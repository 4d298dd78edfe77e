package store

import (
	"context"
	"time"
)

// Hear is Listen that asks after so long a silence.
func (s *Store) Hear(ctx context.Context, every time.Duration, on Hints) error {
	return s.hear(ctx, every, on)
}

// StatementName names a statement of the hot path by its text; "" is none of them.
func StatementName(s *Store, sql string) string {
	for name, q := range map[string]searchSQL{"claim": s.claimSQL, "careful": s.carefulSQL, "admit": s.admitSQL, "flow": s.flowSQL, "left": s.leftSQL, "unblocked": s.unblockedSQL} {
		switch sql {
		case q.whole:
			return name
		case q.within:
			return name + " within"
		}
	}
	return map[string]string{
		s.unparkSQL: "unpark", s.unparkedSQL: "unparked", s.markSQL: "mark", s.promoteSQL: "promote", s.nextDueSQL: "next due", s.lockSQL: "lock",
		s.lockDeadSQL: "lock dead", s.completeByID.alone: "complete", s.completeByID.keyed: "complete keyed", s.completeByID.trees: "complete in trees", s.deadLetterSQL: "dead letter",
		s.rescheduleSQL: "reschedule", s.insertOnceSQL: "insert at once", s.sql(resultsForSQL): "results", s.sql(holdingSQL): "holding",
		s.completeLocated.alone: "complete located", s.completeLocated.keyed: "complete located keyed", s.completeLocated.trees: "complete located in trees",
		s.sql(scoutKeyedSQL): "scout keyed", s.sql(promoteTheseSQL): "promote these", s.sql(scoutDueSQL): "scout due", s.sql(scoutSQL): "scout", s.sql(scoutPagesSQL): "scout pages",
		s.sql(rowlessSQL): "rowless", s.sql(claimsOfSQL): "claims of", s.sql(heldBySQL): "held by",
		s.sql(heldAmongSQL): "held among", s.sql(stillHeldSQL): "still held",
		s.sql(deadChildrenSQL): "dead children", s.sql(childrenThereSQL): "children there", s.sql(holdsSQL): "holds",
	}[sql]
}

// RowlessRest is how many rescues skip a search for workers without a row that was cancelled.
const RowlessRest = rowlessRest

// MinLocated is the number of completions from which a batch is settled by location.
const MinLocated = minLocated

// Locating returns a copy of the store that settles batches of any size by location.
func (s *Store) Locating() *Store {
	other := *s
	other.minLocated = 1
	return &other
}

// Resettled adds to the result of a partly failed settle, if there was one, that of the outcomes that were sent again.
func Resettled(first, again *Settled) *Settled {
	if first != nil {
		again.add(first)
	}
	return again
}

// FixedPlan is what fixes the plans of a transaction.
const FixedPlan = fixedPlan

// ForgetApart leaves in an answer what its caller sees.
func (r *Restored) ForgetApart() { r.apart, r.parts = nil, nil }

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
	return map[string]string{
		s.claimSQL: "claim", s.carefulSQL: "careful", s.unparkSQL: "unpark", s.admitSQL: "admit", s.flowSQL: "flow", s.leftSQL: "left", s.markSQL: "mark", s.promoteSQL: "promote", s.nextDueSQL: "next due", s.lockSQL: "lock",
		s.lockDeadSQL: "lock dead", s.completeSQL: "complete", s.completeKeyedSQL: "complete keyed", s.completeTreeSQL: "complete in trees", s.deadLetterSQL: "dead letter",
		s.rescheduleSQL: "reschedule", s.insertOnceSQL: "insert at once", s.sql(resultsForSQL): "results", s.sql(holdingSQL): "holding",
		s.claimWithinSQL: "claim within", s.lockAboveSQL: "lock above", s.sql(scoutSQL): "scout", s.sql(scoutPagesSQL): "scout pages",
		s.sql(deadChildrenSQL): "dead children", s.sql(childrenThereSQL): "children there", s.sql(holdsSQL): "holds",
	}[sql]
}

// FixedPlan is what fixes the plans of a transaction.
const FixedPlan = fixedPlan

// ForgetApart leaves in an answer what its caller sees.
func (r *Restored) ForgetApart() { r.apart, r.parts = nil, nil }

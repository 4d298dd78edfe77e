package store

import (
	"context"
	"sync"
	"time"
)

// Hear is Listen that asks after so long a silence.
func (s *Store) Hear(ctx context.Context, every time.Duration, on Hints) error {
	return s.hear(ctx, every, on)
}

// StatementName names a statement of the hot path by its text; "" is none of them.
func StatementName(s *Store, sql string) string {
	templates := map[string]string{
		"unpark": unparkSQL, "unparked": unparkedSQL, "mark": markSQL, "promote": promoteSQL, "next due": nextDueSQL,
		"lock": lockSQL, "lock dead": lockDeadSQL, "dead letter": deadLetterSQL, "reschedule": rescheduleSQL,
		"insert at once": insertOnceSQL, "results": resultsForSQL, "holding": holdingSQL,
		"scout keyed": scoutKeyedSQL, "promote these": promoteTheseSQL, "scout due": scoutDueSQL, "scout": scoutSQL,
		"scout pages": scoutPagesSQL, "rowless": rowlessSQL, "claims of": claimsOfSQL, "held by": heldBySQL,
		"held among": heldAmongSQL, "still held": stillHeldSQL,
		"dead children": deadChildrenSQL, "children there": childrenThereSQL, "holds": holdsSQL,
	}
	for name, q := range map[string]searchSQL{
		"claim": claimSearchSQL, "careful": carefulSearchSQL, "admit": admitSearchSQL, "flow": flowSearchSQL,
		"left": leftSearchSQL, "unblocked": unblockedSearchSQL,
	} {
		templates[name], templates[name+" within"] = q.whole, q.within
	}
	for name, q := range map[string]completeSQL{"complete": completionsByIDSQL, "complete located": completionsLocatedSQL} {
		templates[name], templates[name+" keyed"], templates[name+" in trees"] = q.alone, q.keyed, q.trees
	}
	for name, text := range templates {
		if s.sql(text) == sql {
			return name
		}
	}
	return ""
}

// RowlessRest is how many rescues skip a search for workers without a row that was cancelled.
const RowlessRest = rowlessRest

// MinLocated is the number of completions from which a batch is settled by location.
const MinLocated = minLocated

// Locating returns a copy of the store that settles batches of any size by location.
func (s *Store) Locating() *Store {
	other := *s
	other.states = new(sync.Map)
	stateOf[settleOverrides](&other).minLocated = 1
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
var FixedPlan = txOptions{}.settings() //nolint:gochecknoglobals // it never changes

// ForgetApart leaves in an answer what its caller sees.
func (r *Restored) ForgetApart() { r.apart, r.parts = nil, nil }

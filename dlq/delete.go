package dlq

import (
	"context"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// Deleted is the result of a delete. Its Err method turns refusals into a [*RefusedError]. Fields:
//
//   - Entries (int): the dead letters removed.
//   - Resumed (int): the finalizers that have nothing left to wait for.
//   - Refused ([]Refusal): the entries that were not deleted, in request order.
//   - Woken ([]string): the queues in which a job became ready or scheduled, in ascending order.
//   - Cancelled (int): the ancestors and dependents that were cancelled, because they require one of the dead letters ([tree.OnMissing]).
type Deleted = deadletter.Deleted

// Delete permanently removes up to [MaxEntries] dead letters, with their errors and their children's results.
// Finalizers with nothing left to wait for proceed, and their workers are woken. Those that require a deleted job are
// cancelled. Dead children of a deleted job become
// orphans. Jobs that are not dead letters or have live children are listed in the result's Refused field.
//
// An entry is skipped if the database rejects it, or if another transaction keeps it or its parent locked for two
// seconds or the session's lock_timeout ([*store.LockedError]). The others are still deleted, and
// the error names the first skipped entry. After any error, the result reports what was deleted.
func (l *Letters) Delete(ctx context.Context, by By, ids ...tree.ID) (*Deleted, error) {
	out, err := deadletter.DeleteDead(ctx, l.db, ids, by)
	deadletter.Wake(ctx, l.db, out.Woken)
	return out, err
}

// DeletePlanEntries is the maximum number of matches that a [dlqtype.DeletePlan] examines: 100,000.
const DeletePlanEntries = deadletter.DeletePlanEntries

// PlanDelete reports the effects of deleting the dead letters that match f. It writes nothing.
func (l *Letters) PlanDelete(ctx context.Context, f Filter) (dlqtype.DeletePlan, error) {
	return deadletter.PlanDelete(ctx, l.db, f)
}

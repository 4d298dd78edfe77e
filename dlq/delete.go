package dlq

import (
	"context"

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
	l.wake(ctx, out.Woken)
	return out, err
}

// DeletePlan describes what deleting all matches of a filter would do now. Fields:
//
//   - Matched (int64): the dead letters that match.
//   - LiveChildren (int64): matches that would be refused because they have live children.
//   - Finalizers (int64): live finalizers stalled by matches. They proceed once nothing else blocks them.
//   - Cancelled (int64): live jobs that would be cancelled, because they require a match or one another.
//   - Kept (int64): matches that would be deleted although they are exempt from retention.
//   - Orphans (int64): remaining dead letters whose parents would be deleted.
//   - AtLeast (bool): only [DeletePlanEntries] matches were examined, so the counts may be higher, and Orphans also lower.
//   - FailureJobs (*tree.FailurePreview): the failure jobs of the trees that would be cancelled, or nil.
//   - Undos (int64): undo jobs that could no longer complete, because they or jobs below them would be deleted.
type DeletePlan = deadletter.DeletePlan

// DeletePlanEntries is the maximum number of matches that a [DeletePlan] examines: 100,000.
const DeletePlanEntries = deadletter.DeletePlanEntries

// PlanDelete reports the effects of deleting the dead letters that match f. It writes nothing.
func (l *Letters) PlanDelete(ctx context.Context, f Filter) (DeletePlan, error) {
	return deadletter.PlanDelete(ctx, l.db, f)
}

package dlq

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/deadletter"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Deleted is the result of a delete. Fields:
//
//   - Entries (int): the dead letters removed.
//   - Resumed (int): the finalizers that have nothing left to wait for.
//   - Refused ([]Refusal): the entries that were not deleted, in request order.
//   - Woken ([]string): the queues in which a job became ready or scheduled, in ascending order.
type Deleted = store.Deleted

// Delete permanently removes dead letters; see [store.Store.DeleteDead]. Finalizers with nothing left to wait
// for proceed, and their workers are woken.
func (l *Letters) Delete(ctx context.Context, by By, ids ...tree.ID) (*Deleted, error) {
	out, err := deadletter.DeleteDead(ctx, pgdb.Of(l.store), ids, by)
	l.wake(ctx, out.Woken)
	return out, err
}

// DeletePlan describes what deleting all matches of a filter would do now. Fields:
//
//   - Matched (int64): the dead letters that match.
//   - LiveChildren (int64): matches that would be refused because they have live children.
//   - Finalizers (int64): live finalizers stalled by matches. They proceed once nothing else blocks them.
//   - Kept (int64): matches that would be deleted although they are exempt from retention.
//   - Orphans (int64): remaining dead letters whose parents would be deleted.
//   - AtLeast (bool): only [DeletePlanEntries] matches were examined, so the counts may be higher, and Orphans also lower.
type DeletePlan = store.DeletePlan

// DeletePlanEntries is the maximum number of matches that a [DeletePlan] examines.
const DeletePlanEntries = store.DeletePlanEntries

// PlanDelete reports the effects of deleting the dead letters that match f. It writes nothing.
func (l *Letters) PlanDelete(ctx context.Context, f Filter) (DeletePlan, error) {
	return deadletter.PlanDelete(ctx, pgdb.Of(l.store), f)
}

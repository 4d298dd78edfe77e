package dlq

import (
	"context"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/twin"
	"github.com/coppicehq/coppice/tree"
)

// Deleted is the result of a delete.
type Deleted struct {
	Entries int       `json:"entries"` // the dead letters removed
	Resumed int       `json:"resumed"` // the finalizers that have nothing left to wait for
	Refused []Refusal `json:"refused"` // the entries that were not deleted, in request order
	Woken   []string  `json:"-"`       // the queues in which a job became ready or scheduled, in ascending order

	// Cancelled counts the ancestors and dependents that were cancelled, because they require one of the dead letters ([tree.OnMissing]).
	Cancelled int `json:"cancelled"`
}

// Err returns a [*RefusedError] if any entry was refused, and otherwise nil. d may be nil.
func (d *Deleted) Err() error {
	if d == nil || len(d.Refused) == 0 {
		return nil
	}
	return &RefusedError{d.Refused}
}

// Delete permanently removes up to [MaxEntries] dead letters, with their errors and their children's results.
// Finalizers with nothing left to wait for proceed, and their workers are woken. Those that require a deleted job are
// cancelled. Dead children of a deleted job become
// orphans. Jobs that are not dead letters or have live children are listed in the result's Refused field.
//
// An entry is skipped if the database rejects it, or if another transaction keeps it or its parent locked for two
// seconds or the session's lock_timeout ([*storetype.LockedError]). The others are still deleted, and
// the error names the first skipped entry. After any error, the result reports what was deleted.
func (l *Letters) Delete(ctx context.Context, by By, ids ...tree.ID) (*Deleted, error) {
	out, err := deadletter.DeleteDead(ctx, l.db, ids, by)
	deadletter.Wake(ctx, l.db, out.Woken)
	return twin.Of[*Deleted](out), err
}

// PlanDelete reports the effects of deleting the dead letters that match f. It writes nothing.
func (l *Letters) PlanDelete(ctx context.Context, f Filter) (dlqtype.DeletePlan, error) {
	plan, err := deadletter.PlanDelete(ctx, l.db, f.internal())
	return plan.DeletePlan, err
}

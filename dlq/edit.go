package dlq

import (
	"context"
	"errors"
	"fmt"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Edit describes changes to a dead letter. Nil fields are left unchanged.
type Edit = store.DeadEdit

// Deleted is the result of a delete.
type Deleted = store.Deleted

// Edit changes a dead letter and records the old and new values in the audit log. Invalid edits are rejected
// before anything is written. Live jobs cannot be edited: if id is not a dead letter, the error wraps
// [ErrNotFound].
func (l *Letters) Edit(ctx context.Context, by By, id tree.ID, edit Edit) error {
	return notFound(id, l.store.EditDead(ctx, id, edit, by))
}

// EditAndRetry edits and retries a dead letter in one transaction. If either part is refused, nothing is
// written. A refused retry is reported in the result's Refused field.
func (l *Letters) EditAndRetry(ctx context.Context, by By, id tree.ID, edit Edit, o Options) (*Retried, error) {
	out, err := l.store.EditAndRestore(ctx, id, edit, o, by)
	l.wake(ctx, out.Woken)
	return out, notFound(id, err)
}

func notFound(id tree.ID, err error) error {
	if errors.Is(err, store.ErrNotDead) {
		return fmt.Errorf("job %d: %w", id, ErrNotFound)
	}
	return err
}

// Keep exempts dead letters from retention until [Letters.Unkeep] is called. It returns the number changed,
// even with an error; see [store.Store.KeepDead].
func (l *Letters) Keep(ctx context.Context, by By, ids ...tree.ID) (int, error) {
	return l.store.KeepDead(ctx, ids, true, by)
}

// Unkeep makes dead letters subject to retention again. It returns the number changed.
func (l *Letters) Unkeep(ctx context.Context, by By, ids ...tree.ID) (int, error) {
	return l.store.KeepDead(ctx, ids, false, by)
}

// Delete permanently removes dead letters; see [store.Store.DeleteDead]. Finalizers with nothing left to wait
// for proceed, and their workers are woken.
func (l *Letters) Delete(ctx context.Context, by By, ids ...tree.ID) (*Deleted, error) {
	out, err := l.store.DeleteDead(ctx, ids, by)
	l.wake(ctx, out.Woken)
	return out, err
}

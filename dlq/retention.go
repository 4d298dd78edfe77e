package dlq

import (
	"context"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// SetRetention sets how long a queue keeps its dead letters, starting with the next reaper pass. It returns
// false if nothing changed. keep must be between one second and ten years.
// Errors: [*dlqtype.FloorError] if keep is less than the queue's floor.
//
// Called at every start of a program, it would undo an operator's change. Use Config.Retention of package engine/service for that.
//
// A pass purges at most 1,000 dead letters of a queue, so that its locks are brief and every queue
// gets its turn.
func (l *Letters) SetRetention(ctx context.Context, by By, queue string, keep time.Duration) (bool, error) {
	return deadletter.SetDeadRetention(ctx, l.db, queue, &keep, by)
}

// KeepForEver restores the default: the queue keeps its dead letters until they are retried or deleted. It
// returns false if nothing changed.
func (l *Letters) KeepForEver(ctx context.Context, by By, queue string) (bool, error) {
	return deadletter.SetDeadRetention(ctx, l.db, queue, nil, by)
}

// SetFloor sets the queue's minimum retention, which also overrides a shorter existing retention. Zero removes
// the floor. It returns false if nothing changed.
func (l *Letters) SetFloor(ctx context.Context, by By, queue string, floor time.Duration) (bool, error) {
	return deadletter.SetDeadFloor(ctx, l.db, queue, pgdb.OrNull(floor), by)
}

// Keep exempts dead letters from retention until [Letters.Unkeep] is called, also if they are retried and die again. It ignores ids
// that are not dead letters, and returns the number changed, even with an error. Rows that another transaction keeps locked for two
// seconds are skipped and reported with [*storetype.LockedError]; the others are still changed.
func (l *Letters) Keep(ctx context.Context, by By, ids ...tree.ID) (int, error) {
	return deadletter.KeepDead(ctx, l.db, ids, true, by)
}

// Unkeep makes dead letters subject to retention again. It returns the number changed.
func (l *Letters) Unkeep(ctx context.Context, by By, ids ...tree.ID) (int, error) {
	return deadletter.KeepDead(ctx, l.db, ids, false, by)
}

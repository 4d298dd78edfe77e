package dlq

import (
	"context"
	"time"
)

// SetRetention sets how long a queue keeps its dead letters, starting with the next reaper pass. It returns
// false if nothing changed. keep must be between [store.MinDeadRetention] (one second) and
// [store.MaxDeadRetention]. Errors: [*store.FloorError] if keep is less than the queue's floor.
func (l *Letters) SetRetention(ctx context.Context, by By, queue string, keep time.Duration) (bool, error) {
	return l.store.SetDeadRetention(ctx, queue, &keep, by)
}

// KeepForEver restores the default: the queue keeps its dead letters until they are retried or deleted. It
// returns false if nothing changed.
func (l *Letters) KeepForEver(ctx context.Context, by By, queue string) (bool, error) {
	return l.store.SetDeadRetention(ctx, queue, nil, by)
}

// SetFloor sets the queue's minimum retention, which also overrides a shorter existing retention. Zero removes
// the floor. It returns false if nothing changed.
func (l *Letters) SetFloor(ctx context.Context, by By, queue string, floor time.Duration) (bool, error) {
	if floor == 0 {
		return l.store.SetDeadFloor(ctx, queue, nil, by)
	}
	return l.store.SetDeadFloor(ctx, queue, &floor, by)
}

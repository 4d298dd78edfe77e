package dlq

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// ErrNotFound is wrapped by the error returned for a job that is not in the dead-letter queue.
var ErrNotFound = errors.New("not in the dead-letter queue")

// MaxErrors is the maximum number of failed attempts that [Letters.Get] returns. Older ones are omitted.
const MaxErrors = store.MaxPage

// Letter is a complete dead letter.
type Letter struct {
	// JobRow holds the stored job. Args is preserved byte for byte.
	store.JobRow
	// DeadFor is the time since the job died, by the database clock.
	DeadFor time.Duration
	// Errors lists up to MaxErrors failed attempts, newest first, including those from before earlier restores.
	Errors []store.AttemptError
}

// Get returns one dead letter. If id is not in the dead-letter queue, the error wraps [ErrNotFound] and
// includes the job's current state.
func (l *Letters) Get(ctx context.Context, id tree.ID) (*Letter, error) {
	job, failed, err := l.store.JobAndErrors(ctx, id, MaxErrors)
	switch {
	case errors.Is(err, store.ErrNotFound):
		return nil, fmt.Errorf("job %d: %w, and neither live nor in the history", id, ErrNotFound)
	case err != nil:
		return nil, err
	case job.Place != store.PlaceDead || job.FailedAt == nil:
		return nil, fmt.Errorf("job %d: %w: it is %s", id, ErrNotFound, job.State)
	}
	// The database took both ages from one now().
	died := job.FailedAt.Sub(job.CreatedAt)
	return &Letter{JobRow: *job, DeadFor: max(job.Age-died, 0), Errors: failed}, nil
}

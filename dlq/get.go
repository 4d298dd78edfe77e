package dlq

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// ErrNotFound is wrapped by the error returned for a job that is not in the dead-letter queue.
var ErrNotFound = deadletter.ErrNotDead

// Letter is a complete dead letter.
type Letter struct {
	// JobRow holds the stored job. Args is preserved byte for byte.
	storetype.JobRow
	// DeadFor is the time since the job died, by the database clock.
	DeadFor time.Duration
	// Orphan reports whether an ancestor has completed, was cancelled or no longer exists. A retry must then reopen that
	// ancestor or detach the job.
	Orphan bool
	// PurgeAt is when its queue's retention ends for it, or nil if it is kept or the queue has no retention. A parent is
	// not purged before its children.
	PurgeAt *time.Time
	// Errors lists the latest 1,000 failed attempts, newest first, including those from before earlier restores.
	Errors []storetype.AttemptError
}

// Get returns one dead letter. If id is not in the dead-letter queue, the error wraps [ErrNotFound] and
// includes the job's current state.
func (l *Letters) Get(ctx context.Context, id tree.ID) (*Letter, error) {
	job, attempts, err := jobsql.ReadJobAndErrors(ctx, l.db, id, jobsql.MaxPage)
	switch {
	case errors.Is(err, jobsql.ErrNotFound):
		return nil, fmt.Errorf("job %d: %w, and neither live nor in the history", id, ErrNotFound)
	case err != nil:
		return nil, err
	case job.Place != storetype.PlaceDead || job.FailedAt == nil:
		return nil, fmt.Errorf("job %d: %w: it is %s", id, ErrNotFound, job.State)
	}
	standings, err := deadletter.ReadStandings(ctx, l.db, id)
	if err != nil {
		return nil, err
	}
	standing := standings[id]
	// Both the job's age and its timestamps come from the database clock.
	ageAtDeath := job.FailedAt.Sub(job.CreatedAt)
	return &Letter{
		JobRow: *job, DeadFor: max(job.Age-ageAtDeath, 0), Orphan: standing.Orphan, PurgeAt: standing.PurgeAt, Errors: attempts,
	}, nil
}

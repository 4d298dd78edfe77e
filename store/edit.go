package store

import (
	"context"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/twin"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// JobEditSpec describes an edit of live jobs. Either Edits or Filter must be set. An edit must have no StepDone and no Move.
type JobEditSpec struct {
	Edits           map[tree.ID]dlq.Edit // an edit for each job
	Filter          storetype.JobFilter  // selects the jobs to which Edit applies. Those that are running are counted and left as they are.
	Edit            dlq.Edit             // the edit for all matches of Filter
	SkipUnavailable bool                 // a job in Edits that is running or has ended is left out, as with a filter, and is not an error
	DryRun          bool                 // writes nothing
	MaxMatched      *int64               // if not nil and more jobs match, nothing is changed and the error wraps [dlq.ErrTooManyMatches]
}

// Check validates the spec without using the database.
func (s *JobEditSpec) Check() error { return twin.Of[*deadletter.LiveEditSpec](s).Check() }

// JobsEdited is the result of [Store.EditJobs].
type JobsEdited struct {
	Matched   int                // the jobs selected
	Running   int                // those that were left out because a worker has claimed them
	Changed   int                // those in which the edit changes a value. Hidden or encrypted args always count as changed.
	Written   int                // the changed jobs that were written; zero in a dry run
	DedupKeys int                // the jobs that get other args and keep a dedup key
	Diffs     []dlqtype.EditDiff // the changes to the first 100
}

// ErrJobRunning is wrapped by the error for an edit that names a job which is running, or which a worker has prefetched.
var ErrJobRunning = deadletter.ErrRunning

// ErrEditRefused is wrapped by the error for an edit of args that no handler reads, or one that leaves a live job no attempt.
var ErrEditRefused = deadletter.ErrEditRefused

// EditJobs changes the args, tags, priority or attempt limit of live jobs that are not running, and records the old and new values in
// the audit log. The jobs keep their due times, holds, keys, checkpoints and children. It first tries the edit on all of them, and
// then writes them in transactions of up to 1,000. After an error, the result reports what was written.
//
// Errors: [ErrAllJobs], [ErrBadFilter], [ErrEditRefused], [ErrJobRunning], [*NotLiveError], dlq.ErrBadPatch, dlq.ErrEncrypted.
func (s *Store) EditJobs(ctx context.Context, spec JobEditSpec, by By) (JobsEdited, error) {
	edited, err := deadletter.EditLive(ctx, s.db, twin.Of[deadletter.LiveEditSpec](spec), by)
	return JobsEdited(edited), err
}

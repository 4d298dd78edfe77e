package store

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/tree"
)

// ErrBadFilter is wrapped by the error returned for an invalid [DeadFilter]. The error's text gives the reason.
var ErrBadFilter = jobsql.ErrBadFilter

// By names who changes jobs or queues, and why. It is written to the audit.
type By = jobsql.By

// Limits of By, in bytes.
const (
	MaxActorBytes  = jobsql.MaxActorBytes
	MaxReasonBytes = jobsql.MaxReasonBytes
)

// ErrNotFound is wrapped by the error returned for a job or tree that is in no table: either the id was never assigned,
// or the job has ended and its history is no longer kept.
var ErrNotFound = jobsql.ErrNotFound

// Page sizes of every list that the store reads.
const (
	DefaultPage = jobsql.DefaultPage // rows, if the limit is zero or negative
	MaxPage     = jobsql.MaxPage     // rows; larger limits are reduced to this
)

// Place is the table that has a job's row.
type Place = jobsql.Place

// The places of a job. It moves from one to another in one transaction and is never in two.
const (
	PlaceLive    = jobsql.PlaceLive    // jobs
	PlaceDead    = jobsql.PlaceDead    // dead_jobs
	PlaceHistory = jobsql.PlaceHistory // history
)

// Counters are a parent's counts of its children.
type Counters = jobsql.Counters

// Hidden replaces every value that a [Store.Redacted] store withholds. In JSON values it appears as a JSON string.
const Hidden = jobsql.Hidden

// AttemptError is one failed attempt of a job.
type AttemptError = jobsql.AttemptError

// Errors lists a job's failed attempts, newest first, including those from before a restore. limit is 1 to MaxPage, or
// zero for DefaultPage. The list is empty for an unknown job or one without failures.
func (s *Store) Errors(ctx context.Context, id tree.ID, limit int) (out []AttemptError, err error) {
	return jobsql.ReadErrors(ctx, s.db, id, limit)
}

// Locker is the open transaction that keeps a job locked. The zero value means that there are several candidates or
// that this role cannot see the transaction.
type Locker = jobsql.Locker

// LockedError reports that an operation skipped work because another transaction keeps a job locked. It satisfies
// [IsLockedOut]. The operation may be repeated after that transaction ends.
type LockedError = jobsql.LockedError

// JobRow is everything stored about one job. Unset strings are empty. Durations and numbers use zero for "none" or "the
// worker's default". Optional times are pointers. Ages are never negative, and no duration exceeds about 292 years.
type JobRow = jobsql.JobRow

// Job reads one job, whether live, dead or in the history. The error wraps [ErrNotFound] if it is in no table.
func (s *Store) Job(ctx context.Context, id tree.ID) (*JobRow, error) {
	return jobsql.ReadJob(ctx, s.db, id)
}

// JobAndErrors runs [Store.Job] and [Store.Errors] in one snapshot, so that their results are consistent.
func (s *Store) JobAndErrors(ctx context.Context, id tree.ID, limit int) (job *JobRow, failed []AttemptError, err error) {
	return jobsql.ReadJobAndErrors(ctx, s.db, id, limit)
}

package store

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/attempt"
	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/tree"
)

// JobRow is everything stored about one job: its definition, state, attempts, children and outcome. For the fields, see
// [github.com/coppicehq/coppice/dlq.JobRow].
type JobRow = jobsql.JobRow

// Place names the table that has a job's row, as a string.
type Place = jobsql.Place

// The tables of a job. It moves from one to another in one transaction and is never in two.
const (
	PlaceLive    = jobsql.PlaceLive    // jobs
	PlaceDead    = jobsql.PlaceDead    // dead_jobs
	PlaceHistory = jobsql.PlaceHistory // history
)

// Counters counts a job's direct children. Fields, all of type int:
//
//   - Pending: not yet settled.
//   - Completed, Cancelled: ended in that state.
//   - Dead: in the dead-letter queue.
//   - Removed: deleted from the dead-letter queue.
type Counters = jobsql.Counters

// AttemptError is one failed attempt of a job. For the fields, see [github.com/coppicehq/coppice/dlq.AttemptError].
type AttemptError = jobsql.AttemptError

// Job reads one job, whether live, dead or in the history. The error wraps [ErrNotFound] if it is in no table.
func (s *Store) Job(ctx context.Context, id tree.ID) (*JobRow, error) {
	return jobsql.ReadJob(ctx, s.db, id)
}

// Errors lists a job's failed attempts, newest first, including those from before a restore. limit is 1 to [MaxPage],
// or zero for [DefaultPage]. The list is empty for an unknown job or one without failures.
func (s *Store) Errors(ctx context.Context, id tree.ID, limit int) (out []AttemptError, err error) {
	return jobsql.ReadErrors(ctx, s.db, id, limit)
}

// JobAndErrors runs [Store.Job] and [Store.Errors] in one snapshot, so that their results are consistent.
func (s *Store) JobAndErrors(ctx context.Context, id tree.ID, limit int) (job *JobRow, failed []AttemptError, err error) {
	return jobsql.ReadJobAndErrors(ctx, s.db, id, limit)
}

// ResultRow is the result of one completed child. Fields:
//
//   - ChildID (tree.ID): the child.
//   - Kind, Key (string): its kind, and its child key if any.
//   - Value ([]byte): the result, as JSON.
type ResultRow = attempt.ResultRow

// Results lists up to limit results of a parent's children with ids above after, in id order. round selects the
// children of one round, or of all rounds if it is 0.
func (s *Store) Results(ctx context.Context, parent tree.ID, round int, after tree.ID, limit int) ([]ResultRow, error) {
	return attempt.Results(ctx, s.db, parent, round, after, limit)
}

// DeadChild is a child in the dead-letter queue. For the fields, see [github.com/coppicehq/coppice/engine.DeadChild].
type DeadChild = attempt.DeadChild

// DeadChildren lists up to limit dead children of a parent with ids above after, in id order.
func (s *Store) DeadChildren(ctx context.Context, root, parent, after tree.ID, limit int) ([]DeadChild, error) {
	return attempt.DeadChildren(ctx, s.db, root, parent, after, limit)
}

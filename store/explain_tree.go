package store

import (
	"context"
	"errors"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/inspect/waits"
	"github.com/coppicehq/coppice/tree"
)

// TreeExplanation says what a tree waits for.
type TreeExplanation struct {
	RootID tree.ID
	// Jobs explains the root and, recursively, the jobs that it is waiting for. If there is no record of the root, it
	// starts with the requested job.
	Jobs []*Explanation
	// Crowds groups the tree's live jobs that are not running by decisive reason, largest first, followed by the dead
	// letters that stall parents.
	Crowds []Crowd
	// Looked is the number of live jobs examined for Crowds, including running ones.
	Looked int
	// Running is the number of examined jobs that are running.
	Running int
	// More is set if some live jobs were not examined.
	More bool
}

// ExplainTree explains the root of a job's tree and then, breadth-first, the jobs that it is waiting for, down to those
// that are running or blocked by something else. It explains up to limit jobs, and the first ten children of each
// parent. It also groups the tree's live jobs by what blocks them: all of them if there are at most 5,000, and
// otherwise the first and last 2,500, ordered by parent and id. It reads the tree's stalled jobs and their
// ancestors once; every other query reads a bounded number of rows through an index. The error wraps
// [ErrNotFound] if there is no record of the tree.
func (s *Store) ExplainTree(ctx context.Context, id tree.ID, limit int) (*TreeExplanation, error) {
	job, err := jobsql.ReadJob(ctx, s.db, id)
	if err != nil {
		return nil, err
	}
	out := &TreeExplanation{RootID: job.RootID}
	x := explainer{db: s.db, ctx: ctx}
	if x.stalls, err = readStalls(ctx, s.db, job.RootID, job.RootID); err != nil {
		return nil, fmt.Errorf("explain tree %d: %w", job.RootID, err)
	}
	if out.Jobs, err = s.explainFromRoot(ctx, job, limit, x.stalls); err != nil {
		return nil, err
	}
	if waits.InRun(job.Meta) {
		var steps []tree.StepNeeds
		steps, x.err = waits.Reader{DB: s.db}.Runs(ctx, []tree.ID{job.RootID}, waits.Notable)
		addNeeds(out.Jobs, steps)
	}
	x.summarize(out)
	if x.err != nil {
		return nil, fmt.Errorf("explain tree %d: %w", job.RootID, x.err)
	}
	if len(out.Jobs) == 0 && len(out.Crowds) == 0 && out.Looked == 0 {
		return nil, fmt.Errorf("explain tree %d: %w", job.RootID, ErrNotFound)
	}
	return out, nil
}

// explainFromRoot explains the root of a job's tree and then, breadth-first, the jobs that it waits for.
func (s *Store) explainFromRoot(ctx context.Context, job *JobRow, limit int, known stalls) (out []*Explanation, err error) {
	var id tree.ID
	todo, seen := []tree.ID{job.RootID}, map[tree.ID]bool{job.RootID: true}
	for len(todo) > 0 && len(out) < limit {
		id, todo = todo[0], todo[1:]
		e, err := s.explain(ctx, id, known)
		if errors.Is(err, ErrNotFound) && (len(out) > 0 || id != job.ID) {
			if id == job.RootID { // deleted or not in the history, so the rest of the tree is dead or has ended
				todo = append(todo, job.ID)
			}
			continue // it has ended since, and its history is not kept
		}
		if err != nil {
			return nil, err
		}
		out = append(out, e)
		for _, o := range e.Reasons {
			for _, j := range o.Jobs {
				if !seen[j.ID] && !o.Indirect { // an indirect one is reached through its parent
					seen[j.ID], todo = true, append(todo, j.ID)
				}
			}
		}
	}
	return out, nil
}

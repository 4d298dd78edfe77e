package localrun

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// CompletedEarlier reports whether a step had completed before this invocation.
func (r *Run) CompletedEarlier(s *workconfig.Step) bool { return r.record.Steps[s.Name].Done != 0 }

// Reused returns how many jobs this invocation has copied from earlier trees.
func (r *Run) Reused() (jobs int) {
	for _, n := range r.copies.Range {
		jobs += n.(int)
	}
	return jobs
}

// CompletedRows returns how many rows had completed when this process last ran the job of a step.
func (r *Run) CompletedRows(step tree.ID) int {
	stored, _ := r.completedRows.Load(step)
	n, _ := stored.(int)
	return n
}

// Results visits the results of the last steps of a completed run, in the order of the file. A step with rows and no finalizer has
// one for each row.
func (r *Run) Results(ctx context.Context, visit func(json.RawMessage) error) error {
	last := slices.DeleteFunc(slices.Clone(r.Steps), func(s *workconfig.Step) bool { return !r.IsLast(s) })
	waiting := map[string]store.ChildResult{} // the file may have been reordered since the tree was inserted
	for job, err := range r.store.ChildResults(ctx, r.ID) {
		if err != nil {
			return err
		}
		if s := r.Step(job.Key); s != nil && r.IsLast(s) {
			waiting[job.Key] = job
		}
		for ; len(last) > 0 && waiting[last[0].Name].ID != 0; last = last[1:] {
			if err := r.stepResults(ctx, last[0], waiting[last[0].Name], visit); err != nil {
				return err
			}
			delete(waiting, last[0].Name)
		}
		if len(last) == 0 {
			return nil
		}
	}
	return fmt.Errorf("the result of %s is no longer in the history", last[0].Name)
}

func (r *Run) stepResults(ctx context.Context, s *workconfig.Step, job store.ChildResult, visit func(json.RawMessage) error) error {
	if s.Each == nil || s.HasFinalizer || job.State != tree.Completed {
		return visit(job.Result)
	}
	stored, err := browse.OpenResults(ctx, r.db, job.ID)
	if err != nil {
		return err
	}
	var rows []json.RawMessage // the step's result lists them, even if their jobs have expired
	switch {
	case !stored.Empty() && (stored.Missing() == 0 || len(job.Result) == 0):
		stored.Decrypt = true
		return visitRows(ctx, stored, visit)
	case json.Unmarshal(job.Result, &rows) != nil:
		return visit(job.Result)
	}
	for _, row := range rows {
		if err := visit(row); err != nil {
			return err
		}
	}
	return nil
}

func visitRows(ctx context.Context, rows *browse.Results, visit func(json.RawMessage) error) error {
	for row, err := range rows.All(ctx) {
		if err == nil {
			err = visit(row.Result)
		}
		if err != nil {
			return err
		}
	}
	return rows.Incomplete()
}

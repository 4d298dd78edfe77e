package localrun

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/external/workconfig"
	"github.com/coppicehq/coppice/internal/importer/tabular"
	"github.com/coppicehq/coppice/internal/store/payload"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// reusesKey is the metadata of a job that does not run, but returns the result of the job with this ID.
const reusesKey = "run.reuses"

// Reuses reports whether a job only returns the result of an earlier one.
func Reuses(job *engine.JobInfo) bool { return job.Meta()[reusesKey] != "" }

// CompletedEarlier reports whether a step had completed before this invocation.
func (r *Run) CompletedEarlier(s *workconfig.Step) bool { return r.record.Steps[s.Name].Done != 0 }

// with adds what a step's job has done.
func (s stepRecord) with(job store.ChildRow) stepRecord {
	if job.State == tree.Completed {
		s.Done = job.ID
	}
	if job.Round > 0 && !job.Blocked && job.Kind != tree.SignalKind && !slices.Contains(s.Parents, job.ID) {
		s.Parents = append(slices.Clone(s.Parents), job.ID)
	}
	return s
}

// compare leaves in the record the work that is still valid, and reports whether the earlier tree fits the pipeline.
func (r *Run) compare(ctx context.Context, earlier tree.ID) (fits bool, err error) {
	jobs, err := r.jobsOf(ctx, earlier)
	if err != nil {
		return false, err
	}
	shape := map[string]any{}
	for _, s := range r.Steps {
		shape[s.Kind.Name] = []any{s.Job, s.Each != nil}
	}
	for _, kind := range r.Kinds {
		shape[kind.Name] = nil
	}
	fits = len(jobs) > 0 && r.record.Shape == digest(shape)
	steps := map[string]stepRecord{}
	for _, s := range r.Ordered() {
		step := r.record.Steps[s.Name].with(jobs[s.Name])
		now := stepRecord{Digest: digest(s.Definition, r.inputsOf(s), s.Each != nil)}
		switch {
		case slices.Contains(r.From, s.Name):
			fits = false
		case step.Done != 0 && step.Digest != now.Digest:
			r.Note("%s has changed, so it and the steps after it run again", s.Name)
			fits = false
		case slices.ContainsFunc(s.Job.After, func(name string) bool { return steps[name].Done == 0 }):
		default:
			now.Done, now.Parents = step.Done, step.Parents
			changed, err := r.rowsChanged(ctx, s, step)
			if err != nil {
				return false, err
			}
			if changed {
				r.Note("the rows of %s have changed; those that have completed do not run again", s.Name)
				now.Done, fits = 0, false
			}
		}
		steps[s.Name] = now
	}
	r.record.Shape, r.record.Steps = digest(shape), steps
	return fits, nil
}

// Ordered returns the steps, each after its dependencies.
func (r *Run) Ordered() (steps []*workconfig.Step) {
	seen := map[*workconfig.Step]bool{}
	var add func(*workconfig.Step)
	add = func(s *workconfig.Step) {
		if !seen[s] {
			seen[s] = true
			for _, name := range s.Job.After {
				add(r.Step(name))
			}
			steps = append(steps, s)
		}
	}
	for _, s := range r.Steps {
		add(s)
	}
	return steps
}

// rowsChanged reports whether a step has other rows than it last fanned out to.
func (r *Run) rowsChanged(ctx context.Context, s *workconfig.Step, step stepRecord) (bool, error) {
	if s.Each == nil || s.Each.Step != "" || len(step.Parents) == 0 {
		return false, nil
	}
	rows, err := r.readRows(ctx, s)
	if err != nil { // a later step may have removed the file; an unfinished step reports the error when it reads it again
		return step.Done == 0, ctx.Err()
	}
	var had []fingerprint
	err = r.eachChild(ctx, step.Parents[len(step.Parents)-1], func(p fingerprint, child store.ChildResult) {
		if child.Kind == s.Kind.Name {
			had = append(had, p)
		}
	})
	purged := len(had) == 0 && step.Done != 0 && !slices.Contains(step.Parents, step.Done)
	return !purged && !slices.Equal(had, fingerprintsOf(s, rows)), err
}

// fingerprint identifies a child in any tree: by its kind and args, and by how many earlier siblings have the same.
type fingerprint struct {
	Digest string
	Repeat int
}

// siblings assigns the fingerprints of one parent's children, in order.
type siblings map[string]int

func (s siblings) next(kind string, args json.RawMessage) fingerprint {
	d := digest(kind, args)
	s[d]++
	return fingerprint{d, s[d]}
}

func fingerprintsOf(s *workconfig.Step, rows []tabular.Row) (prints []fingerprint) {
	seen := siblings{}
	for _, row := range rows {
		prints = append(prints, seen.next(s.Kind.Name, row.Args))
	}
	return prints
}

// eachChild visits those children of a job that are still stored.
func (r *Run) eachChild(ctx context.Context, parent tree.ID, visit func(fingerprint, store.ChildResult)) error {
	seen := siblings{}
	for child, err := range r.store.ChildResults(ctx, parent) {
		if errors.Is(err, store.ErrIncomplete) || errors.Is(err, store.ErrNotFound) {
			break
		} else if err != nil {
			return err
		}
		visit(seen.next(child.Kind, child.Args), child)
	}
	return nil
}

// childrenOf returns the children of a step's earlier jobs. The ID is zero unless one of them completed.
func (r *Run) childrenOf(ctx context.Context, parents []tree.ID) (map[fingerprint]tree.ID, error) {
	children := map[fingerprint]tree.ID{}
	for _, parent := range parents {
		err := r.eachChild(ctx, parent, func(p fingerprint, child store.ChildResult) {
			if child.State != tree.Completed {
				child.ID = children[p]
			}
			children[p] = child.ID
		})
		if err != nil {
			return nil, err
		}
	}
	return children, nil
}

// resultOf returns the result of a completed job, or nil if it has none.
func (r *Run) resultOf(job *store.JobRow) (json.RawMessage, error) {
	if len(job.Result) == 0 || job.Skipped {
		return nil, nil
	}
	return r.db.Cipher().Decrypt(payload.Result(job.Kind), job.Result)
}

// Results visits the results of the last steps of a completed run. A step with rows and no finalizer has one for each row.
func (r *Run) Results(ctx context.Context, visit func(json.RawMessage) error) error {
	jobs, err := r.Jobs(ctx)
	for _, s := range r.Steps {
		if err == nil && r.IsLast(s) {
			err = r.stepResults(ctx, s, r.record.Steps[s.Name].with(jobs[s.Name]), visit)
		}
	}
	return err
}

func (r *Run) stepResults(ctx context.Context, s *workconfig.Step, step stepRecord, visit func(json.RawMessage) error) error {
	if s.Each != nil && !s.HasFinalizer && len(step.Parents) > 0 {
		for child, err := range r.store.ChildResults(ctx, step.Parents[len(step.Parents)-1]) {
			if err == nil {
				err = visit(child.Result)
			}
			if err != nil {
				return err
			}
		}
		return nil
	}
	job, err := r.store.Job(ctx, step.Done)
	if err != nil {
		return err
	}
	result, err := r.resultOf(job)
	if err != nil {
		return err
	}
	return visit(result)
}

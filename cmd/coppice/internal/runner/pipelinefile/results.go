package pipelinefile

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// MaxResultBytes is the worker's limit for results, which must hold those of all of a step's rows.
const MaxResultBytes = 16 << 20

// collectRows returns the results of a step's rows as an array, with null for those without one. A row's key is its number.
func (f *File) collectRows(ctx context.Context, s *workconfig.Step, kids *engine.Children) (json.RawMessage, error) {
	results, size := make([]json.RawMessage, kids.Total()), 1+kids.Total()*len("null,")
	for child, err := range runner.Results(ctx, kids) {
		if err != nil {
			return nil, err
		}
		n, _ := strconv.Atoi(child.Key)
		if n < 1 || n > len(results) {
			return nil, engine.Fatal(fmt.Errorf("job %d is not one of the step's rows", child.ID))
		}
		results[n-1], size = child.Result, size+len(encode(child.Result))-len("null")
		if size > MaxResultBytes && f.IsLast(s) { // nothing reads the array
			return nil, nil
		} else if size > MaxResultBytes {
			return nil, runner.BadResult(fmt.Errorf("the rows' results exceed %s; give the step a finalizer", human.Bytes(MaxResultBytes)))
		}
	}
	return encode(results), nil
}

// finishRun is the handler of a root. Its result has those of the steps that no other depends on, by name. A step has null if it
// has no result, or if that does not fit beside the others.
func (f *File) finishRun(ctx context.Context, job *runner.Job, kids *engine.Children) (json.RawMessage, error) {
	if kids == nil || job.ParentID != 0 {
		return nil, f.outsideRun()
	}
	if err := f.recordRepairs(ctx, job); err != nil {
		return nil, err
	}
	steps, err := stepJobs(ctx, job.Client().Store(), job.ID) // the file may have other steps by now
	if err != nil {
		return nil, err
	}
	results, needed, room := map[string]json.RawMessage{}, map[string]bool{}, MaxResultBytes-len("{}")
	for _, step := range steps {
		for _, name := range step.After.Keys() {
			needed[name] = true
		}
	}
	for _, step := range steps {
		if !needed[step.ChildKey] {
			results[step.ChildKey], room = nil, room-len(encode(step.ChildKey))-len(":null,")
		}
	}
	for step, err := range runner.Results(ctx, kids) {
		if err != nil {
			return nil, err
		}
		if needed[step.Key] {
			continue
		}
		if size := len(encode(map[string]any{step.Key: step.Result})); size <= room {
			results[step.Key], room = step.Result, room-size
		}
	}
	return encode(results), nil
}

// stepJobs returns the jobs of a run's steps, in the order in which they were inserted.
func stepJobs(ctx context.Context, st *store.Store, root tree.ID) (jobs []store.ChildRow, err error) {
	for after := tree.ID(0); ; {
		page, next, err := st.Children(ctx, root, root, after, store.MaxPage)
		jobs, after = append(jobs, page...), next
		if err != nil || next == 0 {
			return jobs, err
		}
	}
}

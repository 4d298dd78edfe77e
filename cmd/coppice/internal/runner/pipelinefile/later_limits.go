package pipelinefile

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/internal/startgate"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/tree"
)

func isLimited(s *workconfig.Step) bool { return s != nil && (s.MaxRunning > 0 || s.Job.Limit != nil) }

// checkLimits applies the limit and max_running of a step to a job that was inserted before the file had them. Such a job goes back
// to its queue once, with the keys that it would get now, because only a claim can enforce them.
func (f *File) checkLimits(ctx context.Context, s *workconfig.Step, job *runner.Job) error {
	has, ok := startgate.KeysOf(ctx)
	if !ok || !isLimited(s) || (s.Each != nil && !isRow(job)) {
		return nil
	}
	if due := f.keysOf(s, job, has); due != has {
		return &startgate.KeysError{Keys: due}
	}
	return nil
}

// checkLocalLimits is checkLimits for a local run, which otherwise has no need to find a job's step.
func (f *File) checkLocalLimits(ctx context.Context, job *runner.Job) error {
	s := f.StepOf(job.Kind)
	if inner := f.InnerOf(job.Kind); inner != nil {
		s = limitsOf(inner)
	} else if s == nil && isRow(job) && slices.ContainsFunc(f.Steps, isLimited) { // a program has fanned out to it
		at, err := browse.LineageOf(ctx, dbOf(job), job.ID)
		if err != nil {
			return err
		}
		s = f.StepOf(at.BranchKind)
	}
	return f.checkLimits(ctx, s, job)
}

// keysOf returns the keys that a job of a step should have, given those that it has.
func (f *File) keysOf(s *workconfig.Step, job *runner.Job, has startgate.Keys) startgate.Keys {
	spec := tree.Spec{GroupKey: has.Group, LimitKey: has.Limit}
	if has.Limit == jobsql.TreeOnlyKey || has.Limit == f.limitKey(s) {
		spec.LimitKey = ""
	}
	if !isRow(job) {
		if limit := f.job(s).Limit; limit != nil && spec.LimitKey == "" {
			has.Limit = *limit
		}
		return has
	}
	if text, dealt := strings.CutPrefix(has.Group, f.limitKey(s)+":"); dealt {
		if n, _ := strconv.Atoi(text); n > s.MaxRunning { // max_running has been lowered
			spec.GroupKey = ""
		}
	}
	for _, option := range f.limitOptions(s, &spec, int(job.ID%tree.MaxRunningLimit)) {
		option(&spec)
	}
	return startgate.Keys{Group: spec.GroupKey, Limit: spec.LimitKey}
}

package pipelinefile

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/internal/util/backoff"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// RunsKind reports whether a program may fan out to a kind.
func (f *File) RunsKind(kind string) bool { return isBuiltIn(kind) || f.hasKind(kind) }

func isBuiltIn(kind string) bool { return kind == tree.GroupKind || kind == tree.SignalKind }

func (f *File) hasKind(kind string) bool {
	return slices.ContainsFunc(f.Kinds, func(k *workconfig.Kind) bool { return k.Name == kind })
}

// withInheritance gives the children of a handler's fan-out their parent's attempts and priority, unless they have their own. It
// edits their documents, because a planned job does not show whether a default value was given.
func (f *File) withInheritance(h runner.Handler) runner.Handler {
	return func(ctx context.Context, job *runner.Job, kids *engine.Children) (json.RawMessage, error) {
		warned := false
		inherit := func(child *treedoc.Job, hasPriority bool) {
			if child.Queue != nil && *child.Queue != job.Queue && !warned {
				warned = true
				f.warnOfQueue(ctx, job, *child.Queue)
			}
			if child.Kind == tree.SignalKind {
				return
			}
			if child.MaxAttempts == nil {
				child.MaxAttempts = &job.MaxAttempts
			}
			if !hasPriority {
				child.Priority = job.Priority
			}
		}
		return h(runner.WithChildEdits(ctx, inherit), job, kids)
	}
}

// warnOfQueue reports that a child of a job does not get the queue that it names.
func (f *File) warnOfQueue(ctx context.Context, job *runner.Job, queue string) {
	const problem = `a child names another queue, but in a pipeline it runs in its parent's; set "queue" on the step instead`
	job.Logger().WarnContext(ctx, "coppice: "+problem, "child_queue", queue)
	if f.Local != nil {
		f.warnedOfQueue.Do(func() { f.Local.Note("warning: job %d: %s", job.ID, problem) })
	}
}

// BeforeInsert keeps the rows and other children of the file's jobs in their parent's queue, and gives them the limits of their step.
// Rows also get its priority and attempts.
func (f *File) BeforeInsert(ctx context.Context, in *engine.Insertion) (context.Context, error) {
	if !in.FanOut {
		return ctx, nil
	}
	from := in.From
	s := f.StepOf(from.Kind)
	switch {
	case s != nil:
	case f.InnerOf(from.Kind) != nil:
		s = limitsOf(f.InnerOf(from.Kind))
	case f.OnFailure != nil && from.Kind == f.OnFailure.Kind.Name:
		s = f.OnFailure
	case !f.hasKind(from.Kind):
		return ctx, nil // it belongs to another of the worker's files
	case slices.ContainsFunc(f.Steps, isLimited), slices.ContainsFunc(f.Steps, isOptional): // a child's children take nothing else from their step
		err := RetryInOutage(ctx, func() error {
			at, err := browse.LineageOf(ctx, pgdb.Of(from.Client().Store()), from.ID)
			s = f.StepOf(at.BranchKind)
			return err
		})
		if err != nil {
			return ctx, err
		}
	}
	addsRows := s != nil && s.Each != nil && from.ParentID == from.RootID && from.Round == 0
	if addsRows && s.Steps != nil { // see addInnerSteps
		return ctx, nil
	}
	for i, job := range in.Jobs() {
		if !addsRows && !f.RunsKind(job.Kind) {
			return ctx, fmt.Errorf(`nothing would run the child of kind %q; add it to the pipeline's "kinds"`, job.Kind)
		}
		options := []tree.Option{tree.Queue(from.Queue)}
		if addsRows {
			options = append(options, tree.MaxAttempts(from.MaxAttempts), tree.Priority(from.Priority))
		}
		if s != nil && s.Optional && job.Kind != tree.SignalKind && job.OnDead != tree.Proceed { // a stall would hold up the run
			options = append(options, tree.OnDead(tree.Fail))
		}
		if s != nil && !isBuiltIn(job.Kind) {
			options = append(options, f.limitOptions(s, &job, i)...)
		}
		if err := in.Apply(i, options...); err != nil {
			return ctx, err
		}
	}
	return ctx, nil
}

// RetryInOutage repeats a read in the hook of a fan-out while the database is away, until the hook's context ends with the lease. An
// error there would fail a job whose work is done.
func RetryInOutage(ctx context.Context, read func() error) error {
	mayPass := func(err error) bool {
		return pgdb.IsConnectionError(err) || pgdb.IsStatementCancelled(err) || pgdb.IsLockTimeout(err)
	}
	return backoff.Retry(ctx, 50*time.Millisecond, time.Second, mayPass, read)
}

// limitOptions applies the limit and max_running of a step to the nth job of a fan-out.
//
// max_running is normally a limit with a key of its own. A job can have only one limit, so the jobs that need theirs for another key
// are dealt into max_running groups instead, each of which runs one job at a time.
func (f *File) limitOptions(s *workconfig.Step, job *tree.Spec, n int) (options []tree.Option) {
	if job.LimitKey == "" && s.Job.Limit != nil {
		options = append(options, tree.Limit(*s.Job.Limit))
	}
	switch {
	case s.MaxRunning == 0:
	case job.LimitKey == "" && s.Job.Limit == nil:
		options = append(options, tree.Limit(f.limitKey(s)))
	case job.GroupKey == "":
		options = append(options, tree.Group(fmt.Sprintf("%s:%d", f.limitKey(s), n%s.MaxRunning+1)))
	}
	return options
}

// limitKey returns the key of a step's max_running. All runs on workers share it, and a local run has its own.
func (f *File) limitKey(s *workconfig.Step) string {
	if f.Local != nil {
		return f.Local.Queue + ":" + s.Name
	}
	return s.Kind.Name
}

// Limits returns the limits that enforce max_running, by key. Whoever starts a worker sets them.
func (f *File) Limits() map[string]store.Limit {
	limits := map[string]store.Limit{}
	for _, s := range f.allSteps() {
		if s.MaxRunning > 0 && s.Job.Limit == nil {
			limits[f.limitKey(s)] = store.Limit{MaxRunning: s.MaxRunning}
		}
	}
	return limits
}

// LimitKeys returns the keys of the steps' max_running and limit.
func (f *File) LimitKeys() (keys []string) {
	for _, s := range f.allSteps() {
		if s.MaxRunning > 0 {
			keys = append(keys, f.limitKey(s))
		}
		if s.Job.Limit != nil {
			keys = append(keys, *s.Job.Limit)
		}
	}
	return keys
}

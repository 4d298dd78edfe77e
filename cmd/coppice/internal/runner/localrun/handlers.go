package localrun

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/pipelinefile"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/secret"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/tree"
)

// translate prepares the translation of the file. Its queue is set once the run is found.
func (r *Run) translate() {
	r.secrets.Add(r.SecretVariables(r.Env)...)
	wrap := func(h runner.Handler) runner.Handler { return runner.Masked(r.wrap(h), &r.secrets) }
	local := &pipelinefile.Local{Params: r.Values, Rows: r.rows, Wrap: wrap, Note: r.Note, Reuse: r.reuseRows}
	r.file = &pipelinefile.File{Pipeline: r.Pipeline, Env: r.Env, ReadFile: r.ReadFile, Local: local}
}

// Masker returns the secrets of the run's jobs.
func (r *Run) Masker() *secret.Masker { return &r.secrets }

// File returns the translation of the pipeline for this run. The client of its worker needs [Run.Attach].
func (r *Run) File() *pipelinefile.File { return r.file }

// Attach adds the hooks of the translation to a client, and those with which a rerun reuses the children of earlier fan-outs.
// It also lets the run see which results the database accepts.
func (r *Run) Attach(client *engine.Client) {
	client.AddHooks(r.file.Hooks())
	client.AddHooks(engine.Hooks{BeforeInsert: r.markCompleted, OnOutcome: r.observe})
	rerun.ReuseInFanOuts(pgdb.Of(client.Store()), func(parent tree.ID, jobs int) { r.copies.Store(parent, jobs) })
}

func (r *Run) markCompleted(ctx context.Context, in *engine.Insertion) (context.Context, error) {
	if !in.FanOut || in.From.ParentID != r.ID || in.From.Round > 0 {
		return ctx, nil
	}
	s := r.StepOf(in.From.Kind)
	if s.Steps != nil { // see reuseRows
		return ctx, nil
	}
	step := r.record.Steps[s.Name]
	return ctx, pipelinefile.RetryInOutage(ctx, func() error { return step.MarkCompleted(ctx, r.db, in) })
}

// wrap applies to every handler of the run.
func (r *Run) wrap(h runner.Handler) runner.Handler {
	return func(ctx context.Context, job *runner.Job, kids *engine.Children) (json.RawMessage, error) {
		if err := r.checkOwn(ctx, job); err != nil {
			return nil, err
		}
		s := r.StepOf(job.Kind)
		switch problem, unreadable := r.unreadable.Load(job.ID); {
		case s == nil || job.ParentID != r.ID:
		case s.Each == nil:
			return r.runStep(ctx, h, s.Name, job, kids)
		case unreadable:
			if _, err := h(ctx, job, nil); lacksRows(err) { // again, so that this attempt's log has the reason too
				problem = err
			}
			return nil, engine.Fatal(problem.(error))
		case r.badInput != nil:
			return nil, engine.Cancel(r.badInput.summary())
		case kids != nil:
			r.completedRows.Store(job.ID, kids.Completed)
		case s.Each.File != "" && job.Attempt >= job.MaxAttempts:
			_, err := h(ctx, job, nil)
			return nil, r.keepRows(ctx, job, s, err)
		}
		return h(ctx, job, kids)
	}
}

// runStep runs a step without rows. It gives the handler the key and the inputs that this process knows, and remembers the result.
func (r *Run) runStep(ctx context.Context, h runner.Handler, name string, job *runner.Job, kids *engine.Children) (json.RawMessage, error) {
	known := runner.Known{Key: name}
	var after []string
	if json.Unmarshal([]byte(job.Meta()[reserved.After]), &after) == nil && len(after) > 0 {
		known.Inputs = r.results.get(job.RootID, after)
	}
	result, err := h(runner.WithKnown(ctx, known), job, kids)
	if kids == nil { // a retry of a child can reopen a finalizer, whose result then changes
		r.results.put(cachedStep{job.RootID, name}, job.FencingToken(), result)
	}
	return result, err
}

func (r *Run) observe(o engine.Outcome) {
	if s := r.StepOf(o.Job.Kind); s != nil && o.Job.ParentID == o.Job.RootID {
		r.results.settled(cachedStep{o.Job.RootID, s.Name}, o.Job.FencingToken(), o.Status)
	}
}

// checkOwn refuses a job that an operator has retried after its run was replaced. It is in the same queue, but would get
// the params and variables of another run.
func (r *Run) checkOwn(ctx context.Context, job *runner.Job) error {
	if job.RootID == r.ID {
		return nil
	}
	rec, err := load(ctx, r.db, r.record.name) // the copy in memory may be changing
	if err == nil && job.RootID != rec.Failure {
		return engine.Fatal(fmt.Errorf("it belongs to an earlier run, which tree %d has replaced", r.ID))
	}
	return err
}

func lacksRows(err error) bool { return errors.As(err, new(*pipelinefile.RowsError)) }

// keepRows returns the outcome of a step's last attempt to read its file. If that has failed, the step first takes over the rows that
// completed in an earlier tree, which may expire before the file is repaired, and then fails as a finalizer.
func (r *Run) keepRows(ctx context.Context, job *runner.Job, s *workconfig.Step, outcome error) error {
	if !lacksRows(outcome) {
		return outcome
	}
	var rows []*tree.Node
	_, err := r.record.Steps[s.Name].LatestChildren(ctx, r.db, func(c rerun.Child) {
		row := treedoc.Job{Kind: c.Kind, Key: new(strconv.Itoa(len(rows) + 1)), Args: c.Args, Meta: rerun.Reuse(c.Done)}
		if node, err := row.Node(); err == nil && c.Done != 0 && c.Kind == s.Kind.Name {
			rows = append(rows, node)
		}
	})
	if err != nil || len(rows) == 0 {
		return outcome
	}
	r.unreadable.Store(job.ID, outcome)
	return engine.FanOut(rows...)
}

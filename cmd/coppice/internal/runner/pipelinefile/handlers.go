package pipelinefile

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/program"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/webhook"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/startgate"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/attempt"
	"github.com/coppicehq/coppice/tree"
)

// Register adds the handlers of the file's jobs. Their client must have [File.Hooks], and their worker
// [MaxResultBytes] as its limit.
func (f *File) Register(handlers *engine.Registry, programs *program.Runner) error {
	var errs []error
	for _, kind := range f.Handlers(programs) {
		errs = append(errs, runner.Register(handlers, kind.Name, kind.Run, kind.Options()...))
	}
	return errors.Join(errs...)
}

// Handler is a kind of the file, and what runs its jobs.
type Handler struct {
	workconfig.Kind
	Run runner.Handler

	gate startgate.Settings
}

// Options returns the options of the handler's registration.
func (h *Handler) Options() []engine.HandlerOption {
	return append(h.Kind.Options(), startgate.Option[engine.HandlerOption](h.gate))
}

// Handlers returns what [File.Register] adds.
func (f *File) Handlers(programs *program.Runner) (handlers []Handler) {
	gate := f.gateSettings()
	add := func(kind workconfig.Kind, rows startgate.Rows, h runner.Handler) {
		h = f.withInheritance(h)
		if f.Local != nil && f.Local.Wrap != nil {
			h = f.Local.Wrap(h)
		}
		kind.Timeout = cmp.Or(kind.Timeout, f.Timeout, tree.NoTimeout)
		gate.Root = f.Local == nil && kind.Name == f.RootKind()
		gate.Rows = rows
		inner := f.InnerOf(kind.Name)
		gate.Once = inner != nil && inner.Job.Once
		handlers = append(handlers, Handler{kind, h, gate})
	}
	if f.Name != "" {
		add(workconfig.Kind{Name: f.RootKind()}, startgate.NoRows, f.finishRun)
	}
	for _, s := range f.allSteps() {
		add(s.Kind, rowsOfStep(s), f.stepHandler(s, programs))
	}
	for _, kind := range f.Kinds {
		add(*kind, startgate.NoRows, f.kindHandler(kind, programs))
	}
	return handlers
}

func rowsOfStep(s *workconfig.Step) startgate.Rows {
	switch {
	case s.Each == nil:
		return startgate.NoRows
	case s.HasFinalizer:
		return startgate.FinalizesRows
	}
	return startgate.CollectsRows
}

// stepHandler runs a step's own job, and those of its rows.
func (f *File) stepHandler(s *workconfig.Step, programs *program.Runner) runner.Handler {
	return func(ctx context.Context, job *runner.Job, kids *engine.Children) (json.RawMessage, error) {
		if kids != nil && job.Meta()[reserved.Last] != "" {
			return collectRow(ctx, job, kids)
		}
		values, err := f.valuesOf(ctx, s, job)
		if err == nil {
			err = f.checkSignals(ctx, s, job)
		}
		if err == nil {
			err = f.checkNeeds(ctx, s, job)
		}
		if err == nil {
			err = checkRows(ctx, s, job, kids)
		}
		if err == nil {
			err = f.checkDroppedEach(ctx, s, job)
		}
		hasRows := s.Each != nil && !isRow(job)
		switch {
		case err != nil:
			return nil, err
		case s.Job.WaitFor != nil:
			return nil, f.changed(s, "had a command, and now waits for a signal")
		case s.Steps != nil && !hasRows:
			return nil, f.changed(s, `had a command, and now has "steps"`)
		case hasRows && kids == nil:
			return nil, blameRows(f.addRows(ctx, job, s, values))
		case hasRows && !s.HasFinalizer:
			return f.collectRows(ctx, s, kids)
		}
		if f.Local == nil && !isRow(job) {
			// Args become standard input. Those that were stored are ignored, since an insert may pass only params.
			job = &runner.Job{JobInfo: job.JobInfo, Args: runner.Args{RawMessage: json.RawMessage("{}")}}
			if s == f.OnFailure {
				if job.Args.RawMessage, err = describeFailure(ctx, job, values.Params); err != nil {
					return nil, err
				}
			}
		}
		command, err := s.CommandFor(values)
		if err != nil {
			return nil, engine.Fatal(confidential(job, err))
		}
		if s.Outer != nil {
			ctx = withRowInputs(ctx, s, values.Inputs)
		}
		result, err := programs.Handler(f.withFlags(*command))(withInputs(ctx, values.Inputs), job, kids)
		if err == nil {
			err = checkResult(s, job, result)
		}
		if err != nil {
			return nil, err
		}
		return result, nil
	}
}

// checkDroppedEach fails the rows of a step that no longer has "each". Without a finalizer it fails their parent too, because the new
// command would repeat the work of the rows.
func (f *File) checkDroppedEach(ctx context.Context, s *workconfig.Step, job *runner.Job) error {
	switch {
	case s.Each != nil, s.Outer != nil:
		return nil
	case isRow(job):
	case job.Round == 0, s.HasFinalizer:
		return nil
	default:
		if found, err := attempt.FirstChildIs(ctx, dbOf(job), job.ID, job.Kind); err != nil || !found {
			return err
		}
	}
	return f.changed(s, `had rows, and now has no "each"`)
}

// blameRows makes rows that are missing or invalid use their step's attempt, since waiting would not repair them.
func blameRows(err error) error {
	if !engine.Failed(err) || program.IsMachineFault(err) || errors.Is(err, context.Canceled) {
		return err
	}
	return &startgate.JobError{Err: err}
}

// isRow reports whether a job of a step's kind is one of its rows.
func isRow(job *runner.Job) bool { return job.ParentID != job.RootID && job.ParentID != 0 }

// valuesOf returns what the command of a step needs of a job's run.
func (f *File) valuesOf(ctx context.Context, s *workconfig.Step, job *runner.Job) (values workconfig.Values, err error) {
	if values.Params, err = f.paramsOf(ctx, job); err != nil {
		return values, err
	}
	if isRow(job) {
		values.Row = job.Args.RawMessage
	}
	err = f.addInputs(ctx, s, job, &values)
	return values, err
}

// changed returns the error of a job that no longer fits its step.
func (f *File) changed(s *workconfig.Step, how string) error {
	return engine.Fatal(fmt.Errorf("the step %s of %s has changed since this run began: it %s; "+
		"restore the step and retry the job, or start a new run", s.Name, cmp.Or(f.Name, "the file"), how))
}

// kindHandler runs the jobs that a program has fanned out to.
func (f *File) kindHandler(kind *workconfig.Kind, programs *program.Runner) runner.Handler {
	return func(ctx context.Context, job *runner.Job, kids *engine.Children) (json.RawMessage, error) {
		values, err := f.paramsOf(ctx, job)
		if err != nil {
			return nil, err
		}
		if kind.Webhook != nil {
			return kind.Webhook(webhook.WithParams(ctx, values), job, kids)
		}
		command, err := kind.CommandFor(workconfig.Values{Params: values})
		if err != nil {
			return nil, engine.Fatal(confidential(job, err))
		}
		return programs.Handler(f.withFlags(*command))(ctx, job, kids)
	}
}

// withFlags applies the settings of the command line to a command of the file.
func (f *File) withFlags(c program.Command) *program.Command {
	isPath := func(variable string) bool { return strings.HasPrefix(variable, "PATH=") }
	if slices.ContainsFunc(c.Env, isPath) && slices.ContainsFunc(f.Env, isPath) {
		c.Work, c.Finalize = f.inOwnPath(c.Work, c.Dir), f.inOwnPath(c.Finalize, c.Dir)
	}
	if c.FatalCodes == nil {
		c.FatalCodes = f.FatalCodes
	}
	c.Env = slices.Concat(c.Env, f.Env) // the last value of a name wins
	return &c
}

// inOwnPath returns the program of the same name in the PATH of --env, if there is one, and otherwise p.
func (f *File) inOwnPath(p *program.Program, dir string) *program.Program {
	if p != nil && len(p.Args) > 0 && filepath.Base(p.Args[0]) == p.Args[0] {
		if found, err := program.Find(p.Args, dir, f.Env); err == nil {
			return found
		}
	}
	return p
}

// confidential returns a job's error for a problem that may quote a row or a param. Errors are stored as plaintext, so in an
// encrypted run the text goes to the job's log, which is encrypted.
func confidential(job *runner.Job, problem error) error {
	if !dbOf(job).Cipher().Encrypts() || errors.Is(problem, payload.ErrDecrypt) || errors.Is(problem, context.Canceled) {
		return problem
	}
	fmt.Fprintln(job.LogWriter(), problem)
	if errno, ok := errors.AsType[syscall.Errno](problem); ok && program.IsMachineFault(errno) {
		return errno // without the file's name
	}
	return errors.New("the command or its rows cannot be used; the reason is in the job's log, because it may quote an encrypted row or param")
}

// dbOf returns the database that has a job's tree.
func dbOf(job *runner.Job) *pgdb.DB { return pgdb.Of(job.Client().Store()) }

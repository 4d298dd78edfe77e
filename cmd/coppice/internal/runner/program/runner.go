package program

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/secret"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

// DefaultKillAfter is the usual time between SIGTERM and SIGKILL.
const DefaultKillAfter = 5 * time.Second

// Config configures a [Runner].
type Config struct {
	Env       []string      // the variables that all programs get; see [Inherited]
	KillAfter time.Duration // the time between SIGTERM and SIGKILL
	Stderr    io.Writer     // gets the programs' standard error, in whole lines and concurrently; may be nil
	Logger    *slog.Logger  // gets warnings about what programs do
}

// Runner runs programs.
type Runner struct {
	config   Config
	suspects []string // of config.Env; see [secret.Suspects]
	slots    *slotPool
}

// NewRunner removes the files that killed workers have left, and checks that programs can be started.
func NewRunner(config Config) (*Runner, error) {
	removeAbandoned(os.TempDir())
	r := (&Runner{slots: new(slotPool)}).With(config)
	s, err := r.slots.take()
	if err != nil {
		return nil, err
	}
	r.slots.put(s)
	return r, nil
}

// With returns a runner with other settings. Both use the same processes and files, so only one needs to be closed.
func (r *Runner) With(config Config) *Runner {
	config.Env = withoutJobVariables(merge(config.Env))
	return &Runner{config: config, suspects: secret.Suspects(config.Env), slots: r.slots}
}

// Inherited returns the variables that all programs get.
func (r *Runner) Inherited() []string { return r.config.Env }

// Close ends the runner's own processes and removes its files. All handlers must have returned.
func (r *Runner) Close() { r.slots.close() }

// Handler returns the handler that runs a command.
func (r *Runner) Handler(c *Command) runner.Handler {
	own := c.Env
	if c.Dir != "" {
		own = append(slices.Clip(own), "PWD="+c.Dir)
	}
	env := override(r.config.Env, withoutJobVariables(merge(own)))
	suspects := slices.Concat(r.suspects, secret.Suspects(c.Env))
	var warned, warnedOfCut sync.Once
	return func(ctx context.Context, job *runner.Job, kids *engine.Children) (json.RawMessage, error) {
		ctx = secret.With(ctx, secret.From(ctx).WithGuesses(suspects))
		facts, err := runner.Facts(ctx, job, kids)
		if err != nil {
			return nil, err
		}
		s, err := r.slots.take()
		if err != nil {
			return nil, err
		}
		defer r.slots.put(s)
		dir, err := s.newJobDir()
		if err != nil {
			s.broken = true
			return nil, fmt.Errorf("create the job's directory: %w", err)
		}
		a := &attempt{config: &r.config, command: c, job: job, secrets: secret.From(ctx), slot: s, dir: dir, finalizer: kids != nil}
		a.logReference = runner.LogReference(ctx)
		defer func() { s.releaseJobDir(dir, a.leftNoFiles) }()
		inputs, err := writeInputs(ctx, job, dir)
		if err != nil {
			return nil, err
		}
		program := c.Work
		if kids != nil {
			if err := writeChildren(ctx, kids, dir); err != nil {
				return nil, err
			}
			if c.Finalize != nil {
				program = c.Finalize
			}
		}
		ended, err := a.run(ctx, &request{
			Path: program.Path, Args: program.Args, Dir: c.Dir, KillAfter: r.config.KillAfter,
			Env: slices.Concat(env, jobVariables(&facts, dir, inputs)),
		})
		if err != nil {
			return nil, err
		}
		// A program that failed or was stopped may have left something running, such as a container, that still uses the directory.
		a.leftNoFiles = ended == exit{} && (inputs == "" || os.Remove(inputs) == nil) && isUntouched(dir)
		if ended.OutputCut {
			warnedOfCut.Do(func() {
				a.warn(ctx, "coppice: stopped a background process that still had a program's standard output open; "+
					"make the program wait for it, or redirect its output")
			})
		}
		result, err := a.outcome(ctx, ended)
		err = a.checkLosses(err)
		if engine.Failed(err) || len(result) > tree.MaxResultBytes {
			a.logOutput()
		}
		if a.fannedOut && job.Round >= suspiciousRound && c.Finalize == nil {
			warned.Do(func() {
				a.warn(ctx, "coppice: a program fans out in round after round; if that is not intended, make it check COPPICE_FINALIZER")
			})
		}
		return result, err
	}
}

// suspiciousRound is the round from which a program is suspected of not knowing that it also runs as the finalizer.
const suspiciousRound = 3

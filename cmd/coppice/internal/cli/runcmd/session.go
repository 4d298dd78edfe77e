package runcmd

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/workcmd"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/localrun"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/pipelinefile"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/program"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/worker"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

const cleanupTimeout, cleanupPerLimit = 2 * time.Second, 10 * time.Millisecond

// session works on one run until it ends.
type session struct {
	*app.App
	run      *localrun.Run
	dates    map[string]string // the params that have come from the clock
	version  string            // of the application
	screen   *screen
	store    *store.Store
	progress *progress

	root    *store.JobRow // once the tree has ended or stalled
	failed  []string      // the steps that have failed by then
	failure *store.JobRow // the job of on_failure, once it has ended
}

// execute works on the run until it ends, and then calls report.
func (s *session) execute(ctx context.Context, tenant *app.Tenant, showStderr bool, report func(context.Context) error) error {
	config := s.run.Config
	config.Kinds = append(slices.Clone(config.Kinds), &workconfig.Kind{Command: &program.Command{Env: s.run.Env}})
	for _, step := range s.run.WithInner() { // so that no variable that a step is passed is reported as withheld
		config.Kinds = append(config.Kinds, &step.Kind)
	}
	db, err := workcmd.Connect(ctx, s.App)
	if err != nil {
		return err
	}
	programs, err := worker.NewPrograms(db, &config, s.Err, s.logger(slog.LevelWarn), showStderr)
	if err != nil {
		return err
	}
	defer programs.Close()
	s.run.Masker().Guess(slices.Concat(programs.Inherited(), s.run.Passed, s.run.Env)...)
	name := fmt.Sprintf("%s tenant %q", s.run.Identity, tenant.Name)
	s.store, err = s.OpenTenant(ctx, tenant, func(ctx context.Context, node *pgdb.DB, current bool) (bool, error) {
		s.run.Identity = name // only in a cluster
		return s.run.BeganOn(ctx, node, current)
	})
	if err != nil {
		return err
	}
	defer s.run.Close()
	unhandled, err := s.open(ctx)
	if err == nil {
		err = s.checkPlaintext(ctx)
	}
	if err == nil && unhandled {
		err = s.handleEarlierFailure(ctx, programs)
	}
	if err == nil {
		err = s.run.Begin(ctx)
	}
	if err != nil {
		return err
	}
	if err := s.work(ctx, programs); err != nil || ctx.Err() != nil {
		s.HintRerun(ctx, ctx.Err())
		return cmp.Or(err, ctx.Err())
	}
	return report(ctx)
}

// report prints the results of the run, or its failures.
func (s *session) report(ctx context.Context) error {
	if s.root.State != tree.Completed {
		return s.reportFailure(ctx)
	}
	return s.reportSuccess(ctx)
}

// announce runs on_failure because of a file of rows. It only prints its own errors, so that the command ends with that of the file.
func (s *session) announce(ctx context.Context, bad *localrun.InputError, tenant *app.Tenant, showStderr bool) {
	s.run = s.run.Reporting(bad)
	err := s.execute(ctx, tenant, showStderr, func(ctx context.Context) error { return s.printDead(ctx, s.failure.ID) })
	if err != nil {
		s.Hint("warning: on_failure did not finish: %v", err)
	}
}

// open calls [localrun.Run.Open] with a store that hides nothing, since the run compares and copies payloads.
func (s *session) open(ctx context.Context) (unhandled bool, err error) {
	st, err := store.New(s.DB.Pool, s.DB.Schema)
	if err != nil {
		return false, err
	}
	if unhandled, err = s.run.Open(ctx, st.WithCodec(s.DB.Codec)); err != nil || s.Flags.Reveal {
		return unhandled, err
	}
	hidden, err := browse.HiddenQueues(ctx, pgdb.Of(st))
	if slices.Contains(hidden, s.run.Queue) {
		return false, fmt.Errorf("the run's queue %s is hidden, and this command prints its results and logs; add --reveal", s.run.Queue)
	}
	return unhandled, err
}

// checkPlaintext refuses to run without keys what earlier runs have encrypted, here or on the workers that serve the file.
func (s *session) checkPlaintext(ctx context.Context) error {
	queues := s.run.RecentQueues()
	if s.run.Name != "" {
		served := pipelinefile.File{Pipeline: s.run.Pipeline}
		queues = append(queues, served.QueueNames()...)
	}
	return s.PlaintextGuard().CheckQueues(ctx, s.store, queues...)
}

// handleEarlierFailure works on the failed tree as it is, so that only on_failure runs.
func (s *session) handleEarlierFailure(ctx context.Context, programs *program.Runner) error {
	s.Hint("tree %d failed, and on_failure did not finish, so that runs first", s.run.ID)
	if err := s.work(ctx, programs); err != nil || ctx.Err() != nil || s.failure == nil {
		return cmp.Or(err, ctx.Err())
	}
	return s.printDead(ctx, s.failure.ID)
}

func (s *session) logger(level slog.Level) *slog.Logger {
	return slog.New(slog.NewTextHandler(s.Err, &slog.HandlerOptions{Level: level}))
}

// work runs a worker until the tree, and after a failure the job of on_failure, can go no further.
func (s *session) work(ctx context.Context, programs *program.Runner) error {
	r := s.run
	handlers := engine.NewRegistry()
	if err := r.File().Register(handlers, programs); err != nil {
		return err
	}
	svc, err := service.New(service.Config{
		Pool: s.DB.Pool, Handlers: handlers, Reaper: reaper.Config{Rescue: pipelinefile.RescueSchedule(r.File())},
		Client: engine.ClientConfig{Schema: s.DB.Schema, Codec: s.DB.Codec, Logger: s.logger(slog.LevelError)},
		Worker: engine.WorkerConfig{
			Name: r.Queue, Queues: map[string]engine.QueueConfig{r.Queue: {MaxRunning: r.Concurrency}}, Timeout: r.Timeout, Lease: r.Lease,
			Grace: cmp.Or(*r.Grace, -1), PollOnly: !app.IsDirect(ctx, s.DB.Pool), MaxResultBytes: pipelinefile.MaxResultBytes,
			Version: s.version,
		},
	})
	if err != nil {
		return err
	}
	defer s.removeSettings(ctx)
	if err := s.applySettings(ctx); err != nil {
		return err
	}
	s.progress = newProgress(s)
	if slices.ContainsFunc(r.Steps, r.CompletedEarlier) { // so that their lines come first
		if err := s.progress.show(ctx); err != nil {
			return err
		}
	}
	if err := worker.LearnSecrets(ctx, pgdb.Of(svc.Client().Store()), r.File(), r.Masker()); err != nil {
		return err
	}
	r.Attach(svc.Client())
	svc.Client().AddHooks(engine.Hooks{OnOutcome: s.progress.observe})
	return worker.Serve(ctx, svc, s.Err, func() time.Duration { return *r.Grace }, func(serving context.Context) error {
		err := s.waitForRun(serving, svc.Client())
		if ctx.Err() != nil && *r.Grace != workconfig.UnlimitedGrace {
			s.Hint("stopping; running programs have %s to finish", human.Duration(*r.Grace))
		}
		return err
	})
}

// applySettings makes the run's queue keep all logs, and sets the limits of max_running.
func (s *session) applySettings(ctx context.Context) error {
	by := store.By{Actor: localrun.Actor}
	for key, limit := range s.run.File().Limits() {
		if err := claim.SetMaxRunning(ctx, pgdb.Of(s.store), key, limit.MaxRunning, by); err != nil {
			return err
		}
	}
	_, err := s.store.KeepLogs(ctx, s.run.Queue, store.LogsAll, by)
	return err
}

// removeSettings undoes applySettings as far as it can, because reapers remove neither a limit nor an idle queue that has a setting.
func (s *session) removeSettings(ctx context.Context) {
	limits, by := s.run.File().Limits(), store.By{Actor: localrun.Actor}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout+time.Duration(len(limits))*cleanupPerLimit)
	defer cancel()
	_, _ = s.store.KeepLogs(ctx, s.run.Queue, store.LogsFailed, by)
	for key := range limits {
		_ = claim.LiftMaxRunning(ctx, pgdb.Of(s.store), key, by)
	}
}

func (s *session) waitForRun(ctx context.Context, client *engine.Client) (err error) {
	defer s.screen.draw(nil)
	if s.root, err = s.wait(ctx, s.run.ID); err != nil || (s.root.State == tree.Completed && s.root.Dead == 0) {
		return err
	}
	if s.failed, err = pipelinefile.FailedSteps(ctx, s.store, s.run.ID); err != nil || s.run.OnFailure == nil {
		return err
	}
	id, err := s.run.InsertFailure(ctx, s.root.State, s.failed)
	if err != nil {
		return err
	}
	client.Wake(s.run.Queue)
	s.Hint("running %s", s.run.OnFailure.Name)
	if s.failure, err = s.wait(ctx, id); err != nil {
		return err
	}
	return s.run.FinishFailure(ctx)
}

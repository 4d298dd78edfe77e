package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/pipelinefile"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/program"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/secret"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/reload"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/backlog"
	"github.com/coppicehq/coppice/internal/util/backoff"
	"github.com/coppicehq/coppice/internal/util/faultlog"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/util/tracemeta"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// workRun is one run of "coppice work".
type workRun struct {
	Host
	db      *Database
	flags   *Options
	nodes   []int // of a cluster; empty: all
	logger  *slog.Logger
	service *service.Service
	record  fileRecord
	probes  probes
	systemd systemdSocket
	secrets secret.Masker // of every file that the process has loaded, and of other workers

	config    atomic.Pointer[setup]
	scope     atomic.Pointer[backlog.Scope] // of config
	kinds     sync.Map                      // as keys, all that the process has served
	reloading atomic.Bool

	changing         sync.Mutex      // protects following fields once the service runs
	programs         *program.Runner // nil until a file has a command
	withheld         []string        // the variables that programs do not inherit, as last reported
	handlers         *engine.Registry
	worker           engine.WorkerConfig
	hasConditionHook bool
	limitsSet        bool
	limitsOf         map[string]string // by pipeline, the digest of the file whose limits are set on every node
	limitsFrom       *setup            // the last one whose limits were set on every node before a reload, or nil
	removedKinds     []string          // that it has warned of
}

// Run runs a worker until ctx ends or, with [Options.UntilIdle], until it is idle. Only then does it return a summary, also with an error.
// It answers probes while it connects.
func Run(ctx context.Context, l *Loading, connect func(context.Context) (*Database, error)) (_ *view.WorkSummary, err error) {
	f, config := l.flags, l.setup
	r := &workRun{Host: f.Host, flags: f, logger: workLogger(f.Err), nodes: f.Nodes}
	r.record.untilIdle = f.UntilIdle
	if f.Reload {
		r.systemd = takeSystemdSocket()
		r.record.reading = newReading()
	}
	if f.Health != "" {
		stop, err := r.probes.serve(ctx, f.Health, f.Err)
		if err != nil {
			return nil, err
		}
		defer stop()
	}
	if r.db, err = connect(ctx); err != nil {
		return nil, err
	}
	defer func() {
		if r.programs != nil {
			r.programs.Close()
		}
	}()
	if err := r.newService(ctx, config); err != nil {
		return nil, err
	}
	r.service.Client().AddHooks(engine.Hooks{BeforeInsert: passOnTrace}, engine.Hooks{BeforeInsert: pipelinefile.BeforeInsert})
	r.addConditionHook(config)
	r.probes.worker.Store(r.service.Worker())
	if f.UntilIdle {
		summary, err := r.runUntilIdle(ctx, f.DueWithin)
		return summary, cmp.Or(err, r.config.Load().checkNoneLeftOut())
	}
	return nil, r.run(ctx, "; press Ctrl-C to stop", func(ctx context.Context) error { <-ctx.Done(); return nil })
}

// register returns the handlers of a setup's kinds and pipelines.
func (r *workRun) register(config *setup) (*engine.Registry, error) {
	if config.hasCommands() {
		programs, err := r.newPrograms(config, r.flags.ShowStderr)
		if err != nil {
			return nil, err
		}
		r.programs = programs
		r.secrets.Guess(slices.Concat(programs.Inherited(), r.secretLearner(config).passed)...)
	}
	handlers := engine.NewRegistry()
	reload.AllowEmpty(handlers)
	r.secrets.Add(config.secretVariables...)
	var errs []error
	for _, kind := range config.Kinds {
		handler := kind.Handler(r.programs)
		errs = append(errs, runner.Register(handlers, kind.Name, runner.Masked(handler, &r.secrets), kind.Options()...))
	}
	for _, file := range config.pipelines {
		for _, kind := range file.Handlers(r.programs) {
			if config.selects(kind.Name) {
				errs = append(errs, runner.Register(handlers, kind.Name, runner.Masked(kind.Run, &r.secrets), kind.Options()...))
			}
		}
	}
	return handlers, errors.Join(errs...)
}

// passOnTrace gives the children of a fan-out their parent's trace context.
func passOnTrace(ctx context.Context, in *engine.Insertion) (context.Context, error) {
	if in.FanOut {
		tracemeta.Of(in.From.Meta()).AddTo(in.Len(), in.Apply)
	}
	return ctx, nil
}

// workLogger shortens errors, which may hold kilobytes of a program's standard error. The job has the whole text.
func workLogger(w io.Writer) *slog.Logger {
	return slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{ReplaceAttr: func(_ []string, attr slog.Attr) slog.Attr {
		if attr.Key == "error" {
			attr.Value = slog.StringValue(tree.CleanText(attr.Value.String(), 600))
		}
		return attr
	}}))
}

// NewPrograms returns a runner whose programs inherit what those of a worker do.
func NewPrograms(db *Database, config *workconfig.Config, log io.Writer, logger *slog.Logger, showStderr bool) (*program.Runner, error) {
	r := &workRun{Host: Host{Err: log}, db: db, logger: logger}
	return r.newPrograms(&setup{Config: config}, showStderr)
}

// newPrograms returns the runner of programs, and says which of the user's variables they do not inherit.
func (r *workRun) newPrograms(config *setup, showStderr bool) (*program.Runner, error) {
	env, withheld := program.Inherited(os.Environ(), slices.Concat(r.db.Secrets, config.Secrets))
	withheld = slices.DeleteFunc(withheld, func(name string) bool {
		return strings.HasPrefix(name, "COPPICE_") || config.passes(name)
	})
	if len(withheld) > 0 && !slices.Equal(withheld, r.withheld) {
		r.withheld = withheld
		fmt.Fprintf(r.Err, "programs do not inherit %s; to pass a variable, use --env NAME, or \"secrets\" in a file to mask it too\n",
			strings.Join(withheld, ", "))
	}
	settings := program.Config{Env: append(env, r.db.ProgramEnv...), KillAfter: *config.KillAfter, Logger: r.logger}
	if showStderr {
		settings.Stderr = r.Err
	}
	if r.programs != nil {
		return r.programs.With(settings), nil
	}
	return program.NewRunner(settings)
}

func (r *workRun) newService(ctx context.Context, config *setup) error {
	st, err := r.db.StoreOfAll(ctx)
	if err != nil {
		return err
	}
	defer cluster.Close(pgdb.Of(st)) // the service has its own connections to the nodes
	if err := r.leaveOutNewMistakes(ctx, st, config); err != nil {
		return err
	}
	parts, err := r.configure(ctx, st, config)
	if err != nil {
		return err
	}
	r.adopt(config, &parts)
	if err := r.checkPipelines(ctx, pgdb.Of(st)); err != nil && !isNodeDown(ctx, pgdb.Of(st), err) {
		return err
	}
	if err := r.noticeRenames(ctx, pgdb.Of(st), config, nil, parts.Schedule.Schedules); err != nil {
		return err
	}
	if err := takeOverDefinitions(ctx, pgdb.Of(st), config, parts.Schedule.Schedules); err != nil {
		return err
	}
	r.service, err = service.New(parts)
	return err
}

// configure returns the configuration of a service that runs a setup. A start and a reload share it.
func (r *workRun) configure(ctx context.Context, st *store.Store, config *setup) (service.Config, error) {
	handlers, err := r.register(config)
	if err != nil {
		return service.Config{}, err
	}
	queues, err := r.firstQueues(ctx, pgdb.Of(st), config)
	if err != nil {
		return service.Config{}, err
	}
	declared, err := r.prepareSchedules(ctx, st, config)
	if err != nil {
		return service.Config{}, err
	}
	if err := r.learnSecrets(ctx, pgdb.Of(st), config); err != nil {
		return service.Config{}, err
	}
	worker := engine.WorkerConfig{
		Queues: config.queueConfigs(queues), Timeout: config.Timeout, Lease: config.Lease, Nodes: r.nodes, Version: r.flags.AppVersion,
		Grace: cmp.Or(*config.Grace, -1), PollOnly: r.db.PollOnly,
	}
	if len(config.pipelines) > 0 {
		worker.MaxResultBytes = pipelinefile.MaxResultBytes
	}
	return service.Config{
		Pool: r.db.Pool, Handlers: handlers, Worker: worker,
		Reaper:   reaper.Config{Archiver: r.Archiver, Rescue: pipelinefile.RescueSchedule(config.pipelines...)},
		Schedule: schedule.Config{Schedules: declared, Owner: actor},
		Client:   engine.ClientConfig{Schema: r.db.Schema, Codec: r.Codec, Logger: r.logger, MaxRunning: r.flags.TotalConcurrency},
	}, nil
}

// adopt records the setup that the service runs from now on.
func (r *workRun) adopt(config *setup, parts *service.Config) {
	r.handlers = parts.Handlers
	r.worker = parts.Worker
	r.removedKinds = nil
	for _, kind := range config.kindNames() {
		r.kinds.Store(kind, nil)
	}
	r.record.loaded(config)
	r.config.Store(config)
	r.scope.Store(scopeOf(config, r.worker.Queues))
}

// firstQueues returns the queues that the worker serves from its start. Those of a node that is down are found when it returns.
func (r *workRun) firstQueues(ctx context.Context, db *pgdb.DB, config *setup) ([]string, error) {
	if len(config.Queues) > 0 {
		return slices.Collect(maps.Keys(config.Queues)), nil
	}
	queues, err := r.findQueues(ctx, db, config, nil)
	if err != nil && !isNodeDown(ctx, db, err) {
		return nil, err
	}
	if len(config.Kinds) > 0 {
		queues = append(queues, tree.DefaultQueue)
	}
	for _, file := range config.pipelines {
		queues = append(queues, file.QueueNames()...)
	}
	return queues, nil
}

func (s *setup) queueConfigs(names []string) map[string]engine.QueueConfig {
	queues := map[string]engine.QueueConfig{}
	for _, name := range names {
		queues[name] = engine.QueueConfig{MaxRunning: cmp.Or(s.Queues[name], s.slots[name], s.Concurrency)}
	}
	return queues
}

// run runs the service until task returns. note ends the line that announces it.
func (r *workRun) run(ctx context.Context, note string, task func(context.Context) error) error {
	var others sync.WaitGroup
	lasting, stop := context.WithCancel(context.WithoutCancel(ctx)) // it outlasts a drain
	grace := func() time.Duration { return *r.config.Load().Grace }
	err := Serve(ctx, r.service, r.Err, grace, func(serving context.Context) error {
		scope := r.scope.Load()
		where := "every queue"
		if scope.Queues != nil {
			where = "queue " + strings.Join(scope.Queues, ", ")
		}
		fmt.Fprintf(r.Err, "running %s from %s of %s%s\n",
			cmp.Or(human.OneLine(strings.Join(scope.Kinds, ", "), 200), "nothing yet"), where, r.db.Description, note)
		if len(scope.Kinds) == 0 {
			r.Hint("note: %s has no .yaml or .yml file; add one, and reload the worker with SIGHUP", strings.Join(r.flags.Configs, ", "))
		}
		others.Go(func() { r.serveNewQueues(serving) })
		others.Go(func() { r.record.keep(serving, pgdb.Of(r.service.Client().Store()), r.service.Worker().ID, r.logger) })
		others.Go(func() { r.serveReloads(serving) })
		others.Go(func() { r.watchPipelines(serving) })
		others.Go(func() { r.watchDisk(serving) })
		others.Go(func() { r.watchSecrets(lasting) })
		r.systemd.ready()
		err := task(serving)
		r.systemd.stopping()
		if ctx.Err() != nil && grace() != workconfig.UnlimitedGrace {
			fmt.Fprintf(r.Err, "stopping; running jobs have %s to finish\n", human.Duration(grace()))
		}
		return err
	})
	stop()
	others.Wait()
	return err
}

// serveNewQueues gives the worker the queues in which jobs of its kinds appear, until ctx ends.
func (r *workRun) serveNewQueues(ctx context.Context) {
	failures := faultlog.New(r.logger, slog.LevelWarn, "coppice: could not check for new queues; trying again", "")
	for pause := time.Second; backoff.Sleep(ctx, pause) == nil; {
		r.changing.Lock()
		config := r.config.Load()
		known := slices.Collect(maps.Keys(r.worker.Queues))
		r.changing.Unlock()
		if len(config.Queues) > 0 {
			continue
		}
		began := time.Now()
		found, err := r.findQueues(ctx, pgdb.Of(r.service.Client().Store()), config, known)
		if !errors.Is(err, pgdb.ErrNoResponse) {
			pause = min(max(100*time.Since(began), time.Second), time.Minute) // the statement reads all live jobs
		}
		if len(found) > 0 {
			err = r.serveQueues(ctx, config, append(known, found...))
		}
		if err != nil && ctx.Err() == nil {
			failures.Failed(err)
		}
	}
}

// serveQueues replaces the worker's queues, unless a reload has replaced the setup for which they were found.
func (r *workRun) serveQueues(ctx context.Context, config *setup, queues []string) error {
	r.changing.Lock()
	defer r.changing.Unlock()
	if r.config.Load() != config {
		return nil
	}
	worker := r.worker
	worker.Queues = config.queueConfigs(queues)
	assign, err := reload.Of(r.service.Worker())(r.handlers, worker)
	if err == nil {
		assign(ctx)
		r.worker = worker
	}
	return err
}

// Package workcmd implements the work command.
package workcmd

import (
	"context"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/jobcmd"
	"github.com/coppicehq/coppice/cmd/coppice/internal/external/program"
	"github.com/coppicehq/coppice/cmd/coppice/internal/external/workconfig"
	"github.com/coppicehq/coppice/cmd/coppice/internal/importer/tabular"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// workFlags are the flags of "coppice work".
type workFlags struct {
	configs                            []string
	timeout, health                    string
	kinds, queues, env, fatalCodes     []string
	nodeLists                          []string
	nodes                              []int // parsed from nodeLists
	appVersion                         string
	concurrency, totalConcurrency      int
	grace, killAfter, lease, dueWithin time.Duration
	untilIdle, showStderr              bool
}

// Command returns "coppice work".
func Command(a *app.App) *cobra.Command {
	var f workFlags
	cmd := &cobra.Command{
		Use:   "work [flags] [-- PROGRAM [ARG...]]",
		Short: "Run jobs with programs or webhooks",
		Long: `Run jobs with programs or webhooks, until interrupted or idle.

The program runs once for each attempt, without a shell. It gets the job's args as JSON on standard
input, and its standard output is the result. Exit code 0 completes the job, 65 makes it a dead
letter, and any other is retried. The end of standard error is recorded as the error.

Variables of the program (docs/reference/programs.md lists all):
  COPPICE_JOB_ID, COPPICE_KIND, COPPICE_ATTEMPT   the job
  COPPICE_FAN_OUT_FILE    write children here, one per line: {"kind": "resize", "args": {...}}
  COPPICE_FINALIZER       1 when the job runs again because its children have finished, else empty
  COPPICE_RESULTS_FILE    in a finalizer, the children's results, one per line
  COPPICE_PROGRESS_FILE   write lines such as 0.25 here
  COPPICE_INPUTS_FILE     the results of the job's dependencies, by key
  COPPICE_OUTCOME_FILE    write "retry 5m", "snooze 30s", skip, fatal or cancel

Programs inherit the environment, except for database settings, tokens and keys; see --env.
The worker also runs schedules and the reaper. Flags override the settings at the top of --config.

--config also takes pipeline files, and folders of YAML files. The worker declares the schedule of
each pipeline and runs its steps; see docs/guides/pipeline-files.md. Restart it after an edit.

--until-idle waits for retries, for the children of finalizers and for open jobs, but not for
stalled trees or other kinds. It prints a summary, and exits with 1 if a job died.`,
		Example: `  coppice work --config coppice.yaml
  coppice work --config sales.yaml --config pipelines/
  coppice work --kind resize -- ./resize.sh --quality 80
  coppice work --kind row --kind total --until-idle -- python3 import.py`,
		Args: cobra.ArbitraryArgs, // checked together with the flags
		RunE: func(cmd *cobra.Command, args []string) error {
			config, err := workConfig(a, cmd, &f, args)
			if err != nil {
				return err
			}
			return work(cmd.Context(), a, config, &f)
		},
	}
	flags := cmd.Flags()
	flags.SetInterspersed(false) // flags after the program are its own
	app.Repeatable(cmd, &f.configs, "config", "string", "file of kinds, pipeline file, or folder of them (repeatable)")
	app.Repeatable(cmd, &f.kinds, "kind", "string", "kind to run; with --config, only this one (repeatable)")
	app.Repeatable(cmd, &f.queues, "queue", "string", "queue to serve (repeatable; default: all with jobs of the kinds)")
	app.Repeatable(cmd, &f.nodeLists, "nodes", "ints", "nodes of a cluster to serve, such as 1,3 (default: all)")
	app.BoundedInt(cmd, &f.concurrency, "concurrency", 0, 1, workconfig.MaxConcurrency, "jobs at once in each queue (default: the number of CPUs)")
	app.BoundedInt(cmd, &f.totalConcurrency, "total-concurrency", 0, 1, workconfig.MaxConcurrency,
		"jobs at once in all queues, which take turns (default: no limit)")
	flags.StringVar(&f.timeout, "timeout", "", `time limit of an attempt, or "none" (default 10m)`)
	flags.DurationVar(&f.grace, "grace", engine.DefaultGrace, "time for running jobs to finish at shutdown")
	flags.DurationVar(&f.killAfter, "kill-after", program.DefaultKillAfter, "time between SIGTERM and SIGKILL")
	flags.DurationVar(&f.lease, "lease", engine.DefaultLease, "time after a crash until the worker's jobs are rescued")
	AddVersionFlag(cmd, &f.appVersion)
	app.Repeatable(cmd, &f.env, "env", "string", "NAME=VALUE to set, or NAME to pass to programs (repeatable)")
	app.Repeatable(cmd, &f.fatalCodes, "fatal-code", "int", "exit code that makes a dead letter (repeatable; default 65)")
	flags.StringVar(&f.health, "health", "", "serve /healthz and /readyz at HOST:PORT, or a port on loopback")
	a.AddArchiveFlag(cmd)
	flags.BoolVar(&f.showStderr, "show-stderr", false, "print the programs' standard error")
	flags.BoolVar(&f.untilIdle, "until-idle", false, "exit when no job is left that this worker could run")
	flags.DurationVar(&f.dueWithin, "due-within", time.Minute, "how far ahead --until-idle looks for delayed jobs")
	a.AddJSONFlag(cmd)
	app.UsualFlags(cmd, "config", "kind", "queue", "concurrency", "until-idle")
	return cmd
}

// workConfig combines the file and the command line, and fills in the defaults.
func workConfig(a *app.App, cmd *cobra.Command, f *workFlags, args []string) (config *setup, err error) {
	changed := cmd.Flags().Changed
	for _, name := range []string{"json", "due-within"} {
		if changed(name) && !f.untilIdle {
			return nil, app.Usage(cmd, "--%s requires --until-idle", name)
		}
	}
	lists, err := input.Each(f.nodeLists, input.IDList)
	if err != nil {
		return nil, app.Usage(cmd, "invalid --nodes: %v", err)
	}
	for _, number := range slices.Concat(lists...) {
		if number < 1 || number > cluster.MaxNumber {
			return nil, app.Usage(cmd, "invalid --nodes %d: expected 1 to %d", number, cluster.MaxNumber)
		}
		f.nodes = append(f.nodes, int(number))
	}
	if changed("health") {
		if f.health, err = input.ListenAddress(f.health); err != nil {
			return nil, app.Usage(cmd, "invalid --health %v", err)
		}
	}
	switch {
	case changed("config") && slices.ContainsFunc(args, func(arg string) bool { return !isYAML(arg) }):
		return nil, app.Usage(cmd, "give --config or a program, not both; for several files, list them last, as in --config a.yaml b.yaml")
	case changed("config") && slices.Contains(f.configs, ""):
		return nil, app.Usage(cmd, "--config is empty (is a shell variable unset?)")
	case changed("config"):
		config, err = workFromFiles(a, cmd, f, configNames(a, f.configs, args))
	case len(args) == 0:
		return nil, app.Usage(cmd, "missing program; use --kind KIND -- PROGRAM [ARG...], or --config FILE")
	default:
		config, err = workFromFlags(a, cmd, f, args)
	}
	if err != nil {
		return nil, err
	}
	return config, f.apply(cmd, config)
}

func workFromFiles(a *app.App, cmd *cobra.Command, f *workFlags, names []string) (*setup, error) {
	config, err := loadFiles(a, names, cmd.Flags().Changed)
	if err != nil {
		return nil, app.Usage(cmd, "%v", err)
	}
	if len(f.kinds) > 0 {
		for _, name := range f.kinds {
			if kinds := config.kindNames(); !slices.Contains(kinds, name) {
				return nil, app.Usage(cmd, "--kind: %s has no kind %q; it has %s",
					strings.Join(names, ", "), name, human.OneLine(strings.Join(kinds, ", "), 1000))
			}
		}
		config.only = f.kinds
		config.Kinds = slices.DeleteFunc(config.Kinds, func(k *workconfig.Kind) bool { return !slices.Contains(f.kinds, k.Name) })
	}
	shared, err := sharedCommand(a, cmd, f)
	if err != nil {
		return nil, err
	}
	// A worker asks no question, because it may restart unattended in a container that has a terminal.
	for _, file := range config.configs {
		a.WarnOfFile(file.WarningsWith(shared.Env))
	}
	for _, file := range config.pipelines {
		a.WarnOfFile(file.WarningsWith(shared.Env))
		file.Env, file.FatalCodes = shared.Env, shared.FatalCodes
		file.ReadFile = func(ctx context.Context, e *workconfig.Each) ([]tabular.Row, error) {
			return jobcmd.ReadEach(ctx, a, e, true)
		}
	}
	for _, kind := range config.Kinds {
		if c := kind.Command; c != nil {
			if c.Env = slices.Concat(shared.Env, c.Env); c.FatalCodes == nil {
				c.FatalCodes = shared.FatalCodes
			}
		}
	}
	return config, nil
}

func workFromFlags(a *app.App, cmd *cobra.Command, f *workFlags, args []string) (*setup, error) {
	if len(f.kinds) == 0 {
		return nil, app.Usage(cmd, "missing --kind, which must come before the program")
	}
	if i := slices.IndexFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "--") }); i >= 0 && cmd.ArgsLenAtDash() < 0 {
		// It may be meant for either, and a program that got --database-url would work on the wrong database.
		return nil, app.Usage(cmd, `%q follows the program %q; put the worker's flags first, then "--" and the program`,
			strings.Split(args[i], "=")[0], args[0])
	}
	command, err := sharedCommand(a, cmd, f)
	if err != nil {
		return nil, err
	}
	dir, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	if command.Work, err = program.Find(args, dir, command.Env); err != nil {
		return nil, app.Usage(cmd, "%v", err)
	}
	config := &setup{Config: &workconfig.Config{}}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(f.kinds))) {
		if err := tree.CheckKind(name); err != nil {
			return nil, app.Usage(cmd, "--kind: %v", err)
		}
		if strings.Contains(name, ",") {
			a.Hint("warning: %q is one kind; for several, repeat --kind", name)
		}
		config.Kinds = append(config.Kinds, &workconfig.Kind{Name: name, Command: command})
	}
	return config, nil
}

// sharedCommand returns the settings that flags give every command.
func sharedCommand(a *app.App, cmd *cobra.Command, f *workFlags) (*program.Command, error) {
	c := &program.Command{}
	for _, text := range f.env {
		variable, err := program.Variable(text, a.Env)
		if err != nil {
			return nil, app.Usage(cmd, "--env: %v", err)
		}
		c.Env = append(c.Env, variable)
	}
	for text := range strings.SplitSeq(strings.Join(f.fatalCodes, ","), ",") {
		if code, err := input.Int(text); err == nil && code >= 1 && code <= 255 {
			c.FatalCodes = append(c.FatalCodes, int(code))
		} else if len(f.fatalCodes) > 0 {
			return nil, app.Usage(cmd, "invalid --fatal-code %s: expected 1 to 255", strconv.Quote(text))
		}
	}
	return c, nil
}

// apply overrides the settings of the whole worker with the flags that were given, and fills in the defaults.
func (f *workFlags) apply(cmd *cobra.Command, config *setup) (err error) {
	changed := cmd.Flags().Changed
	for _, d := range []struct {
		name             string
		value, low, high time.Duration
	}{
		{"grace", f.grace, 0, workconfig.MaxGrace},
		{"kill-after", f.killAfter, 0, workconfig.MaxGrace},
		{"lease", f.lease, time.Second, time.Hour},
		{"due-within", f.dueWithin, 0, tree.MaxDuration},
	} {
		if d.value < d.low || d.value > d.high {
			return app.Usage(cmd, "invalid --%s %v: expected %v to %v", d.name, d.value, d.low, d.high)
		}
	}
	if changed("grace") || config.Grace == nil {
		config.Grace = &f.grace
	}
	if changed("kill-after") || config.KillAfter == nil {
		config.KillAfter = &f.killAfter
	}
	if changed("lease") {
		config.Lease = f.lease
	}
	if changed("timeout") {
		if config.Timeout, err = workconfig.Timeout(f.timeout); err != nil {
			return app.Usage(cmd, "--timeout: %v", err)
		}
		for _, file := range config.pipelines {
			file.Timeout = config.Timeout
		}
	}
	if len(f.queues) > 0 {
		inFile := config.Queues
		config.Queues = map[string]int{}
		for _, name := range f.queues {
			if err := tree.CheckQueue(name); err != nil {
				return app.Usage(cmd, "--queue: %v", err)
			}
			config.Queues[name] = inFile[name]
		}
	}
	switch {
	case changed("concurrency"):
		config.Concurrency = f.concurrency
		for name := range config.Queues {
			config.Queues[name] = 0
		}
	case config.Concurrency > 0:
	case config.hasCommands():
		config.Concurrency = runtime.GOMAXPROCS(0) // which respects a container's limit
	default:
		config.Concurrency = engine.DefaultMaxRunning
	}
	return nil
}

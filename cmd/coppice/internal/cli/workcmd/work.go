// Package workcmd implements the work command.
package workcmd

import (
	"cmp"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/program"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/tree"
)

// workFlags are the flags of "coppice work".
type workFlags struct {
	app     *app.App
	cmd     *cobra.Command
	hangups chan os.Signal // nil without --reload
	program []string       // with its arguments; nil with --config

	configs                               []string
	timeout, grace, health                string
	kinds, queues, env, fatalCodes        []string
	nodeLists                             []string
	nodes                                 []int // parsed from nodeLists
	appVersion                            string
	concurrency, totalConcurrency         int
	killAfter, lease, dueWithin           time.Duration
	untilIdle, showStderr, dryRun, reload bool
	strict, showNeeds                     bool
}

// Command returns "coppice work".
func Command(a *app.App) *cobra.Command {
	f := workFlags{app: a}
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

Programs inherit the environment, except for database settings, tokens and keys. To pass one, list
it in a file's "secrets", which masks it in logs and errors. Flags override the top of a file.

--config also takes pipeline files, and folders of YAML files; see docs/guides/pipeline-files.md.
The worker also runs their schedules, other schedules and the reaper. For edits, see --reload.

--until-idle waits for retries, children, open jobs and bulk operations without a pace, but not for
stalled trees or other kinds. It prints a summary, and exits with 1 if a job died.`,
		Example: `  coppice work --config coppice.yaml
  coppice work --config sales.yaml --config pipelines/ --dry-run --strict
  coppice work --kind resize -- ./resize.sh --quality 80
  coppice work --kind row --kind total --until-idle -- python3 import.py`,
		Args: cobra.ArbitraryArgs, // checked together with the flags
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := cmp.Or(f.parse(cmd), f.parseOperands(cmd, args), f.enableReloads()); err != nil {
				return err
			}
			config, err := f.loadFirst()
			if err != nil || f.dryRun {
				return err
			}
			return work(cmd.Context(), a, config, &f)
		},
	}
	f.cmd = cmd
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
	flags.StringVar(&f.grace, "grace", engine.DefaultGrace.String(), `time limit for jobs at shutdown; "none" drains`)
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
	flags.BoolVar(&f.reload, "reload", false, "load the files again at SIGHUP; running jobs continue")
	flags.BoolVar(&f.dryRun, "dry-run", false, "check the files and flags without a database, and run nothing")
	flags.BoolVar(&f.strict, "strict", false, "with --dry-run, exit with 1 if there is a warning")
	flags.BoolVar(&f.showNeeds, "show-needs", false, "with --dry-run, print what the next runs wait for")
	a.AddJSONFlag(cmd)
	app.UsualFlags(cmd, "config", "kind", "queue", "concurrency", "until-idle", "dry-run", "reload", "grace")
	return cmd
}

// parse checks the flags whose meaning does not depend on the files.
func (f *workFlags) parse(cmd *cobra.Command) error {
	changed := cmd.Flags().Changed
	if changed("json") && !f.untilIdle && !f.dryRun {
		return app.Usage(cmd, "--json requires --until-idle or --dry-run")
	}
	for _, name := range []string{"strict", "show-needs"} {
		if changed(name) && !f.dryRun {
			return app.Usage(cmd, "--%s requires --dry-run", name)
		}
	}
	if changed("due-within") && !f.untilIdle {
		return app.Usage(cmd, "--due-within requires --until-idle")
	}
	lists, err := input.Each(f.nodeLists, input.IDList)
	if err != nil {
		return app.Usage(cmd, "invalid --nodes: %v", err)
	}
	for _, number := range slices.Concat(lists...) {
		if number < 1 || number > cluster.MaxNumber {
			return app.Usage(cmd, "invalid --nodes %d: expected 1 to %d", number, cluster.MaxNumber)
		}
		f.nodes = append(f.nodes, int(number))
	}
	if changed("health") {
		if f.health, err = input.ListenAddress(f.health); err != nil {
			return app.Usage(cmd, "invalid --health %v", err)
		}
	}
	return nil
}

// parseOperands decides whether the worker runs files or a program.
func (f *workFlags) parseOperands(cmd *cobra.Command, args []string) error {
	changed := cmd.Flags().Changed
	switch {
	case changed("config") && slices.ContainsFunc(args, func(arg string) bool { return !isYAML(arg) }):
		return app.Usage(cmd, "give --config or a program, not both; for several files, list them last, as in --config a.yaml b.yaml")
	case changed("config") && slices.Contains(f.configs, ""):
		return app.Usage(cmd, "--config is empty (is a shell variable unset?)")
	case changed("config"):
		f.configs = configNames(f.app, f.configs, args)
		return nil
	case len(args) == 0:
		return app.Usage(cmd, "missing program; use --kind KIND -- PROGRAM [ARG...], or --config FILE")
	case len(f.kinds) == 0:
		return app.Usage(cmd, "missing --kind, which must come before the program")
	}
	if i := slices.IndexFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "--") }); i >= 0 && cmd.ArgsLenAtDash() < 0 {
		// It may be meant for either, and a program that got --database-url would work on the wrong database.
		return app.Usage(cmd, `%q follows the program %q; put the worker's flags first, then "--" and the program`,
			strings.Split(args[i], "=")[0], args[0])
	}
	f.program = args
	return nil
}

// apply overrides the settings of the whole worker with the flags that were given, and fills in the defaults.
func (f *workFlags) apply(cmd *cobra.Command, config *setup) (err error) {
	changed := cmd.Flags().Changed
	for _, d := range []struct {
		name             string
		value, low, high time.Duration
	}{
		{"kill-after", f.killAfter, 0, workconfig.MaxGrace},
		{"lease", f.lease, time.Second, time.Hour},
		{"due-within", f.dueWithin, 0, tree.MaxDuration},
	} {
		if d.value < d.low || d.value > d.high {
			return app.Usage(cmd, "invalid --%s %v: expected %v to %v", d.name, d.value, d.low, d.high)
		}
	}
	if changed("grace") || config.Grace == nil {
		grace, err := workconfig.Grace(f.grace, input.Duration)
		if err != nil {
			return app.Usage(cmd, "invalid --grace: %v", err)
		}
		config.Grace = &grace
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

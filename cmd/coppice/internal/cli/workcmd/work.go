// Package workcmd has the flags and the output of the work command. The package [worker] does its work.
package workcmd

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/program"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/worker"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
)

// workFlags are the flags of "coppice work".
type workFlags struct {
	worker.Options
	app       *app.App
	nodeLists []string // parsed into Nodes

	strict, showNeeds bool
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
			if err := cmp.Or(f.parse(cmd), f.parseOperands(cmd, args)); err != nil {
				return err
			}
			return f.run(cmd)
		},
	}
	f.Given = cmd.Flags().Changed
	flags := cmd.Flags()
	flags.SetInterspersed(false) // flags after the program are its own
	app.Repeatable(cmd, &f.Configs, "config", "string", "file of kinds, pipeline file, or folder of them (repeatable)")
	app.Repeatable(cmd, &f.Kinds, "kind", "string", "kind to run; with --config, only this one (repeatable)")
	app.Repeatable(cmd, &f.Queues, "queue", "string", "queue to serve (repeatable; default: all with jobs of the kinds)")
	app.Repeatable(cmd, &f.nodeLists, "nodes", "ints", "nodes of a cluster to serve, such as 1,3 (default: all)")
	app.BoundedInt(cmd, &f.Concurrency, "concurrency", 0, 1, workconfig.MaxConcurrency, "jobs at once in each queue (default: the number of CPUs)")
	app.BoundedInt(cmd, &f.TotalConcurrency, "total-concurrency", 0, 1, workconfig.MaxConcurrency,
		"jobs at once in all queues, which take turns (default: no limit)")
	flags.StringVar(&f.Timeout, "timeout", "", `time limit of an attempt, or "none" (default 10m)`)
	flags.StringVar(&f.Grace, "grace", engine.DefaultGrace.String(), `time limit for jobs at shutdown; "none" drains`)
	flags.DurationVar(&f.KillAfter, "kill-after", program.DefaultKillAfter, "time between SIGTERM and SIGKILL")
	flags.DurationVar(&f.Lease, "lease", engine.DefaultLease, "time after a crash until the worker's jobs are rescued")
	AddVersionFlag(cmd, &f.AppVersion)
	app.Repeatable(cmd, &f.Env, "env", "string", "NAME=VALUE to set, or NAME to pass to programs (repeatable)")
	app.Repeatable(cmd, &f.FatalCodes, "fatal-code", "int", "exit code that makes a dead letter (repeatable; default 65)")
	flags.StringVar(&f.Health, "health", "", "serve /healthz and /readyz at HOST:PORT, or a port on loopback")
	a.AddArchiveFlag(cmd)
	flags.BoolVar(&f.ShowStderr, "show-stderr", false, "print the programs' standard error")
	flags.BoolVar(&f.UntilIdle, "until-idle", false, "exit when no job is left that this worker could run")
	flags.DurationVar(&f.DueWithin, "due-within", time.Minute, "how far ahead --until-idle looks for delayed jobs")
	flags.BoolVar(&f.Reload, "reload", false, "load the files again at SIGHUP; running jobs continue")
	flags.BoolVar(&f.DryRun, "dry-run", false, "check the files and flags without a database, and run nothing")
	flags.BoolVar(&f.strict, "strict", false, "with --dry-run, exit with 1 if there is a warning")
	flags.BoolVar(&f.showNeeds, "show-needs", false, "with --dry-run, print what the next runs wait for")
	a.AddJSONFlag(cmd)
	app.UsualFlags(cmd, "config", "kind", "queue", "concurrency", "until-idle", "dry-run", "reload", "grace")
	return cmd
}

// parse checks the flags whose meaning does not depend on the files.
func (f *workFlags) parse(cmd *cobra.Command) error {
	changed := cmd.Flags().Changed
	if changed("json") && !f.UntilIdle && !f.DryRun {
		return app.Usage(cmd, "--json requires --until-idle or --dry-run")
	}
	for _, name := range []string{"strict", "show-needs"} {
		if changed(name) && !f.DryRun {
			return app.Usage(cmd, "--%s requires --dry-run", name)
		}
	}
	if changed("due-within") && !f.UntilIdle {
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
		f.Nodes = append(f.Nodes, int(number))
	}
	if changed("health") {
		if f.Health, err = input.ListenAddress(f.Health); err != nil {
			return app.Usage(cmd, "invalid --health %v", err)
		}
	}
	return nil
}

// parseOperands decides whether the worker runs files or a program.
func (f *workFlags) parseOperands(cmd *cobra.Command, args []string) error {
	changed := cmd.Flags().Changed
	switch {
	case changed("config") && slices.ContainsFunc(args, func(arg string) bool { return !worker.IsYAML(arg) }):
		return app.Usage(cmd, "give --config or a program, not both; for several files, list them last, as in --config a.yaml b.yaml")
	case changed("config") && slices.Contains(f.Configs, ""):
		return app.Usage(cmd, "--config is empty (is a shell variable unset?)")
	case changed("config"):
		f.Configs = append(f.Configs, args...) // as from --config *.yaml
		return nil
	case len(args) == 0:
		return app.Usage(cmd, "missing program; use --kind KIND -- PROGRAM [ARG...], or --config FILE")
	case len(f.Kinds) == 0:
		return app.Usage(cmd, "missing --kind, which must come before the program")
	}
	if i := slices.IndexFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "--") }); i >= 0 && cmd.ArgsLenAtDash() < 0 {
		// It may be meant for either, and a program that got --database-url would work on the wrong database.
		return app.Usage(cmd, `%q follows the program %q; put the worker's flags first, then "--" and the program`,
			strings.Split(args[i], "=")[0], args[0])
	}
	f.Program = args
	return nil
}

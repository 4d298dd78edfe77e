// Package runcmd implements the run command.
package runcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/jobcmd"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/workcmd"
	"github.com/coppicehq/coppice/cmd/coppice/internal/importer/tabular"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/localrun"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/program"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/util/shell"
	"github.com/coppicehq/coppice/tree"
)

const formatFlags = "format lines null sheet delimiter encoding quotes header-row columns pad-rows"

type runFlags struct {
	each, env, params, from, repeat          []string
	timeout, continued                       string
	concurrency, attempts                    int
	newRun, dryRun, allowOptions, showStderr bool
	appVersion                               string
	tenant                                   app.Tenant
}

// Command returns "coppice run".
func Command(a *app.App) *cobra.Command {
	var f runFlags
	cmd := &cobra.Command{
		Use:   "run [flags] [FILE | -- PROGRAM [ARG...]]",
		Short: "Run a pipeline on this machine",
		Long: `Run the steps of a YAML file, or a program for each row, and print the result.

  steps:
    list: {command: [find, ., -name, "*.log"]}
    zip: {each: list, command: [gzip, "{}"]}
    size: {after: [zip], command: [du, -sh]}

After a failure or Ctrl-C, the same command continues the run, and repeats nothing that completed.
After a success, it starts a new run. A different value of a param or of --env also starts a
separate run. The exit code is 1 if a step failed. See docs/guides/pipeline-files.md.

Programs run as in "coppice work", without a shell. Their arguments can have placeholders:
  {}      the row                        {/}   its base name
  {NAME}  one of its columns             {/.}  its base name without the extension
  {.}     the row without its extension  {//}  its directory`,
		Example: `  coppice run pipeline.yaml
  coppice run sales.yaml --param day=2026-03-10
  coppice run --each files.txt --lines -- gzip {}
  coppice run --each pages.csv --concurrency 8 -- curl -fo {name}.html {url}`,
		Args: cobra.ArbitraryArgs, // checked together with the flags
		RunE: func(cmd *cobra.Command, args []string) error {
			screen := newScreen(a)
			r, err := f.define(a, cmd, args)
			if err == nil {
				err = r.Check(cmd.Context())
			}
			s := &session{App: a, run: r, screen: screen, version: f.appVersion}
			if err == nil {
				s.dates = f.datesOf(r)
				noteNeeds(a, r)
			}
			bad, isBadInput := errors.AsType[*localrun.InputError](err)
			announces := isBadInput && r.OnFailure != nil && !f.dryRun && cmd.Context().Err() == nil
			runsNothing := f.dryRun || (err != nil && !announces)
			if err := confirm(a, cmd, r, runsNothing); err != nil {
				return err
			}
			if announces {
				s.announce(cmd.Context(), bad, &f.tenant, f.showStderr)
			}
			switch {
			case err != nil:
				return app.Usage(cmd, "%v", err)
			case f.dryRun:
				return preview(a, r)
			}
			return s.execute(cmd.Context(), &f.tenant, f.showStderr, s.report)
		},
	}
	flags := cmd.Flags()
	app.Repeatable(cmd, &f.each, "each", "file", `run the program for each row of this file, or of "-"`)
	app.BoundedInt(cmd, &f.attempts, "max-attempts", 1, 1, tree.MaxAttemptLimit, "with --each, attempts for each row")
	flags.BoolVar(&f.allowOptions, "allow-options", false, "let a placeholder begin an argument with a dash")
	app.BoundedInt(cmd, &f.concurrency, "concurrency", 0, 1, workconfig.MaxConcurrency, "programs at once (default: the number of CPUs)")
	flags.StringVar(&f.timeout, "timeout", "", "time limit of each program (default none)")
	app.Repeatable(cmd, &f.env, "env", "string", "NAME=VALUE to set, or NAME to pass to programs (repeatable)")
	app.Repeatable(cmd, &f.params, "param", "string", "NAME=VALUE for a param of the file (repeatable)")
	flags.BoolVar(&f.newRun, "new", false, "start over instead of continuing")
	flags.StringVar(&f.continued, "continue", "", "continue the run of this `tree`, although the host or --env differs")
	app.Repeatable(cmd, &f.from, "from", "step", "repeat this step and those after it (repeatable)")
	app.Repeatable(cmd, &f.repeat, "repeat", "step", "with --new, run this once-only step again (repeatable)")
	flags.BoolVar(&f.dryRun, "dry-run", false, "check the input and print all commands, without a database")
	flags.BoolVar(&f.showStderr, "show-stderr", false, "print the programs' standard error")
	workcmd.AddVersionFlag(cmd, &f.appVersion)
	f.tenant.Declare(cmd)
	jobcmd.AddImportFlags(cmd, strings.Fields(formatFlags)...)
	app.AddAllowFlag(cmd.Flags(), &a.Flags.Allow, "go ahead despite this `code`: absent_input or plaintext")
	a.AddJSONFlag(cmd)
	a.AddYesFlag(cmd)
	app.UsualFlags(cmd, "param", "dry-run", "from", "new", "each", "concurrency")
	return cmd
}

// confirm prints the warnings about a run, which may be nil, and about the rows that have been read. It may ask whether to go on.
func confirm(a *app.App, cmd *cobra.Command, r *localrun.Run, runsNothing bool) error {
	if r == nil {
		return nil
	}
	if err := r.CheckWith(r.Env); err != nil {
		return app.Usage(cmd, "%v", err)
	}
	for _, s := range r.Steps {
		if rows, _ := r.Rows(s); len(rows) > 0 {
			for _, step := range s.RowSteps() {
				r.NoteRow(step, rows[0].Args, r.Values)
			}
		}
	}
	if r.DateNote != "" {
		a.Hint("note: %s", r.DateNote)
	}
	return a.ConfirmFile(cmd, r.WarningsWith(r.Env), r.AsksWith(r.Env) && !runsNothing)
}

// define returns the run that the command line describes.
func (f *runFlags) define(a *app.App, cmd *cobra.Command, args []string) (r *localrun.Run, err error) {
	r = &localrun.Run{New: f.newRun, From: f.from, RepeatOnce: f.repeat, Allow: a.Flags.Allow, Note: a.Hint}
	host, err := os.Hostname()
	if err != nil {
		return nil, err
	}
	r.Host = cmp.Or(a.Host, host)
	r.ReadFile = func(ctx context.Context, e *workconfig.Each) ([]tabular.Row, error) {
		return jobcmd.ReadEach(ctx, a, e, !r.ByRows)
	}
	if a.InTerminal && a.ErrTerminal {
		r.Ask = a.Ask
	}
	if cmd.Flags().Changed("continue") {
		id, err := input.ID(f.continued)
		if err != nil {
			return nil, fmt.Errorf("--continue: %w", err)
		}
		r.Continue = tree.ID(id)
	}
	for _, text := range f.env {
		variable, err := program.Variable(text, a.Env)
		if err != nil {
			return nil, fmt.Errorf("--env: %w", err)
		}
		r.Env = append(r.Env, variable)
	}
	switch {
	case f.newRun && len(f.from) > 0:
		err = errors.New("give --new or --from, not both")
	case f.newRun && r.Continue != 0:
		err = errors.New("give --new or --continue, not both")
	case !f.newRun && len(f.repeat) > 0:
		err = errors.New("--repeat needs --new")
	case f.dryRun && a.Flags.JSON:
		err = errors.New("give --dry-run or --json, not both")
	case len(f.each) > 0 && len(f.params) > 0:
		err = errors.New("--param needs a file that declares it; with --each, use --env")
	case len(f.each) > 0:
		err = f.defineEach(r, cmd, args)
	default:
		err = defineFile(a, r, cmd, args)
	}
	if err == nil {
		err = f.resolveParams(r)
	}
	if err != nil {
		return nil, err
	}
	for _, name := range f.from {
		if r.Step(name) == nil {
			return nil, fmt.Errorf("--from: there is no step %q", name)
		}
	}
	for _, name := range f.repeat {
		if s := r.Step(name); s == nil || !s.HasOnce() {
			return nil, fmt.Errorf("--repeat: there is no once-only step %q; for an inner step, name its outer step", name)
		}
	}
	for _, s := range r.WithInner() {
		s.AllowOptions = s.AllowOptions || f.allowOptions
	}
	if cmd.Flags().Changed("timeout") {
		if r.Timeout, err = workconfig.Timeout(f.timeout); err != nil {
			return nil, fmt.Errorf("--timeout: %w", err)
		}
	}
	r.Timeout, r.Concurrency = cmp.Or(r.Timeout, tree.NoTimeout), cmp.Or(f.concurrency, r.Concurrency, runtime.GOMAXPROCS(0))
	r.Grace, r.KillAfter = cmp.Or(r.Grace, new(engine.DefaultGrace)), cmp.Or(r.KillAfter, new(program.DefaultKillAfter))
	r.Repeat, err = f.describe(r, args[0])
	return r, err
}

func (f *runFlags) resolveParams(r *localrun.Run) error {
	for _, p := range r.Params {
		if assigns(r.Env, p.Name) { // its variable and its placeholder would differ
			return fmt.Errorf("--env: %s is a param of the file; set it with --param", p.Name)
		}
	}
	return r.Resolve(f.params, time.Now())
}

// datesOf returns the params whose values have come from the clock.
func (f *runFlags) datesOf(r *localrun.Run) map[string]string {
	dates := map[string]string{}
	for _, p := range r.Params {
		if p.FromClock() && !assigns(f.params, p.Name) {
			dates[p.Name] = r.Values[p.Name]
		}
	}
	return dates
}

// assigns reports whether a list of NAME=VALUE has a name.
func assigns(list []string, name string) bool {
	return slices.ContainsFunc(list, func(entry string) bool { return strings.HasPrefix(entry, name+"=") })
}

// describe says which command continues the run of a file or program. It leaves out the values of params and variables, and
// the program's arguments, which may be secrets.
func (f *runFlags) describe(r *localrun.Run, target string) (string, error) {
	var flags string
	for _, p := range r.Params {
		flags += " --param " + p.Name + "=..."
	}
	for _, variable := range f.env {
		name, _, hasValue := strings.Cut(variable, "=")
		flags += " --env " + shell.Quote(name) + app.TextIf(hasValue, "=...")
	}
	flags = clip.String(flags, 1000) + app.TextIf(f.tenant.Name != "", " --tenant "+shell.Quote(f.tenant.Name))
	if r.ByRows {
		dir, err := os.Getwd()
		text := fmt.Sprintf("coppice run --each %s%s ... -- %s ... (in %s on %s)", shell.Quote(f.each[0]), flags, shell.Quote(target), dir, r.Host)
		return strings.ToValidUTF8(text, "?"), err
	}
	path, err := filepath.Abs(target)
	return strings.ToValidUTF8(fmt.Sprintf("coppice run %s%s (on %s)", shell.Quote(path), flags, r.Host), "?"), err
}

func defineFile(a *app.App, r *localrun.Run, cmd *cobra.Command, args []string) (err error) {
	for name := range strings.FieldsSeq(formatFlags + " max-attempts") {
		if cmd.Flags().Changed(name) {
			return fmt.Errorf("--%s needs --each; in a file, it is a field", name)
		}
	}
	if len(args) != 1 || args[0] == "" || args[0] == "-" {
		return errors.New("expected the name of one file, or --each FILE -- PROGRAM [ARG...]")
	}
	r.FileName = human.OneLine(strings.ToValidUTF8(filepath.Base(args[0]), "?"), 200)
	if r.Pipeline, err = workconfig.LoadPipeline(args[0], a.Env); err == nil {
		r.Identity, err = runName(filepath.Dir(args[0]), "file", filepath.Base(args[0]))
	}
	return err
}

func (f *runFlags) defineEach(r *localrun.Run, cmd *cobra.Command, args []string) error {
	switch {
	case len(f.each) > 1 || f.each[0] == "":
		return errors.New(`--each reads one file, or "-"`)
	case len(args) == 0 || cmd.ArgsLenAtDash() != 0: // or its flags could be taken for this command's
		return errors.New(`--each needs "--" and then a program, as in --each files.txt --lines -- gzip {}`)
	}
	dir, err := os.Getwd()
	if err != nil {
		return err
	}
	found, err := program.Find(args, dir, r.Env)
	if err != nil {
		return err
	}
	s := workconfig.NewStep(human.OneLine(filepath.Base(args[0]), 30))
	s.Args, s.Job.MaxAttempts, s.Each = args, &f.attempts, &workconfig.Each{File: f.each[0], Format: map[string]string{}}
	s.Command = func() (*program.Command, error) { return &program.Command{Work: found}, nil }
	for name := range strings.FieldsSeq(formatFlags) {
		if flag := cmd.Flags().Lookup(name); flag.Changed {
			s.Each.Format[name] = flag.Value.String()
		}
	}
	r.Pipeline, r.ByRows = &workconfig.Pipeline{Steps: []*workconfig.Step{s}}, true
	r.Identity, err = runName(dir, "each", args...)
	return err
}

// runName includes the directory, because what has completed has usually left files there.
func runName(dir, form string, words ...string) (string, error) {
	dir, err := filepath.Abs(dir)
	if err == nil {
		dir, err = filepath.EvalSymlinks(dir)
	}
	return fmt.Sprintf("%q %s %q", dir, form, words), err
}

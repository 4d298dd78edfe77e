package schedulecmd

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/jobcmd"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/pipelinefile"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	schedules "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

const schedulePoliciesHelp = `--overlap decides what a tick does while an earlier run has live jobs:
  skip    it is skipped (the default)
  queue   one tick waits, and further ones are skipped
  wait    all ticks wait, and run in order; --missed then defaults to all
  cancel  the earlier run is cancelled first
  allow   it starts at once

If no scheduler handled some ticks in time, --missed decides which of them still run:
  latest  only the most recent (the default)
  all     all within --window (by default a day), oldest first, at --pace
  skip    none`

// scheduleFlags are the flags of "schedule create" and "schedule update".
type scheduleFlags struct {
	form                   ops.ScheduleForm
	job, kind, queue, args string
	rootArgs               json.RawMessage    // args, once read
	pipeline               *pipelinefile.File // job, if it names such a file
	description            string
	fileWarnings           []string
	paramFlags             []string
	defaults               map[string]string // paramFlags, once read
	pauseOnFailure, dryRun bool
	continueOnFailure      bool
	given                  int // settings on the command line
	names                  []string
}

func (f *scheduleFlags) declare(cmd *cobra.Command) {
	for _, flag := range []struct {
		value      *string
		name, help string
	}{
		{&f.form.Cron, "cron", `cron expression; see "coppice schedule preview --help"`},
		{&f.form.Zone, "zone", "time zone, e.g. Europe/Berlin; a new schedule's is UTC"},
		{&f.job, "job", "a pipeline file, or a tree as JSON, or JSON or YAML in @FILE or @-"},
		{&f.kind, "kind", "kind of the job"},
		{&f.queue, "queue", "queue of the job"},
		{&f.args, "args", "args of the job as JSON, @FILE or @-"},
		{&f.form.Jitter, "jitter", "delay each tick by up to this long, e.g. 5m"},
		{&f.form.Start, "start", "no ticks before this time, in the schedule's zone"},
		{&f.form.End, "end", `no ticks after this time or date, e.g. "in 30d"`},
		{&f.form.Overlap, "overlap", "if a run is in progress: skip, queue, wait, cancel or allow"},
		{&f.form.Missed, "missed", "which missed ticks run: latest, all or skip"},
		{&f.form.Window, "window", "never run missed ticks older than this, e.g. 6h"},
		{&f.form.Pace, "pace", "missed ticks to start per second, or e.g. 30/min"},
	} {
		cmd.Flags().StringVar(flag.value, flag.name, "", flag.help)
		f.names = append(f.names, flag.name)
	}
	cmd.Flags().StringVar(&f.description, "description", "", "what the schedule is for; lists show the first line")
	cmd.Flags().StringArrayVar(&f.paramFlags, "param", nil, "default of a declared param, as `NAME=VALUE`; repeatable")
	cmd.Flags().BoolVar(&f.pauseOnFailure, "pause-on-failure", false, "pause when a run's root dies or its tree stalls")
	cmd.Flags().BoolVar(&f.continueOnFailure, "continue-on-failure", false, "let later runs start although an earlier one has stalled")
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "show the resulting schedule, without changing anything")
}

// read checks the flags as far as it can without a database, and reads the files that they name.
func (f *scheduleFlags) read(a *app.App, cmd *cobra.Command) (err error) {
	f.form.Duration = input.Duration
	for _, name := range f.names {
		if flag := cmd.Flags().Lookup(name); flag.Changed {
			if f.given++; strings.TrimSpace(flag.Value.String()) == "" {
				return app.Usage(cmd, "--%s is empty (is a shell variable unset?)", name)
			}
		}
	}
	if cmd.Flags().Changed("pause-on-failure") {
		f.form.PauseOnFailure, f.given = &f.pauseOnFailure, f.given+1
	}
	if cmd.Flags().Changed("continue-on-failure") {
		f.form.ContinueOnFailure, f.given = &f.continueOnFailure, f.given+1
	}
	if cmd.Flags().Changed("description") {
		f.form.Description = &f.description
		f.given++
	}
	if f.defaults, err = params.ParseFlags(f.paramFlags); err != nil {
		return app.Usage(cmd, "%v", err)
	}
	f.given += len(f.defaults)
	if path := strings.TrimPrefix(f.job, "@"); workconfig.IsPipeline(path) {
		if err := f.readPipeline(a, cmd, path); err != nil {
			return err
		}
	} else if f.job != "" {
		if f.form.Job, err = f.readJob(cmd); err != nil {
			return err
		}
	}
	if f.args != "" {
		if f.rootArgs, err = app.ReadJSONFlag(cmd, "args", f.args, tree.MaxArgsBytes); string(f.rootArgs) == `"`+store.Hidden+`"` {
			return app.Usage(cmd, "--args: %s is the placeholder for a redacted value; read the args with --reveal", f.rootArgs)
		}
	}
	return cmp.Or(err, scheduleUsage(cmd, f.form.Apply(&schedule.Definition{Cron: "@daily"}, time.Now())))
}

// readJob reads --job.
func (f *scheduleFlags) readJob(cmd *cobra.Command) (json.RawMessage, error) {
	name, isFile := strings.CutPrefix(f.job, "@")
	if extension := filepath.Ext(name); !isFile && extension != ".yaml" && extension != ".yml" {
		return app.ReadJSONFlag(cmd, "job", f.job, schedules.MaxDocumentBytes)
	}
	doc, err := jobcmd.LoadDocument(cmd, name)
	switch {
	case err != nil:
	case doc.IsList:
		err = fmt.Errorf("%s is a list, and a schedule inserts one job or tree; make the jobs the children of one root", doc.Source)
	case f.kind+f.queue+f.args == "": // these may complete it
		err = doc.Check()
	}
	if err != nil {
		return nil, app.Usage(cmd, "--job: %v", err)
	}
	return doc.JSON, nil
}

// apply changes a definition. --kind, --queue and --args change the root of its job.
func (f *scheduleFlags) apply(def *schedule.Definition, now time.Time) error {
	f.applyPipeline(def)
	if err := f.applyParams(def); err != nil {
		return &input.FieldError{Field: "param", Err: err}
	}
	if err := f.form.Apply(def, now); err != nil || f.kind+f.queue+f.args == "" {
		return err
	}
	root := new(treedoc.Job)
	var err error
	if def.Document != nil {
		if root, err = treedoc.Parse(def.Document); err != nil {
			return &input.FieldError{Field: "job", Err: err}
		}
	}
	if f.kind != "" {
		if f.kind != root.Kind && f.rootArgs == nil && payload.IsEncrypted(root.Args) {
			return &input.FieldError{Field: "kind", Err: errors.New("the job's args are encrypted for its present kind; pass --args too")}
		}
		root.Kind = f.kind
	}
	if f.queue != "" {
		root.Queue = &f.queue
	}
	if f.rootArgs != nil {
		root.Args = f.rootArgs
	}
	def.Document, err = jobcmd.EncodeJob(root)
	return err
}

func scheduleCreate(a *app.App) *cobra.Command {
	var f scheduleFlags
	var paused bool
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a schedule",
		Long: `Create a schedule that inserts a job or a tree at each tick of --cron.

Describe a single job with --kind, --queue and --args. For a tree or for other job options, pass
--job a document as for "coppice tree insert", such as {"kind": "report", "children": [...]}.
A pipeline file also gives its params and its schedule, whose settings the flags override. --param
replaces the default of a param. For a date or time, give an offset from the tick, such as -7d.

` + schedulePoliciesHelp,
		Example: `  coppice schedule create digest --cron "0 7 * * MON-FRI" --zone Europe/Berlin --kind mail.digest
  coppice schedule create import --cron @hourly --job @tree.yaml --overlap queue --missed all
  coppice schedule create sales-weekly --cron @weekly --job sales.yaml --param region=us`,
		Args: app.Operands("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch err := f.read(a, cmd); {
			case err != nil:
				return err
			case f.form.Cron == "" && !f.fileHasSchedule():
				return app.Usage(cmd, "--cron is required")
			case f.job == "" && f.kind == "":
				return app.Usage(cmd, "--kind or --job is required")
			}
			ctx := cmd.Context()
			st, err := openHome(ctx, a)
			if err != nil {
				return err
			}
			now, err := deadletter.Now(ctx, pgdb.Of(st))
			if err != nil {
				return err
			}
			def := schedule.Definition{Name: args[0], Paused: paused}
			var s schedule.Schedule
			if err = f.apply(&def, now); err == nil {
				err = a.PlaintextGuard().CheckDefinition(ctx, st, schedule.Definition{}, def)
			}
			switch {
			case err != nil:
			case f.dryRun:
				s, err = schedules.PreviewCreate(ctx, pgdb.Of(st), def, a.Flags.By)
			default:
				s, err = schedule.ForStore(st, nil).Create(ctx, def, a.Flags.By)
			}
			if errors.Is(err, schedule.ErrExists) {
				return fmt.Errorf("%w; to change it, use coppice schedule update", err)
			} else if err != nil {
				return scheduleUsage(cmd, err)
			}
			f.noteDeclaration(a, s.Name)
			result := view.ScheduleChange{DryRun: f.dryRun, Changed: true, Schedule: view.NewSchedule(s), Warnings: f.fileWarnings}
			return writeScheduleEdit(a, result, schedules.Warnings(def, s.UpdatedAt), "created")
		},
	}
	f.declare(cmd)
	a.AddPlaintextFlag(cmd)
	cmd.Flags().BoolVar(&paused, "paused", false, "create the schedule paused")
	a.AddChangeFlags(cmd)
	app.UsualFlags(cmd, "cron", "zone", "kind", "args", "job", "dry-run")
	return cmd
}

func scheduleUpdate(a *app.App) *cobra.Command {
	var f scheduleFlags
	var ifUpdatedAt string
	cmd := &cobra.Command{
		Use:   "update NAME",
		Short: "Change a schedule",
		Long: `Change some settings of a schedule, unless a program declares it.

Settings that you do not pass stay as they are. A new expression or zone applies from now on.
--kind, --queue and --args change only the root of the job. The value "none" resets --jitter,
--start, --end, --window and --pace.

A pipeline file in --job replaces the tree and the params, so pass again any --param that you want
to keep. If the file has a schedule, it replaces the other settings too. The command warns of each
setting that the file changes, and asks first in a terminal.

` + schedulePoliciesHelp,
		Example: `  coppice schedule update digest --cron "0 8 * * MON-FRI" --dry-run
  coppice schedule update digest --end none --pause-on-failure=false`,
		Args: app.Operands("NAME"),
		PreRunE: func(cmd *cobra.Command, _ []string) error {
			if err := f.read(a, cmd); err != nil || f.given > 0 {
				return err
			}
			return app.Usage(cmd, "nothing to change; pass a setting such as --cron")
		},
		RunE: withSchedule(a, func(cmd *cobra.Command, target scheduleTarget) error {
			seen, err := seenVersion(a, cmd, ifUpdatedAt, target)
			if err != nil {
				return err
			}
			now, err := deadletter.Now(cmd.Context(), pgdb.Of(target.store))
			if err != nil {
				return err
			}
			var edited schedule.Definition // unlike the result, it has the job of a hidden queue
			edit := func(def *schedule.Definition) error {
				err := f.apply(def, now)
				edited = *def
				return err
			}
			if err := a.PlaintextGuard().CheckUpdate(cmd.Context(), target.store, target.Name, edit, a.Flags.By); err != nil {
				return scheduleUsage(cmd, err)
			}
			warnings, err := f.confirmReplaced(a, cmd, target, edit)
			if err != nil {
				return err
			}
			var s schedule.Schedule
			if f.dryRun {
				s, err = schedules.PreviewUpdate(cmd.Context(), pgdb.Of(target.store), target.Name, edit, a.Flags.By)
			} else if err = schedules.UpdateSeen(cmd.Context(), pgdb.Of(target.store), target.Name, seen, edit, a.Flags.By); err == nil {
				s, err = target.scheduler.Get(cmd.Context(), target.Name)
			}
			if err != nil {
				return err
			}
			result := view.ScheduleChange{DryRun: f.dryRun, Changed: !s.UpdatedAt.Equal(target.UpdatedAt), Schedule: view.NewSchedule(s)}
			result.Warnings = append(warnings, f.fileWarnings...)
			return writeScheduleEdit(a, result, schedules.Warnings(edited, s.UpdatedAt),
				map[bool]string{true: "updated", false: "already had these settings"}[result.Changed])
		}),
	}
	f.declare(cmd)
	a.AddPlaintextFlag(cmd)
	a.AddChangeFlags(cmd)
	cmd.Flags().StringVar(&ifUpdatedAt, "if-updated-at", "", `fail unless this is still the updated_at of "schedule show --json"`)
	app.UsualFlags(cmd, "cron", "zone", "args", "job", "dry-run")
	return cmd
}

// seenVersion returns the UpdatedAt to which an update is bound: the given one, or the one that a prompt may describe. Zero is any.
func seenVersion(a *app.App, cmd *cobra.Command, given string, target scheduleTarget) (time.Time, error) {
	switch {
	case cmd.Flags().Changed("if-updated-at"):
		seen, err := time.Parse(time.RFC3339Nano, given)
		if err != nil {
			return seen, app.Usage(cmd, "--if-updated-at: expected a time such as 2026-01-31T15:04:05.123456Z, not %q", human.OneLine(given, 60))
		}
		return seen, schedules.CheckSeen(seen, target.UpdatedAt)
	case a.Asks():
		return target.UpdatedAt, nil
	}
	return time.Time{}, nil
}

func writeScheduleEdit(a *app.App, result view.ScheduleChange, warnings []string, done string) error {
	for _, warning := range warnings {
		fmt.Fprintln(a.Err, "warning:", warning)
	}
	result.Warnings = append(result.Warnings, warnings...)
	s := result.Schedule
	s.Notes = slices.DeleteFunc(slices.Clone(s.Notes), func(note string) bool { return slices.Contains(warnings, note) })
	if result.DryRun && !a.Flags.JSON {
		defer fmt.Fprintln(a.Err, "dry run: no changes made")
		return a.WriteFields(scheduleFields(a, s)...)
	}
	defer writeNotes(a, s.Notes)
	return a.WriteResult(result, "schedule %s %s; %s", s.Name, done, describeNext(s))
}

func scheduleDelete(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "delete NAME",
		Short: "Delete a schedule",
		Long: `Delete a schedule and the records of its runs and periods.

Jobs that it inserted are unaffected. A schedule that a running program declares cannot be deleted:
remove its pipeline file or its code, or pause it.`,
		Example: "  coppice schedule delete digest",
		Args:    app.Operands("NAME"),
		RunE: withSchedule(a, func(cmd *cobra.Command, target scheduleTarget) error {
			if err := schedules.PreviewDelete(cmd.Context(), pgdb.Of(target.store), target.Name); err != nil {
				return err
			}
			warnings, err := (&ops.Session{Store: target.store}).WarnOfDelete(cmd.Context(), target.Name)
			if err != nil {
				return err
			}
			for _, warning := range warnings {
				fmt.Fprintln(a.Err, "warning:", warning)
			}
			change := fmt.Sprintf("This deletes schedule %s (%s) and the record of its %s. Jobs that it inserted are unaffected.",
				target.Name, human.OneLine(target.Cron, 60), human.Plural(target.RunsStarted, "run"))
			if err := a.Confirm(cmd, change); err != nil {
				return err
			}
			if err := target.scheduler.Delete(cmd.Context(), target.Name, a.Flags.By); err != nil {
				return err
			}
			return a.WriteResult(view.ScheduleChange{Changed: true, Schedule: view.NewSchedule(target.Schedule), Warnings: warnings},
				"schedule %s deleted", target.Name)
		}),
	}
	a.AddChangeFlags(cmd)
	return cmd
}

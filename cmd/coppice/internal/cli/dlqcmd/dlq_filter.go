package dlqcmd

import (
	"errors"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/human"
)

// filterFlags are the flags that select dead letters.
type filterFlags struct {
	app.Fields
	dismissed bool // they select among dismissed entries
	paged     bool // the command lists one page, and counts the unevaluated dead letters itself
}

// newFilterFlags adds the filter flags to cmd.
func newFilterFlags(cmd *cobra.Command, except ...string) *filterFlags {
	f := &filterFlags{Fields: app.AddFields(cmd, app.FilterGroup, ops.DeadFields(), except...)}
	cmd.Flags().Bool("held", false, "") // the former name of --kept
	cmd.Flags().Lookup("held").Hidden = true
	app.GroupFlags(cmd.Flags(), app.FilterGroup, "held")
	app.AddFormerName(cmd, "since", "after")
	app.AddFormerName(cmd, "until", "before")
	app.ExplainFlags(cmd, app.FilterGroup, app.WhereHelp, app.FilterHelp)
	for name, description := range map[string]string{
		"text":         "error contains this, ignoring case; use --where 'error~TEXT'",
		"args":         "args contain this JSON or @FILE; use --where args.KEY=VALUE",
		"min-attempts": "with at least this many attempts; use --where 'attempts>=N'",
		"max-attempts": "with at most this many attempts; use --where 'attempts<=N'",
		"parent":       "children of this job; use --where parent=ID",
		"roots":        "without a parent; use --where parent=null",
	} {
		app.OlderFlag(cmd, name, description)
	}
	app.ExplainFlags(cmd, app.OlderHeading, `Unlike --where, these flags also search the data of hidden queues.
--since, --until and --kept also work under their former names --after, --before and --held.`)
	return f
}

// newTargetFlags adds the filter flags to an action, which takes them or IDs.
func newTargetFlags(cmd *cobra.Command) *filterFlags {
	f := newFilterFlags(cmd)
	f.Fields["all"].Annotations = nil // the help lists it with the action's own flags
	cmd.Flags().Bool("matching", false, "")
	app.OlderFlag(cmd, "matching", "select by filter, which is the default without IDs")
	cmd.Args = cobra.ArbitraryArgs
	return f
}

// destroys reports whether a command ends dead letters for good, or lets reapers do so.
func destroys(cmd *cobra.Command) bool {
	return slices.Contains([]string{"delete", "dismiss", "complete", "unkeep"}, cmd.Name())
}

// parse reads the files that the flags name, and checks the filter without a database.
func (f *filterFlags) parse(cmd *cobra.Command) (filter deadletter.DeadFilter, err error) {
	if held := cmd.Flag("held"); held.Changed && cmd.Flags().Set("kept", held.Value.String()) != nil {
		return filter, app.Usage(cmd, "--kept and its former name --held have different values")
	}
	values := f.Values()
	for _, name := range values.Ignored(ops.DeadFields()) {
		if name != "roots" || destroys(cmd) { // which releases have accepted
			return filter, app.Usage(cmd, "--%s=false is not supported; omit it to select both", name)
		}
		app.Warn(cmd, "--roots=false is no condition, so the selection includes roots")
	}
	app.WarnIfGrouped(cmd, values["id"]...)
	if err := f.ReadIDs(cmd, "id", "tree", "parent"); err != nil {
		return filter, err
	}
	for i, value := range values["args"] {
		raw, err := app.ReadJSONFlag(cmd, "args", value, deadletter.MaxFilterArgs)
		if err != nil {
			return filter, err
		}
		values["args"][i] = string(raw)
	}
	filter, err = ops.ParseDeadFilter(values, time.Now())
	switch field, ok := errors.AsType[*input.FieldError](err); {
	case ok && field.Field == "reason" && cmd.Flag("why") != nil && !slices.Contains(values["reason"], ""):
		return filter, app.Usage(cmd, "--%v; to give a reason for the audit log, use --why", err)
	case ok:
		if former := map[string]string{"since": "after", "until": "before"}[field.Field]; cmd.Flags().Changed(former) {
			field.Field = former
		}
		return filter, app.AsUsage(cmd, err)
	case err != nil:
		return filter, app.Usage(cmd, "%v", err)
	case filter.RootsOnly && filter.ParentIDs != nil:
		app.Warn(cmd, "nothing can match both --roots and --parent: a root has no parent")
	}
	return filter, nil
}

// open checks the arguments and flags, opens a session, and resolves the selection in it. Only a list may have none.
func (f *filterFlags) open(a *app.App, cmd *cobra.Command, args []string) (s *ops.Session, sel ops.DeadSelection, err error) {
	filter, err := f.parse(cmd)
	if err != nil {
		return nil, sel, err
	}
	sel.Filter.IDs, err = app.ParseIDArgs(cmd, args, dlq.MaxEntries)
	sel.ByID = len(sel.Filter.IDs) > 0
	switch matching, _ := cmd.Flags().GetBool("matching"); {
	case err != nil:
		return nil, sel, err
	case sel.ByID && (len(f.Values()) > 0 || matching):
		return nil, sel, app.Usage(cmd, "IDs and filter flags cannot be used together")
	case !sel.ByID && filter.IsZero() && f.Fields["all"] != nil:
		return nil, sel, app.Usage(cmd, "no dead letters selected: pass IDs, a filter such as --queue or --tree, or --all")
	}
	if s, err = a.SessionOfAll(cmd); err != nil || sel.ByID {
		return s, sel, err
	}
	s.Dismissed, s.Destroys = f.dismissed, destroys(cmd)
	s.OnUnknown = func(field, value string) {
		if field == "cause" {
			a.Hint(`warning: no dead letter has the cause %s; see "coppice dlq causes"`, value)
		} else {
			a.Hint(`warning: no dead letter has the fingerprint %q; see "coppice dlq groups --by-fingerprint"`, human.OneLine(value, 60))
		}
	}
	if sel.Filter, err = s.DeadFilter(cmd.Context(), f.Values(), nil); err == nil {
		err = s.PinCauses(cmd.Context(), &sel.Filter)
	}
	if err == nil && !f.paged {
		sel.LeftOut, err = s.UnevaluatedDead(cmd.Context(), sel.Filter, false)
		a.WarnOfUnevaluated(sel.LeftOut, "dead letter")
	}
	return s, sel, app.AsUsage(cmd, err)
}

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
	except = append(except, "parent", "roots", "min-attempts", "max-attempts") // --where says these
	f := &filterFlags{Fields: app.AddFields(cmd, app.FilterGroup, ops.DeadFields(), except...)}
	app.ExplainFlags(cmd, app.FilterGroup, app.WhereHelp, app.FilterHelp)
	return f
}

// newTargetFlags adds the filter flags to an action, which takes them or IDs.
func newTargetFlags(cmd *cobra.Command) *filterFlags {
	f := newFilterFlags(cmd)
	f.Fields["all"].Annotations = nil // the help lists it with the action's own flags
	cmd.Args = cobra.ArbitraryArgs
	return f
}

// destroys reports whether a command ends dead letters for good, or lets reapers do so.
func destroys(cmd *cobra.Command) bool {
	return slices.Contains([]string{"delete", "dismiss", "complete", "unkeep"}, cmd.Name())
}

// parse reads the files that the flags name, and checks the filter without a database.
func (f *filterFlags) parse(cmd *cobra.Command) (filter deadletter.DeadFilter, err error) {
	values := f.Values()
	if names := values.Ignored(ops.DeadFields()); len(names) > 0 {
		return filter, app.Usage(cmd, "--%s=false is not supported; omit it to select both", names[0])
	}
	app.WarnIfGrouped(cmd, values["id"]...)
	if err := f.ReadIDs(cmd, "id", "tree"); err != nil {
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
		return filter, app.AsUsage(cmd, err)
	case err != nil:
		return filter, app.Usage(cmd, "%v", err)
	}
	return filter, nil
}

// showTimeBounds says how --since and --until were read. A date is in UTC, so in Auckland "--until" today includes this morning.
func showTimeBounds(a *app.App, filter deadletter.DeadFilter) {
	if !filter.FailedAfter.IsZero() {
		a.Hint("note: --since selects what failed at or after %s", human.Time(&filter.FailedAfter))
	}
	if !filter.FailedBefore.IsZero() {
		a.Hint("note: --until selects what failed before %s", human.Time(&filter.FailedBefore))
	}
}

// open checks the arguments and flags, opens a session, and resolves the selection in it. Only a list may have none.
func (f *filterFlags) open(a *app.App, cmd *cobra.Command, args []string) (s *ops.Session, sel ops.DeadSelection, err error) {
	filter, err := f.parse(cmd)
	if err != nil {
		return nil, sel, err
	}
	sel.Filter.IDs, err = app.ParseIDArgs(cmd, args, dlq.MaxEntries)
	sel.ByID = len(sel.Filter.IDs) > 0
	switch {
	case err != nil:
		return nil, sel, err
	case sel.ByID && len(f.Values()) > 0:
		return nil, sel, app.Usage(cmd, "IDs and filter flags cannot be used together")
	case !sel.ByID && filter.IsZero() && f.Fields["all"] != nil:
		return nil, sel, app.Usage(cmd, "no dead letters selected: pass IDs, a filter such as --queue or --tree, or --all")
	}
	if s, err = a.SessionOfAll(cmd); err != nil || sel.ByID {
		return s, sel, err
	}
	s.Dismissed, s.Destroys = f.dismissed, destroys(cmd)
	if s.Destroys {
		showTimeBounds(a, filter)
	}
	s.OnUnknown = func(field, value string) {
		if field == "cause" {
			a.Hint(`warning: no dead letter has the cause %s; see "coppice dlq causes"`, value)
		} else {
			a.Hint(`warning: no dead letter has the fingerprint %q; see "coppice dlq causes --by-fingerprint"`, human.OneLine(value, 60))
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

package dlqcmd

import (
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// target is the dead letters that a command acts on: a list of IDs, or a filter.
type target struct {
	ids        []tree.ID
	filter     dlq.Filter
	maxMatched *int64 // the count that the user confirmed for the filter
}

// asFilter returns a filter that matches the target.
func (t target) asFilter() dlq.Filter {
	if len(t.ids) > 0 {
		return dlq.Filter{IDs: t.ids}
	}
	return t.filter
}

// excludeAfter excludes jobs that fail at or after the given time, such as while the prompt is open: the user did not
// confirm those.
func (t *target) excludeAfter(at time.Time) {
	if t.filter.FailedBefore.IsZero() || at.Before(t.filter.FailedBefore) {
		t.filter.FailedBefore = at
	}
}

// targetFlags are the flags that select a [target].
type targetFlags struct {
	filter   *filterFlags
	matching bool // has no effect: a filter is the default without IDs
}

func newTargetFlags(cmd *cobra.Command) *targetFlags {
	f := &targetFlags{filter: newFilterFlags(cmd)}
	cmd.Flags().BoolVar(&f.matching, "matching", false, "select by filter (the default without IDs)")
	cmd.Flags().BoolVar(&f.filter.values.All, "all", false, "select all dead letters, unless a filter narrows the selection")
	cmd.Args = cobra.ArbitraryArgs
	return f
}

// open parses the arguments and flags, opens the store, and resolves the filter in it.
func (f *targetFlags) open(a *app.App, cmd *cobra.Command, args []string) (t target, st *store.Store, err error) {
	filtered := false
	cmd.Flags().Visit(func(flag *pflag.Flag) {
		filtered = filtered || app.GroupOf(flag) == app.FilterGroup || flag.Name == "all"
	})
	if err = f.filter.check(cmd); err != nil {
		return t, nil, err
	}
	if t.ids, err = input.JobIDs(args, func(arg string) ([]int64, error) { return app.ParseIDs(cmd, arg) }); err != nil {
		return t, nil, app.Usage(cmd, "%v", err)
	}
	app.WarnIfGrouped(cmd, args...)
	switch {
	case len(t.ids) > 0 && (filtered || f.matching):
		return t, nil, app.Usage(cmd, "IDs and filter flags cannot be used together")
	case len(t.ids) > dlq.MaxEntries:
		return t, nil, app.Usage(cmd, "too many IDs: got %s, the maximum is %s", human.Count(len(t.ids)), human.Count(dlq.MaxEntries))
	case len(t.ids) == 0 && f.filter.isZero():
		return t, nil, app.Usage(cmd, "no dead letters selected: pass IDs, a filter such as --queue or --tree, or --all")
	}
	st, t.filter, err = f.filter.resolve(a, cmd)
	return t, st, err
}

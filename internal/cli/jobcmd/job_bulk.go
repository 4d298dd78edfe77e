package jobcmd

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coppicehq/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// jobBulkHelp ends the description of an action that can select many jobs or trees.
const jobBulkHelp = `Several IDs, a filter or --all start a bulk operation on whatever matches at that moment. After
Ctrl-C, any reaper continues it: see "coppice bulk".`

// jobBulkFlags make an action apply to many jobs or trees.
type jobBulkFlags struct {
	filter *jobFilterFlags
	bulk   BulkFlags
}

func newJobBulkFlags(cmd *cobra.Command, trees bool) *jobBulkFlags {
	f := &jobBulkFlags{filter: newJobFilterFlags(cmd, trees)}
	cmd.Flags().BoolVar(&f.filter.values.All, "all", false, "select everything that is live, unless a filter narrows it")
	app.GroupFlags(cmd.Flags(), app.JobFilterGroup, "all")
	f.bulk.addRate(cmd.Flags(), "jobs")
	return f
}

// parse reads the IDs and the priority into r. It returns the IDs, and whether the action needs a bulk operation.
func (f *jobBulkFlags) parse(cmd *cobra.Command, action jobAction, r *actionRequest, args []string) (ids []tree.ID, bulk bool, err error) {
	filtered, unset := false, ""
	cmd.Flags().Visit(func(flag *pflag.Flag) {
		if app.GroupOf(flag) == app.JobFilterGroup {
			if filtered = true; flag.Value.Type() == "bool" && flag.Value.String() == "false" && flag.Name != "all" {
				unset = flag.Name
			}
		}
	})
	switch {
	case unset != "": // ignoring it would widen the selection
		return nil, false, app.Usage(cmd, "--%s=false is not supported; omit it to select both", unset)
	case len(args) == 0 && !filtered:
		return nil, false, app.Usage(cmd, "missing argument ID; or pass a filter such as --queue, or --all")
	case action.operand != "" && (len(args) == 0 || len(args) == 1 && !filtered):
		return nil, false, app.Usage(cmd, "missing argument %s", action.operand)
	case action.operand != "":
		if err := r.parsePriority(cmd, args[len(args)-1]); err != nil {
			return nil, false, err
		}
		args = args[:len(args)-1]
	}
	switch {
	case len(args) > 0 && filtered:
		return nil, false, app.Usage(cmd, "IDs and filter flags cannot be used together")
	case len(args) == 1 && args[0] != "-" && (input.LooksGrouped(args[0]) || !strings.ContainsAny(strings.TrimSpace(args[0]), ", \t\n")):
		r.id, err = app.ParseID(cmd, args[0])
		return []tree.ID{r.id}, AnyBulkFlagSet(cmd.Flags()), err
	}
	if ids, err = input.JobIDs(args, func(arg string) ([]int64, error) { return app.ParseIDs(cmd, arg) }); err != nil {
		return nil, false, app.Usage(cmd, "%v", err)
	}
	app.WarnIfGrouped(cmd, args...)
	if len(ids) > store.MaxBulkIDs {
		return nil, false, app.Usage(cmd, "too many IDs: got %s, the maximum is %s", human.Count(len(ids)), human.Count(store.MaxBulkIDs))
	}
	if len(ids) == 1 {
		r.id = ids[0]
	}
	return ids, len(ids) != 1 || AnyBulkFlagSet(cmd.Flags()), nil
}

// open validates the operation, opens the store and resolves the filter.
func (f *jobBulkFlags) open(a *app.App, cmd *cobra.Command, spec *store.JobBulkSpec) (st *store.Store, err error) {
	if spec.Pace = f.bulk.Rate; cmd.Flags().Changed("rate") && spec.Pace == 0 {
		return nil, app.Usage(cmd, "--rate 0 is ambiguous; omit --rate for no limit")
	}
	if st, spec.Filter, err = f.filter.resolve(a, cmd); err != nil {
		return nil, err
	}
	switch err := spec.Check(); {
	case errors.Is(err, store.ErrAllJobs):
		return nil, app.Usage(cmd, "nothing selected: pass IDs, a filter such as --queue, or --all")
	case err != nil:
		return nil, app.Usage(cmd, "%s", strings.TrimPrefix(err.Error(), "coppice: "))
	}
	return st, nil
}

// runJobBulk counts the selection, asks for confirmation, and starts and watches a bulk operation.
func runJobBulk(a *app.App, cmd *cobra.Command, action jobAction, r *actionRequest, f *jobBulkFlags, ids []tree.ID) error {
	ctx := cmd.Context()
	spec := store.JobBulkSpec{Kind: action.bulk, Scope: r.scope, IDs: ids, Priority: r.priority}
	st, err := f.open(a, cmd, &spec)
	if err != nil {
		return err
	}
	began, err := st.Now(ctx)
	if err != nil {
		return err
	}
	counts, err := st.CountJobBulk(ctx, spec)
	if err != nil {
		return err
	}
	result := view.NewJobBulk(spec, counts, r.dryRun)
	f.filter.warnUnknown(cmd, st, counts.Matched > 0)
	for _, e := range counts.NotLive[:min(len(counts.NotLive), maxNotLiveWarnings)] {
		app.Warn(cmd, "%s", strings.TrimPrefix(e.Error(), "coppice: "))
	}
	if counts.Childless > 0 {
		app.Warn(cmd, "left out: %s without children, which may still fan out; --kind selects such jobs too", human.Plural(counts.Childless, "job"))
	}
	switch {
	case counts.Matched == 0:
		err := a.WriteResult(result, "no live %ss match; no changes made", entryNoun(spec.Scope))
		if err == nil && len(ids) > 0 {
			err = app.ErrReported
		}
		return err
	case spec.Kind == store.BulkCancel && spec.Scope == store.ScopeJob && counts.Parents > 0:
		return app.Usage(cmd, "%s live children; to cancel descendants too, pass --below",
			human.Inflect(counts.Parents, "selected job has", "selected jobs have"))
	case r.dryRun:
		return a.WriteResult(result, "%s; no changes made", describeJobBulk(action, result, r.priority))
	case action.destructive:
		err = a.Confirm(cmd, describeJobBulk(action, result, r.priority)+".")
	default:
		err = a.ConfirmReversible(cmd, describeJobBulk(action, result, r.priority)+".")
	}
	if err != nil {
		return err
	}
	spec.MaxMatched = a.ConfirmedCount(counts.Matched)
	if before := &spec.Filter.CreatedBefore; len(ids) == 0 && spec.MaxMatched != nil && (before.IsZero() || began.Before(*before)) {
		*before = began // the user did not confirm jobs that were inserted while the prompt was open
	}
	b, err := st.StartJobBulk(ctx, spec, r.by)
	if has, ok := errors.AsType[*store.HasChildrenError](err); ok {
		return hasChildren(cmd, has.ID, has.Children)
	} else if err != nil {
		return err
	}
	return FollowBulk(ctx, a, st, b, f.bulk, func(b store.Bulk) error {
		result.Bulk = new(view.NewBulk(b))
		return a.WriteJSON(result)
	})
}

// maxNotLiveWarnings bounds the warnings about IDs that are not live.
const maxNotLiveWarnings = 5

// entryNoun names what a bulk operation with this scope selects.
func entryNoun(scope store.Scope) string {
	if scope == store.ScopeTree {
		return "tree"
	}
	return "job"
}

// describeJobBulk names an action and counts what it selects.
func describeJobBulk(action jobAction, r view.JobBulk, priority int) string {
	selection := human.Plural(r.Matched, "live job")
	switch r.Scope {
	case store.ScopeTree:
		selection = human.Plural(r.Matched, "tree") + " with " + human.Plural(r.Reached.Jobs, "live job")
	case store.ScopeBranch:
		selection += " and " + human.Plural(int64(r.Reached.Jobs)-r.Matched, "descendant")
	}
	text := action.describe(selection, priority) + ": " + describeStates(r.Reached) + describeAbove(r.Above)
	return text + app.TextIf(len(r.NotLive) > 0, "; "+human.Inflect(len(r.NotLive), "ID is", "IDs are")+" not live")
}

// jobBulkSummary summarizes the progress of a bulk operation on live jobs or trees.
func jobBulkSummary(b *store.Bulk) string {
	done := string(b.Kind)
	for _, action := range jobActions() {
		if action.bulk == b.Kind {
			done = action.done
		}
	}
	sum := fmt.Sprintf("%s of %s %s", human.Count(b.Entries), human.Plural(b.Matched, entryNoun(b.Live.Scope)), done)
	sum += app.TextIf(b.Sums.Along > 0, ", and "+human.Count(b.Sums.Along)+" along with an ancestor")
	if b.Live.Scope != store.ScopeJob && b.Kind != store.BulkCancel {
		sum += " (" + human.Plural(b.Jobs, "job") + app.TextIf(b.Live.Scope == store.ScopeBranch, " with descendants") + ")"
	}
	if n := b.Done - b.Entries - b.Failed - b.RefusedBy[store.RefusedHasChildren]; n > 0 {
		sum += fmt.Sprintf("; %s had ended or needed no change", human.Count(n))
	}
	return sum
}

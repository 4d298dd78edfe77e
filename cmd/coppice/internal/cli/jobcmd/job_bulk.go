package jobcmd

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/util/shell"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// jobBulkHelp ends the description of an action that can select many jobs or trees.
const jobBulkHelp = `Several IDs, a filter or --all start a bulk operation on whatever matches at that moment. After
Ctrl-C, any reaper continues it: see "coppice bulk".`

// jobBulkFlags make an action apply to many jobs or trees.
type jobBulkFlags struct {
	filter app.Fields
	bulk   BulkFlags
}

// runJobBulk counts the selection, asks for confirmation, and starts and watches a bulk operation.
func runJobBulk(a *app.App, cmd *cobra.Command, r ops.JobChange, f jobBulkFlags, ids []tree.ID) error {
	if err := f.bulk.Check(cmd, deadletter.RestoreOptions{}); err != nil {
		return err
	}
	s, filter, err := openJobFilter(a, cmd, f.filter)
	if err != nil {
		return err
	}
	WarnOfUnknownTarget(cmd, s.Store, r.To)
	r.Pace, s.Destroys = f.bulk.Rate, r.Destructive
	p, err := s.PlanJobs(cmd.Context(), r, ids, filter)
	if err == nil {
		err = s.LabelRuns(cmd.Context(), &p.Result, nil)
	}
	switch {
	case errors.Is(err, store.ErrAllJobs):
		return app.Usage(cmd, "nothing selected: pass IDs, a filter such as --queue, or --all")
	case app.HasType[*ops.ParentsError](err):
		return app.Usage(cmd, "%v; to %s descendants too, pass --below", err, r.Name)
	case err != nil:
		return app.AsUsage(cmd, err)
	}
	f.filter.WarnUnknown(cmd, s.Store, !p.Empty)
	a.WarnOfUnevaluated(p.Result.LeftOut, entryNoun(r.Scope))
	for _, text := range p.Result.NotLiveErrors[:min(len(p.Result.NotLive), maxNotLiveWarnings)] {
		app.Warn(cmd, "%s", strings.TrimPrefix(text, "coppice: "))
	}
	warnOfChildless(cmd, r, p.Result)
	writeRuns(a, p.Result.Runs)
	noteMovedPipelines(a, p.Result.Pipelines)
	a.WriteLifts("hold", p.Result.Lifts)
	a.WarnOfFindings(p.Result.Findings)
	switch {
	case p.Empty:
		err := a.WriteResult(p.Result, "no live %ss match; no changes made", entryNoun(r.Scope))
		if err == nil && len(ids) > 0 {
			err = app.ErrReported
		}
		return err
	case s.DryRun:
		return a.WriteResult(p.Result, "%s; no changes made", describeJobBulk(r, p.Result))
	}
	if err := confirmAction(a, cmd, r, describeJobBulk(r, p.Result)); err != nil {
		return err
	}
	a.Bind(p)
	return RunBulk(cmd.Context(), a, s.Store, p, f.bulk, func(b bulk.Bulk) error {
		p.Result.SetBulk(b)
		return a.WriteJSON(p.Result)
	})
}

// warnOfChildless names the standalone jobs that an action on trees leaves out, and the flags that select them.
func warnOfChildless(cmd *cobra.Command, change ops.JobChange, r view.JobBulk) {
	const maxShown = 20
	if r.Childless == 0 {
		return
	}
	app.Warn(cmd, "left out: %s without children, which may still fan out; --kind selects such jobs too", human.Plural(r.Childless, "job"))
	var flags []string
	for _, k := range r.ChildlessKinds[:min(len(r.ChildlessKinds), maxShown)] {
		kind := shell.Quote(human.Sanitize(k.Kind))
		fmt.Fprintf(cmd.ErrOrStderr(), "  %s of kind %s: %s%s\n", human.Plural(k.Jobs, "standalone job"), kind,
			strings.Join(view.List(k.IDs, tree.ID.String), ", "), app.TextIf(k.Jobs > int64(len(k.IDs)), ", ..."))
		flags = append(flags, "--kind "+kind)
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "  to have these %s too, repeat the command with %s\n", change.Done, strings.Join(flags, " "))
	if more := len(r.ChildlessKinds) - maxShown; more > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "  --json lists %s\n", human.Plural(more, "more kind"))
	}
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
func describeJobBulk(change ops.JobChange, r view.JobBulk) string {
	selection := human.Plural(r.Matched, "live job")
	switch r.Scope {
	case store.ScopeTree:
		selection = human.Plural(r.Matched, "tree") + " with " + human.Plural(r.Reached.Jobs, "live job")
	case store.ScopeBranch:
		selection += " and " + human.Plural(int64(r.Reached.Jobs)-r.Matched, "descendant")
	}
	text := describeChange(change, selection) + ": " + describeStates(r.Reached) + describeAbove(r.Above) +
		app.DescribeFailureJobs(r.FailureJobs) + app.DescribeLeftBehind(r.FailureJobsLeft)
	return text + app.TextIf(len(r.NotLive) > 0, "; "+human.Inflect(len(r.NotLive), "ID is", "IDs are")+" not live")
}

// jobBulkSummary summarizes the progress of a bulk operation on live jobs or trees.
func jobBulkSummary(b *bulk.Bulk) string {
	done := string(b.Kind)
	for _, action := range ops.JobActions() {
		if action.Bulk == b.Kind {
			done = action.Done
		}
	}
	sum := fmt.Sprintf("%s of %s %s", human.Count(b.Entries), human.Plural(b.Matched, entryNoun(b.Live.Scope)), done)
	sum += app.TextIf(b.Sums.Along > 0, ", and "+human.Count(b.Sums.Along)+" along with an ancestor")
	if b.Live.Scope != store.ScopeJob && b.Kind != store.BulkCancel {
		sum += " (" + human.Plural(b.Jobs, "job") + app.TextIf(b.Live.Scope == store.ScopeBranch, " with descendants") + ")"
	}
	if n := b.Done - b.Entries - b.Failed - b.RefusedBy[deadletter.RefusedHasChildren]; n > 0 {
		sum += fmt.Sprintf("; %s had ended%s or needed no change", human.Count(n), app.TextIf(b.Kind == store.BulkMove, ", were running"))
	}
	return sum
}

package jobcmd

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// actionCommands returns the commands that change whole trees, or those that change jobs.
func actionCommands(a *app.App, trees bool) (out []*cobra.Command) {
	for _, action := range ops.JobActions() {
		if !trees || !action.JobOnly {
			out = append(out, actionCommand(a, action, trees))
		}
	}
	return out
}

func actionCommand(a *app.App, action ops.JobAction, trees bool) *cobra.Command {
	var below bool
	r := ops.JobChange{JobAction: action, Scope: store.ScopeJob}
	group, on, what := "job", "a job", "Only the job itself is affected, unless you pass --below."
	if action.JobOnly {
		what = ""
	}
	if trees {
		r.Scope, group, on = store.ScopeTree, "tree", "a tree"
		what = "ID can be any job in the tree, in any state."
	}
	example := fmt.Sprintf("  coppice %[1]s %[2]s 4711 --why \"the input was wrong\"\n  coppice %[1]s %[2]s 4711 --dry-run --json",
		group, action.Name)
	if action.TakesPriority {
		example = fmt.Sprintf("  coppice %[1]s %[2]s 4711 -- -10\n  coppice %[1]s %[2]s 4711 5 --dry-run --json", group, action.Name)
	}
	cmd := &cobra.Command{
		Use:   action.Name + " ID",
		Short: fmt.Sprintf(action.Summary, on),
		Long: strings.TrimSpace(fmt.Sprintf(action.Summary, on)+".\n\n"+what) + "\n\n" + action.Help +
			"\n\nThe affected jobs are counted first. The action is recorded in the audit log.",
		Example: example,
		Args:    app.Operands("ID"),
	}
	var many jobBulkFlags
	if action.Bulk != "" {
		cmd.Use, cmd.Args = action.Name+" [ID ...]"+app.TextIf(action.TakesPriority, " PRIORITY"), cobra.ArbitraryArgs
		cmd.Long += "\n\n" + jobBulkHelp
		cmd.Example += fmt.Sprintf("\n  coppice %s %s %s%s", group, action.Name,
			app.TextIf(action.Bulk == store.BulkRelease, "--held ")+"--queue mail --where args.customer=17", app.TextIf(action.TakesPriority, " 5"))
		many.filter = addJobFilter(cmd, trees)
		many.bulk.AddRate(cmd.Flags(), "jobs")
		app.UsualFlags(cmd, "queue", "where", "why", "dry-run")
	}
	if action.Bulk == store.BulkMove {
		AddMoveFlags(cmd, &r.To, !trees)
		app.UsualFlags(cmd, "to-queue", "queue", "where", "dry-run")
		cmd.Short += app.TextIf(!trees, " or kind")
		cmd.Example = fmt.Sprintf("  coppice %[1]s move 4711 --to-queue mail\n  coppice %[1]s move --queue old --to-queue mail --dry-run", group) +
			app.TextIf(!trees, "\n  coppice job move --kind mail.v1 --to-kind mail.send")
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if below {
			r.Scope = store.ScopeBranch
		}
		ids, err := parseTargets(cmd, &r, many.filter.Values(), args)
		if err == nil && action.Bulk == store.BulkMove {
			err = CheckMoveFlags(cmd, r.To)
		}
		switch {
		case err != nil:
		case len(ids) == 1 && !AnyBulkFlagSet(cmd.Flags()):
			err = runAction(a, cmd, r, ids[0])
		default:
			err = runJobBulk(a, cmd, r, many, ids)
		}
		if has, ok := errors.AsType[*storetype.HasChildrenError](err); ok {
			return app.Usage(cmd, "job %d has %s; to %s its descendants too, pass --below",
				has.ID, human.Inflect(has.Children, "live child", "live children"), r.Name)
		}
		return err
	}
	if !trees && !action.JobOnly {
		cmd.Flags().BoolVar(&below, "below", false, "include all descendants of the job")
	}
	cmd.Flags().Bool("dry-run", false, "count the affected jobs without changing anything")
	a.AddChangeFlags(cmd)
	return cmd
}

// parseTargets returns the IDs among the arguments, and reads the priority into r.
func parseTargets(cmd *cobra.Command, r *ops.JobChange, filter ops.Values, args []string) ([]tree.ID, error) {
	switch {
	case r.Bulk == "":
		id, err := app.ParseID(cmd, args[0])
		return []tree.ID{id}, err
	case len(args)+len(filter) == 0: // the missing ID is reported first
	case r.TakesPriority && (len(args) == 0 || len(args)+len(filter) == 1):
		return nil, app.Usage(cmd, "missing argument PRIORITY")
	case r.TakesPriority:
		priority, err := input.Int(args[len(args)-1])
		if err != nil {
			return nil, app.Usage(cmd, "PRIORITY: %v", err)
		}
		if priority < tree.MinPriority || priority > tree.MaxPriority {
			return nil, app.Usage(cmd, "invalid PRIORITY %d: expected %d to %d", priority, tree.MinPriority, tree.MaxPriority)
		}
		r.Priority, args = int(priority), args[:len(args)-1]
	}
	return parseSelection(cmd, filter, args)
}

// parseSelection returns the IDs in args, and checks that there are either IDs or a filter.
func parseSelection(cmd *cobra.Command, filter ops.Values, args []string) ([]tree.ID, error) {
	switch ignored := filter.Ignored(ops.JobFields()); {
	case len(ignored) > 0: // which would widen the selection
		return nil, app.Usage(cmd, "--%s=false is not supported; omit it to select both", ignored[0])
	case len(args)+len(filter) == 0:
		return nil, app.Usage(cmd, "missing argument ID; or pass a filter such as --queue, or --all")
	case len(args) > 0 && len(filter) > 0:
		return nil, app.Usage(cmd, "IDs and filter flags cannot be used together")
	case len(args) == 1 && input.LooksGrouped(args[0]):
		id, err := app.ParseID(cmd, args[0])
		return []tree.ID{id}, err
	}
	return app.ParseIDArgs(cmd, args, bulk.MaxIDs)
}

// confirmAction asks for confirmation. Only a destructive action needs --yes in a script.
func confirmAction(a *app.App, cmd *cobra.Command, r ops.JobChange, what string) error {
	if r.Destructive {
		return a.Confirm(cmd, what+".")
	}
	return a.ConfirmReversible(cmd, what+".")
}

// runAction plans, confirms and applies an action on one job or tree. After an interrupt, it says what remains.
func runAction(a *app.App, cmd *cobra.Command, r ops.JobChange, id tree.ID) error {
	ctx := cmd.Context()
	s, err := a.SessionOfAll(cmd)
	if err != nil {
		return err
	}
	WarnOfUnknownTarget(cmd, s.Store, r.To)
	p, err := s.PlanJob(ctx, r, id)
	if err != nil {
		return app.AsUsage(cmd, err)
	}
	noteMovedPipelines(a, p.Result.Pipelines)
	a.WriteLifts("hold", p.Result.Lifts)
	a.WarnOfFindings(p.Result.Findings)
	if s.DryRun {
		return a.WriteResult(p.Result, "%s; no changes made", describeSelection(r, p.Result))
	}
	if err := confirmAction(a, cmd, r, describeSelection(r, p.Result)); err != nil {
		return err
	}
	started, total := false, int64(p.Result.Reached.Jobs)
	if a.Flags.JSON || !r.Destructive {
		total = 0 // no progress bar
	}
	err = a.WithProgress(r.Name, total, func(progress func(int)) error {
		p.Progress = func(done int) {
			started = true
			progress(done)
		}
		return p.Apply(ctx)
	})
	switch {
	case err == nil, ctx.Err() == nil:
	case !r.Destructive:
		a.HintRerun(ctx, err)
	case started:
		a.Hint(`interrupted: workers or the next reaper pass will close the remaining jobs; see "coppice tree show %d", `+
			"or run the command again to finish now", p.Result.Tree)
	default:
		a.Hint(`interrupted: no changes made; see "coppice tree show %d"`, p.Result.Tree)
	}
	if err != nil && p.Result.Changed+p.Result.Stopping == 0 {
		return err
	}
	return errors.Join(a.WriteResult(p.Result, "%s", a.Invocation.Rewrite(describeResult(p.Result, r.JobAction, entryNoun(r.Scope)))), err)
}

// describeSelection names an action and counts the jobs that it selects.
func describeSelection(change ops.JobChange, r view.JobAction) string {
	selection := "tree " + r.Tree.String()
	switch r.Scope {
	case store.ScopeJob:
		selection = "job " + r.Job.String()
	case store.ScopeBranch:
		selection = "job " + r.Job.String() + " and its descendants"
	}
	return fmt.Sprintf("%s: %s: %s", describeChange(change, selection), human.Plural(r.Reached.Jobs, "live job"),
		describeStates(r.Reached)+describeAbove(r.Above)+describeFailing(r.Failing)+app.DescribeBlocks(r.Blocks)+describeRevert(r)+
			app.DescribeFailureJobs(r.FailureJobs)+app.DescribeLeftBehind(r.FailureJobsLeft))
}

func describeRevert(r view.JobAction) string {
	if r.RevertsTo == 0 {
		return ""
	}
	text := "; no step has started, so the period goes back to tree " + r.RevertsTo.String()
	if r.Unblocks != nil {
		text += ", and " + r.Unblocks.Text + " will use that older work"
	}
	return text
}

// describeChange says what an action would do to a selection.
func describeChange(r ops.JobChange, selection string) string {
	if r.TakesPriority {
		return fmt.Sprintf("set the priority of %s to %d", selection, r.Priority)
	}
	return r.Name + " " + selection + app.TextIf(r.Bulk == store.BulkMove, " to "+r.To.String())
}

func describeStates(n view.Reach) string {
	return fmt.Sprintf("%s running, %s ready, %s scheduled, %s waiting; %s of them held",
		human.Count(n.Running), human.Count(n.Ready), human.Count(n.Scheduled), human.Count(n.Waiting), human.Count(n.Held))
}

// describeResult says what an action did. group is "tree" or "job".
func describeResult(r view.JobAction, action ops.JobAction, group string) string {
	text := fmt.Sprintf("%s of %s %s", human.Count(r.Changed), human.Plural(r.Reached.Jobs, "job"), action.Done)
	if r.Changed > r.Reached.Jobs { // a finalizer above failed with it, or jobs were added
		text = fmt.Sprintf("%s %s, %s more than selected", human.Plural(r.Changed, "job"),
			action.Done, human.Count(r.Changed-r.Reached.Jobs))
	}
	if r.Stopping > 0 {
		text += fmt.Sprintf(", %s asked to stop", human.Plural(r.Stopping, "running job"))
	}
	if action.Bulk == store.BulkMove && r.Reached.Running > 0 {
		text += "; running jobs stay where they are"
	}
	if r.GivesUp {
		text += "; it fails because too many of its children are dead"
	}
	if r.Already {
		text += fmt.Sprintf("; it is already being closed: see \"coppice %s explain %d\"", group, r.Job)
	}
	return text
}

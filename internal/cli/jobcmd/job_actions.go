package jobcmd

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// jobAction is a change to live jobs. It becomes a subcommand of both "job" and "tree".
type jobAction struct {
	name, operand string // operand is the argument after the ID, if any
	short         string // with %s for "a job" or "a tree"
	long          string
	destructive   bool           // it cannot be undone, so scripts need --yes
	jobOnly       bool           // it has no tree command and no --below
	done          string         // as in "12 jobs held"
	bulk          store.BulkKind // the operation for many jobs; "": it takes one ID

	// run applies the action and fills in r.result, even if it fails partway.
	run func(ctx context.Context, st *store.Store, r *actionRequest) error
}

// actionRequest holds the arguments and the result of a [jobAction].
type actionRequest struct {
	id       tree.ID
	scope    store.Scope
	by       store.By
	priority int
	dryRun   bool
	progress func(done int) // called by destructive actions with the number of jobs done so far

	result view.JobAction
}

type (
	updateFunc    func(*store.Store, context.Context, tree.ID, store.Scope, store.By) (store.Steered, error)
	terminateFunc func(*store.Store, context.Context, tree.ID, store.Scope, store.By, func(store.Swept)) (store.Cancelled, error)
)

func jobActions() []jobAction {
	update := func(call updateFunc) func(context.Context, *store.Store, *actionRequest) error {
		return func(ctx context.Context, st *store.Store, r *actionRequest) error {
			out, err := call(st, ctx, r.id, r.scope, r.by)
			r.result.SetUpdated(out)
			notify(ctx, st, out.Woken, nil)
			return err
		}
	}
	terminate := func(call terminateFunc) func(context.Context, *store.Store, *actionRequest) error {
		return func(ctx context.Context, st *store.Store, r *actionRequest) error {
			out, err := call(st, ctx, r.id, r.scope, r.by, func(done store.Swept) { r.progress(done.Cancelled + done.DeadLettered) })
			r.result.SetCancelled(out)
			notify(ctx, st, out.Woken, out.Ended)
			return err
		}
	}
	return []jobAction{
		{
			name: "cancel", short: "Cancel %s", destructive: true, done: "cancelled", bulk: store.BulkCancel,
			long: `Jobs that are not running are cancelled immediately and move to the history. Running jobs are asked
to stop, and are cancelled when their handler returns, unless they complete. Dead letters are not
affected. This cannot be undone: use "dead-letter" for jobs that you may want to retry.

Progress is shown for 10,000 jobs or more. If the command is interrupted, workers or a reaper finish
what it started.`,
			run: terminate((*store.Store).CancelWithProgress),
		},
		{
			name: "dead-letter", short: "Move %s to the dead-letter queue", destructive: true, done: "in the dead-letter queue",
			long: `Jobs that are not running move immediately, with the reason by_hand and --why as their error.
Running jobs are asked to stop, and move when their handler returns, unless they complete.
"coppice dlq retry" restores them.

A finalizer above sees a dead child. If its policy is tree.Fail, it fails along with its other
descendants.`,
			run: terminate((*store.Store).DeadLetter),
		},
		{
			name: "hold", short: "Hold %s", done: "held", bulk: store.BulkHold,
			long: `Held jobs do not start until they are released. Running jobs continue, and are held if they return
to the queue.`,
			run: update((*store.Store).Hold),
		},
		{
			name: "release", short: "Release the holds on %s", done: "released", bulk: store.BulkRelease,
			long: `Released jobs can start again, immediately if they are ready.`,
			run:  update((*store.Store).Release),
		},
		{
			name: "run-now", short: "Run %s now instead of at the scheduled time", done: "due now", bulk: store.BulkRunNow,
			long: `Scheduled jobs become ready without using an attempt, including jobs that are backing off after a
failure. Holds, pauses and limits still apply.`,
			run: update((*store.Store).RunNow),
		},
		{
			name: "rescue", short: "Rescue %s from a stuck worker", jobOnly: true, destructive: true, done: "rescued",
			long: `Use this when a handler never returns. The job is treated as if its worker had died: it runs again
if it has attempts left, and otherwise becomes a dead letter with the reason lost. A pending
cancellation takes effect. The old handler may still be running, and keeps its slot until it returns
or its process exits; its outcome is ignored.`,
			run: func(ctx context.Context, st *store.Store, r *actionRequest) error {
				out, err := st.RescueJob(ctx, r.id, r.by)
				r.result.SetRescued(out)
				notify(ctx, st, out.Woken, out.Ended)
				return err
			},
		},
		{
			name: "seal", short: "Seal %s so that no more children can be added", jobOnly: true, destructive: true, done: "sealed",
			long: `Use this for an open job whose producer is gone. The job runs once its existing children have
settled. If its policy is tree.Fail and too many children are dead, it fails with its descendants. A
job that is never sealed becomes a dead letter at its seal deadline.`,
			run: func(ctx context.Context, st *store.Store, r *actionRequest) error {
				out, err := st.SealJob(ctx, r.id, r.by)
				r.result.SetSealed(out)
				notify(ctx, st, out.Woken, out.Ended)
				return err
			},
		},
		{
			name: "priority", operand: "PRIORITY", short: "Set the priority of %s", done: "reprioritized", bulk: store.BulkPriority,
			long: fmt.Sprintf("Lower values run first. The range is %d to %d and the default is 0.\nPut \"--\" before a negative value.",
				tree.MinPriority, tree.MaxPriority),
			run: func(ctx context.Context, st *store.Store, r *actionRequest) error {
				out, err := st.SetPriority(ctx, r.id, r.scope, r.priority, r.by)
				r.result.SetUpdated(out)
				notify(ctx, st, out.Woken, nil)
				return err
			},
		},
	}
}

// notify wakes the workers of the given queues, and the clients that wait for the ended jobs. It ignores errors, because
// both also poll.
func notify(ctx context.Context, st *store.Store, queues []string, ended []tree.ID) {
	if len(queues) > 0 {
		_ = st.Notify(ctx, queues)
	}
	if len(ended) > 0 {
		_ = st.NotifyEnded(ctx, ended)
	}
}

// actionCommands returns the commands that change whole trees, or those that change jobs.
func actionCommands(a *app.App, trees bool) (out []*cobra.Command) {
	for _, action := range jobActions() {
		if !trees || !action.jobOnly {
			out = append(out, actionCommand(a, action, trees))
		}
	}
	return out
}

func actionCommand(a *app.App, action jobAction, trees bool) *cobra.Command {
	var below bool
	r := &actionRequest{scope: store.ScopeJob}
	group, on, what := "job", "a job", "Only the job itself is affected, unless you pass --below."
	if action.jobOnly {
		what = ""
	}
	if trees {
		r.scope, group, on = store.ScopeTree, "tree", "a tree"
		what = "ID can be any job in the tree, in any state."
	}
	example := fmt.Sprintf("  coppice %[1]s %[2]s 4711 --why \"the input was wrong\"\n  coppice %[1]s %[2]s 4711 --dry-run --json",
		group, action.name)
	if action.operand != "" {
		example = fmt.Sprintf("  coppice %[1]s %[2]s 4711 -- -10\n  coppice %[1]s %[2]s 4711 5 --dry-run --json", group, action.name)
	}
	cmd := &cobra.Command{
		Use:   action.name + " ID",
		Short: fmt.Sprintf(action.short, on),
		Long: strings.TrimSpace(fmt.Sprintf(action.short, on)+".\n\n"+what) + "\n\n" + action.long +
			"\n\nThe affected jobs are counted first. The action is recorded in the audit log.",
		Example: example,
		Args:    app.Operands("ID"),
	}
	var many *jobBulkFlags
	if action.bulk != "" {
		cmd.Use, cmd.Args = strings.TrimSpace(action.name+" [ID ...] "+action.operand), cobra.ArbitraryArgs
		cmd.Long += "\n\n" + jobBulkHelp
		cmd.Example += fmt.Sprintf("\n  coppice %s %s %s%s", group, action.name,
			app.TextIf(action.bulk == store.BulkRelease, "--held ")+"--queue mail", app.TextIf(action.operand != "", " 5"))
		many = newJobBulkFlags(cmd, trees)
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if r.by = a.Flags.By; below {
			r.scope = store.ScopeBranch
		}
		var ids []tree.ID
		var bulk bool
		if many == nil {
			r.id, err = app.ParseID(cmd, args[0])
		} else {
			ids, bulk, err = many.parse(cmd, action, r, args)
		}
		if err != nil {
			return err
		}
		if bulk {
			return runJobBulk(a, cmd, action, r, many, ids)
		}
		err = runAction(a, cmd, action, r)
		switch {
		case err != nil && r.result.Changed+r.result.Stopping == 0:
			return err
		case r.dryRun:
			return a.WriteResult(r.result, "%s; no changes made", describeSelection(action, r))
		}
		return errors.Join(a.WriteResult(r.result, "%s", a.Invocation.Rewrite(describeResult(r.result, action, group))), err)
	}
	if !trees && !action.jobOnly {
		cmd.Flags().BoolVar(&below, "below", false, "include all descendants of the job")
	}
	cmd.Flags().BoolVar(&r.dryRun, "dry-run", false, "count the affected jobs without changing anything")
	a.AddChangeFlags(cmd)
	return cmd
}

func (r *actionRequest) parsePriority(cmd *cobra.Command, text string) error {
	priority, err := input.Int(text)
	if err != nil {
		return app.Usage(cmd, "PRIORITY: %v", err)
	}
	if priority < tree.MinPriority || priority > tree.MaxPriority {
		return app.Usage(cmd, "invalid PRIORITY %d: expected %d to %d", priority, tree.MinPriority, tree.MaxPriority)
	}
	r.priority = int(priority)
	return nil
}

// runAction counts the selected jobs, asks for confirmation and applies the action.
func runAction(a *app.App, cmd *cobra.Command, action jobAction, r *actionRequest) error {
	ctx := cmd.Context()
	st, err := a.Open(ctx)
	if err != nil {
		return err
	}
	reach, err := st.Reach(ctx, r.id, r.scope)
	if err != nil {
		return err
	}
	if action.destructive && !action.jobOnly && r.scope == store.ScopeJob && reach.Waiting > 0 { // fail before the dry run or the prompt
		job, err := st.Job(ctx, r.id)
		if err != nil {
			return err
		}
		if job.Pending > 0 {
			return hasChildren(cmd, r.id, job.Pending)
		}
	}
	r.result = view.NewJobAction(action.name, r.id, r.scope, reach, r.dryRun)
	if action.name == string(store.BulkCancel) && r.scope != store.ScopeTree {
		counts, err := st.CountJobBulk(ctx, store.JobBulkSpec{Kind: store.BulkCancel, Scope: r.scope, IDs: []tree.ID{r.id}})
		if err != nil {
			return err
		}
		r.result.Above = counts.Above
	}
	switch {
	case r.dryRun:
		return nil
	case action.destructive:
		return runDestructive(a, cmd, st, action, r)
	}
	if err := a.ConfirmReversible(cmd, describeSelection(action, r)+"."); err != nil {
		return err
	}
	err = action.run(ctx, st, r)
	a.HintRerun(ctx, err)
	return err
}

// runDestructive confirms and applies an action with a progress bar. After an interrupt, it says what remains.
func runDestructive(a *app.App, cmd *cobra.Command, st *store.Store, action jobAction, r *actionRequest) error {
	ctx := cmd.Context()
	if err := a.Confirm(cmd, describeSelection(action, r)+"."); err != nil {
		return err
	}
	started, total := false, int64(r.result.Reached.Jobs)
	if a.Flags.JSON {
		total = 0 // no progress bar
	}
	err := a.WithProgress(action.name, total, func(progress func(int)) error {
		r.progress = func(done int) {
			started = true
			progress(done)
		}
		return action.run(ctx, st, r)
	})
	switch {
	case err == nil, ctx.Err() == nil:
	case started:
		a.Hint(`interrupted: workers or the next reaper pass will close the remaining jobs; see "coppice tree show %d", `+
			"or run the command again to finish now", r.result.Tree)
	default:
		a.Hint(`interrupted: no changes made; see "coppice tree show %d"`, r.result.Tree)
	}
	if has, ok := errors.AsType[*store.HasChildrenError](err); ok {
		return hasChildren(cmd, has.ID, has.Children)
	}
	return err
}

func hasChildren(cmd *cobra.Command, id tree.ID, n int) error {
	return app.Usage(cmd, "job %d has %s; to %s its descendants too, pass --below",
		id, human.Inflect(n, "live child", "live children"), cmd.Name())
}

// describeSelection names an action and counts the jobs that it selects.
func describeSelection(action jobAction, request *actionRequest) string {
	r := request.result
	selection := "tree " + r.Tree.String()
	switch r.Scope {
	case store.ScopeJob:
		selection = "job " + r.Job.String()
	case store.ScopeBranch:
		selection = "job " + r.Job.String() + " and its descendants"
	}
	return fmt.Sprintf("%s: %s: %s", action.describe(selection, request.priority), human.Plural(r.Reached.Jobs, "live job"),
		describeStates(r.Reached)+describeAbove(r.Above))
}

// describe says what the action would do to a selection.
func (action jobAction) describe(selection string, priority int) string {
	if action.bulk == store.BulkPriority {
		return fmt.Sprintf("set the priority of %s to %d", selection, priority)
	}
	return action.name + " " + selection
}

func describeStates(n view.Reach) string {
	return fmt.Sprintf("%s running, %s ready, %s scheduled, %s waiting; %s of them held",
		human.Count(n.Running), human.Count(n.Ready), human.Count(n.Scheduled), human.Count(n.Waiting), human.Count(n.Held))
}

// describeResult says what an action did. group is "tree" or "job".
func describeResult(r view.JobAction, action jobAction, group string) string {
	text := fmt.Sprintf("%s of %s %s", human.Count(r.Changed), human.Plural(r.Reached.Jobs, "job"), action.done)
	if r.Changed > r.Reached.Jobs { // a finalizer above failed with it, or jobs were added
		text = fmt.Sprintf("%s %s, %s more than selected", human.Plural(r.Changed, "job"),
			action.done, human.Count(r.Changed-r.Reached.Jobs))
	}
	if r.Stopping > 0 {
		text += fmt.Sprintf(", %s asked to stop", human.Plural(r.Stopping, "running job"))
	}
	if r.GivesUp {
		text += "; it fails because too many of its children are dead"
	}
	if r.Already {
		text += fmt.Sprintf("; it is already being closed: see \"coppice %s explain %d\"", group, r.Job)
	}
	return text
}

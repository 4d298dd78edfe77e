package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// verb is one way to steer jobs: it is a command for a tree, and one for a job.
type verb struct {
	name, operand string // the operand beside the ID; "": none
	short         string // with %s for what it acts on
	long          string
	destroys      bool
	single        bool   // it is for single jobs alone
	done          string // as in "12 jobs held"
	act           act
}

type act func(ctx context.Context, st *store.Store, s steering) (acted, error)

// acted is what an act did.
type acted struct {
	changed, stopping int
	already, givesUp  bool
}

// steering is what a command was told to do.
type steering struct {
	id       tree.ID
	scope    store.Scope
	by       store.By
	priority int
	progress func(done int) // called with the number of jobs done so far; nil: not called
}

func verbs() []verb {
	steered := func(act func(*store.Store, context.Context, tree.ID, store.Scope, store.By) (store.Steered, error)) act {
		return func(ctx context.Context, st *store.Store, s steering) (acted, error) {
			out, err := act(st, ctx, s.id, s.scope, s.by)
			return acted{changed: out.Changed}, wakeUp(ctx, st, out.Woken, nil, err)
		}
	}
	closed := func(act func(*store.Store, context.Context, tree.ID, store.Scope, store.By, func(store.Swept)) (store.Cancelled, error)) act {
		return func(ctx context.Context, st *store.Store, s steering) (acted, error) {
			out, err := act(st, ctx, s.id, s.scope, s.by, func(so store.Swept) { s.tell(so.Cancelled + so.DeadLettered) })
			return acted{changed: out.Cancelled + out.DeadLettered, stopping: out.Stopping, already: out.Already}, wakeUp(ctx, st, out.Woken, out.Ended, err)
		}
	}
	return []verb{
		{
			name: "cancel", short: "Cancel %s", destroys: true, done: "cancelled",
			long: `Jobs that are not running are cancelled immediately and move to the history. Running jobs are asked
to stop, and are cancelled when their handler returns, unless they complete. Dead letters are not
affected. This cannot be undone: use "dead-letter" for jobs that you may want to retry.

Progress is shown for 10,000 jobs or more. If the command is interrupted, workers or a reaper finish
what it started.`,
			act: closed((*store.Store).CancelWithProgress),
		},
		{
			name: "dead-letter", short: "Move %s to the dead-letter queue", destroys: true, done: "in the dead-letter queue",
			long: `Jobs that are not running move immediately, with the reason by_hand and --why as their error.
Running jobs are asked to stop, and move when their handler returns, unless they complete.
"coppice dlq retry" restores them.

A finalizer above sees a dead child. If its policy is tree.Fail, it fails along with its other
descendants.`,
			act: closed((*store.Store).DeadLetter),
		},
		{
			name: "hold", short: "Hold %s", done: "held",
			long: `Held jobs do not start until they are released. Running jobs continue, and are held if they return
to the queue.`,
			act: steered((*store.Store).Hold),
		},
		{
			name: "release", short: "Release the holds on %s", done: "released",
			long: `Released jobs can start again, immediately if they are ready.`,
			act:  steered((*store.Store).Release),
		},
		{
			name: "run-now", short: "Run %s now instead of at the scheduled time", done: "due now",
			long: `Scheduled jobs become ready without using an attempt, including jobs that are backing off after a
failure. Holds, pauses and limits still apply.`,
			act: steered((*store.Store).RunNow),
		},
		{
			name: "rescue", short: "Rescue %s from a stuck worker", single: true, destroys: true, done: "rescued",
			long: `Use this when a handler never returns. The job is treated as if its worker had died: it runs again
if it has attempts left, and otherwise becomes a dead letter with the reason lost. A pending
cancellation takes effect. The old handler may still be running, and keeps its slot until it returns
or its process exits; its outcome is ignored.`,
			act: func(ctx context.Context, st *store.Store, s steering) (acted, error) {
				out, err := st.RescueJob(ctx, s.id, s.by)
				return acted{changed: out.Retried + out.DeadLettered + out.Stopped}, wakeUp(ctx, st, out.Woken, out.Ended, err)
			},
		},
		{
			name: "seal", short: "Seal %s so that no more children can be added", single: true, destroys: true, done: "sealed",
			long: `Use this for an open job whose producer is gone. The job runs once its existing children have
settled. If its policy is tree.Fail and too many children are dead, it fails with its descendants. A
job that is never sealed becomes a dead letter at its seal deadline.`,
			act: func(ctx context.Context, st *store.Store, s steering) (acted, error) {
				out, err := st.SealJob(ctx, s.id, s.by)
				did := acted{stopping: out.Stopping, givesUp: out.GivesUp}
				if out.Changed {
					did.changed = 1
				}
				return did, wakeUp(ctx, st, out.Woken, out.Ended, err)
			},
		},
		{
			name: "priority", operand: "PRIORITY", short: "Set the priority of %s", done: "reprioritized",
			long: fmt.Sprintf("Lower values run first. The range is %d to %d and the default is 0.\nPut \"--\" before a negative value.", tree.MinPriority, tree.MaxPriority),
			act: func(ctx context.Context, st *store.Store, s steering) (acted, error) {
				out, err := st.SetPriority(ctx, s.id, s.scope, s.priority, s.by)
				return acted{changed: out.Changed}, wakeUp(ctx, st, out.Woken, nil, err)
			},
		},
	}
}

// wakeUp tells workers and those who wait what an act has made of their jobs. A hint that cannot be sent is no failure.
func wakeUp(ctx context.Context, st *store.Store, woken []string, ended []tree.ID, err error) error {
	if len(woken) > 0 {
		_ = st.Notify(ctx, woken)
	}
	if len(ended) > 0 {
		_ = st.NotifyEnded(ctx, ended)
	}
	return err
}

// steer makes the commands that steer trees, or single jobs.
func (a *App) steer(g *globals, trees bool) (out []*cobra.Command) {
	for _, v := range verbs() {
		if !trees || !v.single {
			out = append(out, a.steerBy(g, v, trees))
		}
	}
	return out
}

func (a *App) steerBy(g *globals, v verb, trees bool) *cobra.Command {
	var asJSON, yes, dryRun, below bool
	s := steering{scope: store.ScopeJob}
	group, on, what := "job", "a job", "Only the job itself is affected, unless you pass --below."
	if v.single {
		what = ""
	}
	if trees {
		s.scope, group, on = store.ScopeTree, "tree", "a tree"
		what = "ID can be any job in the tree, in any state."
	}
	operandNames := strings.Fields("ID " + v.operand)
	example := fmt.Sprintf("  coppice %[1]s %[2]s 4711 --why \"the input was wrong\"\n  coppice %[1]s %[2]s 4711 --dry-run --json", group, v.name)
	if v.operand != "" {
		example = fmt.Sprintf("  coppice %[1]s %[2]s 4711 -- -10\n  coppice %[1]s %[2]s 4711 5 --dry-run --json", group, v.name)
	}
	cmd := &cobra.Command{
		Use:     v.name + " " + strings.Join(operandNames, " "),
		Short:   fmt.Sprintf(v.short, on),
		Long:    strings.TrimSpace(fmt.Sprintf(v.short, on)+".\n\n"+what) + "\n\n" + v.long + "\n\nThe affected jobs are counted first. The action is recorded in the audit log.",
		Example: example,
		Args:    operands(operandNames...),
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var err error
		if s.id, err = parseID(cmd, args[0]); err != nil {
			return err
		}
		if v.operand != "" {
			priority, err := input.Int(args[1])
			if err != nil {
				return usage(cmd, "PRIORITY: %v", err)
			}
			if priority < tree.MinPriority || priority > tree.MaxPriority {
				return usage(cmd, "invalid PRIORITY %d: expected %d to %d", priority, tree.MinPriority, tree.MaxPriority)
			}
			s.priority = int(priority)
		}
		if below {
			s.scope = store.ScopeBranch
		}
		reach, answer, err := a.runSteer(cmd, g, v, s, steerFlags{dryRun: dryRun, yes: yes, asJSON: asJSON})
		switch {
		case err != nil && answer.Changed+answer.Stopping == 0:
			return err
		case asJSON:
			return errors.Join(a.writeJSON(answer), err)
		case dryRun:
			_, err = fmt.Fprintf(a.Out, "%s; no changes made\n", reached(v, s, reach))
			return err
		}
		_, unwritten := fmt.Fprintln(a.Out, a.retarget(steerSentence(answer, v, group)))
		return errors.Join(unwritten, err)
	}
	if !trees && !v.single {
		cmd.Flags().BoolVar(&below, "below", false, "include all descendants of the job")
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "count the affected jobs without changing anything")
	yesFlag(cmd, &yes)
	byFlags(cmd, &s.by)
	jsonFlag(cmd, &asJSON)
	return cmd
}

type steerFlags struct{ dryRun, yes, asJSON bool }

// runSteer counts what the command reaches, asks whether that is meant, and does it. With an error the answer has what was done before.
func (a *App) runSteer(cmd *cobra.Command, g *globals, v verb, s steering, flags steerFlags) (reach store.Reach, answer view.Steer, err error) {
	ctx := cmd.Context()
	db, st, err := a.open(ctx, g)
	if err != nil {
		return reach, answer, err
	}
	defer db.close(ctx)
	if reach, err = st.Reach(ctx, s.id, s.scope); err != nil {
		return reach, answer, err
	}
	if v.destroys && !v.single && s.scope == store.ScopeJob && reach.Waiting > 0 { // before anybody is told that it would be done, or asked
		job, err := st.Job(ctx, s.id)
		if err != nil {
			return reach, answer, err
		}
		if job.Pending > 0 {
			return reach, answer, hasChildren(cmd, s.id, job.Pending)
		}
	}
	answer = view.Steer{
		Action: v.name, Job: s.id, Tree: reach.RootID, Scope: s.scope, DryRun: flags.dryRun,
		Reached: view.NewReach(reach),
	}
	if flags.dryRun {
		return reach, answer, nil
	}
	// Where nobody can be asked, what can be undone is done.
	if err := a.confirm(cmd, flags.yes || !v.destroys && !a.InTerminal, reached(v, s, reach)+"."); err != nil {
		return reach, answer, err
	}
	did, err := a.steerWatched(ctx, st, v, s, reach, !flags.asJSON)
	var has *store.HasChildrenError
	if errors.As(err, &has) {
		err = hasChildren(cmd, has.ID, has.Children)
	}
	answer.Changed, answer.Stopping, answer.Already, answer.GivesUp = did.changed, did.stopping, did.already, did.givesUp
	return reach, answer, err
}

// steerSentence says what was done; group is the command's, "tree" or "job".
func steerSentence(j view.Steer, v verb, group string) string {
	said := fmt.Sprintf("%s of %s %s", count(j.Changed), jobs(j.Reached.Jobs), v.done)
	if j.Changed > j.Reached.Jobs { // a finalizer above failed with it, or jobs were added
		said = fmt.Sprintf("%s %s, %s more than selected", jobs(j.Changed), v.done, count(j.Changed-j.Reached.Jobs))
	}
	if j.Stopping > 0 {
		said += fmt.Sprintf(", %s running asked to stop", count(j.Stopping))
	}
	if j.GivesUp {
		said += "; it fails because too many of its children are dead"
	}
	if j.Already {
		said += fmt.Sprintf("; it is already being closed: see \"coppice %s explain %d\"", group, j.Job)
	}
	return said
}

func hasChildren(cmd *cobra.Command, id tree.ID, n int) error {
	return usage(cmd, "job %d has %s; to %s its descendants too, pass --below", id, plural(n, "live child", "live children"), cmd.Name())
}

// meterFrom is how many jobs an act reaches that shows how far it is.
const meterFrom = 10_000

func (s steering) tell(done int) {
	if s.progress != nil {
		s.progress(done)
	}
}

// steerWatched does what it was told to, and shows how far it is where that takes long. Interrupted, it says
// what is left.
func (a *App) steerWatched(ctx context.Context, st *store.Store, v verb, s steering, reach store.Reach, show bool) (did acted, err error) {
	if !v.destroys { // the others are over sooner, and do not tell before their end
		did, err = v.act(ctx, st, s)
		a.halfWay(ctx, err)
		return did, err
	}
	begun := false
	var m *meter
	if show && reach.Jobs >= meterFrom {
		m = a.newMeter(v.name, int64(reach.Jobs))
	}
	s.progress = func(done int) {
		begun = true
		if m != nil {
			m.set(int64(done))
		}
	}
	did, err = v.act(ctx, st, s)
	if m != nil {
		m.end(err == nil)
	}
	if err != nil && ctx.Err() != nil {
		left, or := "no changes made", ""
		if begun {
			left = "workers or the next reaper pass will close the remaining jobs"
			or = ", or run the command again to finish now"
		}
		fmt.Fprintln(a.Err, a.retarget(fmt.Sprintf("interrupted: %s; see \"coppice tree show %d\"%s", left, reach.RootID, or)))
	}
	return did, err
}

// halfWay says of an act that was interrupted how to go on. After any other error that may be the wrong advice: what the database refused of much
// that is done, it refuses again. What was done is in the act's answer either way.
func (a *App) halfWay(ctx context.Context, err error) {
	if err != nil && ctx.Err() != nil {
		fmt.Fprintln(a.Err, "interrupted: run the command again to continue")
	}
}

// reached says what an act is about to reach.
func reached(v verb, s steering, r store.Reach) string {
	of := "tree " + r.RootID.String()
	switch s.scope {
	case store.ScopeJob:
		of = "job " + s.id.String()
	case store.ScopeBranch:
		of = "job " + s.id.String() + " and its descendants"
	}
	return fmt.Sprintf("%s %s: %s live: %s running, %s ready, %s scheduled, %s waiting; %s of them held",
		v.name, of, jobs(r.Jobs), count(r.Running), count(r.Ready), count(r.Scheduled), count(r.Waiting), count(r.Held))
}

func jobs(n int) string {
	if n == 1 {
		return "1 job"
	}
	return count(n) + " jobs"
}

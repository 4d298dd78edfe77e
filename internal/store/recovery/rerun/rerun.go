// Package rerun inserts a new tree that repeats all or part of one that has ended. docs/internals/reruns.md has the protocol.
//
//   - read.go: the shape of the old tree
//   - planner.go: which children of one parent run, are reused or are skipped
//   - decide.go: the same for a whole tree, with its rounds and fan-outs
//   - states.go: what the table of end states means for the rerun
//   - other_runs.go: once-only effects in the tree's other runs
//   - decisions.go: the decisions of operators that a rerun refuses to overrule
//   - findings.go: what it tells the gate, and what that finds
//   - removed_steps.go: the steps that a schedule has lost since
//   - skip.go, replace.go: the options of those names
//   - absent.go, marked_rows.go: the findings that only the old jobs show
//   - describe.go: the counts and warnings
//   - copy.go: the new rows
//   - selected.go, warning_summary.go: the further rules and the warnings of a bulk rerun
//   - shortfall.go: which of its refusals are failures
//   - repair.go, rebuild.go, skipped_needs.go: the new trees of package downstream
//
// The new tree may also have another shape, as when a pipeline continues after its file was edited:
//
//   - work.go: what each step has done, and whether that survives a change
//   - children.go: which children of a new fan-out have completed before
//   - dismissed.go: whether the new shape could run a dismissed job
//   - reshape.go, renew.go: the end of the old tree, and the insert of the new one
//   - substitute.go: copies of completed jobs, in the place of new ones
package rerun

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/backlog"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/skipstep"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Options select what is repeated, in a rerun of any sort. Package store documents the fields.
type Options = dlqtype.RerunOptions

// Job is a job of the old tree.
type Job struct {
	ID        tree.ID
	Kind, Key string
}

// Result describes a rerun. Package store documents the fields.
type Result struct {
	Tree, Source, From         tree.ID
	Repeated, Reused, OnceOnly int
	Jobs                       []Job
	Queues, Warnings           []string

	Skipped                             []Job
	CancelledJobs, CancelledDeadLetters int
	Schedule, Period                    string

	Steps    []string // of a period's run, those that run again; the function Run passes them through [gate.Assessed.Changing]
	Outdates int64    // set by the function Run
	Findings Findings // likewise

	Intent gate.Intent    // it has no path for a tree outside schedules
	told   []tree.Finding // the warnings that have a code; they are the findings of a tree outside schedules
	own    []tree.Finding // those that the gate cannot have

	Effects []string // the recorded once-only effects that run again, each with its job
}

// Run repeats the tree of job id, in one transaction. After a broken connection, the old tree's audit log tells whether it
// committed. Locks: the row of the tree's schedule, if that allows no overlap; with Replace, the old live jobs; the old dead letters;
// then as [endstate.Recheck].
func Run(ctx context.Context, db *pgdb.DB, id tree.ID, o Options, by storetype.By) (out Result, err error) {
	if err := by.Check(); err != nil && !o.DryRun {
		return out, err
	}
	if err := o.Allow.Check(); err != nil {
		return out, fmt.Errorf("%w: %w", jobsql.ErrBadFilter, err)
	}
	named, err := jobsql.ReadJob(ctx, db, id)
	if err != nil {
		return out, err
	}
	switch {
	case strings.HasPrefix(named.Queue, backlog.LocalRunPrefix):
		err = refuseLocalRun()
	case named.RootID != id && o.From == 0 && o.FromKey == "":
		err = refuse("job %d is not the root; rerun tree %d, either whole or from that job", id, named.RootID)
	default:
		err = db.Transact(ctx, pgdb.TxOptions{Snapshot: o.DryRun}, func(tx pgx.Tx) (err error) {
			out, err = run(ctx, db, pgdb.PgxTx(tx), named.RootID, o, by)
			if err == nil && out.Schedule != "" {
				out.Outdates, err = standing.Outdates(ctx, db, pgdb.PgxTx(tx), map[tree.ID][]string{out.Source: out.Steps})
			}
			return err
		})
	}
	if err != nil {
		return Result{}, fmt.Errorf("rerun tree %d: %w", named.RootID, err)
	}
	return out, nil
}

func refuseLocalRun() error {
	return refuse("only its pipeline has the programs, so no worker would run a copy; use coppice run FILE --from STEP, or --new")
}

func run(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, root tree.ID, o Options, by storetype.By) (Result, error) {
	d, err := prepare(ctx, db, tx, root, o, gate.Request{Allow: o.Allow, RepeatOnceOnly: o.RepeatOnceOnly, NamesRun: true})
	if err != nil {
		return Result{}, err
	}
	if len(d.out.Effects) > 0 && !o.RepeatOnceOnly {
		return Result{}, Refuse(deadletter.RefusedOnceOnly, "once-only effects that have happened, or may have, would run again: %s; "+
			"the option repeat-once-only accepts that", listExamples(d.out.Effects))
	}
	v, err := Judge(ctx, db, tx, d.out)
	d.out.Findings = v.Findings
	d.out.Steps = v.Assessed.Changing(d.out.Source, d.out.Steps)
	if err := cmp.Or(err, gate.Strict(o.Strict, v.Findings.All, "")); err != nil || o.DryRun {
		return d.out, err
	}
	if v.Stops[0] != nil {
		return d.out, v.Stops[0]
	}
	return d.write(ctx, v.Assessed, by)
}

// draft is a rerun between the read of the old tree and the insert of the new one.
type draft struct {
	Options
	db    *pgdb.DB
	tx    pgdb.Tx
	asked gate.Request

	jobs      []*job
	state     endstate.Tree
	turns     []schedule.RestoredRun
	upstreams []string   // as in [Repair]
	deadlines *tree.Plan // likewise
	out       Result

	// These are for the option Replace.
	whenIdle    bool // the tree need not be stalled; while it is at work, the refusal is RefusedBusy
	locked      control.LockedTree
	deadLetters deadletter.Replaced
}

// prepare decides and checks the rerun of a tree. Unless it is a dry run, it locks the schedule, and the jobs that it replaces.
func prepare(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, root tree.ID, o Options, asked gate.Request) (*draft, error) {
	runs, err := schedule.FindRestoredRuns(ctx, db, tx, []int64{int64(root)}, !o.DryRun)
	if err != nil {
		return nil, err
	}
	d := &draft{Options: o, db: db, tx: tx, asked: asked, turns: schedule.Turns{}.Assign(runs, []tree.ID{root})}
	if len(d.turns) > 0 && d.turns[0].Waits {
		d.out.Warnings = []string{fmt.Sprintf("the new tree is held until the current run of schedule %q ends", d.turns[0].Schedule)}
	}
	from, err := d.read(ctx, root)
	if err != nil {
		return nil, err
	}
	return d, d.plan(ctx, from)
}

// read reads the old tree, and returns the job that the options name.
func (d *draft) read(ctx context.Context, root tree.ID) (_ *job, err error) {
	if d.Replace {
		err = d.readReplaceable(ctx, root)
	} else {
		d.jobs, err = read(ctx, d.db, d.tx, root, 1, refuseLive)
	}
	if err != nil {
		return nil, err
	}
	if strings.HasPrefix(d.jobs[0].queue, backlog.LocalRunPrefix) {
		return nil, refuseLocalRun()
	}
	return find(d.jobs, d.Options)
}

// plan decides about each job, and refuses what cannot be repeated correctly.
func (d *draft) plan(ctx context.Context, from *job) (err error) {
	root := d.jobs[0]
	if err := markSkipped(d.jobs, from, d.Skip); err != nil {
		return err
	}
	if err := decide(d.jobs, from, d.FansOut); err != nil {
		return err
	}
	if err := cmp.Or(d.checkRepeat(), checkGaps(d.jobs), checkLostResults(ctx, d.db, d.tx, d.jobs)); err != nil {
		return err
	}
	if err := d.checkState(ctx, root); err != nil {
		return err
	}
	if from != root {
		d.out.From = from.ID
	}
	if err := d.describePeriod(ctx); err != nil {
		return err
	}
	others, err := readOtherRuns(ctx, d.db, d.tx, d.jobs, d.state)
	if err != nil {
		return err
	}
	if err := d.checkDecisions(ctx, &others); err != nil {
		return err
	}
	var endWarnings []string
	if d.Replace {
		if endWarnings, err = d.planEnd(ctx); err != nil {
			return err
		}
	}
	removed, err := removedStepWarnings(ctx, d.db, d.tx, d.jobs)
	d.warn(tree.FindingChangedDefinition, gate.Facts{}, removed...)
	d.describe(others.done)
	d.out.Warnings = slices.Concat(d.out.Warnings, endWarnings, others.warnings(d.jobs))
	d.warnOfStates()
	d.warnOfOnce()
	d.checkMarkedRows()
	return cmp.Or(err, d.checkInputs(ctx))
}

// describePeriod sets the fields of the result that only a scheduled run has.
func (d *draft) describePeriod(ctx context.Context) error {
	names, err := period.RunNames(ctx, d.db, d.tx, []tree.ID{d.out.Source})
	if len(names) > 0 || d.jobs[0].inSchedule { // a run with other params has no period to name
		d.out.Intent = d.intent()
	}
	if err != nil || len(names) == 0 {
		return err
	}
	d.out.Schedule = names[0].Schedule
	d.out.Period = names[0].Period
	for _, s := range d.out.Intent.Steps {
		if s.Action == gate.Run {
			d.out.Steps = append(d.out.Steps, s.Name)
		}
	}
	return nil
}

// write inserts the new tree, and supersedes the old one. It takes the gate's answer so that no path can reach it without one.
func (d *draft) write(ctx context.Context, _ gate.Assessed, by storetype.By) (_ Result, err error) {
	root := d.jobs[0]
	if err := lockDeadLetters(ctx, d.db, d.tx, d.jobs, d.Replace); err != nil {
		return d.out, err
	}
	if d.out.Tree, err = insert(ctx, d.db, d.tx, d.jobs); err != nil {
		return d.out, err
	}
	if err := d.setDeadlines(ctx); err != nil {
		return d.out, err
	}
	if root.inSchedule {
		if err := standing.RecordRerunOfForgotten(ctx, d.db, d.tx, root.ID, d.out.Tree); err != nil {
			return d.out, err
		}
	}
	skipped := pgdb.Column(those(d.jobs, (*job).isSkippedStep), func(j *job) tree.ID { return j.next.id })
	if err := d.takeOver(ctx, root.queue, skipped, []tree.ID{root.ID}, by); err != nil {
		return d.out, err
	}
	if err := confirm(ctx, d.db, d.tx, root); err != nil {
		return d.out, err
	}
	for i := range d.turns {
		d.turns[i].RootID = d.out.Tree
	}
	return d.out, schedule.RecordTurns(ctx, d.db, d.tx, d.turns)
}

// takeOver follows the insert of a copied or rebuilt tree. It ends the steps to skip and what is left of the old tree, and supersedes
// the earlier trees.
func (d *draft) takeOver(ctx context.Context, queue string, skipped, earlier []tree.ID, by storetype.By) error {
	out := d.out
	if err := d.passOnNeeds(ctx); err != nil {
		return err
	}
	if err := skipstep.ApplyTo(ctx, d.db, d.tx, out.Tree, skipped, by); err != nil {
		return err
	}
	if err := d.recordRepeats(ctx); err != nil {
		return err
	}
	if err := d.endOld(ctx, by); err != nil {
		return err
	}
	r := endstate.Replacement{New: out.Tree, Queue: queue, From: out.From, Repeated: out.Repeated, Reused: out.Reused, UndoReused: d.UndoReused}
	r.Allow = d.Allow
	for _, r.Old = range earlier {
		if err := endstate.Supersede(ctx, d.db, d.tx, r, by); err != nil {
			return err
		}
	}
	return nil
}

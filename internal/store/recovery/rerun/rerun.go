// Package rerun inserts a new tree that repeats all or part of one that has ended. docs/internals/reruns.md has the protocol.
//
//   - read.go: the shape of the old tree
//   - planner.go: which children of one parent run, are reused or are skipped
//   - decide.go: the same for a whole tree, with its rounds and fan-outs
//   - states.go: what the table of end states means for the rerun
//   - other_runs.go: once-only effects in the tree's other runs
//   - recorded.go: the decisions that only the record of a period still has
//   - stopped.go: the jobs that an operator cancelled or rejected
//   - removed_steps.go: the steps that a schedule has lost since
//   - skip.go, replace.go: the options of those names
//   - describe.go: the counts and warnings
//   - copy.go: the new rows
//   - selected.go, warning_summary.go: the further rules and the warnings of a bulk rerun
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

	"github.com/coppicehq/coppice/internal/store/base/endstate"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/period"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/backlog"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/tree"
)

// Options select what is repeated, in a rerun of any sort. Package store documents the fields.
type Options struct {
	From    tree.ID         // zero: none
	FromKey string          // "": none
	FansOut map[string]bool // by kind
	DryRun  bool            // nothing is written

	AllowUndone bool // accept an undo that did not complete
	UndoReused  bool // start the undo job even if work is reused

	Skip    []string // keys
	Replace bool     // end what is left of the old tree
	Strict  bool     // refuse if there is a finding

	// A bulk rerun or a repair refuses these two things unless they are accepted. A single rerun only warns of them.
	Again, RepeatOnceOnly bool
}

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

	Steps    []string // of a period's run, those that run again
	Outdates int64    // set by the function Run
}

// Run repeats the tree of job id, in one transaction. After a broken connection, the old tree's audit log tells whether it
// committed. Locks: the row of the tree's schedule, if that allows no overlap; with Replace, the old live jobs; the old dead letters;
// then as [endstate.Recheck].
func Run(ctx context.Context, db *pgdb.DB, id tree.ID, o Options, by jobsql.By) (out Result, err error) {
	if err := by.Check(); err != nil && !o.DryRun {
		return out, err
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
				out.Outdates, err = period.Outdates(ctx, db, pgdb.PgxTx(tx), map[tree.ID][]string{out.Source: out.Steps})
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

func run(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, root tree.ID, o Options, by jobsql.By) (Result, error) {
	return runRepair(ctx, db, tx, root, o, nil, by)
}

// runRepair is run with the rules of a repair, unless that is nil.
func runRepair(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, root tree.ID, o Options, repair *Repair, by jobsql.By) (out Result, err error) {
	var runs []schedule.RestoredRun
	if repair == nil { // which takes its turn once the old tree has given up its own
		if runs, err = schedule.FindRestoredRuns(ctx, db, tx, []int64{int64(root)}, !o.DryRun); err != nil {
			return out, err
		}
	}
	var jobs []*job
	end := ending{whenIdle: repair != nil}
	if o.Replace {
		jobs, err = end.readReplaceable(ctx, db, tx, root, o.DryRun)
	} else {
		jobs, err = read(ctx, db, tx, root, 1, refuseLive)
	}
	if err != nil {
		return out, err
	}
	if strings.HasPrefix(jobs[0].queue, backlog.LocalRunPrefix) {
		return out, refuseLocalRun()
	}
	from, err := find(jobs, o)
	if err != nil {
		return out, err
	}
	from = repair.request(jobs[0], from)
	if err := markSkipped(jobs, from, o.Skip); err != nil {
		return out, err
	}
	if err := decide(jobs, from, o.FansOut); err != nil {
		return out, err
	}
	if err := cmp.Or(repair.checkPlanned(jobs[0]), checkBranches(jobs), checkLostResults(ctx, db, tx, jobs)); err != nil {
		return out, err
	}
	state, err := endstate.OfTree(ctx, db, tx, root)
	if err != nil {
		return out, err
	}
	if f := state.Obstacle(jobs[0].operation(), o.AllowUndone); f != nil {
		return out, refuseFor(f)
	}
	if err := checkLaterRuns(ctx, db, tx, jobs, state, o); err != nil {
		return out, err
	}
	if err := checkFormerSkips(ctx, db, tx, jobs, state.SameWork()); err != nil {
		return out, err
	}
	others, err := readOtherRuns(ctx, db, tx, jobs, state)
	if err != nil {
		return out, err
	}
	name, err := readRecord(ctx, db, tx, jobs, state.SameWork(), &others)
	if err != nil {
		return out, err
	}
	var endWarnings []string
	if o.Replace {
		if endWarnings, err = end.plan(ctx, db, tx, jobs, state); err != nil {
			return out, err
		}
	}
	runs = schedule.Turns{}.Assign(runs, []tree.ID{root})
	stopped, err := stoppedWarnings(ctx, db, tx, jobs)
	if err != nil {
		return out, err
	}
	removed, err := removedStepWarnings(ctx, db, tx, jobs)
	if err != nil {
		return out, err
	}
	out = describe(jobs, others.done, from, runs)
	out.Schedule = name.Schedule
	out.Period = name.Period
	for _, j := range jobs[0].children {
		if name.Schedule != "" && j.parentRound == 0 && j.repeatsWork() {
			out.Steps = append(out.Steps, j.stepName())
		}
	}
	out.CancelledJobs = end.live
	out.CancelledDeadLetters = end.dead
	out.Warnings = slices.Concat(out.Warnings, removed, endWarnings, stopped, others.warnings(jobs), stateWarnings(jobs[0], state, out, o))
	if o.DryRun {
		return out, nil
	}
	if err := lockDeadLetters(ctx, db, tx, jobs, o.Replace); err != nil {
		return out, err
	}
	if out.Tree, err = insert(ctx, db, tx, jobs); err != nil {
		return out, err
	}
	if err := repair.adjust(ctx, db, tx, jobs[0]); err != nil {
		return out, err
	}
	if err := skipSteps(ctx, db, tx, jobs, by); err != nil {
		return out, err
	}
	if err := end.apply(ctx, db, tx, out.Tree, by); err != nil {
		return out, err
	}
	replacement := endstate.Replacement{
		Old: root, New: out.Tree, Queue: jobs[0].queue, From: from.ID, Repeated: out.Repeated, Reused: out.Reused, UndoReused: o.UndoReused,
	}
	if err := endstate.Supersede(ctx, db, tx, replacement, by); err != nil {
		return out, err
	}
	if err := confirm(ctx, db, tx, jobs[0]); err != nil {
		return out, err
	}
	for i := range runs {
		runs[i].RootID = out.Tree
	}
	return out, schedule.RecordTurns(ctx, db, tx, runs)
}

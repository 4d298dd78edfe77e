package rerun

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// operation returns the column of the table of end states that applies to a job, once its action is decided.
func (j *job) operation() endstate.Operation {
	if j.next.action == repeat {
		return endstate.Rerun
	}
	return endstate.RerunFrom
}

// mustNotRun reports whether no rerun may run the job.
func (j *job) mustNotRun() bool { return endstate.Decide(j.end, endstate.Rerun) == endstate.No }

// runsOnRequest reports whether the job's outcome is an operator's decision, which a rerun keeps if it can.
func (j *job) runsOnRequest() bool { return endstate.Decide(j.end, endstate.Rerun) == endstate.Ask }

// hasResult reports whether a rerun from another job can reuse the job's result.
func (j *job) hasResult() bool { return endstate.Decide(j.end, endstate.RerunFrom) == endstate.Reuse }

// checkState reads the states of the old tree, and refuses those that prevent the rerun. The root's action is decided.
func (d *draft) checkState(ctx context.Context, root *job) (err error) {
	d.out.Source = root.ID
	d.state, err = endstate.OfTree(ctx, d.db, d.tx, root.ID)
	if f := d.state.Obstacle(root.operation(), d.AllowUndone); err == nil && f != nil {
		return refuseFor(f)
	}
	return err
}

// refuseFor returns the error for a state that prevents a rerun.
func refuseFor(f *endstate.Fact) error {
	switch f.State {
	case endstate.Undoing:
		return Refuse(deadletter.RefusedUndoing, "%v; wait for it, or retry it if it is dead", f)
	case endstate.Undone:
		return Refuse(deadletter.RefusedUndone, "%v, so no result can be reused; rerun the whole tree", f)
	case endstate.UndoFailed:
		return Refuse(deadletter.RefusedUndoFailed, "%v; check what is left of the work, and then rerun with the option allow-undone", f)
	case endstate.FailureJobRetried:
		return Refuse(deadletter.RefusedFailureJob, "%v; wait for it, or cancel it", f)
	default:
		return Refuse(deadletter.RefusedRelatedRun, "%v; wait for it, or cancel it", f)
	}
}

// warnOfStates describes the states of the old tree that do not prevent the rerun, and what becomes of its undo job.
func (d *draft) warnOfStates() {
	root := d.jobs[0]
	out := &d.out
	for _, f := range slices.Concat(d.state.With(root.operation(), endstate.Warn), d.state.With(root.operation(), endstate.Ask)) {
		out.Warnings = append(out.Warnings, f.String())
		codes := map[endstate.State]tree.FindingCode{endstate.GivenUp: tree.FindingDecided, endstate.Superseded: tree.FindingDoneElsewhere}
		if code, ok := codes[f.State]; ok {
			out.told = append(out.told, tree.Finding{Code: code, Steps: []tree.StepRef{{Tree: f.Tree}}, Text: fmt.Sprintf("tree %d: %v", root.ID, f)})
		}
	}
	switch {
	case !root.hasUndo || out.From == 0 || out.Reused == 0:
	case d.UndoReused:
		out.Warnings = append(out.Warnings, fmt.Sprintf("if the new tree fails, its undo job starts, and also undoes the work reused from tree %d", root.ID))
	default:
		out.Warnings = append(out.Warnings, "if the new tree fails, its undo job does not start, so that the reused work is not undone; "+
			"the option undo-reused starts it")
	}
}

// lockDeadSQL locks the dead letters $1 if they still have the claim_seq $2, and counts them. It uses dead_jobs_pkey, and needs no
// order because it does not wait.
const lockDeadSQL = `SELECT count(*) FROM unnest($1::bigint[], $2::bigint[]) AS u(id, seq)
	CROSS JOIN LATERAL (SELECT FROM {s}.dead_jobs WHERE id = u.id AND claim_seq = u.seq FOR KEY SHARE SKIP LOCKED) l`

// lockDeadLetters makes a retry of the old tree wait for the rerun, so that it finds the tree superseded. With exclusive set, the
// rerun can also remove them without waiting.
func lockDeadLetters(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, jobs []*job, exclusive bool) error {
	var ids, seqs []int64
	for _, j := range jobs {
		if j.state == tree.Dead {
			ids, seqs = append(ids, int64(j.ID)), append(seqs, j.claimSeq)
		}
	}
	text := lockDeadSQL
	if exclusive {
		text = strings.Replace(text, "KEY SHARE", "UPDATE", 1)
	}
	var locked int
	err := pgdb.QueryTx(ctx, tx, db.SQL(text), []any{ids, seqs}, pgdb.ScanTxRow(&locked))
	if err == nil && locked != len(ids) {
		return Refuse(deadletter.RefusedBusy, "another operation is retrying or changing the tree's dead letters; try again")
	}
	return err
}

// confirm refuses the new tree if a concurrent retry or rerun has started work that must not run beside it.
func confirm(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, root *job) error {
	trees, err := endstate.Recheck(ctx, db, tx, []int64{int64(root.next.id)})
	if facts := trees[int64(root.next.id)].With(root.operation(), endstate.Wait); err == nil && len(facts) > 0 {
		return refuseFor(&facts[0])
	}
	return err
}

package rerun

import (
	"context"
	"fmt"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func refuseLive(j *job) error {
	return Refuse(deadletter.RefusedNotEnded, "the tree has not ended: %v is %s; wait for it, retry its dead letters, or cancel it first; "+
		"if it is stalled, the option replace cancels it and reruns it at once", j, j.state)
}

func refuseChanged() error {
	return Refuse(deadletter.RefusedBusy, "another operation is retrying or changing the tree; try again")
}

// readReplaceable is read for a tree that may be stalled. Outside a dry run it first locks the live jobs, so that none is claimed and no
// dead letter below them is retried.
func (d *draft) readReplaceable(ctx context.Context, root tree.ID) (err error) {
	if !d.DryRun {
		if d.locked, err = control.LockTree(ctx, d.db, d.tx, root); err != nil {
			return err
		}
	}
	if d.whenIdle && !d.DryRun {
		if err := checkIdle(ctx, d.db, d.tx, root); err != nil {
			return err
		}
	}
	var stalled, changed bool
	d.jobs, err = read(ctx, d.db, d.tx, root, maxJobs, func(j *job) error {
		switch {
		case d.whenIdle:
		case j.terminating:
			return Refuse(deadletter.RefusedNotEnded, "%v is being cancelled or stopped; try again when it has ended", j)
		case j.state == tree.Running:
			return Refuse(deadletter.RefusedNotEnded, "%v is still running, and the new tree must not run beside it; wait for it", j)
		}
		d.out.CancelledJobs++
		j.end = endstate.Cancelled
		stalled = stalled || j.stalled
		changed = changed || (!d.DryRun && !d.locked.Has(j.ID))
		return nil
	})
	switch {
	case err != nil:
		return err
	case d.out.CancelledJobs > 0 && !stalled && !d.whenIdle:
		return Refuse(deadletter.RefusedNotEnded,
			"only a stalled tree can be replaced, and this one is in progress, perhaps after a retry; wait for it, or cancel it first")
	case changed:
		return refuseChanged()
	}
	return nil
}

// planEnd selects the dead letters to cancel. One below a reused job stays, because the new tree does not do its work.
func (d *draft) planEnd(ctx context.Context) (warnings []string, err error) {
	dead := pgdb.Without(d.jobs, func(j *job) bool { return j.state != tree.Dead || j.next.action == reuse })
	if d.deadLetters, err = deadletter.ReadReplaced(ctx, d.db, d.tx, pgdb.Column(dead, func(j *job) int64 { return int64(j.ID) })); err != nil {
		return nil, err
	}
	if d.deadLetters.Protected {
		warnings = append(warnings, "the dead letters are not cancelled, because one is kept, or its queue has a floor or an archive")
		dead = nil
	}
	d.out.CancelledDeadLetters = len(dead)
	for _, j := range dead {
		j.replaced = true
	}
	if f := d.state.Find(endstate.Superseded); f != nil && d.out.CancelledJobs+d.out.CancelledDeadLetters == 0 && d.jobs[0].state != tree.Completed {
		if err := checkSuccessor(ctx, d.db, d.tx, f.Tree); err != nil {
			return nil, err
		}
	}
	if d.jobs[0].hasUndo && d.out.CancelledJobs > 0 {
		warnings = append(warnings, "the old tree's undo job does not start, so its work is repeated without being undone")
	}
	return warnings, nil
}

// checkSuccessor refuses to replace a tree twice, so that a request can be repeated after its reply was lost.
func checkSuccessor(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, successor tree.ID) error {
	var o runOutcome
	err := pgdb.QueryTx(ctx, tx, db.SQL(outcomesSQL), []any{[]int64{int64(successor)}}, pgdb.ScanTxRow(&successor, &o.outcome, &o.bulk))
	hasFailed := slices.Contains([]string{"dead", "cancelled", cutShort}, o.outcome)
	if err == nil && !hasFailed {
		return Refuse(deadletter.RefusedRerun, "tree %d has already replaced it; rerun that tree instead", successor)
	}
	return err
}

// endOld ends the old tree, once the new one has been copied from it.
func (d *draft) endOld(ctx context.Context, by storetype.By) error {
	cause := storetype.By{Actor: by.Actor, Reason: fmt.Sprintf("replaced by tree %d", d.out.Tree)}
	if err := d.locked.CancelReplaced(ctx, d.db, d.tx, cause); err != nil || d.out.CancelledDeadLetters == 0 {
		return err
	}
	n, err := d.deadLetters.Cancel(ctx, d.db, d.tx, d.out.Tree, by)
	if err == nil && n != d.out.CancelledDeadLetters {
		return refuseChanged()
	}
	return err
}

package waits

import (
	"slices"

	"github.com/coppicehq/coppice/tree"
)

// obstacles is what the record shows of the reasons for which a repair that starts upstream would leave a run out.
type obstacles struct {
	RunCancelled, RunUndone, UndoFailed, HasDismissed, OperatorCompleted bool

	DeadUndo       tree.ID // a dead letter in the tree of its undo job; 0: none
	DismissedSteps []string
}

// obstacleColumns is the [obstacles] of run r. A step with a dismissed row counts as dismissed, since it would add that row again.
// It uses the primary keys and the indexes of trees.
const obstacleColumns = `(r.state = 'cancelled') IS TRUE, r.undone IS TRUE, r.undo_failed IS TRUE, r.dismissed IS TRUE, r.operator_completed IS TRUE,
	coalesce((SELECT id FROM {s}.dead_jobs WHERE r.undone AND root_id = (SELECT job_id FROM {s}.failures WHERE root_id = r.root_id)
		ORDER BY parent_id, id LIMIT 1), 0),
	ARRAY(SELECT name FROM {s}.period_steps WHERE r.dismissed AND root_id = r.root_id AND (state = 'dismissed'
		OR job_id IN (SELECT parent_id FROM {s}.dismissed_jobs WHERE root_id = r.root_id)) ORDER BY job_id)`

func (o *obstacles) targets() []any {
	return []any{&o.RunCancelled, &o.RunUndone, &o.UndoFailed, &o.HasDismissed, &o.OperatorCompleted, &o.DeadUndo, &o.DismissedSteps}
}

// remedy says how to repair a run that has obstacles.
type remedy struct {
	reason  string   // "": it has none
	flags   []string // of a repair that selects the run itself
	instead []string // the command, if that is not such a repair
}

// remedy suggests only a dry run where the repair would overrule an operator, or repeat work that may not have been undone.
func (o *obstacles) remedy(root tree.ID, hasPeriod bool) remedy {
	switch {
	case o.DeadUndo != 0:
		return remedy{reason: "the undo job " + o.DeadUndo.String() + " has failed", instead: []string{"dlq", "retry", o.DeadUndo.String()}}
	case o.UndoFailed:
		return remedy{
			reason:  "the undo of tree " + root.String() + " did not complete",
			instead: []string{"tree", "rerun", root.String(), "--allow-undone", "--downstream", "--dry-run"},
		}
	case o.RunUndone && (o.HasDismissed || o.OperatorCompleted): // a backfill withholds the run, and its plan says what else to do
		return remedy{reason: "their work was undone, and an operator has dismissed or completed a job there", flags: []string{"--dry-run"}}
	case o.RunUndone && !hasPeriod:
		return remedy{reason: "their work was undone", instead: []string{"tree", "rerun", root.String(), "--downstream"}}
	case o.RunUndone:
		return remedy{reason: "their work was undone"}
	case o.RunCancelled && o.HasDismissed:
		var flags []string
		for _, step := range o.DismissedSteps {
			flags = append(flags, "--skip", step)
		}
		return remedy{reason: "an operator has dismissed a job there", flags: append(flags, "--dry-run")}
	case o.OperatorCompleted:
		return remedy{reason: "an operator has completed a job there, which may run again", flags: []string{"--repeat-once-only", "--dry-run"}}
	case o.RunCancelled:
		return remedy{reason: "their cancelled work would continue"}
	}
	return remedy{}
}

// command adapts a repair that selects the run itself.
func (r remedy) command(repair []string) []string {
	if r.instead != nil {
		return r.instead
	}
	return slices.Concat(repair, r.flags)
}

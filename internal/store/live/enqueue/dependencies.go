package enqueue

import (
	"context"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// isSealed reports whether a new job waits for nothing but its children.
func isSealed(s *tree.Spec) bool { return s.SealBy == 0 && !s.Blocked() }

// sealTimeout returns the time to a new job's seal deadline, or 0 if it has none. A blocked job gets its own when it is unblocked.
func sealTimeout(s *tree.Spec) time.Duration {
	if s.Blocked() || s.Kind == tree.SignalKind && s.SealBy == tree.MaxDuration {
		return 0
	}
	return s.SealBy
}

func blockedOn(s *tree.Spec) *string {
	if s.Blocked() {
		return new(jobsql.OnDependencies)
	}
	return nil
}

// firstDependent returns the index of the first root of a fan-out that has dependencies, or -1.
func firstDependent(plan *tree.Plan) int {
	return slices.IndexFunc(plan.Specs, func(s tree.Spec) bool { return s.Parent < 0 && s.Blocked() })
}

// checkDependents refuses dependencies under a parent that a dead one would not stall.
func checkDependents(plan *tree.Plan, link *parentLink) error {
	if link.requires.steps {
		return nil
	}
	if i := firstDependent(plan); i >= 0 {
		return &tree.InvalidError{
			Path: plan.Path(i), Kind: plan.Specs[i].Kind, Field: "after",
			Problem: "its parent tolerates dead children; give an optional step a tolerant parent of its own instead",
		}
	}
	return nil
}

// unblockAfterExisting looks at the new dependents of a locked parent if some of their siblings existed, and so may have ended.
func unblockAfterExisting(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, in *insertion) error {
	if len(in.existing) == 0 || firstDependent(in.plan) < 0 {
		return nil
	}
	return db.ExecTx(ctx, tx, jobsql.UnblockSQL, []int64{in.link.parent})
}

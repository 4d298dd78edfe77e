package jobsql

import (
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/tree"
)

// Stalled is true if a live job is stalled now. stalled_at alone is not enough, since it can outlast its cause. A
// terminating job (closing) does not count, because it needs no operator's decision.
const Stalled = `state = 'waiting' AND stalled_at IS NOT NULL AND closing IS NULL`

// These conditions define when finalizer p may run after a batch applies the changes m: no child is pending, it is
// sealed, and its policy tolerates its dead children. The share of dead children is rounded to a real, like
// tolerate_ratio, so that one in three does not exceed a third, nor seven in ten 0.7.
const (
	PendingAfter = `(p.pending - m.n)`
	DeadAfter    = `(p.dead + m.dead)`
	ChildCount   = `(p.pending + p.completed + p.cancelled + p.removed + p.dead)`
	Tolerated    = `(` + DeadAfter + ` = 0 OR p.on_dead = 'proceed' OR ` + DeadAfter + ` <= p.tolerate_count
			OR (` + DeadAfter + `::float8 / greatest(` + ChildCount + `, 1))::real <= p.tolerate_ratio)`
	CanFinalizeIfSealed = `(` + PendingAfter + ` = 0 AND p.closing IS NULL AND ` + Tolerated + `)` // assumes p is sealed
	CanFinalize         = `(p.sealed AND ` + CanFinalizeIfSealed + `)`

	// FailsFast is true if this batch fails the finalizer and the rest of its subtree. The share of dead children is
	// unknown until the finalizer is sealed, so enqueue.sealSQL checks it then.
	FailsFast = `(p.on_dead = 'fail' AND m.dead > 0 AND p.state = 'waiting' AND p.closing IS NULL AND (p.sealed OR p.tolerate_ratio = 0)
			AND NOT ` + Tolerated + `)`
	FailsOnSeal = `(p.on_dead = 'fail' AND p.tolerate_ratio > 0 AND NOT ` + Tolerated + `)`

	// MayFailLast is true if finalizer p fails as soon as none of its children can run, as control/fail_last.go explains.
	MayFailLast = `(p.on_dead = '` + reserved.FailLast + `' AND p.dead > 0 AND p.closing IS NULL)`

	StalledAfter = `CASE WHEN m.dead > 0 AND p.on_dead = 'wait' AND NOT ` + Tolerated + ` THEN coalesce(p.stalled_at, now())
			ELSE p.stalled_at END`
)

const (
	// TimeToSeal is the time that an open job was given to be sealed, from its insert, latest attempt or restore. It is NULL without a deadline.
	TimeToSeal = `CASE WHEN seal_by IS NOT NULL THEN greatest(seal_by - greatest(created_at, age_from, started_at), interval '1 minute') END`
	// ExtendedSealBy is the seal deadline of an open job that is released now. It is capped because TimeToSeal includes
	// earlier extensions.
	ExtendedSealBy = `greatest(seal_by, now() + least(` + TimeToSeal + `, interval '1 day'))`
	// Released is the SET list that lifts a job's holds.
	Released = `held = false, ` + AfterHold
	// AfterHold is the rest of that list. A step that waits for a signal gets its whole timeout again. Its
	// age_from moves too, so that TimeToSeal remains that timeout.
	AfterHold = `hold_below = false, parked = false,
		age_from = CASE WHEN ` + isSignalStep + ` THEN statement_timestamp() ELSE age_from END,
		seal_by = CASE WHEN sealed OR seal_by IS NULL THEN seal_by WHEN ` + isSignalStep + ` THEN statement_timestamp() + ` + TimeToSeal + `
			ELSE ` + ExtendedSealBy + ` END`

	isSignalStep = `kind = '` + tree.SignalKind + `'`
)

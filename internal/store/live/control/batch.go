package control

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// The actions of a [Batch], which are also their names in the audit log.
const (
	ActionCancel   = "cancel"
	ActionHold     = "hold"
	ActionRelease  = "release"
	ActionPriority = "priority"
	ActionRunNow   = "run_now"
	ActionMove     = "move"
)

// Batch is one step of a bulk operation on live jobs.
type Batch struct {
	Action   string
	Scope    storetype.Scope
	Priority int
	To       storetype.MoveTarget
	By       storetype.By
	Bulk     int64 // for the audit log
	ByFilter bool  // the entries were not named

	Entries  []int64      // jobs or, with ScopeTree, roots
	Progress TreeProgress // of the first entry
	MaxJobs  int          // jobs to update, at least 1; the rest of a tree is left for the next step
}

// TreeProgress is how far an update has got in a tree: its last job, in the order of jobs_tree. That order has every
// parent before its children. The zero value is the start.
type TreeProgress struct {
	Parent  int64 `json:"parent,omitempty"`
	Job     int64 `json:"job,omitempty"`
	Changed bool  `json:"changed,omitempty"` // the tree has been counted and audited
}

// BatchResult is the result of [ApplyBatch]. Entries that are in neither Remaining nor Locked are done.
type BatchResult struct {
	Remaining []int64      // entries that did not fit
	Progress  TreeProgress // of the first of them
	Locked    []int64      // entries that need a locked row, and were left unchanged
	LockedRow int64        // one of these rows; 0: unknown

	Changed     int     // entries
	Jobs        int     // jobs updated, or at which a cancellation began
	HasChildren []int64 // jobs that ScopeJob could not cancel

	swept       storetype.Swept // whom to notify
	terminating []tree.ID       // trees that may need a cascade
	deaths      settle.Deaths
}

// batchTry is one try at a batch.
type batchTry struct {
	Batch
	db     *pgdb.DB
	tx     pgx.Tx
	needs  map[int64][]int64 // the entries that need each row which the try has asked to lock
	result BatchResult
}

// ApplyBatch applies an action to the entries in tx, which should have a short lock timeout and the fixed plan. Entries
// that need a locked row are left out. After an error tx is unchanged, and usable unless the connection broke. After the
// commit, the caller must call [FinishBatch].
//
// Locks: the jobs by ascending id, for a cancellation along with their live parents; then dead parents.
func ApplyBatch(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b Batch) (BatchResult, error) {
	locked, lockedRow := map[int64]bool{}, int64(0)
	isLocked := func(id int64) bool { return locked[id] }
	for tries := 0; ; {
		try := &batchTry{Batch: b, db: db, tx: tx, needs: map[int64][]int64{}}
		if try.Entries = slices.DeleteFunc(slices.Clone(b.Entries), isLocked); locked[b.Entries[0]] {
			try.Progress = TreeProgress{}
		}
		err := pgx.BeginFunc(ctx, tx, func(pgx.Tx) error { return try.apply(ctx) })
		if !pgdb.IsLockTimeout(err) || len(try.needs) == 0 { // without rows to lock, it waited for a table
			try.result.Locked = slices.DeleteFunc(slices.Clone(b.Entries), func(id int64) bool { return !locked[id] })
			try.result.LockedRow = lockedRow
			return try.result, err
		}
		locks, findErr := settle.FindHeldLocks(ctx, db, tx, pgdb.SortedKeys(try.needs))
		if findErr != nil {
			return BatchResult{}, errors.Join(err, findErr)
		}
		rows := settle.LockedIDs(locks)
		if len(rows) > 0 {
			lockedRow = rows[0]
		} else if tries++; tries == settle.MaxLockTries {
			rows = pgdb.SortedKeys(try.needs)
		} else if _, err := tx.Exec(ctx, `SELECT `+pgdb.BriefWait.SetConfig()); err != nil { // workers are queuing for a parent
			return BatchResult{}, err
		}
		for _, row := range rows {
			for _, entry := range try.needs[row] {
				locked[entry] = true
			}
		}
	}
}

func (t *batchTry) apply(ctx context.Context) error {
	if len(t.Entries) == 0 {
		return nil
	}
	switch t.Action {
	case ActionCancel:
		return t.cancel(ctx)
	case ActionHold:
		return t.update(ctx, holdUpdate(t.Scope))
	case ActionRelease:
		return t.update(ctx, releaseUpdate(t.Scope, t.ByFilter))
	case ActionRunNow:
		return t.update(ctx, runNowUpdate())
	case ActionMove:
		return t.update(ctx, moveUpdate(t.To))
	case ActionPriority:
		return t.update(ctx, priorityUpdate(t.Priority))
	}
	return fmt.Errorf("the action %q needs a newer version of Coppice", t.Action)
}

// run sends the steps in one round trip.
func (t *batchTry) run(ctx context.Context, steps ...pgdb.Step) error {
	return pgdb.BatchInSavepoint(ctx, t.tx, "batch", steps...)
}

// FinishCancellations is [FinishBatch] for trees in which a committed transaction has marked jobs as terminating.
func FinishCancellations(ctx context.Context, db *pgdb.DB, roots []tree.ID) {
	FinishBatch(ctx, db, BatchResult{terminating: pgdb.Union(nil, roots)})
}

// FinishBatch notifies workers and waiting clients of a committed batch, and cascades its cancellations. Reapers finish
// whatever it leaves, so it reports no error.
func FinishBatch(ctx context.Context, db *pgdb.DB, r BatchResult) {
	r.deaths.Report(db)
	hints := context.WithoutCancel(ctx)
	notify.Directives(hints, db, r.swept.Workers)
	if len(r.terminating) > 0 {
		swept, unfinished, _ := CascadeMany(ctx, db, r.terminating)
		r.swept.Add(swept)
		for _, root := range unfinished {
			swept, _ = Cascade(ctx, db, root)
			r.swept.Add(swept)
		}
	}
	if len(r.swept.Woken) > 0 {
		_ = notify.Wake(hints, db, r.swept.Woken)
	}
	if len(r.swept.Ended) > 0 {
		_ = notify.JobsEnded(hints, db, r.swept.Ended)
	}
}

package deadletter

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/internal/util/faultlog"
)

// aheadStep runs the next step of a retry of single jobs on a second connection, while the current step is still under way
// (docs/internals-dlq.md, Bulks). It restores its entries without the operation's row. Once the current step has ended, it
// locks the row and commits only if the cursor is where it began. Nothing depends on it: after any error it rolls back,
// and an ordinary step finds the same entries.
//
// A nil *aheadStep never starts. Only the current step's goroutine calls its methods.
type aheadStep struct {
	lastID   *int64               // the latest job id at the previous step; 0: unknown
	elapsed  func() time.Duration // nil: not started
	restored chan struct{}        // closed when it has restored its entries or failed
	turn     chan struct{}        // closed when the current step's transaction has ended
	done     chan struct{}        // closed when it has ended; result is then set
	result   *BulkStep            // nil: it did not commit
	late     bool                 // the current step gave up waiting for it
}

// allowsAhead reports whether the next step's work is independent of the current one's outcome and of the time.
func (b *bulkRow) allowsAhead() bool {
	return b.Kind == BulkRetry && b.State == BulkRunning && b.Filter != nil && b.Pace == 0 && b.Stop == nil &&
		b.Options.allowsSingles() && b.carried.Retrying == nil && len(b.carried.Deferred) < maxDeferred
}

// onlySingles reports whether each entry is a tree of one job that no rule refuses.
func onlySingles(list []bulkEntry, o RestoreOptions) bool {
	return !slices.ContainsFunc(list, func(e bulkEntry) bool { return !e.single || e.restores >= MaxRestores && !o.Again })
}

// lastJobIDSQL returns the latest job id, or 0 if the role may not read it. It takes no row locks.
const lastJobIDSQL = `SELECT coalesce(CASE WHEN has_sequence_privilege({seq}::oid, 'USAGE, SELECT')
	THEN pg_sequence_last_value({seq}) END, 0)`

// start starts the step that follows list, if that is possible, leaves a connection of the pool to others, and no job has
// been inserted since the previous step. A short list means that steps have been rejected or have timed out.
func (a *aheadStep) start(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow, list []bulkEntry) error {
	if a == nil || a.started() || len(list) < firstStepSize || !b.allowsAhead() || !onlySingles(list, b.Options) {
		return nil
	}
	before := *a.lastID
	if err := tx.QueryRow(ctx, db.SQL(lastJobIDSQL)).Scan(a.lastID); err != nil || before == 0 || before != *a.lastID {
		return err
	}
	if pool := db.Pool().Stat(); pool.MaxConns()-pool.AcquiredConns() < 2 {
		return nil
	}
	next := &bulkRow{Bulk: Bulk{ID: b.ID, By: b.By, Filter: new(*b.Filter), Options: b.Options, StartedAt: b.StartedAt}}
	next.cursor, next.stepSize = new(list[len(list)-1].DeadKey), len(list)
	next.carried.Deferred, next.carried.DetachedTrees = slices.Clone(b.carried.Deferred), slices.Clone(b.carried.DetachedTrees)
	a.elapsed, a.restored, a.turn, a.done = faultlog.Stopwatch(), make(chan struct{}), make(chan struct{}), make(chan struct{})
	go a.run(ctx, db, next)
	return nil
}

func (a *aheadStep) started() bool { return a != nil && a.elapsed != nil }

func (a *aheadStep) run(ctx context.Context, db *pgdb.DB, next *bulkRow) {
	defer close(a.done)
	signal := sync.OnceFunc(func() { close(a.restored) })
	defer signal()
	options := stepOptions()
	options.Retry = pgdb.NoRetry
	var result *Restored
	var out *BulkStep
	err := db.Transact(ctx, options, func(tx pgx.Tx) error {
		list, err := nextEntries(ctx, db, tx, next, next.stepSize)
		if err == nil {
			result, err = restoreAhead(ctx, db, pgdb.PgxTx(tx), next, list)
		}
		if err != nil {
			return err
		}
		signal()
		<-a.turn
		out, err = saveAhead(ctx, db, tx, next, list, result)
		return err
	})
	if err == nil {
		a.result = out
		_ = AfterRestore(context.WithoutCancel(ctx), db, result) // as in StepBulk
	}
}

// restoreAhead restores all entries of list, or returns an error.
func restoreAhead(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, next *bulkRow, list []bulkEntry) (*Restored, error) {
	if len(list) == 0 || !onlySingles(list, next.Options) {
		return nil, pgdb.ErrRollback
	}
	batch, o := newStepBatch(list), next.restoreOptions()
	e, _, err := loadEntries(ctx, db, tx, batch.ids, batch.infos, o, next.By)
	if err != nil {
		return nil, err
	}
	result, err := restoreTrees(ctx, db, tx, e, e.roots, o, next.By)
	if err == nil && result.Jobs != len(list) {
		err = pgdb.ErrRollback
	}
	return result, err
}

// saveAhead adds the result to the operation's row. It locks the row out of order, so it does not wait for it.
func saveAhead(ctx context.Context, db *pgdb.DB, tx pgx.Tx, next *bulkRow, list []bulkEntry, result *Restored) (*BulkStep, error) {
	b, err := readBulk(ctx, db, tx, lockBulkSQL, next.ID)
	if err != nil {
		return nil, err
	}
	if !b.allowsAhead() || !sameKey(b.cursor, next.cursor) {
		return nil, pgdb.ErrRollback
	}
	b.addRestored(result, result.Trees)
	b.Done += int64(len(list))
	b.stepSize = min(maxStepSize, 2*b.stepSize)
	b.advanceCursor(list)
	err = saveBulk(ctx, db, tx, b, b.State)
	return &BulkStep{Bulk: b.Bulk, Taken: len(list)}, err
}

// awaitRestored delays the current step's commit until a is ready to take over the operation's row. Otherwise another
// process could take the row, find a's entries locked, and defer them. The wait is at most as long as the current step
// has taken, because a may itself be waiting for that step's locks or connection.
func (a *aheadStep) awaitRestored() {
	if !a.started() {
		return
	}
	select {
	case <-a.restored:
	case <-time.After(max(a.elapsed(), minAheadWait)):
		a.late = true
	}
}

// minAheadWait allows for opening a connection and planning its statements.
const minAheadWait = 100 * time.Millisecond

// finish lets a commit or roll back, and waits for that. Call it once the current step's transaction has ended.
func (a *aheadStep) finish() {
	if !a.started() {
		return
	}
	select {
	case <-a.turn:
	default:
		close(a.turn)
	}
	<-a.done
}

package bulk

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
)

// prefetchedStep runs the next step of a retry of single jobs on a second connection, while the current step is still under way
// (docs/internals/dead-letters.md, Bulks). It restores its entries without the operation's row. Once the current step has ended, it
// locks the row and commits only if the cursor is where it began. Nothing depends on it: after any error it rolls back,
// and an ordinary step finds the same entries.
//
// A nil *prefetchedStep never starts. Only the current step's goroutine calls its methods.
type prefetchedStep struct {
	lastID   *int64        // the latest job id at the previous step; 0: unknown
	began    time.Time     // zero: not started
	restored chan struct{} // closed when it has restored its entries or failed
	turn     chan struct{} // closed when the current step's transaction has ended
	done     chan struct{} // closed when it has ended; result is then set
	result   *StepResult   // nil: it did not commit
	late     bool          // the current step gave up waiting for it
}

// allowsPrefetch reports whether the next step's work is independent of the current one's outcome and of the time.
func (b *bulkRow) allowsPrefetch() bool {
	isPlain := b.Kind == KindRetry && b.Filter != nil && b.Pace == 0 && b.Stop == nil
	followsCursor := b.carried.Retrying == nil && b.carried.Divided == nil && len(b.carried.Deferred) < maxDeferred
	return isPlain && followsCursor && b.State == StateRunning
}

// lastJobIDSQL returns the latest job id, or 0 if the role may not read it. It takes no row locks.
const lastJobIDSQL = `SELECT coalesce(CASE WHEN has_sequence_privilege({seq}::oid, 'USAGE, SELECT')
	THEN pg_sequence_last_value({seq}) END, 0)`

// start starts the step that follows list, if that is possible, leaves a connection of the pool to others, and no job has
// been inserted since the previous step. A short list means that steps have been rejected or have timed out.
// Inserts matter because a second busy process would delay them on a small server.
func (p *prefetchedStep) start(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow, list []deadletter.Entry) error {
	if p == nil || p.started() || len(list) < firstStepSize || !b.allowsPrefetch() || !deadletter.OnlySingles(list, b.Options) {
		return nil
	}
	before := *p.lastID
	if err := tx.QueryRow(ctx, db.SQL(lastJobIDSQL)).Scan(p.lastID); err != nil || before == 0 || before != *p.lastID {
		return err
	}
	if pool := db.Pool().Stat(); pool.MaxConns()-pool.AcquiredConns() < 2 {
		return nil
	}
	next := &bulkRow{Bulk: Bulk{ID: b.ID, By: b.By, Filter: new(*b.Filter), Options: b.Options, StartedAt: b.StartedAt}}
	next.cursor, next.stepSize = new(list[len(list)-1].DeadKey), len(list)
	next.carried.Deferred, next.carried.DetachedTrees = slices.Clone(b.carried.Deferred), slices.Clone(b.carried.DetachedTrees)
	p.began = time.Now()
	p.restored, p.turn, p.done = make(chan struct{}), make(chan struct{}), make(chan struct{})
	go p.run(ctx, db, next)
	return nil
}

func (p *prefetchedStep) started() bool { return p != nil && !p.began.IsZero() }

func (p *prefetchedStep) run(ctx context.Context, db *pgdb.DB, next *bulkRow) {
	defer close(p.done)
	signal := sync.OnceFunc(func() { close(p.restored) })
	defer signal()
	options := stepOptions()
	options.Retry = pgdb.NoRetry
	var result *deadletter.Restored
	var out *StepResult
	err := db.Transact(ctx, options, func(tx pgx.Tx) error {
		list, err := nextEntries(ctx, db, tx, next, next.stepSize)
		if err == nil {
			result, err = restorePrefetched(ctx, db, pgdb.PgxTx(tx), next, list)
		}
		if err != nil {
			return err
		}
		signal()
		<-p.turn
		out, err = savePrefetched(ctx, db, tx, next, list, result)
		return err
	})
	if err == nil {
		p.result = out
		_ = deadletter.AfterRestore(context.WithoutCancel(ctx), db, result) // as in Step
	}
}

// restorePrefetched restores all entries of list, or returns an error.
func restorePrefetched(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, next *bulkRow, list []deadletter.Entry) (*deadletter.Restored, error) {
	if len(list) == 0 || !deadletter.OnlySingles(list, next.Options) {
		return nil, pgdb.ErrRollback
	}
	request := next.request()
	request.PlainOnly = true // a failure job must not overtake its tree, which the current step may be restoring
	batch, _, err := request.Load(ctx, db, tx, list)
	if err != nil {
		return nil, err
	}
	result, err := batch.Restore(ctx, db, tx, list[len(list)-1].DeadKey)
	if err == nil && result.Jobs != len(list) {
		err = pgdb.ErrRollback
	}
	return result.Restored, err
}

// savePrefetched adds the result to the operation's row. It locks the row out of order, so it does not wait for it.
func savePrefetched(ctx context.Context, db *pgdb.DB, tx pgx.Tx, next *bulkRow, list []deadletter.Entry, result *deadletter.Restored) (*StepResult, error) {
	b, err := readBulk(ctx, db, tx, lockBulkSQL, next.ID)
	if err != nil {
		return nil, err
	}
	if !b.allowsPrefetch() || !sameKey(b.cursor, next.cursor) {
		return nil, pgdb.ErrRollback
	}
	b.addRestored(result, result.Trees)
	b.Done += int64(len(list))
	b.stepSize = min(maxStepSize, 2*b.stepSize)
	b.advanceCursor(list)
	err = saveBulk(ctx, db, tx, b, b.State)
	return &StepResult{Bulk: b.Bulk, Taken: len(list)}, err
}

// awaitRestored delays the current step's commit until p is ready to take over the operation's row. Otherwise another
// process could take the row, find p's entries locked, and defer them. The wait is at most as long as the current step
// has taken, because p may itself be waiting for that step's locks or connection.
func (p *prefetchedStep) awaitRestored() {
	if !p.started() {
		return
	}
	select {
	case <-p.restored:
	case <-time.After(max(time.Since(p.began), minPrefetchWait)):
		p.late = true
	}
}

// minPrefetchWait allows for opening a connection and planning its statements.
const minPrefetchWait = 100 * time.Millisecond

// finish lets p commit or roll back, and waits for that. Call it once the current step's transaction has ended.
func (p *prefetchedStep) finish() {
	if !p.started() {
		return
	}
	select {
	case <-p.turn:
	default:
		close(p.turn)
	}
	<-p.done
}

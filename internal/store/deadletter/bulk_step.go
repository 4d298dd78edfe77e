package deadletter

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
)

// Maximum entries per step. The first step is small, so that progress shows quickly, and each successful step doubles
// the size.
const (
	bulkFirst = 1_000
	bulkChunk = 4_000
)

// Suggested waits before the next step.
const (
	bulkBusyWait   = 250 * time.Millisecond // another process is running a step
	bulkRestWait   = time.Second            // the operation is paused or blocked
	bulkCanaryWait = time.Second            // between canary checks
)

// Limits on the number of listed refusals and failures, and on the size of each error in bytes.
const (
	bulkListed     = 20
	bulkErrorBytes = 500
)

// BulkStep is the result of one step.
type BulkStep struct {
	Bulk
	// Taken is how many entries the step has handled.
	Taken int
	// Busy is set if the step did nothing because another process is working on the operation.
	Busy bool
	// Locked is set if the step did nothing because all remaining entries are locked. Why has the details.
	Locked bool
	// Over is set if this step ended the operation.
	Over bool
	// Wait is the delay before the next step. It is zero if none is needed or the operation has ended.
	Wait time.Duration
}

// StepBulk advances a bulk operation by one step of at most 4,000 entries. Each step is one transaction that locks the
// operation's row, restores or deletes the next entries, and moves the cursor past them. Any number of processes may
// therefore call it at any time, and after a crash the next caller resumes from the last committed step. It does
// nothing if another process has the row locked. A step waits only briefly for other locks: a locked tree is deferred
// until all others have been processed and it is free.
//
// A step that the database rejects is retried in halves, down to a single entry or tree, which is then counted as
// failed. Errors: [ErrNoBulk], and database errors, after which the step may be repeated.
//
// Locks: the operation's row, SKIP LOCKED; then as [Restore] or [DeleteDead].
func StepBulk(ctx context.Context, db *pgdb.DB, id BulkID) (*BulkStep, error) {
	var out *BulkStep
	var after Restored
	err := db.Transact(ctx, stepOptions(), func(tx pgx.Tx) error {
		out, after = &BulkStep{}, Restored{}
		return stepBulk(ctx, db, tx, id, out, &after)
	})
	if pgdb.IsLockTimeout(err) {
		var b *Bulk
		if b, err = GetBulk(ctx, db, id); err == nil {
			b.Why = fmt.Sprintf("waiting for a table that is locked by %v", jobsql.Locker{})
			return &BulkStep{Bulk: *b, Locked: true, Wait: bulkRestWait}, nil
		}
	}
	if err != nil {
		return nil, fmt.Errorf("bulk operation %d: %w", id, err)
	}
	_ = AfterRestore(context.WithoutCancel(ctx), db, &after) // the step has committed, so send hints even if ctx has ended
	return out, nil
}

func stepBulk(ctx context.Context, db *pgdb.DB, tx pgx.Tx, id BulkID, out *BulkStep, after *Restored) error {
	b, err := readBulk(ctx, db, tx, lockBulkSQL, id)
	if errors.Is(err, ErrNoBulk) {
		out.Busy, out.Wait = true, bulkBusyWait
		b, err = readBulk(ctx, db, tx, bulkSQL, id)
	}
	if err != nil {
		return err
	}
	defer func() { out.Bulk = b.Bulk }()
	switch {
	case b.State.Ended():
		out.Busy, out.Wait = false, 0
		return nil
	case out.Busy:
		return nil
	case b.State == BulkPaused:
		out.Wait = bulkRestWait
		return nil
	}
	was, setBack := b.State, b.heedClock()
	changed, err := stepLocked(ctx, db, tx, b, out, after)
	if err != nil || !changed && !setBack {
		return err
	}
	out.Over = b.State.Ended()
	return saveBulk(ctx, db, tx, b, was)
}

// stepLocked runs a step with the operation's row locked, and reports whether the row must be saved.
func stepLocked(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow, out *BulkStep, after *Restored) (changed bool, err error) {
	if changed, err = countAgain(ctx, db, tx, b); err != nil || b.State.Ended() {
		return true, err
	}
	if b.State == BulkCanary && b.canaryAt != nil {
		known := len(b.notes.Through) + len(b.notes.Lost)
		if out.Wait, err = judgeCanary(ctx, db, tx, b); err != nil || out.Wait > 0 || b.State.Ended() {
			return changed || out.Wait == 0 || known != len(b.notes.Through)+len(b.notes.Lost), err
		}
	}
	want := pgdb.StateOf[deadLetterSizes](db).bulk.Limit(b.refill())
	if out.Wait = b.paceWait(want); out.Wait > 0 {
		return changed, nil
	}
	why := b.Why
	if out.Locked, err = nextTurn(ctx, db, tx, b); err != nil || out.Locked {
		out.Wait = b.lockedWait()
		return changed || b.Why != why, err
	}
	if b.notes.Turn != nil { // it was unlocked a moment ago, so any new lock is probably brief
		if _, err := tx.Exec(ctx, `SELECT `+pgdb.BriefWait.SetConfig()); err != nil {
			return changed, err
		}
	}
	list, err := nextEntries(ctx, db, tx, b, want+1) // one extra, to detect the end
	if err != nil {
		return changed, err
	}
	last, all, jobs := len(list) <= want, true, b.Jobs
	if list = list[:min(len(list), want)]; len(list) > 0 {
		if out.Taken, all, err = takeEntries(ctx, db, tx, b, list, after); err != nil {
			return changed, err
		}
	}
	// A tree of any size is restored at once, so later entries wait until the pace has caught up.
	b.tokens -= max(float64(out.Taken), float64(b.Jobs-jobs))
	b.Why = ""
	over, second := last && all, b.notes.Turn != nil
	if over {
		b.notes.Turn = &bulkTurn{}
	}
	switch later := b.notes.Later; {
	case over && len(later) == 0:
		b.State = BulkDone
	case over && second && b.idle && later[len(later)-1].Row == 0: // no row to watch for the lock's release
		out.Locked, out.Wait = true, b.lockedWait()
		return true, waitFor(ctx, db, tx, b, later[len(later)-1])
	case b.State == BulkCanary && b.Tried() >= b.Canary.Trees:
		b.canaryAt, out.Wait = &b.clock, bulkCanaryWait
	default:
		out.Wait = b.paceWait(b.wanted())
	}
	return true, nil
}

// wanted returns the number of entries for a step. With a pace, steps are small to keep the rate even.
func (b *bulkRow) wanted() int {
	n := min(b.chunk, bulkChunk)
	if b.Pace > 0 {
		n = min(n, max(1, int(math.Ceil(b.Pace/10))))
	}
	return n
}

// heedClock resets stored times that are in the future because the database clock moved backward. It reports whether
// the row must be saved.
func (b *bulkRow) heedClock() (changed bool) {
	for _, at := range []*time.Time{&b.pacedAt, b.canaryAt} {
		if at != nil && at.After(b.clock) {
			*at, changed = b.clock, true
		}
	}
	if b.checkedAt != nil && b.checkedAt.After(b.clock) {
		b.checkedAt = nil // forces a check now, which stores the time
	}
	return changed
}

// refill adds tokens for the elapsed database time, up to one second's worth, and returns the number of entries for the
// step.
func (b *bulkRow) refill() int {
	if b.Pace > 0 {
		b.tokens = min(max(1, b.Pace), b.tokens+b.Pace*b.clock.Sub(b.pacedAt).Seconds())
		b.pacedAt = b.clock
	}
	return b.wanted()
}

// paceWait returns the time until there are tokens for want entries.
func (b *bulkRow) paceWait(want int) time.Duration {
	const slack = 1e-6 // allows for rounding errors
	if b.Pace == 0 || b.tokens >= float64(want)-slack {
		return 0
	}
	return time.Duration((float64(want)-b.tokens)/b.Pace*float64(time.Second)) + time.Microsecond
}

// lists encodes the refusals and failures for their JSON columns.
func (b *bulkRow) lists() (refusedBy, refusals, failures string, err error) {
	write := func(v any, none bool, empty string) string {
		text, failed := json.Marshal(v)
		if err = errors.Join(err, failed); none {
			return empty
		}
		return string(text)
	}
	return write(b.RefusedBy, b.RefusedBy == nil, "{}"), write(b.Refusals, b.Refusals == nil, "[]"), write(b.Failures, b.Failures == nil, "[]"), err
}

// saveBulkSQL updates the already locked row, using bulks_pkey, and audits the end of an operation or its canary.
const saveBulkSQL = `WITH saved AS (
		UPDATE {s}.bulks b SET state = $2::text, why = $3::text,
			finished_at = CASE WHEN $2::text IN ('stopped', 'done') THEN clock_timestamp() END, stepped_at = CASE WHEN $24::boolean THEN b.stepped_at ELSE clock_timestamp() END,
			after_at = $4::timestamptz, after_id = $5::bigint, paced_at = $6::timestamptz, tokens = $7::double precision,
			canary_at = $8::timestamptz, canary = $9::bigint[], canary_passed = $10::boolean, chunk = $11::integer, done = $12::bigint,
			entries = $13::bigint, trees = $14::bigint, jobs = $15::bigint, resumed = $16::bigint, refused = $17::bigint, failed = $18::bigint,
			refused_by = $19::json, refusals = $20::json, failures = $21::json, sums = $23::json,
			filter = CASE WHEN $2::text IN ('stopped', 'done') THEN ` + unguardedFilter + ` ELSE filter END
		WHERE b.id = $1::bigint RETURNING finished_at, filter ->> 'queue' AS queue
	), noted AS (
		INSERT INTO {s}.audit (action, queue, actor, reason, detail)
		SELECT $22::text, queue, 'coppice', $3::text, json_build_object('bulk', $1::bigint, 'done', $12::bigint, 'jobs', $15::bigint, 'refused', $17::bigint, 'failed', $18::bigint)
		FROM saved WHERE $22::text IS NOT NULL
	)
	SELECT finished_at FROM saved`

// saveBulk writes what a step changed.
func saveBulk(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow, was BulkState) error {
	action := ""
	switch b.State {
	case was:
	case BulkRunning:
		action = "bulk_canary_passed"
	case BulkStopped:
		action = "bulk_stop"
	default:
		action = "bulk_" + string(b.State)
	}
	if b.State.Ended() {
		b.notes = bulkNotes{}
	}
	refusedBy, refusals, failures, err := b.lists()
	if err != nil {
		return err
	}
	sums, err := json.Marshal(struct {
		BulkSums
		bulkNotes
	}{b.Sums, b.notes})
	if err != nil {
		return err
	}
	var at *time.Time
	var after *int64
	if b.cursor != nil {
		id := int64(b.cursor.ID)
		at, after = &b.cursor.FailedAt, &id
	}
	canary := make([]int64, len(b.CanaryTrees))
	for i, id := range b.CanaryTrees {
		canary[i] = int64(id)
	}
	var finished *time.Time
	err = tx.QueryRow(ctx, db.SQL(saveBulkSQL), int64(b.ID), string(b.State), pgdb.OrNull(b.Why), at, after, b.pacedAt, b.tokens,
		b.canaryAt, canary, b.CanaryPassed, b.chunk, b.Done, b.Entries, b.Trees, b.Jobs, b.Resumed, b.Refused, b.Failed,
		refusedBy, refusals, failures, pgdb.OrNull(action), string(sums), b.idle).Scan(&finished)
	if finished != nil {
		b.FinishedAt, b.Took = *finished, max(finished.Sub(b.StartedAt), 0)
	}
	return err
}

package bulk

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// maxCancelledTrees bounds the trees that one step cancels, because each needs a cascade before the next step.
const maxCancelledTrees = 100

// These statements use job_bulk_entries_pkey. The operation's row is locked, which protects its entries.
const (
	firstListSQL  = `SELECT list, ids, progress FROM {s}.job_bulk_entries WHERE bulk_id = $1::bigint ORDER BY list LIMIT 1`
	deleteListSQL = `DELETE FROM {s}.job_bulk_entries WHERE bulk_id = $1::bigint AND list = $2::bigint`
	updateListSQL = `UPDATE {s}.job_bulk_entries SET ids = $3::bigint[], progress = $4::json WHERE bulk_id = $1::bigint AND list = $2::bigint`
	appendListSQL = `INSERT INTO {s}.job_bulk_entries (bulk_id, list, ids, progress)
		SELECT $1::bigint, max(list) + 1, $2::bigint[], $3::json FROM {s}.job_bulk_entries WHERE bulk_id = $1::bigint`
	deleteEntriesSQL = `DELETE FROM {s}.job_bulk_entries WHERE bulk_id = $1::bigint`
)

// entryList is a row of job_bulk_entries.
type entryList struct {
	number   int64
	ids      []int64
	progress control.TreeProgress
}

// stepJobs applies an operation on live jobs to its next entries, at most want. The row must be saved afterward.
func stepJobs(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow, want int, out *StepResult, after *afterStep) error {
	var list entryList
	var progress []byte
	err := tx.QueryRow(ctx, db.SQL(firstListSQL), int64(b.ID)).Scan(&list.number, &list.ids, &progress)
	if errors.Is(err, pgx.ErrNoRows) {
		b.State, b.Why = StateDone, ""
		return nil
	}
	if err = errors.Join(err, decodeJSON(progress, &list.progress)); err != nil {
		return err
	}
	batch := b.nextBatch(list, want)
	result, err := control.ApplyBatch(ctx, db, tx, batch)
	switch size := pgdb.StateOf[stepLimit](db); {
	case err == nil:
		b.stepSize = min(entriesPerList, 2*b.stepSize)
		size.Grow(want)
	case tx.Conn().IsClosed():
		size.Shrink(want)
		return err
	case pgdb.IsLockTimeout(err) || !pgdb.IsItemError(err) && !errors.Is(err, control.ErrMoveRefused):
		return err
	case len(batch.Entries) > 1 || want > 1 && pgdb.IsStatementCancelled(err): // a part of a tree may still fit
		b.stepSize = max(1, want/2)
		return nil
	default:
		b.fail([]tree.ID{tree.ID(batch.Entries[0])}, err)
		result = control.BatchResult{}
	}
	if err := saveEntries(ctx, db, tx, b, list, len(batch.Entries), result); err != nil {
		return err
	}
	after.batch = result
	out.Taken = len(batch.Entries) - len(result.Remaining) - len(result.Locked)
	b.Done += int64(out.Taken)
	b.Entries += int64(result.Changed)
	b.Jobs += int64(result.Jobs)
	if b.Live.Scope == storetype.ScopeTree {
		b.Trees = b.Entries
	}
	b.refuse(pgdb.Column(result.HasChildren, func(id int64) deadletter.Refusal {
		return deadletter.Refusal{ID: tree.ID(id), Because: deadletter.RefusedHasChildren}
	}))
	b.tokens -= float64(result.Jobs)

	if b.idle = len(result.Locked) == len(batch.Entries); b.idle {
		b.carried.Locked += int64(len(result.Locked))
	} else {
		b.carried.Locked, b.Why = 0, ""
	}
	switch {
	case b.Left() == 0:
		b.State = StateDone
	case b.carried.Locked >= b.Left(): // every remaining entry has been tried since the last progress
		by, err := jobsql.FindLocker(ctx, db, pgdb.PgxTx(tx), result.LockedRow)
		if b.Why = fmt.Sprintf("waiting for rows that are locked by %v", by); result.LockedRow != 0 {
			b.Why = fmt.Sprintf("waiting for locked rows: %v", &storetype.LockedError{ID: tree.ID(result.LockedRow), By: by})
		}
		b.carried.Locked, out.Locked, out.Wait = 0, true, b.lockedWait()
		return err
	default:
		out.Wait = b.paceWait(b.batchSize())
	}
	return nil
}

// nextBatch returns the batch for the first entries of list.
func (b *bulkRow) nextBatch(list entryList, want int) control.Batch {
	batch := control.Batch{
		Action: string(b.Kind), Scope: b.Live.Scope, Priority: b.Live.Priority, By: b.By, Bulk: int64(b.ID),
		Progress: list.progress, MaxJobs: want, ByFilter: b.Live.Filter != nil, To: b.Live.To,
	}
	if want == entriesPerList && b.Pace == 0 {
		batch.MaxJobs = jobsql.UpdateChunk
	}
	if b.Kind == KindCancel && b.Live.Scope == storetype.ScopeTree {
		want = min(want, maxCancelledTrees)
	}
	batch.Entries = list.ids[:min(want, len(list.ids))]
	return batch
}

// saveEntries removes the entries that are done from the first n of list, and moves locked ones to the end of the queue.
func saveEntries(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow, list entryList, n int, result control.BatchResult) error {
	write := func(text string, progress control.TreeProgress, args ...any) error {
		encoded, err := json.Marshal(progress)
		if err == nil {
			_, err = tx.Exec(ctx, db.SQL(text), append(args, string(encoded))...)
		}
		return err
	}
	if len(result.Locked) > 0 {
		if result.Locked[0] != list.ids[0] {
			list.progress = control.TreeProgress{}
		}
		if err := write(appendListSQL, list.progress, int64(b.ID), result.Locked); err != nil {
			return err
		}
	}
	if rest := slices.Concat(result.Remaining, list.ids[n:]); len(rest) > 0 {
		return write(updateListSQL, result.Progress, int64(b.ID), list.number, rest)
	}
	_, err := tx.Exec(ctx, db.SQL(deleteListSQL), int64(b.ID), list.number)
	return err
}

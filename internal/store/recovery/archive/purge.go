package archive

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/queues"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/export"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Require sets whether a queue's dead letters must be archived when they are purged. It returns false if nothing changed.
// Locks: its row, so it waits for the purges that are under way.
func Require(ctx context.Context, db *pgdb.DB, queue string, required bool, by storetype.By) (bool, error) {
	return queues.Update(ctx, db, queue, by, "dead_archive", `
		INSERT INTO {s}.queues AS q (name, archive) VALUES ($1::text, nullif($2::boolean, false))
		ON CONFLICT (name) DO UPDATE SET archive = excluded.archive WHERE q.archive IS DISTINCT FROM excluded.archive
		RETURNING true`, queue, required)
}

// Queues lists the queues that require archiving, in ascending order. It scans queues, without locks.
func Queues(ctx context.Context, db *pgdb.DB) ([]string, error) {
	names, err := pgdb.QueryAll(ctx, db, pgdb.AdHoc(), pgx.RowTo[string], `SELECT name FROM {s}.queues WHERE archive ORDER BY name`)
	if err != nil {
		return nil, fmt.Errorf("list the queues that require archiving: %w", err)
	}
	return names, nil
}

// An archive and the database cannot commit together. If the archive were written first, a retry or a crash could leave it with the
// record of a job that was never purged. If it were written last, a crash would lose the record. So the transaction that deletes dead
// letters also stores their records in archive_batches, and that row is deleted once the archive has it. A crash before that makes a
// later pass write the same records again. A queue is not purged while it has such a row, so a broken archive holds up only one batch.

// Sink is an archive.
type Sink interface {
	// Check fails if Write is known to fail. The dead letters then stay where they can be retried.
	Check(ctx context.Context) error
	// Write durably stores a batch. It may get the same batch again.
	Write(ctx context.Context, batch Batch) error
}

// Batch is a row of archive_batches: the dead letters that one transaction has purged.
type Batch struct {
	Queue    string
	PurgedAt time.Time
	IDs      []tree.ID
	Records  []byte // JSON Lines, in the order of IDs
}

// These statements use archive_batches_pkey.
const (
	// turnSQL keeps other reapers from writing the same records. Nothing else depends on the lock, so losing it is harmless.
	turnSQL = `SELECT pg_try_advisory_xact_lock(hashtextextended('coppice archive ' || {name} || ' ' || $1::text, 7305)),
		set_config('idle_in_transaction_session_timeout', '10min', true)`
	storeBatchSQL    = `INSERT INTO {s}.archive_batches (queue, id, job_ids, records) VALUES ($1::text, ($2::bigint[])[1], $2::bigint[], $3::bytea)`
	waitingQueuesSQL = `SELECT DISTINCT queue FROM {s}.archive_batches WHERE queue > '' ORDER BY queue`
	nextBatchSQL     = `SELECT queue, purged_at, job_ids, records FROM {s}.archive_batches WHERE queue = $1::text ORDER BY id DESC LIMIT 1`
	deleteBatchSQL   = `DELETE FROM {s}.archive_batches WHERE queue = $1::text AND id = $2::bigint`
)

// deleteTimeout bounds the deletion of a written batch, which must outlive a write that used up the time of its pass.
const deleteTimeout = 5 * time.Second

var errBusy = errors.New("another reaper is archiving the queue")

// Flush writes the records that earlier purges could not, also for queues that have ceased to require archiving.
func Flush(ctx context.Context, db *pgdb.DB, sink Sink) error {
	waiting, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowTo[string], waitingQueuesSQL)
	if err != nil {
		return fmt.Errorf("list the records that wait for the archive: %w", err)
	}
	for _, queue := range waiting {
		p := &purge{db: db, queue: queue, sink: sink}
		if failed := p.inTurn(ctx, func() error { return p.flush(ctx) }); failed != nil && !errors.Is(failed, errBusy) {
			err = errors.Join(err, fmt.Errorf("purge queue %q: %w", queue, failed))
		}
	}
	return err
}

// Purge is [deadletter.PurgeDead] for a queue that requires archiving. It gives sink the records of the dead letters that it has
// removed. No row is locked while sink runs. It removes nothing while records of the queue wait for [Flush].
func Purge(ctx context.Context, db *pgdb.DB, queue string, sink Sink) (*deadletter.Deleted, error) {
	if waiting, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowTo[string], waitingQueuesSQL); err != nil || slices.Contains(waiting, queue) {
		return &deadletter.Deleted{}, err
	}
	p := &purge{db: db, queue: queue, sink: sink}
	out, err := deadletter.PurgeWith(ctx, db, queue, deadletter.PurgeLimit, func(ids []int64, remove deadletter.Remover) error {
		return p.inTurn(ctx, func() error { return p.run(ctx, ids, remove) })
	})
	if errors.Is(err, errBusy) {
		return out, nil
	}
	return out, err
}

type purge struct {
	db    *pgdb.DB
	queue string
	sink  Sink
}

// inTurn calls do, unless another reaper is archiving the queue.
func (p *purge) inTurn(ctx context.Context, do func() error) error {
	var locked bool
	var failed error
	err := p.db.Transact(ctx, pgdb.TxOptions{PoolWait: pgdb.NoPoolWait, Retry: pgdb.NoRetry}, func(tx pgx.Tx) error {
		err := tx.QueryRow(ctx, p.db.SQL(turnSQL), p.queue).Scan(&locked, nil)
		if locked {
			failed = do()
		}
		return err
	})
	if locked {
		return failed
	}
	return cmp.Or(err, errBusy)
}

// run removes and archives expired dead letters, a batch at a time.
func (p *purge) run(ctx context.Context, ids []int64, remove deadletter.Remover) error {
	if err := p.sink.Check(ctx); err != nil {
		return fmt.Errorf("archive: %w", err)
	}
	for len(ids) > 0 {
		var rest []int64
		err := remove(ids, func(tx pgdb.Tx, removable []int64) ([]int64, error) {
			stored, err := p.storeBatch(ctx, tx, removable)
			rest = pgdb.Union(rest, removable[:len(removable)-len(stored)])
			return stored, err
		})
		if err = cmp.Or(err, p.flush(ctx)); err != nil {
			return err
		}
		ids = rest
	}
	return nil
}

// storeBatch stores the records of as many of the locked dead letters as fit in a batch, and returns those. It takes them from the end
// of the ascending list, so that no parent is removed before its children.
func (p *purge) storeBatch(ctx context.Context, tx pgdb.Tx, locked []int64) ([]int64, error) {
	if len(locked) == 0 {
		return nil, nil
	}
	driver, _ := pgdb.DriverOf(tx) // a purge never runs in a caller's transaction
	// The archive is the last copy, so it has the data of hidden queues.
	pages := reader{sql: strings.ReplaceAll(recordsSQL(false), "{redact}", "false"), db: p.db, tx: driver}
	ids := slices.Clone(locked)
	slices.Reverse(ids)
	var records bytes.Buffer
	w := newWriter(&records, export.JSONLines)
	rest := ids
	for len(rest) > 0 && records.Len() < maxPageBytes {
		page, after, err := pages.page(ctx, rest)
		if err != nil {
			return nil, err
		}
		for _, r := range page {
			if err := w.Write(r.values()...); err != nil {
				return nil, fmt.Errorf("job %d: %w", r.id, err)
			}
		}
		rest = after
	}
	if err := w.Finish(nil); err != nil {
		return nil, err
	}
	step := pgdb.Step{SQL: p.db.SQL(storeBatchSQL), Args: []any{p.queue, ids[:len(ids)-len(rest)], records.Bytes()}}
	return locked[len(rest):], pgdb.ExecSteps(ctx, tx, []pgdb.Step{step})
}

// flush gives the queue's stored batches to the sink, and deletes each that it has accepted.
func (p *purge) flush(ctx context.Context) error {
	for {
		next, err := pgdb.QueryAll(ctx, p.db, pgdb.TxOptions{}, pgx.RowToStructByPos[Batch], nextBatchSQL, p.queue)
		if err != nil || len(next) == 0 {
			return err
		}
		step := pgdb.Step{SQL: p.db.SQL(deleteBatchSQL), Args: []any{p.queue, int64(next[0].IDs[0])}}
		if err := p.sink.Write(ctx, next[0]); err != nil {
			return fmt.Errorf("archive: %w", err)
		}
		if err := p.db.Batch(context.WithoutCancel(ctx), pgdb.TxOptions{Timeout: deleteTimeout}, step); err != nil {
			return err
		}
	}
}

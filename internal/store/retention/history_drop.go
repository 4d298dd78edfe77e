package retention

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/pgdb"
)

const (
	// brieflyOnly bounds a drop's wait for the lock on the history, which blocks all job completions meanwhile.
	brieflyOnly = `SET LOCAL lock_timeout = '200ms'`
	// lookWait bounds the scan of a whole partition. A partition that takes longer is purged incrementally instead.
	lookWait = `SET LOCAL statement_timeout = '20s'`

	// historyFew is the most rows that a day may have left to be merged into the default partition. Moving this many
	// takes tens of milliseconds.
	historyFew = 5_000

	// historyStaysSQL lists a partition's rows that must be kept, in ctid order, up to a limit. It takes no locks.
	historyStaysSQL = `SELECT h.ctid::text FROM {part} h ` + historyExpiry + ` WHERE h.ctid >= '(0,0)'::tid AND ` + historyKept + ` LIMIT $1::bigint`
	// historyBackSQL copies the rows that must be kept back into the history. Nothing else uses the detached table.
	historyBackSQL = `INSERT INTO {s}.history SELECT h.* FROM {part} h ` + historyExpiry + ` WHERE h.ctid >= '(0,0)'::tid AND ` + historyKept
)

// mayDrop reports whether all of a partition's rows may be removed (whole) or, for an old one, all but a few (almost).
// An incremental purge in progress must finish first. taken means that another process is checking the partition and
// will handle it. This matters because all reapers start in the same second and a check reads the whole day.
func mayDrop(ctx context.Context, db *pgdb.DB, p historyPart) (whole, almost, taken bool, err error) {
	err = db.Transact(ctx, pgdb.TxOptions{}, func(tx pgx.Tx) error {
		whole, almost, taken = false, false, false
		var page int64
		var mine bool
		err := tx.QueryRow(ctx, db.SQL(`SELECT page, page = 0 AND pg_try_advisory_xact_lock(hashtextextended($2::text, 7305))
			FROM {s}.history_parts WHERE name = $1::text AND due_at <= now()`), p.name, "coppice look "+PartitionIdentifier(db, p.name)).Scan(&page, &mine)
		if errors.Is(err, pgx.ErrNoRows) || (err == nil && page > 0) {
			return nil
		}
		if err != nil {
			return err
		}
		if taken = !mine; taken {
			return nil
		}
		if _, err := tx.Exec(ctx, lookWait); err != nil {
			return err
		}
		enough := 1
		if p.old {
			enough += historyFew
		}
		stay, err := stays(ctx, db, tx, p, enough)
		whole, almost = len(stay) == 0, len(stay) < enough
		return err
	})
	if pgdb.IsUndefinedTable(err) || (pgdb.IsStatementCancelled(err) && ctx.Err() == nil) {
		return false, false, false, nil // already dropped, or too large
	}
	return whole && err == nil, almost && err == nil, taken, err
}

// stays lists the ctids of rows that must be kept.
func stays(ctx context.Context, db *pgdb.DB, tx pgx.Tx, p historyPart, limit int) ([]string, error) {
	rows, err := tx.Query(ctx, PartitionSQL(db, historyStaysSQL, p.name), int64(limit))
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, pgx.RowTo[string])
}

// joinPart moves an old day's few remaining rows to the default partition and drops the day. By default, dead letters
// and their trees' history are kept forever, so every day could otherwise leave a partition. A job lookup locks them
// all, and the server allows only a few thousand locks at a time.
//
// It uses one transaction, so a restore always finds the rows. Writes to the day are blocked during the scan, and the
// history itself is locked while the rows are moved.
func joinPart(ctx context.Context, db *pgdb.DB, p historyPart, out *PurgeResult) (joined bool, err error) {
	err = db.Transact(ctx, pgdb.TxOptions{}, func(tx pgx.Tx) error {
		joined = false
		mine, err := myTurn(ctx, db, tx, p)
		if err != nil || !mine {
			return err
		}
		for _, text := range []string{brieflyOnly, `SET LOCAL statement_timeout = '2s'`, `LOCK TABLE {part} IN SHARE MODE`} {
			if _, err := tx.Exec(ctx, PartitionSQL(db, text, p.name)); err != nil {
				return err
			}
		}
		stay, err := stays(ctx, db, tx, p, historyFew+1)
		if err != nil || len(stay) > historyFew {
			return err
		}
		if _, err := tx.Exec(ctx, PartitionSQL(db, `ALTER TABLE {s}.history DETACH PARTITION {part}`, p.name)); err != nil {
			return err
		}
		_, err = tx.Exec(ctx, PartitionSQL(db, `INSERT INTO {s}.history SELECT h.* FROM {part} h WHERE h.ctid = ANY ($1::text[]::tid[])`, p.name), stay)
		if err != nil {
			return err
		}
		for _, text := range []string{`DROP TABLE {part}`, `DELETE FROM {s}.history_parts WHERE name = {name}`} {
			if _, err := tx.Exec(ctx, PartitionSQL(db, text, p.name)); err != nil {
				return err
			}
		}
		joined = true
		return nil
	})
	if pgdb.IsLockTimeout(err) || pgdb.IsUndefinedTable(err) || pgdb.IsPermissionDenied(err) || (pgdb.IsStatementCancelled(err) && ctx.Err() == nil) {
		return false, nil
	}
	if joined = joined && err == nil; joined {
		out.Dropped++
	}
	return joined, err
}

// detachPart detaches a partition from the history, under the lock that excludes makeDay. The history itself is locked
// only for the catalog change. It returns false if another transaction holds either lock.
func detachPart(ctx context.Context, db *pgdb.DB, p historyPart) (detached bool, err error) {
	err = db.Transact(ctx, pgdb.TxOptions{}, func(tx pgx.Tx) error {
		detached = false
		mine, err := myTurn(ctx, db, tx, p)
		if err != nil || !mine {
			return err
		}
		for _, text := range []string{
			brieflyOnly, `ALTER TABLE {s}.history DETACH PARTITION {part}`,
			`UPDATE {s}.history_parts SET dropping = true WHERE name = {name}`,
		} {
			if _, err := tx.Exec(ctx, PartitionSQL(db, text, p.name)); err != nil {
				return err
			}
		}
		detached = true
		return nil
	})
	if pgdb.IsLockTimeout(err) || pgdb.IsUndefinedTable(err) {
		return false, nil // the next pass tries again
	}
	return detached && err == nil, err
}

// dropPart drops a detached partition. Rows that must be kept after all, because a transaction that began on that day
// committed late or a retention was extended, first move to the default partition, which is purged hourly. It locks no
// other row of history_parts, because a retention change locks them all.
func dropPart(ctx context.Context, db *pgdb.DB, p historyPart, out *PurgeResult) error {
	dropped := false
	err := db.Transact(ctx, pgdb.TxOptions{}, func(tx pgx.Tx) error {
		dropped = false
		mine, err := myTurn(ctx, db, tx, p)
		if err != nil || !mine {
			return err
		}
		for _, text := range []string{
			brieflyOnly, pgdb.NoTimeoutsSQL, historyBackSQL, `DROP TABLE {part}`, // once detached, drop it at any size
			`DELETE FROM {s}.history_parts WHERE name = {name}`,
		} {
			if _, err := tx.Exec(ctx, PartitionSQL(db, text, p.name)); err != nil {
				return err
			}
		}
		dropped = true
		return nil
	})
	if pgdb.IsLockTimeout(err) || pgdb.IsUndefinedTable(err) {
		return nil
	}
	if err == nil && dropped {
		out.Dropped++
	}
	return err
}

// myTurn takes the lock for creating and dropping partitions, and locks the partition's row, without waiting.
func myTurn(ctx context.Context, db *pgdb.DB, tx pgx.Tx, p historyPart) (mine bool, err error) {
	err = tx.QueryRow(ctx, `SELECT pg_try_advisory_xact_lock(hashtextextended($1::text, 0))`, db.QuotedSchema()+".history").Scan(&mine)
	if err != nil || !mine {
		return false, err
	}
	err = tx.QueryRow(ctx, db.SQL(`SELECT true FROM {s}.history_parts WHERE name = $1::text FOR UPDATE SKIP LOCKED`), p.name).Scan(&mine)
	if errors.Is(err, pgx.ErrNoRows) {
		return false, nil
	}
	return mine && err == nil, err
}

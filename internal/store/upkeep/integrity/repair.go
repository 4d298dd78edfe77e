package integrity

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/util/backoff"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// maxRepairTries bounds how often a repair asks for its locks.
const maxRepairTries = 12

// Repair corrects rows that violate an invariant, where the correct values follow from other rows, in one transaction.
// It returns what it changed, which is empty if nothing was broken.
//
// Child counters are recomputed, and a missing child counts as removed. Finalizers then wait or become ready
// accordingly; one that is running too early loses its claim without consuming an attempt. A live job whose parent is
// gone becomes a root. Results without a parent are deleted. Running jobs of workers without a row are rescued. A
// dropped day of the history is forgotten, and its rows are lost. Repair does not resolve a job that is in two tables
// or undo one that ran twice; [Check] reports these.
//
// Repair locks jobs and dead_jobs against all writers and reads each about a dozen times. If a row lock keeps it from
// getting these locks for about a minute, it changes nothing and returns an error ([pgdb.IsLockTimeout]). Other transactions
// can write between its tries.
//
// Afterward it rescues jobs and ends terminating ones, like a reaper. Failures in that phase are not reported; reapers
// finish the work.
func Repair(ctx context.Context, db *pgdb.DB, by storetype.By) ([]storetype.Repaired, error) {
	if err := by.Check(); err != nil {
		return nil, err
	}
	var done []storetype.Repaired
	for try := 1; ; try++ {
		interruptAutovacuum(ctx, db)
		err := db.Transact(ctx, pgdb.TxOptions{Plan: pgdb.FreePlan}, func(tx pgx.Tx) (err error) {
			if err := lockJobTables(ctx, db, tx); err != nil {
				return err
			}
			done, err = applyFixes(ctx, db, tx, by)
			return err
		})
		if err == nil {
			break
		}
		if !pgdb.IsLockTimeout(err) || try >= maxRepairTries {
			return nil, fmt.Errorf("repair: %w", err)
		}
		if err := backoff.Sleep(ctx, backoff.Jitter(2*time.Second)); err != nil { // about as long as the try blocked others
			return nil, fmt.Errorf("repair: %w", err)
		}
	}
	finishRepair(ctx, db)
	return done, nil
}

// interruptAutovacuum makes an autovacuum of dead_jobs yield. Autovacuum yields after a lock wait of one second, which is longer
// than lockJobTables can wait. It blocks no writers.
func interruptAutovacuum(ctx context.Context, db *pgdb.DB) {
	_ = db.Transact(ctx, pgdb.TxOptions{}, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, `SET LOCAL lock_timeout = '3s'`); err != nil {
			return err
		}
		_, err := tx.Exec(ctx, db.SQL(`LOCK TABLE {s}.dead_jobs IN SHARE UPDATE EXCLUSIVE MODE`))
		return err
	})
}

// lockJobTables locks jobs and dead_jobs against everything but plain reads. That includes row locks, since a repair waiting
// for one would block everyone else. It waits for jobs long enough for autovacuum to yield, but only briefly for
// dead_jobs and for rows of other tables, because other transactions lock these in any order and could deadlock.
func lockJobTables(ctx context.Context, db *pgdb.DB, tx pgx.Tx) error {
	for _, text := range []string{
		`SET LOCAL lock_timeout = '3s'`, `LOCK TABLE {s}.jobs IN EXCLUSIVE MODE`,
		`SET LOCAL lock_timeout = '100ms'`, `LOCK TABLE {s}.dead_jobs IN EXCLUSIVE MODE`,
		`SET LOCAL lock_timeout = '500ms'`, checkSettingsSQL, pgdb.NoTimeoutsSQL,
	} {
		if _, err := tx.Exec(ctx, db.SQL(text)); err != nil {
			return err
		}
	}
	return nil
}

// analyzeSQL updates the statistics, because stale ones make the fixes quadratic. A repair cannot avoid nested loops as a check
// does, since the triggers that it fires rely on them. PostgreSQL skips the tables that the role may not analyze.
const analyzeSQL = `ANALYZE (SKIP_LOCKED) {s}.jobs, {s}.dead_jobs, {s}.results`

// applyFixes repairs the locked tables and writes the audit row.
func applyFixes(ctx context.Context, db *pgdb.DB, tx pgx.Tx, by storetype.By) ([]storetype.Repaired, error) {
	if _, err := tx.Exec(ctx, db.SQL(analyzeSQL)); err != nil {
		return nil, fmt.Errorf("analyze: %w", err)
	}
	var done []storetype.Repaired
	for _, f := range fixes() {
		tag, err := tx.Exec(ctx, db.SQL(f.sql))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", f.invariant, err)
		}
		n := tag.RowsAffected()
		if n == 0 {
			continue
		}
		if last := len(done) - 1; last >= 0 && done[last].Invariant == f.invariant {
			done[last].Rows += n
			continue
		}
		done = append(done, storetype.Repaired{Invariant: f.invariant, Rows: n})
	}
	created, err := retention.EnsureDefaultPartition(ctx, db, tx)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", HistoryDefault, err)
	}
	if created {
		done = append(done, storetype.Repaired{Invariant: HistoryDefault, Rows: 1})
	}
	if len(done) == 0 {
		return nil, nil
	}
	return done, auditRepair(ctx, db, tx, done, by)
}

func auditRepair(ctx context.Context, db *pgdb.DB, tx pgx.Tx, done []storetype.Repaired, by storetype.By) error {
	detail, err := json.Marshal(done)
	if err != nil {
		return err
	}
	_, err = tx.Exec(ctx, db.SQL(`INSERT INTO {s}.audit (action, actor, reason, detail) VALUES ('repair', $1::text, $2::text, $3::json)`),
		by.Actor, pgdb.OrNull(by.Reason), string(detail))
	return err
}

// finishRepair does what reapers would do next: it creates missing history partitions, rescues jobs of workers without a
// row, and ends terminating jobs. It ignores failures, which reapers will retry and report.
func finishRepair(ctx context.Context, db *pgdb.DB) {
	_, _ = retention.EnsurePartitions(ctx, db)
	_, _ = lease.Rescue(ctx, db, 1_000)
	for after := tree.ID(0); ; {
		roots, next, err := control.TerminatingTrees(ctx, db, after, 1_000)
		for _, root := range roots {
			_ = control.CascadeWaiting(ctx, db, root)
		}
		if after = next; err != nil || next == 0 {
			return
		}
	}
}

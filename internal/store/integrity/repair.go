package integrity

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/backoff"
	"github.com/coppicehq/coppice/internal/store/claim"
	"github.com/coppicehq/coppice/internal/store/control"
	"github.com/coppicehq/coppice/internal/store/deadletter"
	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/lease"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/internal/store/retention"
	"github.com/coppicehq/coppice/internal/store/settle"
	"github.com/coppicehq/coppice/tree"
)

// Repaired is the result of repairing one invariant.
type Repaired struct {
	Invariant Invariant `json:"invariant"`
	Rows      int64     `json:"rows"` // rows changed, created or removed
}

// repairTries bounds how often a repair asks for its locks.
const repairTries = 12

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
// getting these locks for about a minute, it changes nothing and returns an error ([pgdb.IsLockedOut]). Other transactions
// can write between its tries.
//
// Afterward it rescues jobs and ends closing ones, like a reaper. Failures in that phase are not reported; reapers
// finish the work.
func Repair(ctx context.Context, db *pgdb.DB, by jobsql.By) ([]Repaired, error) {
	if err := by.Check(); err != nil {
		return nil, err
	}
	var done []Repaired
	for try := 1; ; try++ {
		endVacuum(ctx, db)
		err := db.Transact(ctx, pgdb.TxOptions{Plan: pgdb.FreePlan}, func(tx pgx.Tx) (err error) {
			done = nil
			if err := lockAll(ctx, db, tx); err != nil {
				return err
			}
			done, err = mend(ctx, db, tx, by)
			return err
		})
		if err == nil {
			break
		}
		if !pgdb.IsLockTimeout(err) || try >= repairTries {
			return nil, fmt.Errorf("repair: %w", err)
		}
		if err := backoff.Sleep(ctx, backoff.Jitter(2*time.Second)); err != nil { // about as long as the try blocked others
			return nil, fmt.Errorf("repair: %w", err)
		}
	}
	carryOn(ctx, db)
	return done, nil
}

// endVacuum makes an autovacuum of dead_jobs yield. Autovacuum yields after a lock wait of one second, which is longer
// than lockAll can wait. It blocks no writers.
func endVacuum(ctx context.Context, db *pgdb.DB) {
	_ = db.Transact(ctx, pgdb.TxOptions{}, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, `SET LOCAL lock_timeout = '3s'`); err != nil {
			return err
		}
		_, err := tx.Exec(ctx, db.SQL(`LOCK TABLE {s}.dead_jobs IN SHARE UPDATE EXCLUSIVE MODE`))
		return err
	})
}

// lockAll locks jobs and dead_jobs against everything but plain reads. That includes row locks, since a repair waiting
// for one would block everyone else. It waits for jobs long enough for autovacuum to yield, but only briefly for
// dead_jobs and for rows of other tables, because other transactions lock these in any order and could deadlock.
func lockAll(ctx context.Context, db *pgdb.DB, tx pgx.Tx) error {
	for _, text := range []string{
		`SET LOCAL lock_timeout = '3s'`, `LOCK TABLE {s}.jobs IN EXCLUSIVE MODE`,
		`SET LOCAL lock_timeout = '100ms'`, `LOCK TABLE {s}.dead_jobs IN EXCLUSIVE MODE`,
		`SET LOCAL lock_timeout = '500ms'`, checkSettings, pgdb.NoTimeoutsSQL,
	} {
		if _, err := tx.Exec(ctx, db.SQL(text)); err != nil {
			return err
		}
	}
	return nil
}

func mend(ctx context.Context, db *pgdb.DB, tx pgx.Tx, by jobsql.By) ([]Repaired, error) {
	var done []Repaired
	for _, m := range mends() {
		tag, err := tx.Exec(ctx, db.SQL(m.sql))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", m.invariant, err)
		}
		n := tag.RowsAffected()
		if n == 0 {
			continue
		}
		if last := len(done) - 1; last >= 0 && done[last].Invariant == m.invariant {
			done[last].Rows += n
			continue
		}
		done = append(done, Repaired{Invariant: m.invariant, Rows: n})
	}
	made, err := mendDefault(ctx, db, tx)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", HistoryDefault, err)
	}
	if made {
		done = append(done, Repaired{Invariant: HistoryDefault, Rows: 1})
	}
	if len(done) == 0 {
		return nil, nil
	}
	return done, auditRepair(ctx, db, tx, done, by)
}

func auditRepair(ctx context.Context, db *pgdb.DB, tx pgx.Tx, done []Repaired, by jobsql.By) error {
	detail, err := json.Marshal(done)
	if err != nil {
		return err
	}
	_, err = tx.Exec(ctx, db.SQL(`INSERT INTO {s}.audit (action, actor, reason, detail) VALUES ('repair', $1::text, $2::text, $3::json)`),
		by.Actor, pgdb.OrNull(by.Reason), string(detail))
	return err
}

// mendDefault recreates the history's default partition, or reattaches it if it was only detached.
func mendDefault(ctx context.Context, db *pgdb.DB, tx pgx.Tx) (made bool, err error) {
	err = tx.QueryRow(ctx, db.SQL(`SELECT partdefid = 0 FROM pg_partitioned_table WHERE partrelid = {history}`)).Scan(&made)
	if err != nil || !made {
		return false, err
	}
	for _, text := range []string{
		retention.DDLLockTimeoutSQL, retention.SetOwnerRoleSQL, `CREATE TABLE IF NOT EXISTS {s}.history_default (LIKE {s}.history INCLUDING DEFAULTS INCLUDING CONSTRAINTS)`,
		retention.ReplicaIdentitySQL, `ALTER TABLE {s}.history ATTACH PARTITION {s}.history_default DEFAULT`,
	} {
		if _, err := tx.Exec(ctx, retention.PartitionSQL(db, text, "history_default")); err != nil {
			return false, err
		}
	}
	return true, nil
}

// carryOn does what reapers would do next: it creates missing history partitions, rescues jobs of workers without a
// row, and ends closing jobs. It ignores failures, which reapers will retry and report.
func carryOn(ctx context.Context, db *pgdb.DB) {
	_, _ = retention.EnsurePartitions(ctx, db)
	_, _ = lease.Rescue(ctx, db, 1_000)
	for after := tree.ID(0); ; {
		roots, next, err := control.TerminatingTrees(ctx, db, after, 1_000)
		for _, root := range roots {
			_ = control.SweepTree(ctx, db, root, &settle.Tally{})
		}
		if after = next; err != nil || next == 0 {
			return
		}
	}
}

// mending is a statement that repairs one invariant.
type mending struct {
	invariant Invariant
	sql       string
}

// mends returns the statements of a repair, ordered so that none undoes an earlier one. Each changes only broken rows.
// They scan whole tables, which are locked.
func mends() []mending {
	return []mending{
		{HistoryDay, `DELETE FROM {s}.history_parts h WHERE ` + droppedDay},
		{RunningWorker, `UPDATE {s}.jobs SET worker_id = NULL, claim_seq = claim_seq + 1, state = CASE state WHEN 'running' THEN 'ready' ELSE state END
		WHERE (state = 'running') <> (worker_id IS NOT NULL)`},
		{DeadDedupKey, `UPDATE {s}.dead_jobs SET dropped_key = coalesce(dropped_key, dedup_key), dedup_key = NULL WHERE dedup_key IS NOT NULL`},
		{MissingParent, `UPDATE {s}.jobs c SET parent_id = NULL, parent_round = NULL
		WHERE parent_id IS NOT NULL AND ` + nobody("c.parent_id")},
		{Lineage, mendLineage},
		{StrayResult, `DELETE FROM {s}.results r WHERE ` + nobody("r.parent_id")},
		{EarlyResult, `DELETE FROM {s}.results r WHERE NOT ` + nobody("r.child_id")},
		{PendingCount, mendCounters("jobs")},
		{PendingCount, mendCounters("dead_jobs")},
		{WaitingLeaf, `UPDATE {s}.jobs SET round = (pending + dead + removed + completed + cancelled > 0)::integer,
		state = CASE WHEN pending + dead + removed + completed + cancelled > 0 THEN 'waiting' ELSE 'ready' END
		WHERE state = 'waiting' AND round <= 0`},
		{ClosingState, `UPDATE {s}.jobs SET closing = NULL, closing_by = NULL, closing_why = NULL
		WHERE closing NOT IN ('cancelled', 'fail_fast', 'never_sealed', 'by_hand', 'effect_in_flight')`},
		{ClosedGate, `UPDATE {s}.jobs p SET round = greatest(p.round, 1), stalled_at = CASE WHEN p.dead > 0 THEN coalesce(p.stalled_at, now()) END, ` +
			deadletter.SuspendFinalizer + ` WHERE state IN ('ready', 'running', 'scheduled') AND NOT ` + gateOpen},
		{NegativeCount, mendNegative("jobs")},
		{NegativeCount, mendNegative("dead_jobs")},
		{StuckFinalizer, `UPDATE {s}.jobs SET state = CASE WHEN run_at > now() THEN 'scheduled' ELSE 'ready' END
		WHERE state = 'waiting' AND round > 0 AND closing IS NULL AND ` + gateOpen},
		// The step's outcome is unknown, so carryOn dead-letters the job.
		{StrayEffect, `UPDATE {s}.jobs j SET state = 'waiting', parked = false, closing = 'effect_in_flight', closing_why = ` + settle.StepInFlightErrorSQL + `
		WHERE j.effect IS NOT NULL AND j.state <> 'running' AND j.pending = 0`},
		{StrandedJob, `UPDATE {s}.jobs j SET parked = false WHERE (j.parked AND j.state <> 'ready') OR ` + claim.StrandedJob},
		{TallyCount, `INSERT INTO {s}.dead_changes (n, queue, kind, reason, fingerprint)
		SELECT sum(n), queue, kind, reason, fingerprint FROM (
			SELECT 1 AS n, queue, kind, reason, fingerprint FROM {s}.dead_jobs
			UNION ALL SELECT -n, queue, kind, reason, fingerprint FROM ` + deadletter.DeadTallies + ` t) AS both_counts
		GROUP BY queue, kind, reason, fingerprint HAVING sum(n) <> 0`},
	}
}

// nobody returns the condition that id is neither a live job nor a dead letter.
func nobody(id string) string {
	return `(NOT EXISTS (SELECT FROM {s}.jobs p WHERE p.id = ` + id + `) AND NOT EXISTS (SELECT FROM {s}.dead_jobs d WHERE d.id = ` + id + `))`
}

// mendLineage sets every job's root from its chain of ancestors, and also updates the ended descendants of changed
// jobs. If a parent has ended, its child's root_id is trusted.
const mendLineage = `WITH RECURSIVE there AS MATERIALIZED (
		SELECT id, root_id, parent_id FROM {s}.jobs UNION ALL SELECT id, root_id, parent_id FROM {s}.dead_jobs
	), down AS (
		SELECT a.id, a.root_id AS was, CASE WHEN a.parent_id IS NULL THEN a.id ELSE a.root_id END AS root
		FROM there a LEFT JOIN there p ON p.id = a.parent_id WHERE p.id IS NULL
		UNION ALL
		SELECT c.id, c.root_id, d.root FROM down d JOIN there c ON c.parent_id = d.id AND c.id > d.id
	), moved AS MATERIALIZED (
		SELECT id, was, root FROM down WHERE was <> root
	), ended AS (
		SELECT id, was, root FROM moved
		UNION
		SELECT h.id, e.was, e.root FROM ended e JOIN {s}.history h ON h.root_id = e.was AND h.parent_id = e.id
	), history AS (
		UPDATE {s}.history h SET root_id = e.root FROM ended e WHERE h.id = e.id
	), errors AS (
		UPDATE {s}.job_errors h SET root_id = e.root FROM ended e WHERE h.job_id = e.id
	), dead AS (
		UPDATE {s}.dead_jobs d SET root_id = m.root FROM moved m WHERE d.id = m.id RETURNING 1
	), live AS (
		UPDATE {s}.jobs j SET root_id = m.root FROM moved m WHERE j.id = m.id RETURNING 1
	)
	SELECT 1 FROM dead UNION ALL SELECT 1 FROM live`

func mendNegative(table string) string {
	columns := []string{"pending", "completed", "dead", "cancelled", "removed", "attempt", "lost", "snoozes", "round", "claim_seq"}
	for i, c := range columns {
		columns[i] = c + " = greatest(" + c + ", 0)"
	}
	return `UPDATE {s}.` + table + ` SET ` + strings.Join(columns, ", ") + ` WHERE ` + negative
}

// mendCounters recounts every parent's children. A child that was counted but is in neither table counts as removed, so
// that the finalizer can tell it is missing.
func mendCounters(table string) string {
	return `UPDATE {s}.` + table + ` p SET pending = c.live, dead = c.dead,
			removed = p.removed + greatest(p.pending + p.dead - c.live - c.dead, 0)
		FROM (
			SELECT p.id, coalesce(l.n, 0) AS live, coalesce(d.n, 0) AS dead
			FROM {s}.` + table + ` p
			LEFT JOIN (SELECT parent_id, count(*)::integer AS n FROM {s}.jobs GROUP BY parent_id) l ON l.parent_id = p.id
			LEFT JOIN (SELECT parent_id, count(*)::integer AS n FROM {s}.dead_jobs GROUP BY parent_id) d ON d.parent_id = p.id
		) c
		WHERE c.id = p.id AND (p.pending <> c.live OR p.dead <> c.dead)`
}

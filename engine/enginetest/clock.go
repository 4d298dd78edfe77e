package enginetest

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	rows "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/reaper"
)

// movedColumns returns, by table, the times that move back when time is skipped. A test requires every column that holds
// a time to be here or in its own list, fixedColumns.
func movedColumns() map[string][]string {
	job := []string{"run_at", "created_at", "started_at", "age_from", "stalled_at", "unparked_at", "deadline_at", "seal_by", "once_decided_at", "once_repeat_at"}
	bulk := []string{"started_at", "finished_at", "stepped_at", "after_at", "paced_at", "canary_at", "checked_at", "died_from"}
	return map[string][]string{
		"jobs":             job,
		"dead_jobs":        slices.Concat(job, []string{"failed_at", "imported_at"}),
		"dismissed_jobs":   slices.Concat(job, []string{"failed_at", "imported_at", "dismissed_at", "parent_started_at"}),
		"history":          slices.Concat(job, []string{"finished_at"}),
		"history_parts":    {"due_at", "next_due"},
		"failures":         {"due_at", "created_at"},
		"rerun_outcomes":   {"due_at"},
		"reruns":           {"due_at", "original_at"},
		"lifted_deadlines": {"due_at"},
		"keeps":            {"due_at"},
		"periods":          {"changed_at", "given_up_at"},
		"period_runs":      {"started_at", "ended_at", "due_at"},
		"period_steps":     {"started_at", "ended_at", "outdated_at", "accepted_at"},
		"period_changes":   {"started_at"},
		"need_steps":       {"waiting_since", "timeout_at", "released_at"},
		"need_edges":       {"used_at", "outdated_at", "waived_at"},
		"need_checks":      {"due_at"},
		"job_errors":       {"at"},
		"job_logs":         {"updated_at"},
		"queues":           {"created_at", "paused_at", "idle_since"},
		"limits":           {"refilled_at", "retry_at", "rate_lowered_at"},
		"bulks":            bulk,
		"job_bulks":        bulk,
		"rerun_bulks":      bulk,
		"imported_records": {"created_at", "imported_at"},
		"selected_trees":   {"selected_at"},
		"archive_batches":  {"purged_at"},
		"bulk_finalizers":  {"restored_at"},
		"bulk_outcomes":    {"due_at", "changed_at", "counted_at"},
		"audit":            {"at"},
		"passes":           {"started_at", "ended_at"},
		"api_tokens":       {"created_at", "expires_at", "revoked_at"},
		"api_sessions":     {"expires_at"},
		"api_nonces":       {"expires_at"},
		"kept_keys":        {"expires_at", "worked_at"},
		"once_work":        {"due_at", "begun_at", "interrupted_at", "done_at", "undo_at"},
		"idempotency_keys": {"expires_at"},
	}
}

// shiftSQL returns a script that moves all stored times back by d, in one transaction. It scans the tables and locks all
// their rows, which only an open transaction of the test can prevent.
func shiftSQL(db *pgdb.DB, d time.Duration) string {
	script := []string{"SET LOCAL lock_timeout = '5s'"}
	moved := movedColumns()
	if pgdb.InTestTx(db) { // parallel tests share these rows, whose times matter only to the reaper
		delete(moved, "queues")
		delete(moved, "passes")
		delete(moved, "history_parts")
	}
	for _, table := range slices.Sorted(maps.Keys(moved)) {
		var set []string
		for _, column := range moved[table] {
			set = append(set, fmt.Sprintf("%[1]s = %[1]s - %[2]d * interval '1 microsecond'", column, pgdb.MicrosUp(d)))
		}
		script = append(script, fmt.Sprintf("UPDATE %s.%s SET %s", db.QuotedSchema(), table, strings.Join(set, ", ")))
	}
	script = append(script, fmt.Sprintf(shiftDeferredSQL, db.QuotedSchema(), pgdb.MicrosUp(d)))
	return strings.Join(script, ";\n")
}

// shiftDeferredSQL moves the cursors that a bulk retry keeps for the trees that it has put off, such as failure jobs during a canary.
// Their dead letters would otherwise move to before these cursors, and never be restored.
const shiftDeferredSQL = `UPDATE %s.bulks SET sums = jsonb_set(sums::jsonb, '{later}', (
		SELECT jsonb_agg(coalesce(jsonb_set(item, '{after,FailedAt}',
			to_jsonb((item #>> '{after,FailedAt}')::timestamptz - %d * interval '1 microsecond')), item) ORDER BY n)
		FROM jsonb_array_elements(sums::jsonb -> 'later') WITH ORDINALITY AS u(item, n)))::json
	WHERE sums -> 'later' IS NOT NULL`

// Skipped returns how much time the Env has skipped in all.
func (e *Env) Skipped() time.Duration { return time.Duration(e.skipped.Load()) }

// skipTime makes everything that has happened d older.
func (e *Env) skipTime(d time.Duration) error {
	ctx, cancel := operation()
	defer cancel()
	err := e.db.WithConn(ctx, pgdb.AdHoc(), func(conn *pgx.Conn) error {
		_, err := conn.Exec(ctx, shiftSQL(e.db, d))
		return err
	})
	if pgdb.IsLockTimeout(err) {
		return fmt.Errorf("skip time: an open transaction has locked some jobs; end it first: %w", err)
	} else if err != nil {
		return fmt.Errorf("skip time: %w", err)
	}
	if err := rows.SkipTime(ctx, e.db, d); err != nil {
		return fmt.Errorf("skip time: %w", err)
	}
	e.skipped.Add(int64(d))
	if e.worker != nil {
		e.worker.driver.SkipTime(d)
	}
	return nil
}

// reap runs all of the reaper's passes. A test's transaction has none, because it would keep their table locks.
func (e *Env) reap() error {
	if e.tx != nil {
		return nil
	}
	ctx, cancel := operation()
	defer cancel()
	if err := e.reaper.Drain(ctx, reaper.DrainOptions{}); err != nil {
		return err
	}
	return e.client.Close(ctx) // waits for hooks
}

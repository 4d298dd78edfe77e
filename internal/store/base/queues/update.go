package queues

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/pauses"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/store/storetype"
)

// Pause stops all workers from claiming a queue's jobs until it is resumed. Running jobs continue. Workers return
// claimed but unstarted jobs, without consuming attempts, when they learn of the pause: immediately through LISTEN, or
// otherwise at the next heartbeat. It returns false if the queue was already paused. Locks: the queue's row.
func Pause(ctx context.Context, db *pgdb.DB, name string, by storetype.By) (bool, error) {
	return Update(ctx, db, name, by, "queue_pause", `
		INSERT INTO {s}.queues AS q (name, paused_at, paused_by) VALUES ($1::text, now(), $2::text)
		ON CONFLICT (name) DO UPDATE SET paused_at = now(), paused_by = $2::text WHERE q.paused_at IS NULL
		RETURNING true`, name, by.Actor)
}

// Resume ends a pause. It returns false if the queue was not paused. Locks: the queue's row.
func Resume(ctx context.Context, db *pgdb.DB, name string, by storetype.By) (bool, error) {
	changed, err := Update(ctx, db, name, by, "queue_resume", `
		UPDATE {s}.queues SET paused_at = NULL, paused_by = NULL WHERE name = $1::text AND paused_at IS NOT NULL
		RETURNING true`, name)
	if changed {
		_ = notify.Wake(ctx, db, []string{name}) // also wakes workers that missed the pause and found no jobs
	}
	return changed, err
}

// SetHidden sets whether a queue's job data and error texts are withheld by [pgdb.DB.Redacted], which the coppice
// command uses. It takes effect immediately, including for finished jobs. It returns false if nothing changed. Locks:
// the queue's row.
func SetHidden(ctx context.Context, db *pgdb.DB, queue string, hidden bool, by storetype.By) (bool, error) {
	if !hidden {
		return Update(ctx, db, queue, by, "queue_unhide", `
			UPDATE {s}.queues SET hidden = false WHERE name = $1::text AND hidden RETURNING true`, queue)
	}
	return Update(ctx, db, queue, by, "queue_hide", `
		INSERT INTO {s}.queues AS q (name, hidden) VALUES ($1::text, true)
		ON CONFLICT (name) DO UPDATE SET hidden = true WHERE NOT q.hidden RETURNING true`, queue)
}

// auditedSetting returns the expression whose old and new values the audit records for an action, or "" if there is none.
// Durations are in seconds.
func auditedSetting(action string) string {
	switch action {
	case "dead_retention", "dead_floor", "history_retention":
		return "extract(epoch FROM " + action + ")::double precision"
	case "queue_limit":
		return "max_running"
	case "dead_archive":
		return "CASE WHEN archive THEN 'required' END"
	case "queue_logs":
		return "keep_logs"
	}
	return ""
}

// Update runs a change of one queue's row, and if that changed anything, writes it to the audit log and notifies workers.
// change must return true for a changed row, and otherwise no row. action is the name in the audit log.
func Update(ctx context.Context, db *pgdb.DB, name string, by storetype.By, action, change string, args ...any) (bool, error) {
	if err := validate.Queue(name); err != nil {
		return false, fmt.Errorf("coppice: queue %w", err)
	}
	if err := by.Check(); err != nil {
		return false, err
	}
	var changed bool
	err := db.Transact(ctx, pgdb.TxOptions{Retry: pgdb.RetryLockTimeouts}, func(tx pgx.Tx) (err error) {
		changed, err = UpdateTx(ctx, db, tx, name, by, action, change, args...)
		return err
	})
	if err != nil && !errors.Is(err, pgdb.ErrRollback) {
		return false, fmt.Errorf("%s %q: %w", action, name, err)
	}
	if !changed {
		return false, nil
	}
	// The change has committed. If the notification is lost, workers see it at their next heartbeat.
	_ = notify.Send(ctx, db, notify.SettingsChannel(db), []string{name})
	return true, nil
}

// UpdateTx is [Update] in a transaction, whose owner checks the arguments and notifies workers. It returns [pgdb.ErrRollback] if the
// setting had its default before and after the change.
func UpdateTx(ctx context.Context, db *pgdb.DB, tx pgx.Tx, name string, by storetype.By, action, change string, args ...any) (changed bool, _ error) {
	setting := auditedSetting(action)
	read := func() (value *string, err error) {
		if setting != "" {
			query := `SELECT to_json(` + setting + `)::text FROM {s}.queues WHERE name = $1::text FOR UPDATE`
			err = tx.QueryRow(ctx, db.SQL(query), name).Scan(&value)
		}
		if errors.Is(err, pgx.ErrNoRows) {
			return nil, nil // it has the defaults
		}
		return value, err
	}
	before, err := read()
	var lifted string
	if err == nil && action == "queue_resume" {
		lifted, err = pauses.AsJSON(pauses.OfQueue(ctx, db, pgdb.PgxTx(tx), name))
	}
	if err != nil {
		return false, err
	}
	err = tx.QueryRow(ctx, db.SQL(change), args...).Scan(&changed)
	if errors.Is(err, pgx.ErrNoRows) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	after, err := read()
	if err != nil {
		return false, err
	}
	if setting != "" && before == nil && after == nil { // the change only created a row with the defaults
		return false, pgdb.ErrRollback
	}
	_, err = tx.Exec(ctx, db.SQL(`
		INSERT INTO {s}.audit (action, queue, actor, reason, detail) VALUES ($1::text, $2::text, $3::text, $4::text,
			CASE WHEN $5::boolean THEN json_build_object('before', $6::text::json, 'after', $7::text::json)
				WHEN $8::text <> '' THEN json_build_object('lifted', nullif($8::text, '')::json) END)`),
		action, name, by.Actor, pgdb.OrNull(by.Reason), setting != "", before, after, lifted)
	return err == nil, err
}

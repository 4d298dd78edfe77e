package retention

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/declared"
	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/queues"
	"github.com/coppicehq/coppice/internal/util/shell"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Forever is the declared retention of dead letters that are never purged.
const Forever time.Duration = math.MaxInt64

// queueSetting is one setting of a [storetype.Retention], in a form in which a greater value keeps more.
type queueSetting struct {
	action string         // in the audit log
	flag   string         // of "coppice queue retention"
	assign string         // SQL that stores $2 microseconds
	unset  time.Duration  // what nil stands for
	value  *time.Duration // any value requires an archive
}

func settingsOf(p storetype.Retention) []queueSetting {
	const period = ` = $2::bigint * interval '1 microsecond'`
	var archive *time.Duration
	if p.Archive {
		archive = new(time.Second)
	}
	return []queueSetting{
		{"dead_archive", "--archive", "archive = $2::bigint > 0", 0, archive},
		{"dead_floor", "--dead-floor", "dead_floor" + period, 0, p.DeadFloor},
		{"dead_retention", "--dead", "dead_retention" + period, Forever, p.Dead},
		{"history_retention", "--history", "history_retention" + period, tree.DefaultHistoryRetention, p.History},
	}
}

// effective returns the value as the database stores it.
func (s queueSetting) effective() time.Duration {
	if s.value == nil || *s.value == s.unset {
		return s.unset
	}
	return s.value.Truncate(time.Microsecond)
}

// text returns the exact value, as its flag takes it.
func (s queueSetting) text() string {
	const day = 24 * time.Hour
	switch value := s.effective(); {
	case value == 0:
		return "none"
	case s.action == "dead_archive":
		return "required"
	case value == Forever:
		return "forever"
	case value%day == 0:
		return fmt.Sprintf("%dd", value/day)
	default:
		return value.String()
	}
}

// command returns the command that gives a queue this setting.
func (s queueSetting) command(db *pgdb.DB, queue string) string {
	return fmt.Sprintf("coppice queue retention %s %s %s --schema %s", shell.Quote(queue), s.flag, s.text(), shell.Quote(db.Schema()))
}

// Declared is the result of [DeclareQueue].
type Declared struct {
	Changed   bool // a setting of the queue
	Unapplied []Unapplied
}

// Unapplied describes a declared setting that the queue does not have.
type Unapplied struct {
	Current string // such as "--dead 90d"
	Why     declared.Verdict
	Command string // applies the declared value
}

const (
	// lockQueueSQL creates or locks one row, by queues_pkey.
	lockQueueSQL = `INSERT INTO {s}.queues AS q (name) VALUES ($1::text) ON CONFLICT (name) DO UPDATE SET idle_since = NULL
		RETURNING coalesce(q.declared_retention, '{}')`
	// wasSetSQL finds out whether someone has chosen a default, as with "--dead forever". It uses audit_tree, without locks.
	wasSetSQL = `SELECT EXISTS (SELECT FROM {s}.audit WHERE root_id IS NULL AND queue = $1::text AND action = $2::text)`
)

// DeclareQueue stores the settings that a service declares for a queue, which must be valid. Nil and false declare nothing, and Dead may
// be [Forever]. It uses one transaction, so that no purge sees the period without the archive. Locks: as [SetHistory].
func DeclareQueue(ctx context.Context, db *pgdb.DB, queue string, want storetype.Retention, dryRun bool) (out Declared, err error) {
	err = db.Transact(ctx, pgdb.TxOptions{Retry: pgdb.RetryLockTimeouts}, func(tx pgx.Tx) (err error) {
		if out, err = declareQueue(ctx, db, tx, queue, want); err == nil && dryRun {
			return pgdb.ErrRollback
		}
		return err
	})
	if err != nil && !errors.Is(err, pgdb.ErrRollback) {
		return Declared{}, fmt.Errorf("queue %q: %w", queue, err)
	}
	if out.Changed && !dryRun {
		_ = notify.Send(ctx, db, notify.SettingsChannel(db), []string{queue}) // workers also read it at their next heartbeat
	}
	return out, nil
}

func declareQueue(ctx context.Context, db *pgdb.DB, tx pgx.Tx, queue string, want storetype.Retention) (out Declared, _ error) {
	var records map[string]declared.Record[time.Duration] // by action
	if err := tx.QueryRow(ctx, db.SQL(lockQueueSQL), queue).Scan(&records); err != nil {
		return out, err
	}
	var has storetype.Retention
	if err := tx.QueryRow(ctx, db.SQL(policySQL), queue).Scan(&has.Dead, &has.DeadFloor, &has.History, &has.Archive); err != nil {
		return out, err
	}
	for i, s := range settingsOf(want) {
		if s.value == nil {
			continue
		}
		current := settingsOf(has)[i]
		wasSet := current.value != nil
		if !wasSet && len(records[s.action].Values) == 0 {
			if err := tx.QueryRow(ctx, db.SQL(wasSetSQL), queue, s.action).Scan(&wasSet); err != nil {
				return out, err
			}
		}
		record, verdict := records[s.action].Declare(s.effective(), current.effective(), wasSet, cmp.Less)
		records[s.action] = record
		switch {
		case verdict != declared.Applies:
			out.Unapplied = append(out.Unapplied, Unapplied{
				Current: s.flag + " " + current.text(), Why: verdict,
				Command: s.command(db, queue),
			})
		case s.effective() != current.effective():
			if err := s.store(ctx, db, tx, queue); err != nil {
				return out, err
			}
			out.Changed = true
		}
	}
	encoded, _ := json.Marshal(records) // it has only numbers
	_, err := tx.Exec(ctx, db.SQL(`UPDATE {s}.queues SET declared_retention = $2::text::jsonb WHERE name = $1::text`), queue, string(encoded))
	return out, err
}

// store changes the setting in the locked row of a queue, by queues_pkey.
func (s queueSetting) store(ctx context.Context, db *pgdb.DB, tx pgx.Tx, queue string) error {
	var micros *int64
	if s.effective() != Forever {
		micros = new(s.effective().Microseconds())
	}
	by := storetype.By{Actor: "coppice", Reason: "a program's service.Config sets it"}
	_, err := queues.UpdateTx(ctx, db, tx, queue, by, s.action, `UPDATE {s}.queues SET `+s.assign+` WHERE name = $1::text RETURNING true`, queue, micros)
	if err == nil && s.action == "history_retention" {
		_, err = tx.Exec(ctx, db.SQL(rescanSQL))
	}
	return err
}

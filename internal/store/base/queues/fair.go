package queues

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/backoff"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/store/storetype"
)

// SetFair sets whether a queue divides its slots among shares (docs/internals/fair.md). It returns false if nothing changed.
//
// It builds or drops the queue's index while work continues, which requires the role that owns the tables, and waits for
// older transactions. After an interruption, another call finishes the change. It opens two connections outside the pool.
func SetFair(ctx context.Context, db *pgdb.DB, queue string, fair bool, by storetype.By) (bool, error) {
	if err := validate.Queue(queue); err != nil {
		return false, fmt.Errorf("coppice: queue %w", err)
	}
	if err := by.Check(); err != nil {
		return false, err
	}
	unlock, err := lockIndexes(ctx, db)
	if err != nil {
		return false, indexError(queue, err)
	}
	defer unlock()
	drop := `DROP INDEX CONCURRENTLY IF EXISTS {s}.` + jobsql.FairIndex(queue)
	if !fair { // the index goes first, so that a role that may not drop it changes nothing
		if err := alterIndexes(ctx, db, drop); err != nil {
			return false, indexError(queue, err)
		}
		return Update(ctx, db, queue, by, "queue_unfair", `
			UPDATE {s}.queues SET fair = false WHERE name = $1::text AND fair RETURNING true`, queue)
	}
	valid, err := pgdb.QueryOne(ctx, db, pgdb.AdHoc(), pgx.RowTo[bool], `SELECT `+jobsql.HasFairIndex("$1::text"), queue)
	if err == nil && !valid {
		definition := `(priority, (` + jobsql.Share + `), run_at, id) WHERE ` + jobsql.InFairIndex(queue)
		err = alterIndexes(ctx, db, drop,
			`CREATE INDEX CONCURRENTLY `+jobsql.FairIndex(queue)+` ON {s}.jobs `+strings.ReplaceAll(definition, "j.", ""))
	}
	if err != nil {
		return false, indexError(queue, err)
	}
	return Update(ctx, db, queue, by, "queue_fair", `
		INSERT INTO {s}.queues AS q (name, fair) VALUES ($1::text, true)
		ON CONFLICT (name) DO UPDATE SET fair = true WHERE NOT (q.fair AND $2::boolean) RETURNING true`, queue, valid)
}

func indexError(queue string, err error) error {
	if pgdb.IsPermissionDenied(err) {
		return fmt.Errorf("change the index that makes queue %q fair: %w; use the role that runs the migrations", queue, err)
	}
	return fmt.Errorf("change the index that makes queue %q fair: %w", queue, err)
}

// timeouts selects the settings that would interrupt the build of an index.
const timeouts = ` FROM pg_settings WHERE name IN
	('statement_timeout', 'lock_timeout', 'transaction_timeout', 'idle_in_transaction_session_timeout')`

// lockIndexes serializes the calls of SetFair, because concurrent builds on one table deadlock. The advisory lock belongs to
// a transaction, so that it works through a pooler. A build waits for every snapshot, so this polls, and uses the simple
// protocol, which leaves none.
func lockIndexes(ctx context.Context, db *pgdb.DB) (unlock func(), err error) {
	conn, err := db.Connect(ctx)
	if err != nil {
		return nil, err
	}
	unlock = func() { _ = conn.Close(ctx) }
	take := db.SQL(`BEGIN ISOLATION LEVEL READ COMMITTED; SELECT set_config(name, '0', true)` + timeouts + `;
		SELECT WHERE pg_try_advisory_xact_lock(hashtextextended('coppice fair ' || {name}, 7305))`)
	for try := 0; ; try++ {
		tag, err := conn.Exec(ctx, take)
		if err == nil && tag.RowsAffected() == 1 {
			return unlock, nil
		}
		if err == nil {
			_, err = conn.Exec(ctx, `ROLLBACK`)
		}
		if err == nil {
			err = backoff.Sleep(ctx, backoff.Delay(10*time.Millisecond, time.Second, try))
		}
		if err != nil {
			unlock()
			return nil, err
		}
	}
}

// alterIndexes runs statements outside a transaction. It lifts the session's timeouts, unless a pooler, which reports a process
// id of its own, would pass the session on to others.
func alterIndexes(ctx context.Context, db *pgdb.DB, statements ...string) error {
	conn, err := db.Connect(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(ctx) }()
	lift := fmt.Sprintf(`SELECT set_config(name, '0', false)%s AND pg_backend_pid() = %d`, timeouts, conn.PgConn().PID())
	for _, text := range append([]string{lift}, statements...) {
		if _, err := conn.Exec(ctx, db.SQLWith(text)); err != nil {
			return err
		}
	}
	return nil
}

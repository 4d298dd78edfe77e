package enginetest

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/tree"
)

// Reset deletes all that Coppice has stored in the schema, such as jobs, dead letters, history, keys, limits and the settings of
// queues. The Env forgets its attempts, faults and skipped time, and declares the schedules, retention and limits of its
// [Config] again. Ids are not reused.
//
// Clients and services can stay in use. Running workers keep their leases, and the schedules that their programs declare start
// over. The handlers of deleted jobs are cancelled, but Reset does not wait for them.
//
// The application's tables never change, even in the same schema. If one of their rows has a foreign key to a row of Coppice's,
// Reset stops the test and names the table.
func (e *Env) Reset(t testing.TB) {
	t.Helper()
	defer e.acquire(t)()
	ctx, cancel := operation()
	defer cancel()
	check(t, e.client.Close(ctx), "wait for hooks")
	check(t, e.db.ExplainMissing(e.reset(ctx)), "reset")
	if e.worker != nil { // a new one has no open circuits
		e.worker.driver.Close()
		e.worker = nil
	}
	e.skipped.Store(0)
	e.mu.Lock()
	e.attempts = nil
	e.injections = nil
	e.mu.Unlock()
	e.declare(t)
}

// lockWait is how long a reset waits for rows that a transaction has locked.
const lockWait = 5 * time.Second

func (e *Env) reset(ctx context.Context) error {
	if e.tx != nil {
		return pgdb.WithSavepoint(ctx, e.tx, func(tx pgdb.Tx) error { return resetIn(ctx, e.db, tx) })
	}
	// The deletes ignore the lock order, so they give up before deadlock_timeout and start over.
	o := pgdb.TxOptions{Plan: pgdb.FreePlan, Set: `set_config('lock_timeout', '100ms', true)`, PoolWait: pgdb.ShortPoolWait}
	var workers []tree.WorkerID
	for began := time.Now(); ; {
		err := e.db.Transact(ctx, o, func(tx pgx.Tx) error {
			if err := resetIn(ctx, e.db, pgdb.PgxTx(tx)); err != nil {
				return err
			}
			return tx.QueryRow(ctx, e.db.SQL(`SELECT ARRAY(`+runningWorkers+`)`)).Scan(&workers)
		})
		switch {
		case err == nil && len(workers) > 0:
			notify.Directives(ctx, e.db, workers)
			return notify.Send(ctx, e.db, notify.SettingsChannel(e.db), []string{tree.DefaultQueue}) // workers reread all queues
		case !pgdb.IsLockTimeout(err):
			return err
		case time.Since(began) > min(lockWait, e.config.Timeout):
			return fmt.Errorf("an open transaction has locked some of Coppice's rows; end it first: %w", err)
		}
	}
}

// runningWorkers selects the workers that have a lease, except those of Envs. It scans workers, without locks.
const runningWorkers = `SELECT id FROM {s}.workers WHERE expires_at > now() AND name <> '` + workerName + `'`

// keptRows returns, by table, the condition of the rows that a running service needs.
func keptRows() map[string]string {
	return map[string]string{
		"workers":      `id IN (` + runningWorkers + `)`,
		"worker_kinds": `worker_id IN (` + runningWorkers + `)`,
		"kind_aliases": `EXISTS (` + runningWorkers + `)`,
		"schedules": `owner <> '` + scheduleOwner + `' AND removed_at IS NULL AND seen_at > now() - interval '1 minute'
			AND EXISTS (` + runningWorkers + `)`,
	}
}

// startOverSQL gives the remaining workers their queues again, and clears the state of the remaining schedules. It scans and
// locks schedules.
const startOverSQL = `WITH served AS (
	INSERT INTO {s}.queues (name) SELECT DISTINCT unnest(queues) FROM {s}.workers ON CONFLICT DO NOTHING
)
UPDATE {s}.schedules SET paused_at = NULL, paused_by = NULL, note = NULL, cursor_at = now(), paced_at = NULL, due_at = now(),
	watching = false, covered = '{}', backfill = NULL, clock_offset_us = 0, runs_started = 0, ticks_skipped = 0, ticks_missed = 0,
	error = NULL, error_at = NULL, covered_before = NULL, expired_from = NULL, expired_through = NULL`

func resetIn(ctx context.Context, db *pgdb.DB, tx pgdb.Tx) error {
	if err := checkForeignKeys(ctx, db, tx); err != nil {
		return err
	}
	if err := deleteRows(ctx, db, tx, keptRows()); err != nil {
		return err
	}
	return db.ExecTx(ctx, tx, startOverSQL)
}

// tableNames returns Coppice's tables, without partitions and the table of versions. It reads them from the schema's text, because
// the catalog cannot tell them from the application's.
//
//nolint:gochecknoglobals // reads the whole schema
var tableNames = sync.OnceValue(func() (names []string) {
	var script strings.Builder
	_ = migrations.Print(&script, "s") // the name is valid, and a strings.Builder does not fail
	for line := range strings.Lines(script.String()) {
		command, rest, _ := strings.Cut(line, ` "s".`)
		name, _, hasColumns := strings.Cut(rest, " (")
		if hasColumns && strings.HasPrefix(command, "CREATE ") && strings.Contains(command, " TABLE") && !strings.Contains(name, "goose") {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
})

// tablesSQL selects the schema's tables with the names $1, from the catalog.
const tablesSQL = ` FROM pg_class
	WHERE relname = ANY ($1::text[]::name[]) AND relnamespace = (SELECT oid FROM pg_namespace WHERE nspname = {name})`

// maxDeleteRounds ends a reset beside a program that keeps inserting jobs.
const maxDeleteRounds = 10

// deleteRows empties Coppice's tables, except for the rows that meet their table's condition in kept. TRUNCATE would cost far
// more, wait for every reader, and fail for any foreign key.
//
// One statement scans all tables that have pages and locks their rows, so that triggers find no half of a tree. It is repeated
// for the rows that triggers and workers have written meanwhile.
func deleteRows(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, kept map[string]string) error {
	used := db.SQL(`SELECT relname::text` + tablesSQL + ` AND (relkind = 'p' OR pg_relation_size(oid) > 0) ORDER BY 1`)
	for range maxDeleteRounds {
		var table string
		var deletes, found []string
		err := pgdb.QueryTx(ctx, tx, used, []any{tableNames()}, pgdb.ScanEach([]any{&table}, func() {
			deletes = append(deletes,
				fmt.Sprintf("%[1]s AS (DELETE FROM {s}.%[1]s WHERE (%[2]s) IS NOT TRUE RETURNING 1)", table, cmp.Or(kept[table], "false")))
			found = append(found, "EXISTS (TABLE "+table+")")
		}))
		if err != nil || len(deletes) == 0 {
			return err
		}
		var deleted bool
		text := db.SQL("WITH " + strings.Join(deletes, ",\n") + " SELECT " + strings.Join(found, " OR "))
		if err := pgdb.QueryTx(ctx, tx, text, nil, pgdb.ScanTxRow(&deleted)); err != nil || !deleted {
			return err
		}
	}
	return nil
}

// foreignKeysSQL lists the foreign keys to the tables $1, with their columns. Coppice has none of its own. It reads the catalog.
const foreignKeysSQL = `SELECT conrelid::regclass::text, confrelid::regclass::text,
	(SELECT string_agg(quote_ident(attname), ', ') FROM pg_attribute WHERE attrelid = conrelid AND attnum = ANY (conkey))
FROM pg_constraint WHERE contype = 'f' AND confrelid IN (SELECT oid` + tablesSQL + `)`

// checkForeignKeys fails if a row of the application refers to one of Coppice's, since the delete could cascade to it. It scans
// the referring tables, without locks.
func checkForeignKeys(ctx context.Context, db *pgdb.DB, tx pgdb.Tx) error {
	type foreignKey struct{ from, to, columns string }
	var key foreignKey
	var keys []foreignKey
	collect := pgdb.ScanEach([]any{&key.from, &key.to, &key.columns}, func() { keys = append(keys, key) })
	if err := pgdb.QueryTx(ctx, tx, db.SQL(foreignKeysSQL), []any{tableNames()}, collect); err != nil {
		return err
	}
	for _, key := range keys {
		var refers bool
		text := fmt.Sprintf("SELECT EXISTS (SELECT FROM %s WHERE ROW(%s) IS NOT NULL)", key.from, key.columns)
		if err := pgdb.QueryTx(ctx, tx, text, nil, pgdb.ScanTxRow(&refers)); err != nil {
			return err
		}
		if refers {
			return fmt.Errorf("rows of %s have a foreign key to %s; delete them first, because Reset changes only Coppice's tables", key.from, key.to)
		}
	}
	return nil
}

package enginetest

import (
	"context"
	"errors"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
)

// connect creates the client, on the application's pool or transaction, or else in a new schema.
func (e *Env) connect(t testing.TB) error {
	t.Helper()
	config := &e.config
	given := 0
	for _, set := range []bool{config.DatabaseURL != "", config.Pool != nil, config.Tx != nil, config.SQLTx != nil} {
		if set {
			given++
		}
	}
	ctx, cancel := operation()
	defer cancel()
	switch {
	case given > 1:
		return errors.New("set only one of DatabaseURL, Pool, Tx and SQLTx")
	case config.Tx != nil || config.SQLTx != nil:
		return e.useTx(ctx, t)
	case config.Pool != nil:
		e.pool = config.Pool
		e.url = e.pool.Config().ConnString()
		if err := e.createClient(); err != nil {
			return err
		}
		return e.db.CheckSchema(ctx)
	}
	database, err := openDatabase(config.DatabaseURL, func(step string) { t.Logf("enginetest: %s", step) })
	t.Cleanup(func() {
		if err := database.close(min(graceTime, config.Timeout)); err != nil {
			t.Errorf("enginetest: %v", err)
		}
	})
	if err != nil {
		return err
	}
	e.pool = database.pool
	e.url = database.url
	config.Client.Schema = database.schema
	return e.createClient()
}

func (e *Env) createClient() (err error) {
	if e.client, err = engine.NewClient(e.pool, e.config.Client); err == nil {
		e.db = pgdb.Of(e.client.Store())
	}
	return err
}

func (e *Env) useTx(ctx context.Context, t testing.TB) (err error) {
	t.Helper()
	tx := newTestTx(ctx, &e.config)
	var like *pgx.ConnConfig
	if tx.conn != nil {
		like = tx.conn.Config()
	}
	if e.pool, err = unconnectedPool(like, errNoPool); err != nil {
		return err
	}
	t.Cleanup(e.pool.Close)
	if err := e.createClient(); err != nil {
		return err
	}
	e.tx = tx.tx
	pgdb.UseTestTx(e.db, tx.lend)
	if tx.conn != nil {
		if err := e.db.CheckSchema(ctx); err != nil {
			return err
		}
		tx.atCommit = e.db.SQL(recordPeriodsSQL + "; " + correctTimesSQL)
	}
	// engine.CompleteTx would otherwise leave a child's completion to a commit that never comes.
	return e.db.ExplainMissing(e.db.ExecTx(ctx, e.tx, `SET CONSTRAINTS {s}.write_completion_at_commit IMMEDIATE`))
}

// leaveSQL deletes an Env's worker $1, and its schedules $2, whose names it returns. It scans these small tables, and locks the rows that
// it deletes.
const leaveSQL = `WITH worker AS (
	DELETE FROM {s}.workers WHERE id = $1::bigint AND NOT EXISTS (SELECT FROM {s}.jobs WHERE worker_id = $1::bigint)
), gone AS (
	DELETE FROM {s}.schedules WHERE name = ANY ($2::text[]) AND owner = '` + scheduleOwner + `' RETURNING name
), waiting AS (
	DELETE FROM {s}.waiting_runs WHERE schedule IN (TABLE gone)
), waits AS (
	DELETE FROM {s}.schedule_waits WHERE schedule IN (TABLE gone) RETURNING {s}.start_deadlines({name}, root_id, deadline_jobs)
), runs AS (
	DELETE FROM {s}.schedule_runs WHERE schedule IN (TABLE gone)
)
SELECT ARRAY(TABLE gone)`

// leavePool removes what would affect the next test on the application's pool. It is not an error if the test has already closed
// the pool or dropped the database.
func (e *Env) leavePool(ctx context.Context) {
	var worker int64
	if e.worker != nil {
		worker = int64(e.worker.id)
	}
	var schedules []string
	for _, definition := range e.config.Schedules {
		schedules = append(schedules, definition.Name)
	}
	if worker != 0 || len(schedules) > 0 {
		o := pgdb.TxOptions{Plan: pgdb.FreePlan, LockWait: pgdb.BriefWait, PoolWait: pgdb.ShortPoolWait, Retry: pgdb.NoRetry}
		_ = e.db.Transact(ctx, o, func(tx pgx.Tx) error {
			var gone []string
			err := tx.QueryRow(ctx, e.db.SQL(leaveSQL), worker, schedules).Scan(&gone)
			for _, name := range gone {
				err = errors.Join(err, period.Forget(ctx, e.db, pgdb.PgxTx(tx), name))
			}
			return err
		})
	}
}

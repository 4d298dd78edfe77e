package upgrade_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/tests/compat/upgrade/pipeline"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestMain(m *testing.M) { testdb.Main(m) }

func TestWhatAReleaseStoredSurvivesMigrationAndRunsToTheEnd(t *testing.T) {
	t.Parallel()
	dumps := dumpsIn(t, ".")
	require.Subset(t, dumps, []string{filepath.Join("testdata", "0.1.0.sql"), filepath.Join("testdata", "0.2.0.sql")})
	for _, dump := range dumps {
		t.Run(filepath.Base(dump), func(t *testing.T) {
			t.Parallel()
			slowUnlessLast(t, dump)
			db := testdb.NewWith(t, testdb.Empty{})
			restore(t, db, dump)
			requireEveryState(t, db.Pool)
			client := migrateWithoutLoss(t, db)
			unfinished := list[int64](t, db.Pool, `SELECT id FROM coppice.jobs UNION ALL SELECT id FROM coppice.dead_jobs ORDER BY 1`)
			finish(t, client)

			assert.Equal(t, unfinished, list[int64](t, db.Pool, `SELECT id FROM coppice.history WHERE state = 'completed' AND id = ANY ($1) ORDER BY 1`, unfinished))
			assert.Equal(t, []string{"done"}, list[string](t, db.Pool, `SELECT state FROM coppice.bulks`))
			assertResults(t, db.Pool)
			testcheck.AssertInvariants(t, client.Store())
			db.AssertNoDeadlocks(t)
		})
	}
}

// migrateWithoutLoss migrates up, and requires that every row stays the same, except for what is [converted], and that every job can be read.
func migrateWithoutLoss(t *testing.T, db *testdb.DB) *engine.Client {
	t.Helper()
	ctx := t.Context()
	columns := columnsOf(t, db.Pool)
	started := behindOldWorkers(t, db.Pool)
	stored, checkPlainValues := rowsOf(t, db.Pool, columns, started), expectPlainValues(t, db.Pool, started)
	m, err := migrations.ForPool(db.Pool, db.Schema)
	require.NoError(t, err)
	released, err := m.Version(ctx)
	require.NoError(t, err)

	applied, err := m.Up(ctx)
	require.NoError(t, err)
	require.Len(t, applied, int(migrations.Latest()-released))
	require.Equal(t, stored, rowsOf(t, db.Pool, columns, started))
	checkPlainValues()

	client, err := engine.NewClient(db.Pool, engine.ClientConfig{})
	require.NoError(t, err)
	testcheck.AssertInvariants(t, client.Store())
	requireReadable(t, client.Store())
	return client
}

// restore loads a dump into an empty database. Its workers are gone, so it ends the leases that are still live.
func restore(t *testing.T, db *testdb.DB, dump string) {
	t.Helper()
	sql, err := os.ReadFile(dump)
	require.NoError(t, err)
	conn, err := pgx.Connect(t.Context(), db.URL) // the dump changes its session's settings
	require.NoError(t, err)
	_, err = conn.Exec(t.Context(), string(sql))
	require.NoError(t, conn.Close(t.Context()))
	require.NoError(t, err)
	_, err = db.Pool.Exec(t.Context(), `UPDATE coppice.workers SET beat_at = now() - interval '1 second', expires_at = now() WHERE expires_at > now()`)
	require.NoError(t, err)
}

func list[T any](t *testing.T, pool *pgxpool.Pool, sql string, args ...any) []T {
	t.Helper()
	rows, err := pool.Query(t.Context(), sql, args...)
	require.NoError(t, err)
	values, err := pgx.CollectRows(rows, pgx.RowTo[T])
	require.NoError(t, err, sql)
	return values
}

func count(t *testing.T, pool *pgxpool.Pool, from string, args ...any) int {
	t.Helper()
	return list[int](t, pool, `SELECT count(*) FROM coppice.`+from, args...)[0]
}

// requireEveryState keeps a dump from passing because it has too little in it.
func requireEveryState(t *testing.T, pool *pgxpool.Pool) {
	t.Helper()
	for _, rows := range []string{
		`jobs WHERE state = 'ready'`, `jobs WHERE state = 'scheduled' AND attempt = 0`, `jobs WHERE state = 'scheduled' AND attempt > 0`,
		`jobs WHERE state = 'running' AND checkpoint IS NOT NULL AND steps IS NOT NULL`, `jobs WHERE state = 'waiting' AND stalled_at IS NOT NULL`,
		`jobs WHERE held`, `jobs WHERE parked AND group_key IS NOT NULL`, `jobs WHERE parked AND limit_key IS NOT NULL`, `jobs WHERE NOT sealed`,
		`jobs WHERE dedup_key IS NOT NULL`, `dead_jobs WHERE reason = 'fatal'`, `dead_jobs WHERE reason = 'fail_fast'`, `dead_jobs WHERE reason = 'by_hand'`,
		`dead_jobs WHERE kept`, `dead_jobs WHERE parent_id IN (SELECT id FROM coppice.history)`, `results`, `job_errors WHERE stack IS NOT NULL`,
		`history WHERE state = 'completed'`, `history WHERE state = 'cancelled'`, `bulks WHERE state = 'paused' AND done BETWEEN 1 AND matched - 1`,
		`limits`, `audit`, `queues WHERE paused_at IS NOT NULL`, `queues WHERE hidden`, `workers`, `passes`,
	} {
		require.Positive(t, count(t, pool, rows), rows)
	}
}

// converted lists the tables, and the columns as TABLE.COLUMN, that a migration drops or rewrites. Other tests check what becomes of them.
func converted() []string {
	return strings.Fields(`
		workers.id worker_kinds.worker_id jobs.worker_id
		workers.reads_inputs workers.checks_once workers.lost_jobs schedules.needs_schema schedules.outdated_program schedules.outdated_at
		bulks.pace bulks.tokens bulks.withheld_tokens bulks.needs_schema bulks.filter bulks.options
		job_bulks.pace job_bulks.tokens job_bulks.withheld_tokens job_bulks.needs_schema
		rerun_bulks.pace rerun_bulks.tokens rerun_bulks.withheld_tokens rerun_bulks.needs_schema
		jobs.seal_by dead_jobs.seal_by dismissed_jobs.seal_by history.seal_by history.keep_ms results.used
		period_steps.dead_dependencies period_steps.dead_conditions need_edges.unrepaired
		bulk_outcomes.created_before bulk_outcomes.awaiting_at
		dead_jobs.effect once_work.begun_by once_work.begun_at once_work.interrupted_at once_work.due_at
		queues.dead_retention queues.archive_after passes.stores_retention passes.program_version archived_jobs workers.knows_run_leases
	`)
}

// columnsOf returns the columns of every table, which include the documented ones, as a list for a query. It leaves out what is [converted].
func columnsOf(t *testing.T, pool *pgxpool.Pool) map[string]string {
	t.Helper()
	columns := map[string]string{}
	for _, table := range list[[]string](t, pool, `SELECT ARRAY[c.relname::text, string_agg(format('%I, pg_typeof(%1$I)', a.attname), ', ' ORDER BY a.attnum)]
		FROM pg_class c JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped
		WHERE c.relnamespace = 'coppice'::regnamespace AND c.relkind IN ('r', 'p') AND NOT c.relispartition AND c.relname <> 'goose_db_version'
			AND c.relname <> ALL ($1::text[]) AND c.relname || '.' || a.attname <> ALL ($1::text[])
		GROUP BY c.relname`, converted()) {
		columns[table[0]] = table[1]
	}
	return columns
}

// rowsOf returns the values and types of those columns, as text. It leaves out the live jobs that the migration starts.
func rowsOf(t *testing.T, pool *pgxpool.Pool, columns map[string]string, started []int64) map[string][]string {
	t.Helper()
	rows := map[string][]string{}
	for table, names := range columns {
		from, args := table, []any{}
		if table == "jobs" {
			from, args = `jobs WHERE id <> ALL ($1)`, []any{started}
		}
		rows[table] = list[string](t, pool, `SELECT ROW(`+names+`)::text FROM coppice.`+from+` ORDER BY 1`, args...)
	}
	return rows
}

// requireReadable reads every bulk operation and every job through the API, and compares the job with its row.
func requireReadable(t *testing.T, st *store.Store) {
	t.Helper()
	for _, table := range []string{"bulks", "job_bulks", "rerun_bulks"} {
		for _, id := range list[dlqtype.BulkID](t, st.Pool(), `SELECT id FROM coppice.`+table) {
			_, err := dlq.New(st).Bulk(t.Context(), id)
			require.NoError(t, err)
		}
	}
	for _, table := range []string{"jobs", "dead_jobs", "history"} {
		for _, id := range list[int64](t, st.Pool(), `SELECT id FROM coppice.`+table) {
			job, err := st.Job(t.Context(), tree.ID(id))
			require.NoError(t, err)
			row := list[[]string](t, st.Pool(), `SELECT ARRAY[kind, queue, state, args::text] FROM coppice.`+table+` WHERE id = $1`, id)[0]
			read := []string{job.Kind, job.Queue, string(job.State), string(job.Args)}
			require.Equal(t, row, read)
			failures, err := st.Errors(t.Context(), job.ID, 0)
			require.NoError(t, err)
			require.Len(t, failures, count(t, st.Pool(), `job_errors WHERE job_id = $1`, id))
		}
	}
}

// finish does what an operator would after the outage, and waits until every job has ended.
func finish(t *testing.T, client *engine.Client) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	st, letters, by := client.Store(), dlq.New(client.Store()), store.By{Actor: "test"}
	ok := func(_ any, err error) {
		t.Helper()
		require.NoError(t, err)
	}
	worker, err := engine.NewWorker(client, pipeline.Handlers(func() bool { return false }),
		engine.WorkerConfig{Queues: pipeline.Queues(), PollInterval: 50 * time.Millisecond})
	require.NoError(t, err)
	upkeep, err := reaper.New(st, reaper.Config{Rescue: "@every 1s"})
	require.NoError(t, err)

	// On a server that started after a worker's last heartbeat, the reaper gives it one more lease to come back.
	ok(st.Pool().Exec(ctx, `UPDATE coppice.workers SET expires_at = beat_at + interval '100 milliseconds'`))
	ok(st.ResumeQueue(ctx, pipeline.PausedQueue, by))
	for _, id := range list[tree.ID](t, st.Pool(), `SELECT id FROM coppice.jobs WHERE NOT sealed`) {
		ok(nil, client.Seal(ctx, id))
	}
	for _, id := range list[tree.ID](t, st.Pool(), `SELECT DISTINCT root_id FROM coppice.jobs`) {
		ok(client.Release(ctx, id, store.ScopeTree, by))
		ok(client.RunNow(ctx, id, store.ScopeTree, by))
	}
	require.NoError(t, worker.Start(ctx))
	defer func() { require.NoError(t, worker.Stop(ctx)) }()
	require.NoError(t, upkeep.Start())
	defer func() { require.NoError(t, upkeep.Stop(ctx)) }()
	for _, id := range list[dlqtype.BulkID](t, st.Pool(), `SELECT id FROM coppice.bulks`) {
		others := count(t, st.Pool(), `dead_jobs WHERE queue <> $1`, pipeline.MailQueue)
		ok(letters.Resume(ctx, by, id))
		ok(letters.Run(ctx, id, nil))
		require.Zero(t, count(t, st.Pool(), `dead_jobs WHERE queue = $1 AND bulk_id IS NULL`, pipeline.MailQueue), "the bulk retry took what was left")
		require.Equal(t, others, count(t, st.Pool(), `dead_jobs WHERE queue <> $1`, pipeline.MailQueue), "and nothing outside its filter")
	}
	ok(letters.RetryMatching(ctx, by, dlq.Options{Reopen: true}, dlq.Filter{All: true}, nil))
	eventually(t, "every job ends", func() bool { return count(t, st.Pool(), `jobs`) == 0 })
	require.Empty(t, list[string](t, st.Pool(), `SELECT error FROM coppice.dead_jobs`))
}

// assertResults checks the result of every completed job against its args.
func assertResults(t *testing.T, pool *pgxpool.Pool) {
	t.Helper()
	require.Positive(t, count(t, pool, `history WHERE kind = 'sum' AND parent_id IS NULL AND result IS NOT NULL`))
	assert.Empty(t, list[string](t, pool, `SELECT format('job %s with %s has the result %s', id, args, result) FROM coppice.history
		WHERE state = 'completed' AND parent_id IS NULL AND result::text IS DISTINCT FROM coalesce(args->>'Want', args->>'Value')`))
}

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	end := time.Now().Add(2 * time.Minute)
	for tick := time.Tick(20 * time.Millisecond); !holds(); <-tick {
		require.True(t, time.Now().Before(end), "waiting until %s", what)
	}
}

package dlq_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/pglocal"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

type task struct{ Fails bool }

func (task) Kind() string { return "task" }

// useEveryTable lets jobs die, and then deletes, reopens, detaches and purges, which updates or deletes rows of every
// table that has no primary key.
func useEveryTable(t *testing.T, pool *pgxpool.Pool, schema string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	client, err := engine.NewClient(pool, engine.ClientConfig{Schema: schema})
	require.NoError(t, err)
	st, letters, by := client.Store(), dlq.New(client.Store()), dlq.By{Actor: "test"}
	defer testcheck.AssertInvariants(t, st)
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, func(ctx context.Context, job *engine.Job[task]) (int, error) {
		if job.Args.Fails {
			return 0, engine.Fatal(errors.New("broken"))
		}
		return 1, pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error { return engine.CompleteTx(ctx, tx, 1) })
	})
	engine.MustFinalize(handlers, func(context.Context, *engine.Job[task], *engine.Children) (int, error) { return 1, nil })
	worker, err := engine.NewWorker(client, handlers, engine.WorkerConfig{})
	require.NoError(t, err)
	require.NoError(t, worker.Start(ctx))
	stop := func() { _ = worker.Stop(ctx) }
	defer stop()

	var dead []tree.ID
	for range 3 {
		root := tree.New(task{}, tree.OnDead(tree.Proceed), tree.KeepFor(time.Millisecond))
		got, err := client.Insert(ctx, root.Add(tree.New(task{Fails: true}), tree.New(task{}).Add(tree.New(task{}))))
		require.NoError(t, err)
		_, err = engine.Wait[int](ctx, client, got.IDs[0])
		require.NoError(t, err)
		dead = append(dead, got.IDs[1])
	}
	stop()

	deleted, err := letters.Delete(ctx, by, dead[0])
	require.NoError(t, err)
	require.Equal(t, 1, deleted.Entries)
	for i, options := range []dlq.Options{{Reopen: true}, {Detach: true}} {
		retried, err := letters.Retry(ctx, by, options, dead[i+1])
		require.NoError(t, err)
		require.Empty(t, retried.Refused)
		_, err = client.Cancel(ctx, dead[i+1], store.ScopeTree, by)
		require.NoError(t, err)
	}
	folded, err := deadletter.FoldTallies(ctx, pgdb.Of(st))
	require.NoError(t, err)
	require.Positive(t, folded)
	purged, err := retention.PurgeHistory(ctx, pgdb.Of(st), retention.DefaultPurgePages)
	require.NoError(t, err)
	require.Positive(t, purged.Rows)
}

func execAt(t *testing.T, url, sql string) {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), url)
	require.NoError(t, err)
	defer func() { require.NoError(t, conn.Close(t.Context())) }()
	_, err = conn.Exec(t.Context(), sql)
	require.NoError(t, err, sql)
}

func TestOperationsWorkInARenamedSchema(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	db := testdb.New(t)
	const name = `"$user"'s %I jobs`
	schema := pgx.Identifier{name}.Sanitize()
	execAt(t, db.Admin, `ALTER SCHEMA coppice RENAME TO `+schema)
	useEveryTable(t, db.Pool, name)

	execAt(t, db.URL, `INSERT INTO `+schema+`.dead_jobs (id, root_id, state, queue, kind, args, reason)
		VALUES (1, 1, 'dead', 'a', 'k', '{}', 'fatal')`)
	st, err := store.New(db.Pool, name)
	require.NoError(t, err)
	testcheck.AssertInvariants(t, st)
	execAt(t, db.URL, `TRUNCATE `+schema+`.dead_jobs`)
	testcheck.AssertInvariants(t, st)
}

func TestOperationsWorkWhenAllTablesArePublished(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, setUp := range map[string]string{
		"partitions created by a worker": ``,
		"a partition created without a replica identity": `DO $$ DECLARE day timestamp := date_trunc('day', now() AT TIME ZONE 'UTC'); BEGIN
			EXECUTE format('CREATE TABLE coppice.history_%s PARTITION OF coppice.history FOR VALUES FROM (%L) TO (%L)',
				to_char(day, 'YYYYMMDD'), day AT TIME ZONE 'UTC', (day + interval '1 day') AT TIME ZONE 'UTC'); END $$`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := testdb.New(t)
			db.PastMidnight(t)
			execAt(t, db.URL, setUp)
			execAt(t, db.Admin, `CREATE PUBLICATION p FOR ALL TABLES`)
			useEveryTable(t, db.Pool, db.Schema)
		})
	}
}

// TestLogicalReplicationCopiesEveryChange sets up logical replication as docs/operations/backups.md says.
func TestLogicalReplicationCopiesEveryChange(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	ctx := t.Context()
	options := pglocal.Options{Folder: testdb.ServerFolder(t), Unsafe: true}
	server, err := pglocal.Start(ctx, options)
	require.NoError(t, err)
	execAt(t, server.URL(), `ALTER SYSTEM SET wal_level = logical`)
	execAt(t, server.URL(), `ALTER SYSTEM SET max_wal_senders = 4`)
	require.NoError(t, server.Close(ctx))
	server, err = pglocal.Start(ctx, options)
	require.NoError(t, err)
	defer func() { require.NoError(t, server.Close(ctx)) }()

	pools := map[string]*pgxpool.Pool{}
	for _, name := range []string{"origin", "copy"} {
		execAt(t, server.URL(), `CREATE DATABASE `+name)
		config, err := pgxpool.ParseConfig(server.URL())
		require.NoError(t, err)
		config.ConnConfig.Database = name
		pool, err := pgxpool.NewWithConfig(ctx, config)
		require.NoError(t, err)
		defer pool.Close()
		m, err := migrations.ForPool(pool, migrations.DefaultSchema)
		require.NoError(t, err)
		_, err = m.Up(ctx)
		require.NoError(t, err)
		pools[name] = pool
	}
	st, err := store.New(pools["copy"], migrations.DefaultSchema)
	require.NoError(t, err)
	_, err = retention.EnsurePartitions(ctx, pgdb.Of(st)) // replication copies no partitions
	require.NoError(t, err)
	c := pools["origin"].Config().ConnConfig
	for _, step := range [][2]string{
		{"origin", `CREATE PUBLICATION p FOR ALL TABLES WITH (publish_via_partition_root)`},
		{"origin", `SELECT pg_create_logical_replication_slot('s', 'pgoutput')`},
		{"copy", `ALTER TABLE coppice.history ADD PRIMARY KEY (id, finished_at)`},
		{"copy", fmt.Sprintf(`CREATE SUBSCRIPTION s CONNECTION 'host=%s port=%d user=%s password=''%s'' dbname=origin' PUBLICATION p
			WITH (create_slot = false, copy_data = false, synchronous_commit = on)`, c.Host, c.Port, c.User, c.Password)},
	} {
		_, err := pools[step[0]].Exec(ctx, step[1])
		require.NoError(t, err, step[1])
	}
	useEveryTable(t, pools["origin"], migrations.DefaultSchema)

	rows := func(name string) (all string) {
		require.NoError(t, pools[name].QueryRow(ctx, `SELECT string_agg(r, E'\n' ORDER BY r) FROM (
			SELECT h::text FROM coppice.history h UNION ALL SELECT e::text FROM coppice.job_errors e UNION ALL
			SELECT c::text FROM coppice.dead_changes c
			UNION ALL SELECT a::text FROM coppice.audit a UNION ALL SELECT '') AS t(r)`).Scan(&all))
		return all
	}
	want := rows("origin")
	require.Eventually(t, func() bool { return rows("copy") == want }, time.Minute, 20*time.Millisecond)
	_, err = pools["copy"].Exec(ctx, `SELECT setval('coppice.job_ids', 1000), setval('coppice.worker_ids', 1000)`)
	require.NoError(t, err)
	testcheck.AssertInvariants(t, st)
}

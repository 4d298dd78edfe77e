package engine_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/tree"
)

// TestOutcomesAreWrittenWhereTheEncodingLacksTheirCharacters uses a LATIN1 database and a handler that returns other
// characters.
func TestOutcomesAreWrittenWhereTheEncodingLacksTheirCharacters(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	db := testdb.New(t)
	config, err := pgxpool.ParseConfig(db.Admin)
	require.NoError(t, err)
	admin, err := pgx.ConnectConfig(t.Context(), config.ConnConfig)
	require.NoError(t, err)
	name := db.Name + "_latin1"
	_, err = admin.Exec(t.Context(), `CREATE DATABASE `+name+` TEMPLATE template0 ENCODING 'LATIN1' LOCALE 'C'`)
	require.NoError(t, err)
	t.Cleanup(func() {
		_, err := admin.Exec(context.Background(), `DROP DATABASE `+name+` WITH (FORCE)`)
		require.NoError(t, err)
		require.NoError(t, admin.Close(context.Background()))
	})
	config.ConnConfig.Database, config.ConnConfig.RuntimeParams["client_encoding"] = name, "UTF8"
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	tables, err := migrations.ForPool(pool, migrations.DefaultSchema)
	require.NoError(t, err)
	_, err = tables.Up(t.Context())
	require.NoError(t, err)

	k := newFixtureOn(t, db, pool)
	const text = "é – 漢字 🌳"
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		switch {
		case job.Args.N == 0 && job.Attempt == 1:
			if err := job.SetProgress(ctx, 0.5, text); err != nil {
				return nil, engine.Fatal(err)
			}
			return nil, errors.New("again")
		case job.Args.N == 0:
			var seen string
			_, err := job.Checkpoint(&seen)
			return seen, err
		case job.Attempt == 1:
			return nil, errors.New(text)
		}
		panic(text)
	})
	require.NoError(t, engine.Work(k.reg, func(context.Context, *engine.Job[roll]) (any, error) { return nil, errors.New(text) },
		engine.Circuit(engine.CircuitConfig{
			Failures: 1, Cooldown: time.Hour,
		}), engine.CircuitKey(func(*engine.Job[roll]) string { return "漢" })))
	k.work(engine.WorkerConfig{Backoff: fast()})
	done, err := engine.Wait[string](t.Context(), k.Client, k.insert(tree.New(task{0})).ID)
	require.NoError(t, err)
	require.Equal(t, text, done, "the result is unchanged")
	failed := k.insert(tree.New(task{1}, tree.MaxAttempts(2))).ID
	require.Equal(t, `panic: \u00e9 \u2013 \u6f22\u5b57 \ud83c\udf33`, k.await(failed, tree.Dead).Error)
	require.Len(t, k.failures(failed), 2)
	// The database's encoding lacks the upper case of some.
	for text, found := range map[string]int64{`Panic: \U00E9`: 1, "task": 0, "µÿ": 0} {
		n, err := deadletter.CountDead(t.Context(), pgdb.Of(k.Store()), deadletter.DeadFilter{Text: text})
		require.NoError(t, err, text)
		require.Equal(t, found, n, text)
	}

	k.insert(tree.New(roll{})) // its first attempt opens the circuit, which postpones the second
	for _, sql := range []string{
		`SELECT c.name FROM coppice.workers, json_to_recordset(circuits) AS c(name text, error text)`, `SELECT circuit FROM coppice.jobs`,
	} {
		k.eventually(func() bool {
			var circuit string
			return pool.QueryRow(t.Context(), sql).Scan(&circuit) == nil && circuit == `roll/\u6f22`
		}, "not written: %s", sql)
	}
}

package enginetest_test

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// privateEnv returns an Env that has a whole database, as its superuser.
func privateEnv(t testing.TB) *enginetest.Env {
	if os.Getenv(enginetest.URLEnv) != "" {
		t.Skip("needs the private server")
	}
	return enginetest.New(t, nil, enginetest.Config{})
}

func TestEachTestHasItsOwnExtensionsAndDefaultSchema(t *testing.T) {
	t.Parallel()
	for range 2 {
		env := privateEnv(t)
		execSQL(t, env.Pool(), "CREATE EXTENSION citext; CREATE TABLE public.users (name citext)")
		client, err := engine.NewClient(env.Pool(), engine.ClientConfig{})
		require.NoError(t, err)
		_, err = client.Insert(t.Context(), tree.New(Mail{}))
		require.NoError(t, err)
		require.NoError(t, client.Close(t.Context()))
		env.Jobs(t).RequireShape(t, "mail ready")
	}
}

func TestTestsInOneDatabaseShareExtensionsUntilTheLastEnds(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	owner := privateEnv(t)
	execSQL(t, owner.Pool(), "DROP SCHEMA "+owner.Schema()+"_app") // so that it does not count as a test
	const migration = "CREATE EXTENSION IF NOT EXISTS citext; CREATE TABLE users (name citext)"
	config := enginetest.Config{DatabaseURL: owner.URL()}
	t.Cleanup(func() {
		require.Zero(t, queryValue[int](t, owner.Pool(),
			"SELECT count(*) + (SELECT count(*) FROM pg_event_trigger) FROM pg_extension WHERE extname = 'citext'"))
	})
	second := enginetest.New(t, nil, config)
	migrated := make(chan error, 1)
	require.Empty(t, runFake(func(fake testing.TB) {
		tx := beginTx(t, enginetest.New(fake, nil, config).Pool())
		_, err := tx.Exec(t.Context(), migration)
		require.NoError(t, err)
		go func() {
			_, err := second.Pool().Exec(t.Context(), migration)
			migrated <- err
		}()
		require.Eventually(t, func() bool {
			return queryValue[bool](t, owner.Pool(),
				"SELECT EXISTS (SELECT FROM pg_stat_activity WHERE application_name = $1 AND wait_event_type = 'Lock')", second.Schema())
		}, time.Minute, 10*time.Millisecond)
		require.NoError(t, tx.Commit(t.Context()))
		require.NoError(t, <-migrated)
	}).failures)
	require.True(t, queryValue[bool](t, second.Pool(), "INSERT INTO users VALUES ('Ann') RETURNING name = 'ANN'"))
}

func TestASchemaIsReusedOnlyIfItIsAsNew(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	owner := privateEnv(t)
	role := owner.Schema() // which is also the database's name
	execSQL(t, owner.Pool(), "CREATE ROLE "+role+" LOGIN PASSWORD 'test'; GRANT CREATE ON DATABASE "+role+" TO "+role)
	defer execSQL(t, owner.Pool(), "DROP OWNED BY "+role+"; DROP ROLE "+role)
	run := func(test func(*enginetest.Env)) (table uint32) {
		require.Empty(t, runFake(func(fake testing.TB) {
			env := enginetest.New(fake, handlers(), enginetest.Config{DatabaseURL: owner.URL() + "&password=test&user=" + role})
			require.Equal(t, role, queryValue[string](t, env.Pool(), "SELECT current_user"))
			require.Equal(t, []string{"goose_db_version"}, tablesWithRows(t, env))
			require.Equal(t, 1, queryValue[int](t, env.Pool(), "SELECT "+env.Schema()+".insert_job('mail', '{}')"))
			execSQL(t, env.Pool(), "CREATE TABLE users ()")
			table = queryValue[uint32](t, env.Pool(), "SELECT $1::text::regclass::oid", env.Schema()+".jobs")
			test(env)
		}).failures)
		return table
	}
	spares := func() []string {
		return queryValue[[]string](t, owner.Pool(), "SELECT ARRAY(SELECT nspname::text FROM pg_namespace WHERE nspname ^@ 'enginetest_spare')")
	}
	first := run(func(env *enginetest.Env) {
		leaveJobs(t, env)
		env.Advance(t, time.Hour)
	})
	require.Equal(t, first, run(func(env *enginetest.Env) { env.Drain(t) }))
	execSQL(t, owner.Pool(), "TRUNCATE "+spares()[0]+".goose_db_version")
	require.NotEqual(t, first, run(func(env *enginetest.Env) {
		execSQL(t, env.Pool(), "ALTER TABLE "+env.Schema()+".jobs ALTER priority SET DEFAULT 3")
	}))
	require.Empty(t, spares())
}

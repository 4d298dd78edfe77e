package migrationtools

import (
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/coppicehq/coppice/internal/testutil/testroles"
	"github.com/coppicehq/coppice/migrations"
)

const (
	oddSchema = `Our "job's"; -- $coppice$ {to} 5% \`

	// saveSettings is a later migration, which records the settings that earlier ones left in its session.
	saveSettings = `CREATE TABLE changed AS SELECT name FROM pg_settings WHERE source = 'session' AND setting <> reset_val;`
)

func TestInstallGoesUpDownAndUp(t *testing.T) {
	t.Parallel()
	for driver, schema := range map[string]string{"postgres": "coppice", "pgx5": "public", "goose": oddSchema} {
		t.Run(driver, func(t *testing.T) {
			t.Parallel()
			a := newApplication(t, driver, schema)
			a.add("001_users", `CREATE TABLE users ();`, `DROP TABLE users;`)
			a.addCoppice(0)
			a.add("003_later", saveSettings, `DROP TABLE changed;`)
			tool := a.tool()
			require.NoError(t, tool.up())
			a.exec(fmt.Sprintf(`CREATE TABLE %[1]s.history_20200101 PARTITION OF %[1]s.history FOR VALUES FROM ('2020-01-01') TO ('2020-01-02')`,
				pgx.Identifier{schema}.Sanitize()))
			require.NoError(t, tool.down())
			assert.Empty(t, a.catalog())

			require.NoError(t, tool.up())
			assert.Empty(t, a.list(`TABLE public.changed`))
			a.exec(`DROP TABLE users, changed`)
			assert.Equal(t, wantedCatalog(t, schema), a.catalog())
			require.NoError(t, a.coppice.Check(t.Context()))
		})
	}
}

func TestUpgradeFromEveryReleaseGoesUpAndDown(t *testing.T) {
	t.Parallel()
	want := wantedCatalog(t, oddSchema)
	forEachDriver(t, func(t *testing.T, driver string) {
		t.Helper()
		a := newApplication(t, driver, oddSchema)
		for _, release := range []int64{1, 26, 51, 77, 116, 151} {
			a.upTo(release)
			a.folder = t.TempDir()
			a.addCoppice(release)
			a.add("2_later", saveSettings, `DROP TABLE changed;`)
			tool := a.tool()
			require.NoError(t, tool.up())
			require.Equal(t, migrations.Latest(), a.version())
			require.Equal(t, want, a.catalog())
			assert.Empty(t, a.list(`TABLE public.changed`))
			require.NoError(t, tool.down())
			require.Empty(t, a.catalog())
		}
	})
}

// The upgrade builds an index while the second replica waits.
func TestTwoReplicasUpgradeAfterALongTransaction(t *testing.T) {
	t.Parallel()
	forEachDriver(t, func(t *testing.T, driver string) {
		t.Helper()
		a := newApplication(t, driver, "coppice")
		a.upTo(51)
		a.addCoppice(51)
		first := a.tool()
		other := a.tool()
		release := a.hold(`SELECT coppice.insert_job('mail')`)
		var replicas errgroup.Group
		replicas.Go(first.up)
		a.awaitEvent("PgSleep")
		replicas.Go(other.up)
		if driver != "goose" { // which polls for its lock
			a.awaitEvent("advisory")
		}
		a.exec(`SELECT coppice.insert_job('meanwhile')`)
		release()
		require.NoError(t, replicas.Wait())
		assert.Equal(t, migrations.Latest(), a.version())
		assert.Equal(t, []string{"meanwhile"}, a.list(`SELECT kind FROM coppice.jobs`))
		a.db.AssertNoDeadlocks(t)
	})
}

func TestFailedUpgradeRunsAgain(t *testing.T) {
	t.Parallel()
	forEachDriver(t, func(t *testing.T, driver string) {
		t.Helper()
		a := newApplication(t, driver, "coppice")
		a.addCoppice(77)
		a.exec(`ALTER DATABASE ` + a.db.Name + ` SET lock_timeout = '100ms'`)
		tool := a.tool()
		a.exec(`ALTER DATABASE ` + a.db.Name + ` RESET lock_timeout`)
		a.upTo(1)
		require.ErrorContains(t, tool.up(), `from version 77, but schema "coppice" is at version 1`)
		require.NoError(t, tool.clean())

		a.upTo(77)
		a.exec(`TRUNCATE coppice.goose_db_version RESTART IDENTITY`) // as in a database built from a schema dump
		release := a.hold(`TABLE coppice.workers`)
		require.ErrorContains(t, tool.up(), "longer than lock_timeout")
		assert.EqualValues(t, 79, a.version())
		release()
		require.NoError(t, tool.clean())
		require.NoError(t, tool.up())
		assert.Equal(t, migrations.Latest(), a.version())
	})
}

func TestFilesLeaveWhatTheyDoNotKnow(t *testing.T) {
	t.Parallel()
	a := newApplication(t, "goose", "coppice")
	a.addCoppice(0)
	tool := a.tool()
	require.NoError(t, tool.up())
	a.exec(`INSERT INTO coppice.goose_db_version (version_id, is_applied) VALUES (9999, true)`)
	require.ErrorContains(t, tool.down(), "is at version 9999")

	a.exec(`DELETE FROM coppice.goose_db_version WHERE version_id = 9999; CREATE VIEW kinds AS SELECT kind FROM coppice.jobs`)
	require.ErrorContains(t, tool.down(), "other objects depend")
	assert.Empty(t, a.list(`TABLE kinds`))
}

func TestInstallRefusesAnUnsuitableSchema(t *testing.T) {
	t.Parallel()
	a := newApplication(t, "goose", "coppice")
	a.exec(`CREATE SCHEMA jobs_cluster; CREATE TABLE jobs_cluster.nodes ()`)
	role := a.list(`SELECT current_user::text`)[0]
	for schema, want := range map[string]string{"public": "use a separate schema", role: "search_path", "jobs": "Citus coordinator"} {
		a.schema = schema
		a.folder = t.TempDir()
		a.addCoppice(0)
		require.ErrorContains(t, a.tool().up(), want)
		assert.Equal(t, []string{"0"}, a.list(`SELECT version_id::text FROM goose_db_version`))
	}
}

func TestRoleNeedsOnlyItsSchema(t *testing.T) {
	t.Parallel()
	a := newApplication(t, "postgres", "coppice")
	a.db.URL = testroles.URL(t, a.db, `GRANT CREATE ON SCHEMA public TO {role}`)
	a.addCoppice(0)
	tool := a.tool()
	require.ErrorContains(t, tool.up(), `ask an administrator for: CREATE SCHEMA "coppice" AUTHORIZATION`)
	a.exec(`CREATE SCHEMA coppice; GRANT ALL ON SCHEMA coppice TO PUBLIC`)
	for _, step := range []func() error{tool.clean, tool.up, tool.down, tool.up} {
		require.NoError(t, step())
	}
}

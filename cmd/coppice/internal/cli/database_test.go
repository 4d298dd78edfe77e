package cli

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
)

func TestUnreachableDatabaseHasItsOwnExitCode(t *testing.T) {
	t.Parallel()
	s := newConsole(t)
	s.env[app.DatabaseEnv] = "postgres://ann:secret@/none?host=/nonexistent"
	got := s.run("tree", "list")
	got.fails(exitDatabase, "coppice: failed to connect")
	require.Contains(t, got.err, "check --database-url or COPPICE_DATABASE_URL")
	require.NotContains(t, got.err, "secret")
	require.Len(t, lines(got.err), 1, "errors are one line")

	for _, url := range []string{
		"postgres://ann:secret@127.0.0.1:no/none",
		"mysql://ann:secret@127.0.0.1/none", "mysql://ann:secret@127.0.0.1/none?tls=true",
	} {
		s.env[app.DatabaseEnv] = url
		got = s.run("tree", "list")
		got.fails(exitDatabase, "expected a URL such as postgres://")
		require.NotContains(t, got.err, "secret")
	}
}

func TestOnlyCommandsThatWorkInBatchesPrepareStatements(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.admin(`CREATE FUNCTION public.note_prepared() RETURNS trigger LANGUAGE plpgsql AS $$
		BEGIN NEW.reason := EXISTS (SELECT FROM pg_prepared_statements); RETURN NEW; END $$`,
		`CREATE TRIGGER note_prepared BEFORE INSERT ON coppice.audit FOR EACH ROW EXECUTE FUNCTION public.note_prepared()`)
	const prepared = `SELECT reason FROM coppice.audit ORDER BY id DESC LIMIT 1`
	f.run("job", "insert", "--kind", "a").ok()
	f.run("job", "hold", "--all", "--yes").ok()
	require.Equal(t, "true", f.text(prepared))
	f.run("queue", "pause", "default").ok()
	require.Equal(t, "false", f.text(prepared))
}

func TestAPoolPreparesStatementsOnlyIfAsked(t *testing.T) {
	t.Parallel()
	db := testdb.New(t)
	mode := func(url string, prepare bool) pgx.QueryExecMode {
		pool, err := app.ConnectPool(t.Context(), url, prepare)
		require.NoError(t, err)
		defer pool.Close()
		return pool.Config().ConnConfig.DefaultQueryExecMode
	}
	require.Equal(t, pgx.QueryExecModeExec, mode(db.URL, false))
	require.Equal(t, pgx.QueryExecModeCacheStatement, mode(db.URL, true), "the bench and the demo")
	require.Equal(t, pgx.QueryExecModeSimpleProtocol,
		mode(db.URL+"&default_query_exec_mode=simple_protocol", false), "the URL takes precedence")
}

func TestTheFlagWinsOverTheEnvironment(t *testing.T) {
	t.Parallel()
	db := testdb.New(t)
	s := newConsole(t)
	s.run("tree", "list", "--database-url", db.URL).ok()
	s.on(db).run("tree", "list", "--database-url", "postgres:///none?host=/nonexistent").fails(exitDatabase, "failed to connect")
	s.env[app.SchemaEnv] = "elsewhere"
	s.run("tree", "list").fails(exitDatabase, "elsewhere")
	s.run("tree", "list", "--schema", db.Schema).ok()
}

func TestDatabaseURLIsTrimmed(t *testing.T) {
	t.Parallel()
	s := newConsole(t).on(testdb.New(t))
	s.env[app.DatabaseEnv] = " " + s.env[app.DatabaseEnv] + "\n"
	s.run("tree", "list").ok()
}

func TestEmptyConnectionFlagsAreRejected(t *testing.T) {
	t.Parallel()
	s := newConsole(t).on(testdb.New(t))
	s.run("doctor", "--database-url", "").fails(exitUsage, "--database-url is empty (is a shell variable unset?)")
	s.run("tree", "list", "--schema=").fails(exitUsage, "--schema is empty")
}

func TestServerErrorsGetAHint(t *testing.T) {
	t.Parallel()
	var output strings.Builder
	a := newConsole(t).app(io.Discard, &output)
	report := func(err error) int {
		return a.Execute(t.Context(), func(*app.App) *cobra.Command {
			return &cobra.Command{SilenceErrors: true, SilenceUsage: true, RunE: func(*cobra.Command, []string) error { return err }}
		}, []string{})
	}
	refused := &pgconn.PgError{Severity: "ERROR", Code: "42501", Message: "permission denied for table jobs"}
	require.Equal(t, exitFailed, report(fmt.Errorf("hold: %w", refused)))
	require.Contains(t, output.String(),
		"permission denied for table jobs (SQLSTATE 42501); ask the owner of the tables: reading requires USAGE")
	output.Reset()
	report(fmt.Errorf("create schema: %w; ask an administrator", refused))
	require.NotContains(t, output.String(), "USAGE")
	report(&pgconn.PgError{Code: "42501", Message: "must be owner of table jobs"})
	require.NotContains(t, output.String(), "USAGE")
	report(&pgconn.PgError{Code: "25006", Message: "cannot execute INSERT in a read-only transaction"})
	require.Contains(t, output.String(), "the server is a standby, or the server or role is read-only")
	report(&pgconn.PgError{Code: "53100", Message: "could not extend file"})
	require.Contains(t, output.String(), "the disk of the database server is full")
	report(&pgconn.PgError{Code: "55P03", Message: "canceling statement due to lock timeout"})
	require.Contains(t, output.String(),
		"canceling statement due to lock timeout (SQLSTATE 55P03); another transaction holds the lock; to identify it, run coppice doctor")
}

func TestIncompatibleSchemaIsRejectedWithAHint(t *testing.T) {
	t.Parallel()
	s := newConsole(t).on(testdb.NewWith(t, testdb.Empty{}))
	for _, words := range [][]string{{"tree", "list"}, {"tree", "show", "1"}, {"job", "show", "1"}, {"queue", "list"}, {"doctor"}} {
		s.run(words...).fails(exitDatabase, "run `coppice migrate up`")
	}
	other := newConsole(t).on(testdb.New(t))
	other.run("queue", "list", "--schema", "copice").fails(exitDatabase,
		"run `coppice migrate up --schema copice`; the tables exist in schema \"coppice\": select it with --schema or COPPICE_SCHEMA")
	s.run("tree", "list", "--schema", "pg_mine").fails(exitDatabase, "invalid schema name")

	f := newFixture(t)
	f.exec(`INSERT INTO {s}.goose_db_version (version_id, is_applied) VALUES (999, true)`)
	f.run("tree", "list").fails(exitDatabase, "upgrade the program")
}

package cli

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/migrations"
)

// verdict is what a script reads of "doctor --json".
type verdict struct {
	Healthy  bool
	Writes   string
	Notes    []string
	Database struct{ Name, User, Schema string }
	Problems []struct {
		Check, Detail, Remedy string
		SQL                   []string
	}
}

// doctor runs "doctor --json" and requires an exit code that agrees with the verdict.
func (w *world) doctor() (v verdict) {
	w.t.Helper()
	got := w.run("doctor", "--json")
	require.NoError(w.t, json.Unmarshal([]byte(got.out), &v), got.err)
	require.Equal(w.t, map[bool]int{true: exitOK, false: exitFailed}[v.Healthy], got.code, got.out)
	return v
}

// says returns the text of all problems.
func (v verdict) says() (text string) {
	for _, p := range v.Problems {
		text += p.Check + ": " + p.Detail + ": " + p.Remedy + "\n"
	}
	return text
}

// admin runs statements as a superuser. {s} is the schema and {db} the database.
func (w *world) admin(statements ...string) {
	w.t.Helper()
	ctx := context.Background() // also used in cleanups
	conn, err := pgx.Connect(ctx, w.Admin)
	require.NoError(w.t, err)
	defer func() { require.NoError(w.t, conn.Close(ctx)) }()
	for _, sql := range statements {
		_, err = conn.Exec(ctx, strings.NewReplacer("{s}", w.Schema, "{db}", w.Name).Replace(sql))
		require.NoError(w.t, err, sql)
	}
}

// follow runs the statements that doctor suggests, and requires that it finds nothing afterward.
func (w *world) follow(v verdict) {
	w.t.Helper()
	var statements []string
	for _, p := range v.Problems {
		statements = append(statements, p.SQL...)
	}
	w.admin(statements...)
	after := w.doctor()
	require.True(w.t, after.Healthy, after.says())
	require.Equal(w.t, "passed", after.Writes)
}

// role creates a role, which {role} names in the grants, and returns its name and URL.
func (w *world) role(grants string) (name, address string) {
	w.t.Helper()
	name = "Role " + rand.Text()
	quoted := pgx.Identifier{name}.Sanitize()
	w.admin(strings.ReplaceAll(`CREATE ROLE {role} LOGIN PASSWORD 'oak'; `+grants, "{role}", quoted))
	w.t.Cleanup(func() { w.admin(`DROP OWNED BY `+quoted, `DROP ROLE `+quoted) })
	u, err := url.Parse(w.URL)
	require.NoError(w.t, err)
	u.User = url.UserPassword(name, "oak")
	return name, u.String()
}

// text returns the single value of a query.
func (w *world) text(sql string) (value string) {
	w.t.Helper()
	require.NoError(w.t, w.Pool.QueryRow(w.t.Context(), strings.ReplaceAll(sql, "{s}", w.Schema)).Scan(&value))
	return value
}

const (
	readerGrants = `GRANT USAGE ON SCHEMA {s} TO {role}; GRANT SELECT ON ALL TABLES IN SCHEMA {s} TO {role};`
	workerGrants = readerGrants + `GRANT INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA {s} TO {role}; GRANT USAGE ON ALL SEQUENCES IN SCHEMA {s} TO {role};`
)

func TestDoctorTriesTheWritePathsAndLeavesNothing(t *testing.T) {
	t.Parallel()
	w := checked(t, newWorld(t))
	w.deadWood()
	w.advanceSequences()
	w.run("reaper", "run").ok()
	// xmax changes when a row is locked, updated or deleted, even if that is rolled back.
	const everything = `SELECT string_agg(query_to_xml(format('SELECT xmax, * FROM %s', oid::regclass), true, false, '')::text, '' ORDER BY oid)
		FROM pg_class WHERE relnamespace = '{s}'::regnamespace AND relkind = 'r'`
	before := w.text(everything)
	v := w.doctor()
	require.Equal(t, "passed", v.Writes, v.says())
	require.Equal(t, w.Name, v.Database.Name)
	require.Equal(t, w.Schema, v.Database.Schema)
	require.Regexp(t, `^database: "`+w.Name+`" on .*, schema "coppice", as "`+v.Database.User+`"\nhealthy: `, w.run("doctor").ok())
	require.Equal(t, before, w.text(everything))
}

func TestDoctorNamesTheWriteThatFails(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	w := checked(t, newWorld(t))
	w.exec(`CREATE FUNCTION {s}.refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''not here''; END';
		CREATE FUNCTION {s}.swallow() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END'`)
	for _, c := range []struct{ trigger, table, rest, says string }{
		{"TRIGGER t BEFORE INSERT", "jobs", "FOR EACH ROW EXECUTE FUNCTION {s}.refuse()", "cannot insert a tree: ERROR: not here .*refuse()"},
		{"TRIGGER t BEFORE UPDATE", "jobs", "FOR EACH ROW EXECUTE FUNCTION {s}.refuse()", "cannot claim a job: .*not here"},
		{"TRIGGER t BEFORE INSERT", "results", "FOR EACH ROW EXECUTE FUNCTION {s}.swallow()", "cannot run a finalizer: .*result"},
		{"CONSTRAINT TRIGGER t AFTER INSERT", "dead_jobs", "INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION {s}.refuse()", "cannot dead-letter a job: .*not here"},
		{"TRIGGER t BEFORE DELETE", "dead_jobs", "FOR EACH ROW EXECUTE FUNCTION {s}.refuse()", "cannot restore a dead letter: .*not here"},
		{"TRIGGER t BEFORE INSERT", "audit", "FOR EACH ROW WHEN (new.action = 'purge') EXECUTE FUNCTION {s}.refuse()", "cannot purge a dead letter: .*not here"},
		{"TRIGGER t BEFORE DELETE", "history", "FOR EACH ROW EXECUTE FUNCTION {s}.refuse()", "cannot purge the history: .*not here"},
		{"TRIGGER t BEFORE INSERT", "passes", "FOR EACH ROW EXECUTE FUNCTION {s}.refuse()", "cannot record a reaper pass: .*not here"},
	} {
		w.exec("CREATE " + c.trigger + " ON {s}." + c.table + " " + c.rest)
		v := w.doctor()
		require.False(t, v.Healthy, c.says)
		require.Equal(t, "failed", v.Writes)
		require.Regexp(t, c.says, v.says())
		w.exec("DROP TRIGGER t ON {s}." + c.table)
	}
	w.exec(`ALTER TABLE {s}.job_errors ADD CONSTRAINT short CHECK (length(error) < 3)`)
	got := w.run("doctor")
	require.Equal(t, exitFailed, got.code)
	require.Regexp(t, `problem: cannot record a failed attempt: .*23514.*\n  hint: .*constraint "short"`, got.out)
	require.NotContains(t, got.out, "healthy")
}

func TestDoctorGivesUpOnALockThatBlocksWrites(t *testing.T) {
	t.Parallel()
	w := checked(t, newWorld(t))
	tx, err := w.Pool.Begin(t.Context())
	require.NoError(t, err)
	defer func() { require.NoError(t, tx.Rollback(t.Context())) }()
	_, err = tx.Exec(t.Context(), `LOCK TABLE `+w.Schema+`.jobs IN SHARE MODE`)
	require.NoError(t, err)
	w.env[databaseEnv] += "&lock_timeout=20"
	v := w.doctor()
	require.Regexp(t, "cannot insert a tree: .*55P03", v.says())
	require.Contains(t, strings.Join(v.Notes, "\n"), "blocks writes to a table; to end it, run SELECT pg_terminate_backend(")
}

func TestDoctorSuggestsStatementsThatUndoAdministrativeMistakes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, mistake, says string }{
		{"disabled trigger", `ALTER TABLE {s}.dead_jobs DISABLE TRIGGER tally_update`, "trigger: .*tally_update.* is disabled"},
		{"replica trigger", `ALTER TABLE {s}.dead_jobs ENABLE REPLICA TRIGGER tally_delete`, "trigger: .*tally_delete.* only"},
		{"replica session", `ALTER DATABASE {db} SET session_replication_role = replica`, "setting: session_replication_role is replica"},
		{"read-only primary", `ALTER DATABASE {db} SET default_transaction_read_only = on`, "setting: default_transaction_read_only is on"},
		{"invalid index", `UPDATE pg_index SET indisvalid = false WHERE indexrelid = '{s}.jobs_ready'::regclass`, "index: .*jobs_ready.* is invalid"},
		{
			"publication", `ALTER TABLE {s}.history_default REPLICA IDENTITY DEFAULT; ALTER TABLE {s}.limits REPLICA IDENTITY NOTHING;
			CREATE PUBLICATION p FOR ALL TABLES WITH (publish_via_partition_root)`, "replica_identity: .*history_default.*limits",
		},
		{"row security", `ALTER TABLE {s}.jobs ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY`, "row_security: .*jobs"},
		{"unlogged", `ALTER TABLE {s}.results SET UNLOGGED`, "unlogged: .*results"},
		{"foreign partition", `ALTER TABLE {s}.history_default OWNER TO CURRENT_USER`, "owner: .*history_default"},
		{"cached ids", `ALTER SEQUENCE {s}.job_ids CACHE 20`, "sequence: .*job_ids.* order"},
		{"no ids left", `ALTER SEQUENCE {s}.job_ids MAXVALUE 9; SELECT setval('{s}.job_ids', 9)`, "sequence: .*job_ids.* maximum"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			testspeed.Slow(t)
			w := checked(t, newWorld(t))
			w.admin(c.mistake)
			v := w.doctor()
			require.False(t, v.Healthy)
			require.Regexp(t, c.says, v.says())
			w.Admin += "&default_transaction_read_only=off"
			w.follow(v)
		})
	}
}

func TestDoctorKnowsEveryIndexAndTrigger(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	w := checked(t, newWorld(t))
	const definitions = `SELECT string_agg(d, E'\n' ORDER BY d) FROM (
		SELECT indexdef FROM pg_indexes WHERE schemaname = '{s}' UNION ALL SELECT pg_get_triggerdef(oid) FROM pg_trigger) AS every(d)`
	before := w.text(definitions)
	w.exec(w.text(`SELECT string_agg(format('ALTER TABLE %s DROP CONSTRAINT %I', conrelid::regclass, conname), ';') FROM pg_constraint
		WHERE connamespace = '{s}'::regnamespace AND contype = 'p' AND conname NOT LIKE 'goose%'`))
	w.exec(w.text(`SELECT string_agg(format('DROP INDEX %s', oid::regclass), ';') FROM pg_class
		WHERE relnamespace = '{s}'::regnamespace AND relkind IN ('i', 'I') AND NOT relispartition AND relname NOT LIKE 'goose%'`))
	w.exec(w.text(`SELECT string_agg(format('DROP TRIGGER %I ON %s', tgname, tgrelid::regclass), ';') FROM pg_trigger`))
	w.follow(w.doctor())
	require.Equal(t, before, w.text(definitions))
}

func TestDoctorNamesAMissingTable(t *testing.T) {
	t.Parallel()
	w := checked(t, newWorld(t))
	w.exec(`ALTER TABLE {s}.results RENAME TO results_old`)
	got := w.run("doctor")
	require.Equal(t, exitFailed, got.code)
	require.Contains(t, got.err, `problem: table "coppice".results is missing`)
	w.exec(`ALTER TABLE {s}.results_old RENAME TO results`)
}

func TestDoctorNotesRisksThatDoNotStopJobs(t *testing.T) {
	t.Parallel()
	w := checked(t, newWorld(t))
	w.exec(`ALTER TABLE {s}.jobs SET (autovacuum_enabled = off), ENABLE ROW LEVEL SECURITY;
		ALTER SEQUENCE {s}.worker_ids MAXVALUE 1000; SELECT setval('{s}.worker_ids', 950);
		CREATE UNLOGGED TABLE {s}.not_ours (id serial); INSERT INTO {s}.not_ours VALUES (7)`)
	w.env[databaseEnv] += "&client_encoding=LATIN1"
	out := w.run("doctor").ok()
	for _, note := range []string{"autovacuum is off for .*jobs", "row-level security is enabled on .*jobs", "sequence .*worker_ids has 50 ids left", ".*encoding.*LATIN1"} {
		require.Regexp(t, "note: "+note, out)
	}
	require.NotContains(t, out, "not_ours")
}

func TestDoctorJudgesARoleByItsPrivileges(t *testing.T) {
	t.Parallel()
	w := checked(t, newWorld(t))
	_, w.env[databaseEnv] = w.role(readerGrants + `ALTER ROLE {role} SET default_transaction_read_only = on`)
	out := w.run("doctor").ok()
	require.Regexp(t, `not tested: the write paths, because role .* may only read`, out)
	require.NotContains(t, out, "healthy")
	require.Equal(t, "not_tested", w.doctor().Writes)

	_, w.env[databaseEnv] = w.role(workerGrants + `REVOKE DELETE ON {s}.marks FROM {role}; REVOKE USAGE ON {s}.job_ids FROM {role}`)
	v := w.doctor()
	require.Regexp(t, `privilege: .*DELETE on "coppice".marks.*USAGE on "coppice".job_ids`, v.says())
	w.follow(v)
}

func TestDoctorFindsEverySequenceThatACopyLeftBehind(t *testing.T) {
	t.Parallel()
	w := checked(t, newWorld(t))
	const schema = `It's a \ "copy"`
	m, err := migrations.ForPool(w.Pool, schema)
	require.NoError(t, err)
	_, err = m.Up(t.Context())
	require.NoError(t, err)
	w.env[schemaEnv], w.Schema = schema, pgx.Identifier{schema}.Sanitize()
	w.album()
	w.exec(`INSERT INTO {s}.audit (action, actor) VALUES ('hold', 'ann');
		INSERT INTO {s}.marks (queue, group_keys, limit_keys) VALUES ('q', '{}', '{}');
		INSERT INTO {s}.passes (name, host, pid) VALUES ('rescue', 'h', 1);
		INSERT INTO {s}.bulks (matched, chunk, kind, state, actor, options, ids) VALUES (0, 1, 'retry', 'paused', 'ann', '{}', '{}');
		INSERT INTO {s}.results (parent_id, child_id, round, kind) VALUES (1, 70, 1, 'kept no history')`)
	restart := w.text(`SELECT string_agg(format('ALTER SEQUENCE %I.%I RESTART', schemaname, sequencename), ';') FROM pg_sequences WHERE schemaname <> 'coppice'`)
	sequences := strings.Count(restart, "RESTART")

	w.exec(restart)
	got := w.run("doctor")
	advice := regexp.MustCompile(`SELECT setval.*`).FindAllString(got.out, -1)
	require.Len(t, advice, sequences, got.out)
	require.Equal(t, exitFailed, got.code)
	w.exec(strings.Join(advice, "\n"))
	require.Equal(t, "70", w.text(`SELECT last_value::text FROM {s}.job_ids`))
	w.run("doctor").ok()

	w.exec(restart)
	w.exec(`ALTER SEQUENCE {s}.worker_ids RESTART WITH 500`) // ahead, though it has not been used
	require.Contains(t, strings.Join(w.doctor().Notes, "\n"), "SELECT setval(", "where scripts look for it")
	require.Contains(t, w.run("doctor", "--repair", "--yes").ok(), "sequence, "+count(sequences-1)+" rows\nhealthy: ")
	require.Equal(t, "500", w.text(`SELECT last_value::text FROM {s}.worker_ids`), "only doctor's own worker has taken an id")
	w.run("tree", "cancel", "1", "--yes").ok()
}

func TestDoctorReportsReaperPassesThatKeepFailing(t *testing.T) {
	t.Parallel()
	w := checked(t, newWorld(t))
	w.exec(`CREATE FUNCTION {s}.refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''not here''; END';
		CREATE TRIGGER t BEFORE DELETE ON {s}.history_parts EXECUTE FUNCTION {s}.refuse()`)
	w.run("reaper", "run").fails(exitFailed, "not here")
	require.True(t, w.doctor().Healthy, "one failure")
	w.run("reaper", "run").fails(exitFailed, "not here")
	require.Regexp(t, `reaper: the last 2 history passes failed.*not here.*coppice reaper status --pass history`, w.doctor().says())
	w.exec(`DROP TRIGGER t ON {s}.history_parts`)
	w.run("reaper", "run").ok()
	require.Empty(t, w.doctor().Notes)

	passes := func(pid, age, ended, failure string) {
		w.exec(`INSERT INTO {s}.passes (name, host, pid, started_at, ended_at, error)
			SELECT 'purge', 'h', ` + pid + `, now() - interval '` + age + `', ` + ended + `, ` + failure + ` FROM generate_series(1, 3)`)
	}
	passes("1", "1s", "now()", "'purge: context canceled'")
	passes("1", "1s", "NULL", "NULL")
	require.True(t, w.doctor().Healthy, "passes that were stopped, and passes that are running")
	passes("1", "1h", "NULL", "NULL")
	require.Contains(t, w.doctor().says(), "the last 3 purge passes failed")

	passes("2", "1s", "now()", "'must be owner'")
	passes("3", "1s", "now()", "NULL")
	v := w.doctor()
	require.True(t, v.Healthy, "another reaper does the work")
	require.Regexp(t, "process 2 on h .*must be owner", strings.Join(v.Notes, "\n"))
}

func TestDoctorRepairsAPublishedHistoryInARenamedSchema(t *testing.T) {
	t.Parallel()
	w := checked(t, newWorld(t))
	w.admin(`CREATE PUBLICATION p FOR ALL TABLES; DROP TABLE {s}.history_default; ALTER SCHEMA {s} RENAME TO jobs`)
	defer w.admin(`ALTER SCHEMA jobs RENAME TO {s}`)
	require.Contains(t, w.run("doctor", "--schema", "jobs", "--repair", "--yes").ok(), "history_default, 1 row\nhealthy: ")
}

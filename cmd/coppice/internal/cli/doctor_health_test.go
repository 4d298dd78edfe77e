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

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/migrations"
)

// doctorOutput is what a script reads from "doctor --json".
type doctorOutput struct {
	Healthy  bool
	Writes   string
	Notes    []string
	Database struct{ Name, User, Schema string }
	Problems []struct {
		Check, Detail, Remedy string
		SQL                   []string
	}
}

// doctor runs "doctor --json" and requires an exit code that agrees with the output.
func (f *fixture) doctor() (v doctorOutput) {
	f.t.Helper()
	got := f.run("doctor", "--json")
	require.NoError(f.t, json.Unmarshal([]byte(got.out), &v), got.err)
	require.Equal(f.t, map[bool]int{true: exitOK, false: exitFailed}[v.Healthy], got.code, got.out)
	return v
}

// problems returns the text of all problems.
func (v doctorOutput) problems() (text string) {
	for _, p := range v.Problems {
		text += p.Check + ": " + p.Detail + ": " + p.Remedy + "\n"
	}
	return text
}

// admin runs statements as a superuser. {s} is the schema and {db} the database.
func (f *fixture) admin(statements ...string) {
	f.t.Helper()
	ctx := context.Background() // also used in cleanups
	conn, err := pgx.Connect(ctx, f.Admin)
	require.NoError(f.t, err)
	defer func() { require.NoError(f.t, conn.Close(ctx)) }()
	for _, sql := range statements {
		_, err = conn.Exec(ctx, strings.NewReplacer("{s}", f.Schema, "{db}", f.Name).Replace(sql))
		require.NoError(f.t, err, sql)
	}
}

// applyRemedies runs the statements that doctor suggests, and requires that it finds nothing afterward.
func (f *fixture) applyRemedies(v doctorOutput) {
	f.t.Helper()
	var statements []string
	for _, p := range v.Problems {
		statements = append(statements, p.SQL...)
	}
	f.admin(statements...)
	after := f.doctor()
	require.True(f.t, after.Healthy, after.problems())
	require.Equal(f.t, "passed", after.Writes)
}

// role creates a role, which {role} names in the grants, and returns its name and URL.
func (f *fixture) role(grants string) (name, address string) {
	f.t.Helper()
	name = "Role " + rand.Text()
	quoted := pgx.Identifier{name}.Sanitize()
	f.admin(strings.ReplaceAll(`CREATE ROLE {role} LOGIN PASSWORD 'oak'; `+grants, "{role}", quoted))
	f.t.Cleanup(func() { f.admin(`DROP OWNED BY `+quoted, `DROP ROLE `+quoted) })
	u, err := url.Parse(f.URL)
	require.NoError(f.t, err)
	u.User = url.UserPassword(name, "oak")
	return name, u.String()
}

// text returns the single value of a query.
func (f *fixture) text(sql string) (value string) {
	f.t.Helper()
	require.NoError(f.t, f.Pool.QueryRow(f.t.Context(), strings.ReplaceAll(sql, "{s}", f.Schema)).Scan(&value))
	return value
}

const (
	readerGrants = `GRANT USAGE ON SCHEMA {s} TO {role}; GRANT SELECT ON ALL TABLES IN SCHEMA {s} TO {role};`
	workerGrants = readerGrants +
		`GRANT INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA {s} TO {role}; GRANT USAGE ON ALL SEQUENCES IN SCHEMA {s} TO {role};`
)

func TestDoctorTriesTheWritePathsAndLeavesNothing(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.addDeadTrees()
	f.advanceSequences()
	f.run("reaper", "run").ok()
	// xmax changes when a row is locked, updated or deleted, even if that is rolled back.
	const everything = `
		SELECT string_agg(query_to_xml(format('SELECT xmax, * FROM %s', oid::regclass), true, false, '')::text, '' ORDER BY oid)
		FROM pg_class WHERE relnamespace = '{s}'::regnamespace AND relkind = 'r'`
	before := f.text(everything)
	v := f.doctor()
	require.Equal(t, "passed", v.Writes, v.problems())
	require.Equal(t, f.Name, v.Database.Name)
	require.Equal(t, f.Schema, v.Database.Schema)
	require.Regexp(t, `^database: "`+f.Name+`" on .*, schema "coppice", as "`+v.Database.User+`"\n`+
		`needs attention: 7 dead letters, 1 orphan\nhealthy: `, f.run("doctor").ok())
	require.Equal(t, before, f.text(everything))
}

func TestDoctorNamesTheWriteThatFails(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	f := newFixture(t)
	f.exec(`CREATE FUNCTION {s}.refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''not here''; END';
		CREATE FUNCTION {s}.swallow() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END'`)
	for _, c := range []struct{ trigger, table, rest, want string }{
		{
			"TRIGGER t BEFORE INSERT", "jobs", "FOR EACH ROW EXECUTE FUNCTION {s}.refuse()",
			"cannot insert a tree: ERROR: not here .*refuse()",
		},
		{"TRIGGER t BEFORE UPDATE", "jobs", "FOR EACH ROW EXECUTE FUNCTION {s}.refuse()", "cannot claim a job: .*not here"},
		{"TRIGGER t BEFORE INSERT", "results", "FOR EACH ROW EXECUTE FUNCTION {s}.swallow()", "cannot run a finalizer: .*result"},
		{
			"CONSTRAINT TRIGGER t AFTER INSERT", "dead_jobs", "INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION {s}.refuse()",
			"cannot dead-letter a job: .*not here",
		},
		{"TRIGGER t BEFORE DELETE", "dead_jobs", "FOR EACH ROW EXECUTE FUNCTION {s}.refuse()", "cannot restore a dead letter: .*not here"},
		{
			"TRIGGER t BEFORE INSERT", "audit", "FOR EACH ROW WHEN (new.action = 'purge') EXECUTE FUNCTION {s}.refuse()",
			"cannot purge a dead letter: .*not here",
		},
		{"TRIGGER t BEFORE DELETE", "history", "FOR EACH ROW EXECUTE FUNCTION {s}.refuse()", "cannot purge the history: .*not here"},
		{"TRIGGER t BEFORE INSERT", "passes", "FOR EACH ROW EXECUTE FUNCTION {s}.refuse()", "cannot record a reaper pass: .*not here"},
	} {
		f.exec("CREATE " + c.trigger + " ON {s}." + c.table + " " + c.rest)
		v := f.doctor()
		require.False(t, v.Healthy, c.want)
		require.Equal(t, "failed", v.Writes)
		require.Regexp(t, c.want, v.problems())
		f.exec("DROP TRIGGER t ON {s}." + c.table)
	}
	f.exec(`ALTER TABLE {s}.job_errors ADD CONSTRAINT short CHECK (length(error) < 3)`)
	got := f.run("doctor")
	require.Equal(t, exitFailed, got.code)
	require.Regexp(t, `problem: cannot record a failed attempt: .*23514.*\n  hint: .*constraint "short"`, got.out)
	require.NotContains(t, got.out, "healthy")
}

func TestDoctorGivesUpOnALockThatBlocksWrites(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	tx, err := f.Pool.Begin(t.Context())
	require.NoError(t, err)
	defer func() { require.NoError(t, tx.Rollback(t.Context())) }()
	_, err = tx.Exec(t.Context(), `LOCK TABLE `+f.Schema+`.jobs IN SHARE MODE`)
	require.NoError(t, err)
	f.env[app.DatabaseEnv] += "&lock_timeout=20"
	v := f.doctor()
	require.Regexp(t, "cannot insert a tree: .*55P03", v.problems())
	require.Contains(t, strings.Join(v.Notes, "\n"), "blocks writes to a table; to end it, run SELECT pg_terminate_backend(")
}

func TestDoctorSuggestsStatementsThatUndoAdministrativeMistakes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, mistake, want string }{
		{"disabled trigger", `ALTER TABLE {s}.dead_jobs DISABLE TRIGGER tally_truncate`, "trigger: .*tally_truncate.* is disabled"},
		{"replica trigger", `ALTER TABLE {s}.dead_jobs ENABLE REPLICA TRIGGER tally_delete`, "trigger: .*tally_delete.* only"},
		{"replica session", `ALTER DATABASE {db} SET session_replication_role = replica`, "setting: session_replication_role is replica"},
		{"read-only primary", `ALTER DATABASE {db} SET default_transaction_read_only = on`, "setting: default_transaction_read_only is on"},
		{
			"invalid index", `UPDATE pg_index SET indisvalid = false WHERE indexrelid = '{s}.jobs_ready'::regclass`,
			"index: .*jobs_ready.* is invalid",
		},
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
			f := newFixture(t)
			f.admin(c.mistake)
			v := f.doctor()
			require.False(t, v.Healthy)
			require.Regexp(t, c.want, v.problems())
			f.Admin += "&default_transaction_read_only=off"
			f.applyRemedies(v)
		})
	}
}

func TestDoctorKnowsEveryIndexAndTrigger(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	f := newFixture(t)
	const definitions = `SELECT string_agg(d, E'\n' ORDER BY d) FROM (
		SELECT indexdef FROM pg_indexes WHERE schemaname = '{s}' UNION ALL SELECT pg_get_triggerdef(oid) FROM pg_trigger) AS every(d)`
	before := f.text(definitions)
	f.exec(f.text(`SELECT string_agg(format('ALTER TABLE %s DROP CONSTRAINT %I', conrelid::regclass, conname), ';') FROM pg_constraint
		WHERE connamespace = '{s}'::regnamespace AND contype = 'p' AND conname NOT LIKE 'goose%'`))
	f.exec(f.text(`SELECT string_agg(format('DROP INDEX %s', oid::regclass), ';') FROM pg_class
		WHERE relnamespace = '{s}'::regnamespace AND relkind IN ('i', 'I') AND NOT relispartition AND relname NOT LIKE 'goose%'`))
	f.exec(f.text(`SELECT string_agg(format('DROP TRIGGER %I ON %s', tgname, tgrelid::regclass), ';') FROM pg_trigger`))
	f.applyRemedies(f.doctor())
	require.Equal(t, before, f.text(definitions))
}

func TestDoctorNamesAMissingTable(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.exec(`ALTER TABLE {s}.results RENAME TO results_old`)
	got := f.run("doctor")
	require.Equal(t, exitFailed, got.code)
	require.Contains(t, got.err, `problem: table "coppice".results is missing`)
	f.exec(`ALTER TABLE {s}.results_old RENAME TO results`)
}

func TestDoctorNotesRisksThatDoNotStopJobs(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.exec(`ALTER TABLE {s}.jobs SET (autovacuum_enabled = off), ENABLE ROW LEVEL SECURITY;
		ALTER SEQUENCE {s}.worker_ids MAXVALUE 1000; SELECT setval('{s}.worker_ids', 950);
		CREATE UNLOGGED TABLE {s}.not_ours (id serial); INSERT INTO {s}.not_ours VALUES (7)`)
	f.env[app.DatabaseEnv] += "&client_encoding=LATIN1"
	out := f.run("doctor").ok()
	for _, note := range []string{
		"autovacuum is off for .*jobs", "row-level security is enabled on .*jobs",
		"sequence .*worker_ids has 50 ids left", ".*encoding.*LATIN1",
	} {
		require.Regexp(t, "note: "+note, out)
	}
	require.NotContains(t, out, "not_ours")
}

func TestDoctorChecksTheRolesPrivileges(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	_, f.env[app.DatabaseEnv] = f.role(readerGrants + `ALTER ROLE {role} SET default_transaction_read_only = on`)
	out := f.run("doctor").ok()
	require.Regexp(t, `not tested: the write paths, because role .* may only read`, out)
	require.NotContains(t, out, "healthy")
	require.Equal(t, "not_tested", f.doctor().Writes)

	_, f.env[app.DatabaseEnv] = f.role(workerGrants + `REVOKE DELETE ON {s}.marks FROM {role}; REVOKE USAGE ON {s}.job_ids FROM {role}`)
	v := f.doctor()
	require.Regexp(t, `privilege: .*DELETE on "coppice".marks.*USAGE on "coppice".job_ids`, v.problems())
	f.applyRemedies(v)
}

func TestDoctorFindsEverySequenceThatACopyLeftBehind(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	const schema = `It's a \ "copy"`
	m, err := migrations.ForPool(f.Pool, schema)
	require.NoError(t, err)
	_, err = m.Up(t.Context())
	require.NoError(t, err)
	f.env[app.SchemaEnv], f.Schema = schema, pgx.Identifier{schema}.Sanitize()
	f.addAlbumTree()
	f.run("schedule", "create", "s", "--cron", "@daily", "--kind", "k").ok()
	f.run("schedule", "pause", "s").ok()
	f.exec(`INSERT INTO {s}.audit (action, actor) VALUES ('hold', 'ann');
		INSERT INTO {s}.schedule_runs (schedule, scheduled_at, through_at, ticks, cause, state, reason)
		VALUES ('s', now(), now(), 1, 'trigger', 'skipped', 'overlap');
		INSERT INTO {s}.api_tokens (name, role, created_by, hash) VALUES ('ci', 'viewer', 'ann', '');
		INSERT INTO {s}.marks (queue, group_keys, limit_keys) VALUES ('q', '{}', '{}');
		INSERT INTO {s}.passes (name, host, pid) VALUES ('rescue', 'h', 1);
		INSERT INTO {s}.bulks (matched, chunk, kind, state, actor, options, ids) VALUES (0, 1, 'retry', 'paused', 'ann', '{}', '{}');
		INSERT INTO {s}.results (parent_id, child_id, round, kind) VALUES (1, 70, 1, 'kept no history')`)
	restart := f.text(`SELECT string_agg(format('ALTER SEQUENCE %I.%I RESTART', schemaname, sequencename), ` +
		`';') FROM pg_sequences WHERE schemaname <> 'coppice'`)
	sequences := strings.Count(restart, "RESTART")

	f.exec(restart)
	got := f.run("doctor")
	advice := regexp.MustCompile(`SELECT setval.*`).FindAllString(got.out, -1)
	require.Len(t, advice, sequences, got.out)
	require.Equal(t, exitFailed, got.code)
	f.exec(strings.Join(advice, "\n"))
	require.Equal(t, "70", f.text(`SELECT last_value::text FROM {s}.job_ids`))
	f.run("doctor").ok()

	f.exec(restart)
	f.exec(`ALTER SEQUENCE {s}.worker_ids RESTART WITH 500`) // ahead, though it has not been used
	require.Contains(t, strings.Join(f.doctor().Notes, "\n"), "SELECT setval(", "scripts read it from the notes")
	require.Contains(t, f.run("doctor", "--repair", "--yes").ok(), "sequence, "+human.Count(sequences-1)+" rows\nhealthy: ")
	require.Equal(t, "500", f.text(`SELECT last_value::text FROM {s}.worker_ids`), "only doctor's own worker has taken an id")
	f.run("tree", "cancel", "1", "--yes").ok()
}

func TestDoctorReportsReaperPassesThatKeepFailing(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.exec(`CREATE FUNCTION {s}.refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''not here''; END';
		CREATE TRIGGER t BEFORE DELETE ON {s}.history_parts EXECUTE FUNCTION {s}.refuse()`)
	f.run("reaper", "run").fails(exitFailed, "not here")
	require.True(t, f.doctor().Healthy, "one failure")
	f.run("reaper", "run").fails(exitFailed, "not here")
	require.Regexp(t, `reaper: the last 2 history passes failed.*not here.*coppice reaper status --pass history`, f.doctor().problems())
	f.exec(`DROP TRIGGER t ON {s}.history_parts`)
	f.run("reaper", "run").ok()
	require.Empty(t, f.doctor().Notes)

	passes := func(pid, age, ended, failure string) {
		f.exec(`INSERT INTO {s}.passes (name, host, pid, started_at, ended_at, error)
			SELECT 'purge', 'h', ` + pid + `, now() - interval '` + age + `', ` + ended + `, ` + failure + ` FROM generate_series(1, 3)`)
	}
	passes("1", "1s", "now()", "'purge: context canceled'")
	passes("1", "1s", "NULL", "NULL")
	require.True(t, f.doctor().Healthy, "passes that were stopped, and passes that are running")
	passes("1", "1h", "NULL", "NULL")
	require.Contains(t, f.doctor().problems(), "the last 3 purge passes failed")

	passes("2", "1s", "now()", "'must be owner'")
	passes("3", "1s", "now()", "NULL")
	v := f.doctor()
	require.True(t, v.Healthy, "another reaper does the work")
	require.Regexp(t, "process 2 on h .*must be owner", strings.Join(v.Notes, "\n"))
}

func TestDoctorRepairsAPublishedHistoryInARenamedSchema(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.admin(`CREATE PUBLICATION p FOR ALL TABLES; DROP TABLE {s}.history_default; ALTER SCHEMA {s} RENAME TO jobs`)
	defer f.admin(`ALTER SCHEMA jobs RENAME TO {s}`)
	require.Contains(t, f.run("doctor", "--schema", "jobs", "--repair", "--yes").ok(), "history_default, 1 row\nhealthy: ")
}

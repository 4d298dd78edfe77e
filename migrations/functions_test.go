package migrations_test

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/migrations"
)

// definitionPattern matches the statement that creates a function or trigger, and the comment above it.
var definitionPattern = regexp.MustCompile(`(?m)^((?:--.*\n)*)CREATE (?:OR REPLACE )?(?s:(` +
	`FUNCTION coppice\.(\w+).*?(?:\$\$|^END');$|(?:CONSTRAINT )?TRIGGER (\w+)\s.*?\bON coppice(\.\w+).*?;$))`)

type definition struct {
	name    string // of the function, or trigger.table
	comment string
	text    string // the statement, without CREATE
}

func (d definition) String() string { return d.comment + "CREATE " + d.text }

func definitions(sql string) (all []definition) {
	for _, m := range definitionPattern.FindAllStringSubmatch(sql, -1) {
		all = append(all, definition{name: m[3] + m[4] + m[5], comment: m[1], text: m[2]})
	}
	return all
}

func readFiles(t *testing.T, pattern string) map[string]string {
	t.Helper()
	paths, err := filepath.Glob(pattern)
	require.NoError(t, err)
	files := map[string]string{}
	for _, path := range paths {
		text, err := os.ReadFile(filepath.Clean(path))
		require.NoError(t, err)
		files[filepath.ToSlash(path)] = strings.ReplaceAll(string(text), "\r\n", "\n")
	}
	return files
}

// inOrder concatenates files by name.
func inOrder(files map[string]string) (text string) {
	for _, name := range slices.Sorted(maps.Keys(files)) {
		text += files[name]
	}
	return text
}

// migrated returns the last definition of each function and trigger in the migrations, in the order of their creation.
func migrated(t *testing.T) (all []definition) {
	t.Helper()
	up, err := migrations.UpSQL(inOrder(readFiles(t, "*.sql")))
	require.NoError(t, err)
	plain := strings.NewReplacer(`"coppice".`, "coppice.", "-- +goose StatementBegin\n", "", "-- +goose StatementEnd", "")
	for _, d := range definitions(plain.Replace(up)) {
		if i := indexOf(all, d.name); i >= 0 {
			all[i].text, all[i].comment = d.text, cmp.Or(d.comment, all[i].comment)
		} else {
			all = append(all, d)
		}
	}
	return slices.DeleteFunc(all, func(d definition) bool { return strings.Contains(up, `DROP FUNCTION "coppice".`+d.name+";") })
}

func indexOf(all []definition, name string) int {
	return slices.IndexFunc(all, func(d definition) bool { return d.name == name })
}

// rewriteReference replaces each statement in the folder functions, and keeps its place and comment. New ones go to other.sql.
func rewriteReference(t *testing.T) {
	t.Helper()
	left, files := migrated(t), readFiles(t, "functions/*.sql")
	for path, text := range files {
		files[path] = definitionPattern.ReplaceAllStringFunc(text, func(old string) string {
			d := definitions(old)[0]
			i := indexOf(left, d.name)
			require.GreaterOrEqual(t, i, 0, "%s: no migration creates %s, or it is listed twice", path, d.name)
			d.text = left[i].text
			left = slices.Delete(left, i, i+1)
			return d.String()
		})
	}
	for _, d := range left {
		files["functions/other.sql"] += "\n" + d.String() + "\n"
	}
	for path, text := range files {
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	}
}

// migrationTo returns the next migration, which gives the functions their definitions in reference.
func migrationTo(t *testing.T, reference string) string {
	t.Helper()
	const schema = `"${COPPICE_SCHEMA:-coppice}".`
	create := func(d definition) string {
		at := regexp.MustCompile(`\bAS\s[$']`).FindStringIndex(d.text)
		require.NotNil(t, at, "%s: a change to a trigger locks its table, so write that migration manually", d.name)
		return "\n-- +goose StatementBegin\nCREATE OR REPLACE " + strings.ReplaceAll(d.text[:at[0]], "coppice.", schema) +
			"AS\n-- +goose ENVSUB OFF\n" + d.text[at[1]-1:] + "\n-- +goose ENVSUB ON\n-- +goose StatementEnd\n"
	}
	var up string
	current := migrated(t)
	for _, d := range definitions(reference) {
		if i := indexOf(current, d.name); i < 0 {
			up += create(d) + "REVOKE ALL ON FUNCTION " + schema + d.name + " FROM PUBLIC;\n"
		} else if current[i].text != d.text {
			up += create(d)
		}
	}
	kept := definitions(reference)
	for _, d := range slices.DeleteFunc(current, func(d definition) bool { return indexOf(kept, d.name) >= 0 }) {
		up += "DROP FUNCTION " + schema + d.name + ";\n"
	}
	require.NotEmpty(t, up, "no function in the folder functions has changed")
	latest := migrations.Latest()
	oldest := regexp.MustCompile(`oldest program version \d+`).FindString(inOrder(readFiles(t, fmt.Sprintf("%05d_*.sql", latest))))
	declare := fmt.Sprintf("COMMENT ON TABLE %sgoose_db_version IS 'Coppice schema version %d; %s';\n", schema, latest+1, oldest)
	return "-- +goose Up\n-- +goose ENVSUB ON\n" + declare + "SET LOCAL check_function_bodies = off;\n" + up
}

// requireDefines checks that reference creates exactly the functions and triggers that the database has.
func requireDefines(t *testing.T, db *testdb.DB, reference string) {
	t.Helper()
	tx, err := db.Pool.Begin(t.Context())
	require.NoError(t, err)
	defer func() { require.NoError(t, tx.Rollback(t.Context())) }()
	const functions = ` FROM pg_proc WHERE pronamespace = 'coppice'::regnamespace`
	query := func(sql string) string {
		rows, err := tx.Query(t.Context(), sql)
		require.NoError(t, err)
		lines, err := pgx.CollectRows(rows, pgx.RowTo[string])
		require.NoError(t, err)
		return strings.Join(lines, "\n")
	}
	const describe = `SELECT pg_get_functiondef(oid)` + functions + `
		UNION ALL SELECT pg_get_triggerdef(oid) FROM pg_trigger WHERE tgfoid IN (SELECT oid` + functions + `) ORDER BY 1`
	want, drop := query(describe), query(`SELECT format('DROP FUNCTION %s CASCADE;', oid::regprocedure)`+functions)
	_, err = tx.Exec(t.Context(), drop+"SET LOCAL check_function_bodies = off;\n"+reference)
	require.NoError(t, err)
	require.Equal(t, want, query(describe), "the folder functions differs from the migrations; see Changing a function in doc.go")
}

// It is not parallel, because it may write files that other tests read.
func TestFunctionReferenceIsCurrent(t *testing.T) {
	if words := os.Getenv("NEW_MIGRATION"); words != "" {
		require.Regexp(t, `^[a-z_]+$`, words)
		name, text := fmt.Sprintf("%05d_%s.sql", migrations.Latest()+1, words), migrationTo(t, inOrder(readFiles(t, "functions/*.sql")))
		require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
		rewriteReference(t)
		t.Skipf("wrote %s, which the next run embeds", name)
	}
	if os.Getenv("UPDATE_DOCS") != "" {
		rewriteReference(t)
	}
	requireDefines(t, testdb.New(t), inOrder(readFiles(t, "functions/*.sql")))
}

func TestEditedFunctionsBecomeAMigration(t *testing.T) {
	t.Parallel()
	db, reference := testdb.New(t), inOrder(readFiles(t, "functions/*.sql"))
	edited := strings.ReplaceAll(reference, "BEGIN\n", "BEGIN -- edited\n") +
		"\nCREATE FUNCTION coppice._added() RETURNS integer LANGUAGE sql AS $$ SELECT 1 $$;\n"
	m := migrator(t, db.Pool, migrations.DefaultSchema).With(fmt.Sprintf("%05d_next.sql", migrations.Latest()+1), migrationTo(t, edited))
	require.NoError(t, second(m.Up(t.Context())))
	requireDefines(t, db, edited)
}

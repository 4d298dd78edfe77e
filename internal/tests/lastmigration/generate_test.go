package lastmigration

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const (
	folder         = "../../../migrations/"
	schemaVariable = `"${COPPICE_SCHEMA:-coppice}"`
)

var (
	token     = regexp.MustCompile(`(?s)--[^\n]*|'[^']*'|\$\$.*?\$\$|\bcoppice\.|;`)
	comments  = regexp.MustCompile(`\A(\s*--[^\n]*)*\s*`)
	creates   = regexp.MustCompile(`(?s)\ACREATE (?:OR REPLACE )?(FUNCTION coppice\.(\w+).*|(?:CONSTRAINT )?TRIGGER (\w+)\s.*?\b(ON coppice\.\w+).*)`)
	drops     = regexp.MustCompile(`\ADROP (?:FUNCTION (?:IF EXISTS )?coppice\.(\w+)|TRIGGER (?:IF EXISTS )?(\w+ ON coppice\.\w+))`)
	completes = regexp.MustCompile(`\A(\w+ \w+ ON FUNCTION|ALTER TABLE \S+ ENABLE ALWAYS TRIGGER) `)
	signature = regexp.MustCompile(`(?s)\A.*?\b(LANGUAGE|STABLE|IMMUTABLE|ROWS)\b`)
	bodyStart = regexp.MustCompile(`\bAS\s[$']`)
	generated = regexp.MustCompile(`(?ms)^(-- Generated from schema/[^\n]*\n).*?^(-- End of the generated part\.)`)
)

// definition is a function or a trigger.
type definition struct {
	name   string // of a function, or "NAME ON TABLE"
	text   string // the statement, without CREATE
	extras string // the statements after it that set its privileges, or enable it
}

func (d definition) isTrigger() bool { return strings.Contains(d.name, " ON ") }

func (d definition) signature() string {
	found := signature.FindStringSubmatch(d.text)
	return strings.Join(strings.Fields(strings.TrimSuffix(found[0], found[1])), " ")
}

// definitions returns the functions and triggers that exist after sql, in the order of their creation.
func definitions(sql string) (all []definition) {
	start := 0
	for _, at := range token.FindAllStringIndex(sql, -1) {
		if sql[at[0]] != ';' {
			continue
		}
		statement := comments.ReplaceAllString(sql[start:at[1]], "")
		start = at[1]
		if m := creates.FindStringSubmatch(statement); m != nil {
			name := strings.TrimSpace(m[2] + m[3] + " " + m[4])
			all = append(without(all, name), definition{name: name, text: m[1]})
		} else if m := drops.FindStringSubmatch(statement); m != nil {
			all = without(all, m[1]+m[2])
		} else if completes.MatchString(statement) {
			all[len(all)-1].extras += statement + "\n"
		}
	}
	return all
}

func without(all []definition, name string) []definition {
	return slices.DeleteFunc(all, func(d definition) bool { return d.name == name })
}

func find(all []definition, name string) definition {
	if i := slices.IndexFunc(all, func(d definition) bool { return d.name == name }); i >= 0 {
		return all[i]
	}
	return definition{}
}

// plain returns a migration as SQL for the default schema.
func plain(migration string) string {
	var sql strings.Builder
	expand := false
	for line := range strings.Lines(migration) {
		switch annotation, is := strings.CutPrefix(strings.TrimSpace(line), "-- +goose "); {
		case strings.HasPrefix(annotation, "ENVSUB "):
			expand = annotation == "ENVSUB ON"
		case is:
		case expand:
			sql.WriteString(strings.NewReplacer(schemaVariable, "coppice", "$$", "$").Replace(line))
		default:
			sql.WriteString(line)
		}
	}
	return sql.String()
}

// forGoose is the reverse of plain, for text outside the body of a function.
func forGoose(sql string) string {
	return token.ReplaceAllStringFunc(strings.ReplaceAll(sql, "$", "$$"), func(found string) string {
		if found == "coppice." {
			return schemaVariable + "."
		}
		return found
	})
}

// changes returns the statements that turn one set of definitions into another. Those before run ahead of the changes of tables, which a
// trigger's condition could prevent.
func changes(from, to []definition) (before, after string) {
	var functions, triggers string
	for _, old := range from {
		switch now := find(to, old.name); {
		case now.text == old.text:
		case old.isTrigger():
			before += forGoose("DROP TRIGGER IF EXISTS " + old.name + ";\n")
		case now.text == "" || now.signature() != old.signature():
			after += forGoose("DROP FUNCTION coppice." + old.name + ";\n")
		}
	}
	for _, now := range to {
		switch old := find(from, now.name); {
		case now.text == old.text:
		case now.isTrigger():
			triggers += "\n" + forGoose("CREATE "+now.text+"\n"+now.extras)
		default:
			at := bodyStart.FindStringIndex(now.text)
			functions += "\n-- +goose StatementBegin\nCREATE OR REPLACE " + forGoose(now.text[:at[0]]) + "AS\n-- +goose ENVSUB OFF\n" +
				now.text[at[1]-1:] + "\n-- +goose ENVSUB ON\n-- +goose StatementEnd\n"
			if old.text == "" || now.signature() != old.signature() {
				functions += forGoose(now.extras)
			}
		}
	}
	return before, after + functions + triggers
}

func read(t *testing.T, pattern string) (paths, texts []string) {
	t.Helper()
	paths, err := filepath.Glob(folder + pattern)
	require.NoError(t, err)
	for _, path := range paths {
		text, err := os.ReadFile(filepath.Clean(path))
		require.NoError(t, err)
		texts = append(texts, strings.ReplaceAll(string(text), "\r\n", "\n"))
	}
	return paths, texts
}

func TestLastMigrationIsCurrent(t *testing.T) {
	t.Parallel()
	_, schema := read(t, "schema/*.sql")
	paths, texts := read(t, "*.sql")
	last := len(texts) - 1
	before, after := changes(definitions(plain(strings.Join(texts[:last], ""))), definitions(strings.Join(schema, "")))
	parts := []string{before, after}
	require.Len(t, generated.FindAllString(texts[last], -1), len(parts), "%s needs the comments that enclose its generated parts", paths[last])
	want := generated.ReplaceAllStringFunc(texts[last], func(old string) string {
		m, part := generated.FindStringSubmatch(old), parts[0]
		parts = parts[1:]
		return m[1] + part + m[2]
	})
	if os.Getenv("UPDATE_DOCS") != "" {
		require.NoError(t, os.WriteFile(paths[last], []byte(want), 0o600))
	} else if want != texts[last] {
		t.Fatalf("%s differs from the folder schema. If it is released, add the next migration. Then run make generate", paths[last])
	}
}

func TestChangesReplaceOnlyWhatDiffers(t *testing.T) {
	t.Parallel()
	function := func(head, body string) string {
		return "CREATE FUNCTION coppice." + head + " LANGUAGE sql AS $$ " + body + " $$;\n"
	}
	const trigger = "CREATE TRIGGER t AFTER DELETE ON coppice.jobs WHEN (OLD.kind = 'coppice.%') EXECUTE FUNCTION coppice.same();\n"
	from := function("same()", "a;") + function("edited()", "a") + function("wider()", "a") + function("gone()", "a") + trigger
	to := function("same()", "a;") + function("edited()", "b") + function("wider(n integer)", "a") +
		"GRANT EXECUTE ON FUNCTION coppice.wider TO PUBLIC;\n" + strings.Replace(trigger, "DELETE", "INSERT", 1)

	before, after := changes(definitions(from), definitions(to))
	migration := plain("-- +goose ENVSUB ON\n" + before + after)
	assert.Contains(t, migration, "DROP TRIGGER IF EXISTS t ON coppice.jobs;\nDROP FUNCTION coppice.wider;\nDROP FUNCTION coppice.gone;\n")
	assert.Contains(t, after, "'coppice.%'")
	assert.NotContains(t, migration, "REPLACE FUNCTION coppice.same")
	assert.Equal(t, strings.Fields(to), strings.Fields(joined(definitions(from+migration))))
}

func joined(all []definition) (sql string) {
	for _, d := range all {
		sql += "CREATE " + d.text + "\n" + d.extras
	}
	return sql
}

package repocheck_test

import (
	"go/ast"
	"go/token"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const (
	reservedPage = "docs/internals/reserved.md"
	triggersPage = "docs/internals/triggers.md"
	jobsqlDir    = "internal/store/base/jobsql/"
)

var (
	// reservedName matches a name at the start of a string, in Go, SQL or JSON.
	reservedName = regexp.MustCompile(`(?:^|["'{,|])(coppice\.[a-z_]+[.-]?|traceparent|tracestate)`)
	// quotedName matches such a name in the schema, where a table's name has the same prefix.
	quotedName = regexp.MustCompile(`["'](coppice\.[a-z_]+[.-]?)`)
	// sentinelValue matches what looks like a sentinel: a distant date, a period of many years, or the key of a tree's limit.
	sentinelValue = regexp.MustCompile(`'((?:2[1-9]|[3-9]\d)\d\d-\d\d-\d\d)|'(\d{4,} days|\d+ years)|(\d+ \* 365)|` +
		`limit_key(?:,| =| <>) (' ')`)
	// otherValue matches special values of times and durations.
	otherValue = regexp.MustCompile(`_ms :?= .*?(-1)\b|_(?:at|by)\W+'(-?infinity)`)
	metaSearch = regexp.MustCompile(`(?i)\b(?:strpos|position|substring|starts_with|regexp_\w+)\([^,()]*meta::text|meta::text\s+(?:!?~|(?:NOT )?I?LIKE)`)
)

// captures returns the group that matched, for each match. It reads an escaped dot as a dot.
func captures(pattern *regexp.Regexp, text string) (found []string) {
	for _, match := range pattern.FindAllStringSubmatch(unescapeDots(text), -1) {
		found = append(found, strings.Join(match[1:], ""))
	}
	return found
}

func unescapeDots(text string) string {
	return strings.ReplaceAll(strings.ReplaceAll(text, "[.]", "."), `\.`, ".")
}

// reservedRow is a row of a table of the page.
type reservedRow struct {
	name  string              // the first code span
	cells map[string][]string // the code spans, by the heading of their column
}

func reservedRows(t *testing.T) (rows []reservedRow) {
	t.Helper()
	span := regexp.MustCompile("`([^`]+)`")
	_, settings, _ := strings.Cut(read(t, triggersPage), "## Transaction settings")
	for _, table := range regexp.MustCompile(`(?m)(?:^\|.*\n)+`).FindAllString(read(t, reservedPage)+"\n"+settings, -1) {
		lines := strings.Split(strings.TrimSpace(table), "\n")
		headings := strings.Split(lines[0], "|")
		for _, line := range lines[2:] {
			cells := strings.Split(line, "|")
			require.Len(t, cells, len(headings), line)
			require.Regexp(t, span, line)
			row := reservedRow{name: captures(span, line)[0], cells: map[string][]string{}}
			for i, cell := range cells {
				row.cells[strings.TrimSpace(headings[i])] = captures(span, cell)
			}
			rows = append(rows, row)
		}
	}
	return rows
}

func assertSameFacts(t *testing.T, listed, found map[string]bool) {
	t.Helper()
	require.NotEmpty(t, found)
	for _, fact := range slices.Sorted(maps.Keys(found)) {
		if !listed[fact] {
			t.Errorf("%s does not list %s", reservedPage, fact)
		}
	}
	for _, fact := range slices.Sorted(maps.Keys(listed)) {
		if !found[fact] {
			t.Errorf("%s lists %s, which does not exist", reservedPage, fact)
		}
	}
}

// schemaSQL returns the statements of migrations/schema, without comments.
func schemaSQL(t *testing.T) (sql string) {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(root(t), "migrations/schema/*.sql"))
	require.NoError(t, err)
	for _, path := range paths {
		sql += read(t, "migrations/schema/"+filepath.Base(path))
	}
	return regexp.MustCompile(`-- .*`).ReplaceAllString(sql, "")
}

func TestReservedPageListsWhatTheSchemaUses(t *testing.T) {
	t.Parallel()
	// These are the name of a sequence, tree.MaxDuration as the limit of an argument, and the deadlines that a constraint refuses.
	listed := map[string]bool{"coppice.bulks_id_seq": true, "3650 days": true, "2200-01-01": true, "9999-01-01": true}
	listed["coppice.live_table"], listed["coppice.dead_table"] = true, true // the arguments of a DO block during the installation
	for _, row := range reservedRows(t) {
		listed[row.name] = true
	}
	sql := schemaSQL(t)
	found := slices.Concat(captures(quotedName, sql), captures(sentinelValue, sql), captures(otherValue, sql))
	require.Contains(t, found, "coppice.after")
	for _, name := range found {
		assert.True(t, listed[name], "%s does not list %s", reservedPage, name)
	}
}

// declaration is a package-level constant, variable, type or function.
type declaration struct {
	ast.Node
	file goFile
	name string // package.Name
}

// productDeclarations leaves out tests, which spell out stored values on purpose, and programs that use only the public API.
func productDeclarations(t *testing.T) (all []declaration) {
	t.Helper()
	for _, f := range goFiles(t) {
		if f.isTest() || f.under("bench", "examples", "internal/tests", "internal/testutil") {
			continue
		}
		ast.Inspect(f.ast, func(node ast.Node) bool {
			var name *ast.Ident
			switch node := node.(type) {
			case *ast.FuncDecl:
				name = node.Name
			case *ast.TypeSpec:
				name = node.Name
			case *ast.ValueSpec:
				name = node.Names[0]
			default:
				return true
			}
			all = append(all, declaration{node, f, f.ast.Name.Name + "." + name.Name})
			return false
		})
	}
	return all
}

func (d declaration) source() string {
	return d.file.text[d.file.fset.Position(d.Pos()).Offset:d.file.fset.Position(d.End()).Offset]
}

// literals returns the values of the declaration's strings, except for the tags of HTTP headers.
func (d declaration) literals() (values []string) {
	ast.Inspect(d.Node, func(node ast.Node) bool {
		if literal, ok := node.(*ast.BasicLit); ok && literal.Kind == token.STRING && !strings.HasPrefix(literal.Value, "`header:") {
			value, _ := strconv.Unquote(literal.Value) // the parser has accepted it
			values = append(values, value)
		}
		return true
	})
	return values
}

func TestReservedPageMatchesTheDefinitions(t *testing.T) {
	t.Parallel()
	listed, found, values := map[string]bool{}, map[string]bool{}, map[string]string{}
	for _, row := range reservedRows(t) {
		if row.cells["Key"] != nil || row.cells["Name"] != nil {
			assert.Len(t, row.cells["Go"], 1, row.name)
		}
		for _, name := range row.cells["Go"] {
			listed[name], values[name] = true, row.name
		}
		if row.cells["Setting"] != nil && !strings.Contains(schemaSQL(t), "'"+row.name+"'") {
			listed[row.name] = true
		}
	}
	setting := regexp.MustCompile(`current_setting\('([^']+)'`)
	for _, d := range productDeclarations(t) {
		switch {
		case d.file.under("internal/reserved"):
			name, isPattern := strings.CutSuffix(d.name, "Pattern")
			want := strings.Trim(values[name], `"`)
			if isPattern {
				want = strings.ReplaceAll(want, ".", "[.]")
			}
			found[name] = true
			assert.Equal(t, []string{want}, d.literals(), d.name)
		case listed[d.name]:
			found[d.name] = true
			assert.Regexp(t, `\W`+regexp.QuoteMeta(values[d.name])+`(\D|$)`, strings.ReplaceAll(d.source(), `"`, `'`), d.name)
		}
		for _, match := range setting.FindAllStringSubmatch(d.source(), -1) {
			if listed[match[1]] {
				found[match[1]] = true
			}
		}
	}
	assertSameFacts(t, listed, found)
}

func TestReservedValuesAreSpelledOnlyInTheirDefinitions(t *testing.T) {
	t.Parallel()
	// These are a key of a connection's data in memory, a file's name, and the last day that Go can encode.
	allowed := map[string]bool{"coppice.unconfirmed": true, "coppice.yaml": true, "9999-12-31": true}
	definitions := map[string][]string{}
	for _, row := range reservedRows(t) {
		allowed[row.name] = row.cells["Setting"] != nil
		definitions[row.name] = append(definitions[row.name], row.cells["Go"]...)
	}
	for _, d := range productDeclarations(t) {
		for _, text := range d.literals() {
			if metaSearch.MatchString(text) && !strings.HasPrefix(d.file.name, jobsqlDir+"meta_") {
				t.Errorf("%s: %s searches the text of meta; use an expression of %smeta_search.go", d.file.at(d), d.name, jobsqlDir)
			}
			for _, value := range append(captures(reservedName, text), captures(sentinelValue, text)...) {
				names, isListed := definitions[value]
				switch {
				case allowed[value] || slices.Contains(names, strings.TrimSuffix(d.name, "Pattern")):
				case isListed:
					t.Errorf("%s: %s spells out %s; use its definition %v", d.file.at(d), d.name, value, names)
				case !d.file.under("engine/telemetry", "internal/demo"): // the names of metrics and of the demos' kinds have the prefix too
					t.Errorf("%s: %s has %s, which %s does not list", d.file.at(d), d.name, value, reservedPage)
				}
			}
		}
	}
}

package migrations

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The baseline keeps the migrations' own statements, in their order. A dump would depend on the server's version, omit the grants
// that matter only under other default privileges, and reorder the indexes, by which the planner breaks ties.
var (
	sqlToken = regexp.MustCompile(`(?s)[ \t]*--[^\n]*|'[^']*'|\$\$.*?\$\$|.`)
	// onlyForUpgrades matches statements that do nothing in a new, empty schema.
	onlyForUpgrades = regexp.MustCompile(`^(SET LOCAL (lock_timeout|check_function_bodies)|LOCK|UPDATE|DELETE|DROP INDEX CONCURRENTLY IF EXISTS) `)
	changesSchema   = regexp.MustCompile(`\b(ALTER|CREATE) `)
	// replaceable matches statements that override earlier ones. Its groups identify the object.
	replaceable = regexp.MustCompile(`(?s)^(?:CREATE (FUNCTION [^(]+)|CREATE (TRIGGER \w+).*?(\bON \S+)|(COMMENT ON \w+ \S+))`)
	blankLines  = regexp.MustCompile(`(?m)^[ \t]*\n`)
)

// splitStatements drops the comments, except within function bodies.
func splitStatements(sql string) (all []string) {
	var statement strings.Builder
	for _, token := range sqlToken.FindAllString(sql, -1) {
		if !strings.HasPrefix(strings.TrimSpace(token), "--") {
			statement.WriteString(token)
		}
		if token == ";" {
			all = append(all, strings.TrimSpace(statement.String()))
			statement.Reset()
		}
	}
	return all
}

func replaceableObject(statement string) string {
	if match := replaceable.FindStringSubmatch(statement); match != nil {
		return strings.Join(match[1:], " ")
	}
	return ""
}

// squash returns those statements that a new schema needs.
func squash(statements []string) (kept []string) {
	positions := map[string]int{}
	for _, statement := range statements {
		if rest, ok := strings.CutPrefix(statement, "CREATE OR REPLACE "); ok {
			statement = "CREATE " + rest
		}
		object := replaceableObject(statement)
		position, replaces := positions[object]
		switch {
		case onlyForUpgrades.MatchString(statement):
		case strings.HasPrefix(statement, "DO ") && !changesSchema.MatchString(statement):
			// It copies rows or grants from older tables. A setting before it passes it the schema's name.
			if strings.HasPrefix(kept[len(kept)-1], "SELECT set_config(") {
				kept = kept[:len(kept)-1]
			}
		case object == "":
			kept = append(kept, blankLines.ReplaceAllString(strings.Replace(statement, "INDEX CONCURRENTLY", "INDEX", 1), ""))
		case replaces && strings.HasPrefix(object, "FUNCTION"):
			kept[position] = statement // later statements refer to it
		default:
			if replaces {
				kept[position] = "" // the new trigger may need a later column
			}
			positions[object] = len(kept)
			kept = append(kept, statement)
		}
	}
	return slices.DeleteFunc(kept, func(statement string) bool { return statement == "" })
}

func TestBaselineIsCurrent(t *testing.T) {
	t.Parallel()
	var statements []string
	for _, s := range sources(embedded) {
		parsed, err := parse(s.text, DefaultSchema)
		require.NoError(t, err)
		statements = append(statements, splitStatements(parsed.up)...)
	}
	placeholders := strings.NewReplacer("$", "$$", `"coppice".`, `"${COPPICE_SCHEMA:-coppice}".`)
	want := fmt.Sprintf(baselineHeader, Latest()) + "-- +goose Up\n-- +goose ENVSUB ON\nSET LOCAL check_function_bodies = off;\n" +
		placeholders.Replace(strings.Join(squash(statements), "\n")) + "\n"
	require.NotContains(t, want, "CONCURRENTLY")

	if os.Getenv("UPDATE_DOCS") != "" {
		require.NoError(t, os.WriteFile("baseline/schema.sql", []byte(want), 0o600))
	} else if want != baseline {
		t.Fatal("baseline/schema.sql is out of date; run make generate")
	}
}

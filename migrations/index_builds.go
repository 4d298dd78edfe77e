package migrations

import (
	"regexp"
	"slices"
	"strings"
)

// objectPattern matches the qualified name of an object in schema, as a group.
func objectPattern(schema string) string {
	return `(` + regexp.QuoteMeta(quote(schema)) + `\.\w+)`
}

// indexedTables returns the table of each concurrent index build in a section of a migration.
func indexedTables(section, schema string) (tables []string) {
	builds := regexp.MustCompile(`(?m)^CREATE (?:UNIQUE )?INDEX CONCURRENTLY \w+\s+ON ` + objectPattern(schema))
	for _, match := range builds.FindAllStringSubmatch(section, -1) {
		tables = append(tables, match[1])
	}
	return tables
}

// inTransaction rewrites a section of a migration so that it can run in a transaction. It locks all tables to be indexed first,
// so that no finished build is lost to a lock timeout. The weaker lock blocks no writer, and waits long enough to cancel an autovacuum.
func inTransaction(section, schema string) string {
	section = withoutBlocks(section)
	if tables := indexedTables(section, schema); len(tables) > 0 {
		lock := "LOCK TABLE " + strings.Join(slices.Compact(tables), ", ")
		section = "SET LOCAL lock_timeout = '3s';\n" + lock + " IN SHARE UPDATE EXCLUSIVE MODE;\n" +
			"SET LOCAL lock_timeout = '200ms';\n" + lock + " IN SHARE MODE;\n" + section
	}
	return regexp.MustCompile(`(?m)^((?:CREATE|CREATE UNIQUE|DROP) INDEX) CONCURRENTLY`).ReplaceAllString(section, "$1")
}

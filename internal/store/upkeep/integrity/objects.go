package integrity

import (
	"regexp"
	"strings"

	"github.com/coppicehq/coppice/migrations"
)

// versionTable is the table in which migrations are recorded. Workers only read it.
const versionTable = "goose_db_version"

// objects are what the migrations create. The schema may also hold other people's objects.
type objects struct {
	tables   []string // without the history's partitions
	indexes  []object // primary keys too
	triggers []object
	others   []string // the names of functions, domains and sequences
}

// object is an index or a trigger.
type object struct {
	name, table string
	create      string // the statement that creates it
}

// schemaObjects reads the objects from the text of the schema, so that there is no second list to maintain. quoted
// is the schema's name as SQL.
func schemaObjects(quoted string) (all objects) {
	var text strings.Builder
	_ = migrations.Print(&text, "s") // the name is valid, and a strings.Builder does not fail
	find := func(pattern string) [][]string {
		return regexp.MustCompile(pattern).FindAllStringSubmatch(text.String(), -1)
	}
	statement := func(sql string) string {
		return strings.ReplaceAll(strings.Join(strings.Fields(sql), " "), `"s".`, quoted+".")
	}
	all.tables = []string{versionTable}
	for _, m := range find(`(?m)^CREATE TABLE "s"\.(\w+) \(`) {
		all.tables = append(all.tables, m[1])
	}
	for _, m := range find(`(?m)^CREATE (?:FUNCTION|DOMAIN|SEQUENCE) "s"\.(\w+)`) {
		all.others = append(all.others, m[1])
	}
	for _, m := range find(`CONSTRAINT ((\w+)_pkey) PRIMARY KEY \(.*?\)(?: WITH \(.*?\))?`) {
		all.indexes = append(all.indexes, object{m[1], m[2], statement(`ALTER TABLE "s".` + m[2] + ` ADD ` + m[0])})
	}
	for _, m := range find(`(?m)^(CREATE (?:UNIQUE )?INDEX) ((\w+) ON "s"\.(\w+)[^;]*)`) {
		how := " CONCURRENTLY "
		if m[4] == "history" { // not supported for a partitioned table
			how = " "
		}
		all.indexes = append(all.indexes, object{m[3], m[4], statement(m[1] + how + m[2])})
	}
	for _, m := range find(`(?m)^CREATE (?:CONSTRAINT )?TRIGGER (\w+) [^;]*? ON "s"\.(\w+)[^;]*`) {
		all.triggers = append(all.triggers, object{m[1], m[2], statement(m[0])})
	}
	return all
}

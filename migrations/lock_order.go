package migrations

import "strings"

// withSaferLocks takes locks before a migration whose own would hold up running workers. It must not change the migration's statements,
// because a version has to mean the same in every database, and plain goose applies the files as they are.
func (s script) withSaferLocks(name, schema string) script {
	switch name {
	case "00078_failed_runs.sql":
		s.up = interruptAutovacuum(schema, "failures") + s.up
	case "00086_periods.sql":
		s.up = interruptAutovacuum(schema, "jobs", "dead_jobs", "dismissed_jobs") + s.up
	case "00096_needs.sql":
		s.up = interruptAutovacuum(schema, "jobs") + s.up
	case "00100_conditions.sql":
		s.up = interruptAutovacuum(schema, "dead_jobs", "results") + s.up
	case "00101_undone_needs.sql":
		s.up = interruptAutovacuum(schema, "audit") + s.up
	}
	return s
}

// interruptAutovacuum returns statements that lock large tables against vacuums, without blocking writers. The server cancels an
// autovacuum only for a session that has waited for deadlock_timeout, which is longer than a migration's usual lock timeout.
func interruptAutovacuum(schema string, tables ...string) string {
	prefix := quote(schema) + "."
	return "SET LOCAL lock_timeout = '3s';\n" +
		"LOCK TABLE " + prefix + strings.Join(tables, ", "+prefix) + " IN SHARE UPDATE EXCLUSIVE MODE;\n" + lockTimeout
}

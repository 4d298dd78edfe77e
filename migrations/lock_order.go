package migrations

import "strings"

// withSaferLocks returns a migration with other locks than its file takes, where those would hold up running workers. Files are never
// edited, so the locks are corrected here. The resulting schema must stay the same, because plain goose applies the files as they are.
func (s script) withSaferLocks(name, schema string) script {
	switch name {
	case "00053_end_states.sql":
		// Its Down section replaces a trigger of jobs, and then needs a stronger lock to drop another. A worker that reads jobs
		// and then writes to it would deadlock with that, so the stronger lock is taken first.
		s.down = "LOCK TABLE " + quote(schema) + ".jobs;\n" + s.down
	case "00078_failed_runs.sql":
		s.up = interruptAutovacuum(schema, "failures") + s.up
	case "00086_periods.sql":
		s.up = interruptAutovacuum(schema, "jobs", "dead_jobs", "dismissed_jobs") + s.up
	case "00090_earlier_periods.sql":
		s.up = lockOnlySharedPeriods(s.up)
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

// lockOnlySharedPeriods narrows a statement of migration 90, which keeps the runs that began at version 89 current by recording
// them all again. Their workers would wait for the rest of that long transaction, and deadlock with it when it locks their roots.
// Only a run that shares its period with an older one needs this, which is known once the older ones have been added.
func lockOnlySharedPeriods(up string) string {
	const (
		comment = "-- Trees become current in the order of their ids, so those that triggers have already recorded stay current."
		all     = "INSERT INTO period_changes (root_id, job_id, event) SELECT root_id, root_id, 'retried' FROM periods WHERE root_id IS NOT NULL"
		shared  = "AND (schedule, starts_at, position, kind) IN (SELECT schedule, starts_at, position, kind FROM period_runs\n" +
			"      GROUP BY 1, 2, 3, 4 HAVING count(*) > 1) ON CONFLICT DO NOTHING;"
		apply = "SET CONSTRAINTS record_periods IMMEDIATE;"
	)
	return strings.NewReplacer(comment, "", all+";", "", apply, comment+"\n  "+all+"\n    "+shared+"\n  "+apply).Replace(up)
}

package jobsql

// Standalone jobs that are restored together share a row of the audit log, because a row for each would take a quarter of the restore's time.
// A retry of the jobs 4, 7 and 9 writes one without a root_id, whose detail is {"jobs":3,"ids":[4,7,9]}. The ids are ascending, and the index
// audit_shared_restores has the range from the first to the last.
//
// Jobs that [HasRelatives] is true of keep rows of their own, as trees do, so the rules of schedules and failure jobs read only audit_tree.

// MaxSharedRestores is how many jobs one such row lists.
const MaxSharedRestores = "1000"

// SharedRestoresOverlap begins the condition that an audit row is shared by jobs whose range of ids overlaps another, which follows. It uses
// audit_shared_restores.
const SharedRestoresOverlap = `action = 'restore' AND root_id IS NULL
		AND int8range((detail #>> '{ids,0}')::bigint, (detail #>> '{ids,-1}')::bigint, '[]') && `

// SharedRestoresOf returns a query of the shared audit rows that list a job. It uses audit_shared_restores. A range cannot end at the highest bigint.
func SharedRestoresOf(id string) string {
	return `SELECT * FROM (SELECT * FROM {s}.audit
			WHERE ` + SharedRestoresOverlap + `int8range(` + id + `, nullif(` + id + `, 9223372036854775807), '[]') OFFSET 0) near
		WHERE (detail -> 'ids')::jsonb @> to_jsonb(` + id + `)`
}

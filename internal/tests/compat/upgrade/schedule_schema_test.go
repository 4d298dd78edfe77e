package upgrade_test

import "github.com/stretchr/testify/require"

// schedulesThatNeedASchema has 0.4.0 meet a schedule that it would run wrongly. It may only pause and resume it.
func schedulesThatNeedASchema(old, current site) {
	t := old.t
	current.coppice("migrate up")
	current.coppice("schedule create patient --cron @yearly --kind patient --overlap wait")
	current.coppice("schedule create plain --cron @yearly --kind plain")
	old.coppice("schedule pause patient")
	old.coppice("schedule resume patient")
	current.exec(`UPDATE coppice.schedules SET cursor_at = now() - interval '1 year', due_at = now()`)

	const refusal = "too old for schedule patient"
	old.fails(refusal, "schedule", "run", "--once")
	old.fails(refusal, "schedule", "trigger", "patient")
	old.fails(refusal, "schedule", "update", "patient", "--overlap", "skip")
	require.Equal(t, []string{"plain"}, list[string](t, old.db.Pool, `SELECT kind FROM coppice.jobs`))
	require.Zero(t, count(t, old.db.Pool, `schedules WHERE error IS NOT NULL`))
	require.Contains(t, current.coppice("doctor --json"), refusal+"; it tried")

	current.coppice("schedule update patient --overlap allow")
	old.coppice("schedule trigger patient")
}

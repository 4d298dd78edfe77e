package upgrade_test

import "github.com/stretchr/testify/require"

// needsBesideAnOlderRelease gives the old release a file without the need, as in a rolling deployment. It does all the work and the repairs.
func needsBesideAnOlderRelease(old, current site) {
	current.coppice("migrate up")
	const head = `schedule: {cron: "0 4 * * *", end: 2024-04-01}, params: {day: {date: -1d}}`
	f := newPipelineFolder(old.t)
	f.write("orders.yaml", `{name: orders, `+head+`, steps: {load: {script: "true"}}}`)
	f.write("report.yaml", `{name: report, `+head+`, steps: {first: {script: "true"}, sum: {after: [first], needs: ["orders:load"], script: "true"}}}`)
	work := f.worker("--until-idle", "orders", "report")
	current.coppice("", work...)
	current.coppice("tree insert --param day=2024-03-01", f.path("report.yaml"))
	f.write("report.yaml", `{name: report, `+head+`, steps: {first: {script: "true"}, sum: {after: [first], script: "true"}}}`)
	requireSums := func(n string) {
		old.t.Helper()
		old.coppice("", work...)
		require.Equal(old.t, n, current.value(`count(*) FROM coppice.history WHERE child_key = 'sum' AND state = 'completed'`))
	}
	old.fails("", "schedule", "trigger", "--yes", "report")
	current.coppice("schedule run --once")
	requireSums("0")
	require.Equal(old.t, "1", current.value(`count(*) FROM coppice.schedules WHERE has_needs AND strpos(job::text, '"needs"') > 0`))

	sum := current.value(`job_id FROM coppice.need_steps`)
	report := current.value(`root_id FROM coppice.need_steps`)
	old.coppice("job dead-letter --yes", sum)
	old.coppice("dlq retry --yes", sum)
	requireSums("0")
	old.coppice("tree cancel --yes", report)
	old.coppice("tree rerun --yes --from sum", report)
	old.coppice("schedule trigger orders --yes --param day=2024-03-01")
	requireSums("0")

	current.coppice("schedule run --once")
	old.await(1, `jobs WHERE child_key = 'sum' AND state = 'ready'`)
	old.coppice("tree rerun --yes", current.value(`root_id FROM coppice.periods WHERE schedule = 'orders'`))
	requireSums("0")
	current.coppice("schedule run --once")
	requireSums("1")
}

package upgrade_test

import "github.com/stretchr/testify/require"

// downstreamBulks starts a rerun with --downstream. Release 0.4.0 must not run it, and must leave no step marked if it cancels it.
func downstreamBulks(old, current site) {
	current.coppice("migrate up")
	f := newPipelineFolder(old.t)
	f.write("orders.yaml", `{name: orders, schedule: {cron: "0 4 * * *", end: 2024-04-01}, params: {day: {date: -1d}}, steps: {load: {script: "true"}}}`)
	current.coppice("", f.worker("--until-idle", "orders")...)
	current.coppice("schedule backfill orders --period 2024-03-01 --downstream --yes --no-wait")
	old.coppice("reaper run")
	require.Equal(old.t, "running 0", current.value(`state || ' ' || done FROM coppice.rerun_bulks`))
	require.Equal(old.t, "1", current.value(`count(*) FROM coppice.need_repeats`))
	old.coppice("bulk cancel --yes", current.value(`id FROM coppice.rerun_bulks`))
	require.Equal(old.t, "0", current.value(`count(*) FROM coppice.need_repeats`))
}

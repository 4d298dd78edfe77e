//go:build unix

package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// completeNight completes a tree of three steps, as a release would whose extract step returns that many rows.
func completeNight(k *storetest.Fixture, version string, rows int) tree.ID {
	step := func(key string, after ...string) *tree.Node {
		return tree.New(storetest.Task{}, tree.Key(key), tree.After(after...))
	}
	root := k.MustInsert(tree.New(storetest.Task{}).Add(step("list"), step("extract", "list"), step("load", "extract")))[0]
	k.FinishAll(k.Worker(), tree.DefaultQueue)
	k.Exec(`UPDATE coppice.history SET app_version = $2, result = json_build_object('rows', $3::integer) WHERE root_id = $1`, int64(root), version, rows)
	return root
}

func rerunTruncated(c *console, flags string) result {
	return c.run(strings.Fields("tree rerun --where version=7.31 --where result.rows=10000 " + flags)...)
}

func TestTreeRerunRepeatsTheTreesOfMatchingJobsOnce(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k, c := storetest.New(t), newConsole(t)
	c.env[app.DatabaseEnv] = k.DB.URL
	completeNight(k, "7.30", 10_000)
	completeNight(k, "7.31", 12)
	want := []tree.ID{completeNight(k, "7.31", 10_000), completeNight(k, "7.31", 10_000), completeNight(k, "7.31", 10_000)}

	require.Contains(t, rerunTruncated(c, "--from extract --dry-run").ok(), "12 jobs match. A rerun of 3 trees repeats 9 jobs and reuses 3.")
	misspelled := rerunTruncated(c, "--from extrakt --yes")
	require.Equal(t, 1, misspelled.code)
	require.Contains(t, misspelled.out, `the tree has no job "extrakt"`)
	for _, flags := range []string{"", "7 --yes", "--from id:7 --yes", "--where versin=1 --yes", "--where= --yes", "--rate 0 --yes"} {
		require.Equal(t, 2, rerunTruncated(c, flags).code, flags)
	}
	require.Equal(t, 2, c.run("tree", "rerun", "1", "--canary", "1").code)

	rerunTruncated(c, "--from extract --yes --no-wait").ok()
	c.run("reaper", "run").ok()
	require.Contains(t, c.run("bulk", "pause", "1").ok(), "2 of 3 left")
	c.run("reaper", "run").ok()
	require.Regexp(t, `(?s)version=7.31 and result.rows=10000.*from extract.*1 of 3 trees rerun`, c.run("bulk", "show", "1").ok())
	c.run("bulk", "resume", "1").ok()
	c.run("bulk", "cancel", "1", "--yes").ok()
	require.Contains(t, rerunTruncated(c, "--from extract --yes").ok(), "bulk 2 done: 2 of 2 trees rerun (6 jobs); 1 refused (1 rerun_before)")
	k.FinishAll(k.Worker(), tree.DefaultQueue)
	require.Contains(t, rerunTruncated(c, "--from extract --yes").ok(), "There is nothing to rerun")
	rerun, err := k.QueryIDs(`SELECT root_id FROM coppice.audit WHERE action = 'rerun' AND detail -> 'to' IS NOT NULL ORDER BY id`)
	require.NoError(t, err)
	require.Equal(t, want, rerun)
}

func TestBulkRerunFailsIfItsRangeHasExpiredRuns(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := newPayroll(t, yearlyPeriodsHeader+"  load: {command: [sh, do, load]}\n")
	d.runAndServe("schedule backfill p --period 2023-01-01..2025-01-01 --yes")
	planSince := func(day string) string {
		return d.do("tree rerun --where root.args.day>=%s --where root.args.day<=2025-01-01 --dry-run", day)
	}
	require.NotContains(t, planSince("2023-01-01"), "left the history")

	d.exec(`DELETE FROM {s}.history WHERE root_id = (SELECT root_id FROM {s}.periods WHERE value = '2023-01-01')`)
	const advice = "coppice schedule backfill p --period FIRST..2023-01-01 --rerun"
	require.Contains(t, planSince("2023-01-01"), advice)
	require.NotContains(t, planSince("2024-01-01"), "left the history")
	require.NotContains(t, planSince("2025-01-01"), "left the history", "the conditions leave out 2024, which is stored")

	for _, start := range []string{"root.args.day>=2023-01-01", `args.day>"2022-12-31"`, "tick>=2023-01-01", "created>now-1h"} {
		d.runWords("tree rerun --yes --again --where "+start).fails(exitFailed, "runs that have left the history")
		d.serveFile()
	}
	require.Contains(t, d.runAndServe("tree rerun --yes --again --where schedule=p"), advice, "without a start, it is only a note")
	require.NotContains(t, d.runAndServe(`tree rerun --yes --again --where root.args.day>"2023-01-01"`), advice)

	const shortfall = "runs that have left the history"
	d.runWords("tree rerun --yes --again --no-wait --where tick>=2023-01-01").fails(exitFailed, shortfall)
	d.serveFile()
	plan, err := d.store.PlanRerunBulk(t.Context(), store.RerunBulkSpec{Where: []string{"tick>=2023-01-01"}})
	require.NoError(t, err)
	require.ErrorContains(t, plan.Err(), shortfall)

	for _, onlyExpired := range []string{"root.args.day=2023-01-01", "tick>=2022-01-01 --where tick<2023-06-01"} {
		ran := d.runWords("tree rerun --yes --where schedule=p --where " + onlyExpired)
		ran.fails(exitFailed, shortfall)
		require.Contains(t, ran.out, "coppice schedule backfill p --period FIRST..LAST --rerun")
	}
	for _, matchesNothing := range []string{"version=none", "version=none --where tick>=2024-01-01", "root.args.day=2030-01-01"} {
		require.NotContains(t, d.do("tree rerun --yes --where schedule=p --where %s", matchesNothing), "left the history")
	}
}

func TestClusterBulkRerunWaitsForTheCanaryOfEachNode(t *testing.T) {
	t.Parallel()
	c := newActionCluster(t)
	one, two := c.nodes[0], c.nodes[1]
	for _, k := range []*storetest.Fixture{one, one, one, two} {
		completeNight(k, "7.31", 10_000)
	}
	started := readJSON[view.Reruns](rerunTruncated(c.console, "--from extract --canary 2 --yes --no-wait --json"))
	id := started.Bulk.ID
	require.Equal(t, []int64{4, 4}, []int64{started.Matched, started.Bulk.Matched})
	c.run("bulk", "pause", fmt.Sprint(id)).ok()
	require.Equal(t, []int{1, 1}, c.count(`rerun_bulks WHERE state = 'paused'`))
	c.run("bulk", "resume", fmt.Sprint(id)).ok()
	c.stepUntil(1, id, dlq.BulkCanary)
	c.stepUntil(2, id, dlq.BulkCanary)
	one.FinishAll(one.Worker(), tree.DefaultQueue)
	require.Contains(t, c.stepUntil(1, id, dlq.BulkRunning).Why, "has yet to pass its canary")
	two.Kill(two.Worker(), tree.DefaultQueue, 1)
	require.Contains(t, c.run("bulk", "watch", fmt.Sprint(id)).out, "stopped: 1 of 4 trees rerun (6 jobs), 1 failed")

	second := rerunTruncated(c.console, "--from extract --yes --json")
	second.fails(exitFailed, "it refused 1 tree (not_ended)") // the canary that has stalled
	rest := parseJSON[view.Reruns](t, second.out).Bulk
	require.Equal(t, []int64{2, 2}, []int64{rest.Trees, rest.Refused})
	require.Len(t, readJSON[[]view.Bulk](c.run("bulk", "list", "--json")), 2)
}

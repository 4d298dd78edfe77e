package cli

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestScheduleShowPrintsAGridAndListsNameRuns(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	f := fixtureOn(t, k.DB)
	const run = `{"kind": "pipeline:sales", "args": {"day": %q}, "children": [%s
		{"kind": "task", "queue": "q", "key": "shops"},
		{"kind": "task", "key": "extract", "after": ["shops"], "children": [{"kind": "task", "queue": "q"}, {"kind": "task"}]}]}`
	f.stdin = fmt.Sprintf(run, "monday", "")
	f.schedule("create sales --job @- --cron @daily").ok()
	f.schedule("trigger sales").ok()
	k.CompleteNext(k.Worker(), "q", 1)
	k.Kill(k.Worker(), "q", 1)

	shown := f.schedule("show sales").ok()
	require.Regexp(t, `SHOPS +EXTRACT\n.* trigger +stalled +1 +- +ok \S+ +1/2 dead\n  day=monday\n`, shown)
	require.NotContains(t, shown, "children")
	detail := readJSON[view.ScheduleDetail](f.schedule("show sales --json"))
	require.Contains(t, string(detail.Schedule.Job), "children")
	require.Equal(t, detail.Runs[0], detail.Grid.Runs[0].ScheduleRun)
	for _, args := range [][]string{
		{"tree", "list"}, {"tree", "show", "1"}, {"job", "list"}, {"job", "search", "monday"}, {"job", "show", "2"}, {"dlq", "list"}, {"dlq", "show", "4"},
	} {
		require.Contains(t, f.run(args...).ok(), "sales day=monday", args)
		require.Contains(t, f.run(append(args, "--json")...).ok(), `"sales day=monday"`, args)
	}

	var more string
	for i := range 8 {
		more += fmt.Sprintf(`{"kind": "task", "key": "s%d"},`, i)
	}
	f.stdin = fmt.Sprintf(run, "tuesday", more)
	f.run("tree", "insert", "-").ok()
	require.Regexp(t, `STEPS DONE +EXTRACT\n.* insert +running .* 0/10 +blocked\n  day=tuesday\n`, f.schedule("show sales").ok())
	next := readJSON[view.ScheduleDetail](f.schedule("show sales --runs 1 --json")).Grid.Next
	require.Contains(t, f.schedule("show sales --runs 1").err, "--cursor "+next)
	require.Contains(t, f.schedule("show sales --runs 1 --cursor "+next).ok(), "monday")
	f.schedule("show sales --cursor x").fails(exitUsage, "the cursor")

	for meta, label := range map[string]string{`{"run.file": "p.yaml"}`: "p.yaml", `{}`: "local run"} {
		k.Exec(`UPDATE coppice.jobs SET kind = 'coppice.group', queue = 'coppice.run-765c4c3ae61f', meta = $1::text::json WHERE id = 1`, meta)
		require.Regexp(t, `1 +`+label+` +\(local\)`, f.run("tree", "list").ok())
		require.Contains(t, f.run("queue", "list").ok(), "coppice.run-765c4c3ae61f ("+label+")")
	}
}

package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestActionsOnManyJobsAndTrees(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.exec(`INSERT INTO coppice.jobs (id, root_id, state, queue, kind, args, round, pending)
		SELECT i, i, 'waiting', 'top', 'album', '{}', 1, 1 FROM generate_series(1, 13) i`)
	f.exec(`INSERT INTO coppice.jobs (id, root_id, parent_id, state, queue, kind, args)
		SELECT 100 + i, i, i, 'ready', 'media', 'photo', '{}' FROM generate_series(1, 13) i`)
	held := func() int { return len(readJSON[view.Trees](f.run("tree", "list", "--held", "--json")).Trees) }

	require.Equal(t, "bulk 1 done: 12 of 12 trees held (24 jobs)\n", f.run("tree", "hold", "1,2,3,4,5,6", "7", "8 9 10 11", "112").ok())
	require.Equal(t, 12, held())
	require.Equal(t, "release 12 trees with 24 live jobs: 0 running, 12 ready, 0 scheduled, 12 waiting; 24 of them held; no changes made\n",
		f.run("tree", "release", "--held", "--dry-run").ok())
	require.Equal(t, "bulk 2 done: 12 of 12 trees released (24 jobs)\n", f.run("tree", "release", "--held").ok())
	require.Zero(t, held())
	require.Contains(t, f.run("tree", "release", "--held").ok(), "no live trees match")

	got := readJSON[view.JobBulk](f.run("job", "priority", "--queue", "media", "--where", "created>now-1h", "--json", "--", "-3"))
	require.Equal(t, []int64{13, 13}, []int64{got.Matched, got.Bulk.Jobs})
	require.Equal(t, -3, *got.Bulk.Live.Priority)
	require.Contains(t, f.run("job", "run-now", "--tree", "101").ok(), "0 of 2 jobs due now; 2 had ended or needed no change")

	require.Equal(t, "bulk 5 of 26 jobs started\n", f.run("job", "hold", "--all", "--rate", "1/h", "--no-wait").ok())
	require.Contains(t, f.run("bulk", "pause", "5").ok(), "26 of 26 left")
	require.Contains(t, f.run("bulk", "show", "5").ok(), "5 (job hold)")
	require.Contains(t, f.run("bulk", "list").ok(), "tree release")
	f.run("bulk", "cancel", "5", "-y").ok()

	for line, want := range map[string]string{
		"job cancel":                        "missing argument ID",
		"job cancel --all=false":            "nothing selected",
		"job cancel --all --queue=":         "--queue",
		"job cancel --all --held=false":     "--held=false",
		"job cancel --all --tree 0":         "--tree: invalid ID",
		"job cancel --where created<soon":   "--where",
		"job cancel 1 --queue top":          "cannot be used together",
		"job cancel --all -y":               "13 selected jobs have live children",
		"job priority --all":                "missing argument PRIORITY",
		"tree cancel --all":                 "pass --yes",
		"tree hold --all --rate 0":          "ambiguous",
		"tree list --held --state finished": "--state",
	} {
		f.run(strings.Fields(line)...).fails(2, want)
	}
	f.run("job", "hold", "998", "999").fails(1, "there is no job 998")
	require.Contains(t, f.run("job", "cancel", "1", "2", "--below", "--dry-run").ok(), "cancel 2 live jobs and 2 descendants: 0 running, 2 ready")
	require.Contains(t, f.run("job", "hold", "1", "2", "--below").ok(), "2 of 2 jobs held (4 jobs with descendants)")
	require.Contains(t, f.run("job", "cancel", "--all", "--below", "-y").ok(), "13 of 26 jobs cancelled, and 13 along with an ancestor")
	require.Empty(t, readJSON[view.Jobs](f.run("job", "list", "--json")).Jobs)
}

func TestBulkRetrySaysWhetherItsOutcomesAreFinal(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	for id := range 3 {
		f.insert("dead_jobs", row{"id": id + 1})
	}
	require.Contains(t, f.run("dlq", "retry", "--all", "-y").ok(), "0 cancelled, 3 still live (provisional)\n")
	f.run("job", "dead-letter", "1", "-y").ok()
	f.run("job", "cancel", "2", "-y").ok()
	f.run("job", "hold", "3").ok()
	f.run("bulk", "watch", "1", "--wait").fails(1, "held jobs do not run")

	f.exec(`DELETE FROM coppice.jobs`) // as if it had completed without a history
	require.Contains(t, f.run("bulk", "watch", "1").ok(), "outcomes: 1 completed, 1 died again, 1 cancelled (final)\n")
	got := readJSON[view.Bulk](f.run("bulk", "show", "1", "--json")).Outcomes
	require.Equal(t, bulk.Outcomes{Completed: 1, Died: 1, Cancelled: 1, Final: true, CountedAt: got.CountedAt}, *got)
}

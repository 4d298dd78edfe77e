package api_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/tree"
)

func TestGroupsAreCountedAndExpiredOnesPurgedOnRequest(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.deadIn("mail", `{}`, "timeout")
	f.deadIn("mail", `{}`, "timeout")
	other := f.deadIn("pay", `{}`, "declined")
	largest := decode[view.DeadGroups](f.get("/dead-letters/groups?limit=1"))
	require.Equal(t, []any{1, int64(2), true}, []any{len(largest.Groups), largest.Groups[0].Count, largest.More})
	require.Equal(t, other, decode[view.DeadGroups](f.get("/dead-letters/groups?queue=pay")).Groups[0].Sample)

	decode[object](f.post("/queues/mail/retention", object{"dead": "1d"}))
	f.Exec(`UPDATE coppice.dead_jobs SET failed_at = now() - interval '2 days'`)
	f.Exec(`UPDATE coppice.audit SET at = now() - interval '10 years'`)
	require.Equal(t, view.NewReaperRun(2, true), decode[view.ReaperRun](f.post("/reaper/run", object{"dry_run": true})))
	require.Len(t, f.listedDead(""), 3)
	for i, drain := range []bool{false, true} {
		got := decode[view.ReaperRun](f.post("/reaper/run", object{"drain": drain}))
		require.Equal(t, []string{"rescue", "upkeep", "purge", "history"}, view.List(got.Passes, func(p view.Pass) string { return p.Pass }))
		require.EqualValues(t, 2-2*i, got.Expired)
		require.Equal(t, []tree.ID{other}, f.listedDead(""))
	}
	require.Equal(t, 1, f.QueryInt(`SELECT count(*) FROM coppice.audit WHERE action = 'dead_retention'`))
}

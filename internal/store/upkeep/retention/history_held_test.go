package retention_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func step(key string, options ...tree.Option) *tree.Node {
	return tree.New(storetest.Task{}, append(options, tree.Key(key))...)
}

func tolerant(children ...*tree.Node) *tree.Node {
	return tree.New(storetest.Task{}, tree.OnDead(tree.Proceed)).Add(children...)
}

// runTenDaysAgo runs all jobs. Those of the queue "bad" die.
func runTenDaysAgo(k *storetest.Fixture) {
	k.T.Helper()
	w := k.Worker()
	for ran := true; ran; {
		ran = false
		for queue, end := range map[string]func(*claim.Claim) settle.Outcome{tree.DefaultQueue: storetest.Completed, "bad": storetest.Dead} {
			ready := k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE queue = $1 AND state = 'ready'`, queue)
			if ready == 0 {
				continue
			}
			for _, c := range k.MustClaim(w, queue, ready) {
				k.MustSettle(w, end(&c))
				ran = true
			}
		}
	}
	k.Exec(`UPDATE coppice.history SET finished_at = now() - interval '10 days'`)
}

// purgeHeldFor sets for how many days dead letters hold history, and returns the number of rows that a purge then deletes.
func purgeHeldFor(k *storetest.Fixture, days int) int {
	k.T.Helper()
	ctx, db := k.T.Context(), pgdb.Of(k.Store)
	require.NoError(k.T, retention.Set(ctx, db, retention.Periods{retention.HeldHistory: time.Duration(days) * 24 * time.Hour}, storetest.Actor()))
	require.NoError(k.T, retention.RescanHistory(ctx, db))
	return int(k.MustPurgeHistory().Rows)
}

func TestHeldHistoryIsReportedAndBoundedOnRequest(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	root := k.MustInsert(storetest.Tree(
		step("branch").Add(step("leaf")), step("unexpired", tree.KeepFor(1000*time.Hour)),
		step("parent", tree.OnDead(tree.Proceed)).Add(
			step("sibling"), step("dead", tree.Queue("bad")).Add(step("child").Add(step("grandchild"))))))[0]
	runTenDaysAgo(k)
	dead := tree.ID(k.QueryInt(`SELECT id FROM coppice.dead_jobs`))
	held := backlogOf(k)
	require.Greater(t, held.HeldBytes, int64(7*300))
	require.Equal(t, retention.HistoryBacklog{HeldRows: 7, HeldBytes: held.HeldBytes, HeldTrees: []tree.ID{root}, Exact: true}, held)

	require.Zero(t, k.MustPurgeHistory().Rows, "by default")
	require.Zero(t, purgeHeldFor(k, 0), "forever")
	require.Zero(t, purgeHeldFor(k, 11))
	require.Equal(t, 3, purgeHeldFor(k, 9))
	require.Equal(t, "child grandchild parent unexpired", k.QueryText(`SELECT string_agg(child_key, ' ' ORDER BY child_key) FROM coppice.history`))

	got, err := deadletter.Restore(t.Context(), pgdb.Of(k), []tree.ID{dead}, deadletter.RestoreOptions{Reopen: true}, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, deadletter.RefusedResultsGone, got.Refused[0].Because)
	for _, from := range []tree.ID{0, dead} {
		_, err := k.RerunTree(t.Context(), root, store.RerunOptions{From: from}, storetest.Actor())
		require.ErrorContains(t, err, "lacks 1 of its")
	}
	require.Equal(t, 1, k.MustRestore(deadletter.RestoreOptions{Detach: true}, dead).Detached)
	require.Equal(t, 2, k.QueryInt(`SELECT count(*) FROM coppice.history WHERE root_id = $1`, dead))
}

func TestLimitOnHeldHistorySparesTreesThatAreInUse(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	children := func() []*tree.Node { return []*tree.Node{step("done"), step("dead", tree.Queue("bad"))} }
	k.MustInsert(storetest.Tree(children()...)) // stalls
	k.MustInsert(tree.New(storetest.Task{}, tree.Queue("bad")).Add(step("done")))
	kept, reopened := k.MustInsert(tolerant(children()...)), k.MustInsert(tolerant(children()...))
	runTenDaysAgo(k)
	letters := dlq.New(k.Store)
	_, err := letters.Keep(t.Context(), storetest.Actor(), kept[2])
	require.NoError(t, err)

	purged := -1
	reopener := k.WithHooks(storetest.Hook{Before: "AS inherited_hold", Do: func() { purged = purgeHeldFor(k, 1) }})
	got, err := deadletter.Restore(t.Context(), pgdb.Of(reopener), reopened[2:], deadletter.RestoreOptions{Reopen: true}, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, 1, got.Reopened)
	require.Zero(t, purged, "during the reopening")
	require.Zero(t, purgeHeldFor(k, 1))

	_, err = letters.Unkeep(t.Context(), storetest.Actor(), kept[2])
	require.NoError(t, err)
	require.Equal(t, 1, purgeHeldFor(k, 1))
}

func TestDeadLetterWithDependenciesCanStillReopenItsTree(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	k.MustInsert(storetest.Tree(
		step("input").Add(storetest.Tasks(3)...),
		step("optional", tree.OnDead(tree.Proceed), tree.After("input")).Add(step("sibling"), step("dead", tree.Queue("bad")))))
	runTenDaysAgo(k)
	require.Equal(t, 3, purgeHeldFor(k, 1))
	dead := tree.ID(k.QueryInt(`SELECT id FROM coppice.dead_jobs`))
	require.Equal(t, 2, k.MustRestore(deadletter.RestoreOptions{Reopen: true}, dead).Reopened)
	require.Equal(t, "input sibling", k.QueryText(`SELECT string_agg(child_key, ' ' ORDER BY child_key) FROM coppice.results`))
}

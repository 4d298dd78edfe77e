package deadletter_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestASuccessorIsFoundAfterItsOwnRetry(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w, skip := k.Worker(), deadletter.RestoreOptions{SkipSuperseded: true}
	// pair returns two dead letters with one key. The newer is a child, and the older has no parent.
	pair := func(key string) (older, newer tree.ID) {
		older = k.InsertDead(w, 1, tree.Dedup(key))[0]
		child := tree.New(storetest.Task{}, tree.Queue(key), tree.Dedup(key))
		newer = k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parent")).Add(child))[1]
		k.Kill(w, key, 1)
		return older, newer
	}
	plan := func(o deadletter.RestoreOptions, id tree.ID) *deadletter.RestorePlan {
		p, err := deadletter.PlanRestore(t.Context(), pgdb.Of(k), []tree.ID{id}, o)
		require.NoError(t, err)
		return p
	}
	for key, then := range map[string]func(){
		"live": func() {}, "completed": func() { k.CompleteNext(w, "completed", 1) }, "dead": func() { k.Kill(w, "dead", 1) },
	} {
		older, newer := pair(key)
		k.MustRestore(deadletter.RestoreOptions{}, newer)
		then()
		want := []dlqtype.HeldKey{{ID: older, Key: key, By: newer}}
		require.Equal(t, want, plan(skip, older).Superseded, key)
		if p := plan(deadletter.RestoreOptions{}, older); key != "dead" {
			require.Equal(t, want, append(p.HeldKeys, p.CompletedKeys...), key)
		}
		got := k.MustRestore(skip, older)
		require.Equal(t, [2]int{1, 0}, [2]int{got.Skipped, got.Jobs}, key)
	}

	older, newer := pair("cancelled")
	k.MustRestore(deadletter.RestoreOptions{}, newer)
	k.MustCancel(newer, store.ScopeJob)
	p := plan(skip, older)
	require.Equal(t, [2]int{1, 0}, [2]int{p.Jobs, p.KeysUnknown}, "a cancelled job has not done the work")
	k.Exec(`DELETE FROM coppice.history WHERE id = $1`, int64(newer))
	p = plan(skip, older)
	require.Equal(t, [2]int{1, 1}, [2]int{p.Jobs, p.KeysUnknown}, "its outcome is no longer known")

	older, newer = pair("reversed")
	k.MustRestore(deadletter.RestoreOptions{Delay: tree.DefaultHistoryRetention}, older)
	p = plan(skip, newer)
	require.Equal(t, [2]int{1, 0}, [2]int{p.Jobs, p.KeysUnknown}, "an older job supersedes nothing")
	k.AgeDead("8 days")
	require.Equal(t, 1, plan(skip, newer).KeysUnknown, "the history since its death may have been purged")
	k.Exec(`INSERT INTO coppice.queues (name, history_retention) VALUES ('reversed', '9 days')
		ON CONFLICT (name) DO UPDATE SET history_retention = excluded.history_retention`)
	require.Zero(t, plan(skip, newer).KeysUnknown)
}

func TestRetriedKeysAreLookedUpInTheIndex(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	id := k.InsertDead(k.Worker(), 1, tree.Dedup("key"))[0]
	tx, err := k.Pool().Begin(t.Context())
	require.NoError(t, err)
	defer func() { _ = tx.Rollback(t.Context()) }()
	_, err = dlq.New(k.Store).InTx(tx).Retry(t.Context(), storetest.Actor(), dlq.Options{SkipSuperseded: true}, id)
	require.NoError(t, err)
	var scans [2]int
	require.NoError(t, tx.QueryRow(t.Context(), `SELECT pg_stat_get_xact_numscans('coppice.audit'::regclass),
		pg_stat_get_xact_numscans('coppice.audit_dropped_keys'::regclass)`).Scan(&scans[0], &scans[1]))
	require.Equal(t, [2]int{0, 1}, scans, "even an empty table must not get a sequential scan, since the plan is cached")
}

func TestNoFinalizerIsReopenedBelowASupersededJob(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.Exec(`SELECT setval('coppice.job_ids', 10);
		INSERT INTO coppice.jobs (id, root_id, state, kind, queue, args, dedup_key) VALUES (4, 4, 'ready', 'k', 'q', '{}', 'key');
		INSERT INTO coppice.history (id, root_id, parent_id, state, kind, queue, args, round, dead, on_dead)
			VALUES (2, 1, 1, 'completed', 'k', 'q', '{}', 1, 1, 'proceed');
		INSERT INTO coppice.dead_jobs (id, root_id, parent_id, state, reason, kind, queue, args, round, completed, dropped_key)
			VALUES (1, 1, NULL, 'dead', 'fatal', 'k', 'q', '{}', 1, 1, 'key'), (3, 1, 2, 'dead', 'fatal', 'k', 'q', '{}', 0, 0, NULL)`)
	got, err := deadletter.Restore(t.Context(), pgdb.Of(k), []tree.ID{3}, deadletter.RestoreOptions{SkipSuperseded: true, Reopen: true}, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, []deadletter.Refusal{{ID: 3, Because: deadletter.RefusedSuperseded, Ancestor: 1}}, got.Refused)
	got = k.MustRestore(deadletter.RestoreOptions{SkipSuperseded: true, Detach: true}, 1, 3)
	require.Equal(t, [2]int{1, 1}, [2]int{got.Skipped, got.Jobs})
}

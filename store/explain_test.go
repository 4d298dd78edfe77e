package store_test

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestExplainSaysWhyAJobDoesNotRun(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	q := tree.DefaultQueue
	ids := k.MustInsert(
		tree.New(storetest.Task{}, tree.Priority(-9)), tree.New(storetest.Task{}, tree.Delay(time.Hour)), tree.New(storetest.Task{}, tree.Queue("else")), // 0 1 2
		storetest.Grouped("g"), storetest.Grouped("g"), storetest.Limited("l"), storetest.Limited("l"), // 3 to 6
		storetest.Tree(storetest.Tree(tree.New(storetest.Task{}, tree.Priority(-8)), storetest.Tree()), storetest.Tree()), // 7 to 11
		storetest.OpenParent(), // 12
		tree.New(storetest.Task{}, tree.Delay(time.Hour)).Add(storetest.Tree()), // 13 and 14
	)
	require.Equal(t, []store.Because{store.BecauseNoWorker}, k.Reasons(ids[2]))
	w := k.Worker()
	require.Equal(t, []store.Because{store.BecauseTurn}, k.Reasons(ids[0]))
	require.Zero(t, k.Obstacle(ids[0], store.BecauseTurn).Count)
	require.Positive(t, k.Obstacle(ids[3], store.BecauseTurn).Count)
	due := k.Obstacle(ids[1], store.BecauseDue)
	require.InDelta(t, time.Hour, due.In, float64(time.Minute))

	require.Equal(t, []store.Because{store.BecauseChildren, store.BecauseDue}, k.Reasons(ids[13]), "a finalizer that is to run later")
	require.InDelta(t, time.Hour, k.Obstacle(ids[13], store.BecauseDue).In, float64(time.Minute))

	require.NoError(t, k.SetLimit(t.Context(), "l", store.Limit{MaxRunning: 1}, storetest.Actor()))
	claims := k.MustClaim(w, q, 2)
	require.Equal(t, []tree.ID{ids[0], ids[9]}, storetest.IDsOf(claims))
	running := k.Obstacle(ids[0], store.BecauseRunning)
	require.Equal(t, w, running.Worker)
	back := storetest.Failed(&claims[0])
	back.Delay = time.Hour
	k.MustSettle(w, back, storetest.Dead(&claims[1]))
	backing := k.Obstacle(ids[0], store.BecauseDue)
	require.Equal(t, 1, backing.Count)
	require.Equal(t, "try again", backing.Why)
	stalled := k.Obstacle(ids[8], store.BecauseStalled)
	require.Equal(t, []store.ObstacleJob{{ID: ids[9], Kind: "task", State: tree.Dead}}, stalled.Jobs)
	require.NotNil(t, stalled.Since)
	require.Equal(t, []store.Because{store.BecauseStalled, store.BecauseChildren}, k.Reasons(ids[8]))
	children := k.Obstacle(ids[7], store.BecauseChildren)
	require.Equal(t, [2]int{2, 2}, [2]int{children.Count, children.Most})
	require.Equal(t, []tree.ID{ids[8], ids[11]}, []tree.ID{children.Jobs[0].ID, children.Jobs[1].ID})
	require.Equal(t, store.BecauseDead, k.Reasons(ids[9])[0])
	require.InDelta(t, time.Hour, k.Obstacle(ids[12], store.BecauseUnsealed).In, float64(time.Minute))
	k.Exec(`UPDATE coppice.jobs SET created_at = now() - interval '3 days', started_at = now() WHERE id = $1`, int64(ids[12]))
	require.Equal(t, k.MustJob(ids[12]).StartedAt, k.Obstacle(ids[12], store.BecauseUnsealed).Since, "as if it had waited for three days, and fanned out now")

	k.MustClaim(w, q, 100)
	require.Equal(t, []store.ObstacleJob{{ID: ids[3], Kind: "task", State: tree.Running}}, k.Obstacle(ids[4], store.BecauseGroup).Jobs)
	full := k.Obstacle(ids[6], store.BecauseLimit)
	require.Equal(t, [2]int{1, 1}, [2]int{full.Count, full.Most})

	_, err := k.Hold(t.Context(), ids[7], store.ScopeTree, store.By{Actor: "ann", Reason: "look first"})
	require.NoError(t, err)
	held := k.Obstacle(ids[8], store.BecauseHeld)
	require.Equal(t, "ann", held.Actor)
	require.Equal(t, "look first", held.Why)
	require.NotNil(t, held.Since)
	_, err = k.PauseQueue(t.Context(), q, store.By{Actor: "bob", Reason: "storm"})
	require.NoError(t, err)
	paused := k.Obstacle(ids[4], store.BecausePaused)
	require.Equal(t, [2]string{"bob", "storm"}, [2]string{paused.Actor, paused.Why})
	k.MustCancel(ids[7], store.ScopeTree)
	require.Equal(t, store.BecauseClosing, k.Reasons(ids[7])[0])
	require.Equal(t, store.BecauseClosing, k.Reasons(ids[10])[0], "one that runs")
	require.NotContains(t, k.Reasons(ids[8]), store.BecauseStalled, "a terminating job is not stalled")
	k.ExpireLease(w)
	require.Contains(t, k.Reasons(ids[3]), store.BecauseLost)
	_, err = k.Explain(t.Context(), 1_000_000)
	require.ErrorIs(t, err, store.ErrNotFound)

	all, err := k.ExplainTree(t.Context(), ids[11], 10)
	require.NoError(t, err)
	require.Equal(t, ids[7], all.Jobs[0].ID)
	require.Contains(t, fmt.Sprint(all.Jobs[1].ID, all.Jobs[2].ID), ids[8].String())
	all, err = k.ExplainTree(t.Context(), ids[9], 2)
	require.NoError(t, err)
	require.Len(t, all.Jobs, 2)
}

func TestExplainNamesQueueLimitAndMissingHandler(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	_, err := k.LimitQueue(t.Context(), tree.DefaultQueue, 1, storetest.Actor())
	require.NoError(t, err)
	require.NoError(t, k.SetLimit(t.Context(), "slow", store.Limit{Rate: 0.001, Burst: 1}, storetest.Actor()))
	ids := k.MustInsert(storetest.Tree(), storetest.Tree(), tree.New(storetest.Rare{}), storetest.Limited("slow"), storetest.Limited("slow"))
	k.MustClaim(w, tree.DefaultQueue, 10)
	full := k.Obstacle(ids[1], store.BecauseQueueFull)
	require.Equal(t, [2]int{1, 1}, [2]int{full.Count, full.Most})
	require.Equal(t, "rare", k.Obstacle(ids[2], store.BecauseNoHandler).Key)
	require.Equal(t, "Work", k.Obstacle(ids[2], store.BecauseNoHandler).Why)
	_, err = k.LimitQueue(t.Context(), tree.DefaultQueue, 0, storetest.Actor())
	require.NoError(t, err)
	k.MustClaim(w, tree.DefaultQueue, 10)
	require.Greater(t, k.Obstacle(ids[4], store.BecauseLimit).In, 10*time.Minute)
}

// This happens when a job fans out without a Finalize handler, or has only that handler and no children.
func TestExplainDistinguishesMissingWorkAndFinalizeHandlers(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	_, _, err := lease.Register(t.Context(), pgdb.Of(k), lease.WorkerInfo{Name: "half", Queues: []string{"half"}, Kinds: []string{"task"}, Finalizes: []string{"rare"}, Lease: time.Hour})
	require.NoError(t, err)
	half := tree.Queue("half")
	ids := k.MustInsert(tree.New(storetest.Task{}, half), tree.New(storetest.Rare{}, half).Add(), tree.New(storetest.Task{}, half).Add(), tree.New(storetest.Rare{}, half))
	for i, want := range []string{"", "", "Finalize", "Work"} {
		if want == "" {
			require.Equal(t, []store.Because{store.BecauseTurn}, k.Reasons(ids[i]))
			continue
		}
		require.Equal(t, want, k.Obstacle(ids[i], store.BecauseNoHandler).Why)
		all, err := k.ExplainTree(t.Context(), ids[i], 1)
		require.NoError(t, err)
		require.Equal(t, store.BecauseNoHandler, all.Crowds[0].Because)
	}
}

// Claims skip a locked job, so it must not be explained as next in line.
func TestExplainNamesTransactionThatLocksJob(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}), tree.New(storetest.Task{}), tree.New(storetest.Task{}))
	commit := k.Lock(`SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE`, int64(ids[0]))
	k.Exec(`CREATE FUNCTION change(bigint) RETURNS void LANGUAGE plpgsql AS $$ BEGIN
		UPDATE coppice.jobs SET meta = '{}' WHERE id = $1;
	EXCEPTION WHEN division_by_zero THEN -- which makes it a savepoint
	END $$`)
	ends := k.Lock(`SELECT change($1)`, int64(ids[1]))
	isLocked := func(id tree.ID, by string) {
		require.Eventually(t, func() bool { return slices.Equal(k.Reasons(id), []store.Because{store.BecauseLocked}) }, storetest.Timeout, time.Millisecond)
		locked := k.Obstacle(id, store.BecauseLocked)
		require.Equal(t, by != "", locked.Actor != "" && locked.Since != nil)
		require.Equal(t, by, locked.Key)
	}
	holder := func(sql string) string {
		return k.QueryText(`SELECT pid::text FROM pg_stat_activity WHERE state = 'idle in transaction' AND datname = current_database() AND query ^@ $1::text`, sql)
	}
	isLocked(ids[0], holder("SELECT FROM coppice.jobs"))
	isLocked(ids[1], "") // the savepoint may be of either
	require.Equal(t, []store.Because{store.BecauseTurn}, k.Reasons(ids[2]))
	commit()
	require.Equal(t, []store.Because{store.BecauseTurn}, k.Reasons(ids[0]))
	isLocked(ids[1], holder("SELECT change"))
	ends()
	require.Equal(t, []store.Because{store.BecauseTurn}, k.Reasons(ids[1]))
}

// TestAMillionChildrenAreExplainedQuickly needs COPPICE_MILLION=1: it takes a minute to make the tree.
func TestAMillionChildrenAreExplainedQuickly(t *testing.T) {
	if os.Getenv("COPPICE_MILLION") == "" {
		t.Skip("it makes a tree of a million jobs: set COPPICE_MILLION")
	}
	k := storetest.New(t)
	w := k.Worker()
	k.Exec(`INSERT INTO coppice.jobs (id, root_id, state, kind, queue, round, pending, args) VALUES (1, 1, 'waiting', 'task', 'default', 1, 1000000, '{}')`)
	k.Exec(`INSERT INTO coppice.jobs (id, root_id, parent_id, state, kind, queue, args)
		SELECT i, 1, 1, 'ready', 'task', 'default', '{}' FROM generate_series(2, 1000001) i`)
	// A second tree, in a limited queue, has thousands of groups and limits.
	k.Exec(`INSERT INTO coppice.jobs (id, root_id, state, kind, queue, round, pending, args) VALUES (3000000, 3000000, 'waiting', 'task', 'default', 1, 100000, '{}')`)
	k.Exec(`INSERT INTO coppice.jobs (id, root_id, parent_id, state, kind, queue, group_key, limit_key, parked, args)
		SELECT i, 3000000, 3000000, 'ready', 'task', 'keyed', i % 2000, i % 1500, true, '{}' FROM generate_series(3000001, 3100000) i`)
	k.Exec(`INSERT INTO coppice.limits (key, max_running, rate) SELECT i, 5, 1 FROM generate_series(0, 1499) i`)
	k.Exec(`INSERT INTO coppice.marks (queue, group_keys, limit_keys) SELECT 'keyed', ARRAY[i % 2000], ARRAY[i % 1500] FROM generate_series(0, 5999) i`)
	k.Exec(`INSERT INTO coppice.queues (name, max_running) VALUES ('keyed', 1000000)`)
	k.Exec(`SELECT setval('coppice.job_ids', 4000000)`)
	k.MustClaim(w, tree.DefaultQueue, 1_000)
	for name, f := range map[string]func() error{
		"explain the root":      func() error { _, err := k.Explain(t.Context(), 1); return err },
		"explain the last":      func() error { _, err := k.Explain(t.Context(), 1_000_001); return err },
		"explain the tree":      func() error { _, err := k.ExplainTree(t.Context(), 1, 20); return err },
		"explain one in groups": func() error { _, err := k.ExplainTree(t.Context(), 3_000_000, 20); return err },
		"children":              func() error { _, err := k.NotableChildren(t.Context(), 1, 1, 10); return err },
		"live states":           func() error { _, err := browse.LiveStates(t.Context(), pgdb.Of(k), 1, 1, 2_000); return err },
		"list of trees":         func() error { _, _, err := k.Trees(t.Context(), store.TreeFilter{}); return err },
		"explain one that runs": func() error { _, err := k.Explain(t.Context(), 2); return err },
		"counts of a tree":      func() error { _, err := k.TreeCounts(t.Context(), 1); return err },
	} {
		require.NoError(t, f())
		begun := time.Now()
		require.NoError(t, f())
		took := time.Since(begun)
		t.Logf("%s: %v", name, took)
		require.Less(t, took, 200*time.Millisecond, name)
	}
}

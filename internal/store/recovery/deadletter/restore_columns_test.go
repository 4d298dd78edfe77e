package deadletter_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/attempt"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// allColumns reads all columns of a live or dead job.
func allColumns(k *storetest.Fixture, id tree.ID) map[string]any {
	k.T.Helper()
	var text string
	require.NoError(k.T, k.DB.Pool.QueryRow(k.T.Context(), `SELECT to_json(j) FROM coppice.jobs j WHERE id = $1
		UNION ALL SELECT to_json(j) FROM coppice.dead_jobs j WHERE id = $1`, int64(id)).Scan(&text))
	var row map[string]any
	require.NoError(k.T, json.Unmarshal([]byte(text), &row))
	return row
}

// resetByRestore reports whether a restore may change a column.
func resetByRestore(column string) bool {
	return slices.Contains([]string{
		"claim_seq", "run_at", "started_at", "age_from", "stalled_at", "deadline_at", "attempt", "lost", "snoozes",
		"restores", "held", "hold_below", "once_decided_at",
		"closing", "closing_by", "closing_why", "effect", "dedup_key", "dropped_key", "worker_id", "state", "parked", "awaited", "pending", "dead",
	}, column)
}

func requireKept(k *storetest.Fixture, before, after map[string]any) {
	k.T.Helper()
	for column, was := range before {
		if _, is := after[column]; is && !resetByRestore(column) {
			require.Equal(k.T, was, after[column], "column %s", column)
		}
	}
}

func TestJobIsUnchangedAfterFiveRestores(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	full := []tree.Option{
		tree.Priority(3), tree.MaxAttempts(4), tree.Timeout(time.Minute), tree.MaxAge(time.Hour), tree.Tags("a", "b"), tree.Meta("m", "1"),
		tree.Group("g"), tree.Limit("l"), tree.Dedup("d"), tree.Deadline(time.Hour), tree.KeepFor(time.Hour),
		tree.OnLost(tree.LostDeadLetter),
		tree.WithBackoff(tree.Backoff{Base: time.Second, Cap: time.Minute, Factor: 3, Jitter: 0.5}),
	}
	cases := map[string]*tree.Node{
		"plain": tree.New(storetest.Task{}),
		"full":  tree.New(storetest.Task{}, full...),
		"finalizer": tree.New(storetest.Task{},
			append(slices.Clone(full), tree.OnDead(tree.Proceed), tree.Tolerate(2), tree.TolerateRatio(0.5))...).
			Add(tree.New(storetest.Task{}, tree.Priority(-5), tree.Queue("leaves"))),
	}
	for _, name := range slices.Sorted(maps.Keys(cases)) {
		id := k.MustInsert(cases[name])[0]
		k.Exec(`UPDATE coppice.jobs SET args = '{"b": 1.0,  "a": 2, "a": 3}' WHERE id = $1`, int64(id))
		if name == "finalizer" {
			k.CompleteNext(w, "leaves", 1)
		}
		first := allColumns(k, id)
		for n := range 5 {
			claims := k.MustClaim(w, tree.DefaultQueue, 1)
			require.Len(t, claims, 1, name)
			require.Equal(t, id, claims[0].ID)
			_, err := attempt.SaveProgress(t.Context(), pgdb.Of(k), w, claims[0].Fence, 0.5, fmt.Appendf(nil, `{"n":  %d}`, 7))
			require.NoError(t, err)
			running := allColumns(k, id)
			k.MustSettle(w, storetest.Dead(&claims[0]))
			inQueue := allColumns(k, id)
			require.Equal(t, `{"b": 1.0,  "a": 2, "a": 3}`,
				k.QueryText(`SELECT args::text FROM coppice.dead_jobs WHERE id = $1`, int64(id)))
			requireKept(k, running, inQueue)
			require.Equal(t, running["dedup_key"], inQueue["dropped_key"])
			got := k.MustRestore(deadletter.RestoreOptions{}, id)
			require.Equal(t, deadletter.Restored{
				Entries: 1, Trees: 1, Jobs: 1, Keys: got.Keys, Roots: []tree.ID{id}, Woken: []string{tree.DefaultQueue},
			}, *got)
			back := allColumns(k, id)
			requireKept(k, inQueue, back)
			require.Equal(t, "ready", back["state"])
			for _, column := range []string{"started_at", "stalled_at", "deadline_at", "closing", "dedup_key", "worker_id"} {
				require.Nil(t, back[column], column)
			}
			for _, column := range []string{"attempt", "lost", "snoozes", "pending", "dead"} {
				require.Zero(t, back[column], column)
			}
			require.InDelta(t, 1, back["claim_seq"].(float64)-inQueue["claim_seq"].(float64), 0, "the old claim is invalid")
			require.GreaterOrEqual(t, back["age_from"], back["run_at"], "the age budget starts again")
			require.InDelta(t, n+1, back["restores"], 0)
			if name != "plain" && n == 0 {
				require.Equal(t, 1, got.Keys)
			}
			for column, was := range first {
				if !resetByRestore(column) && column != "progress" && column != "checkpoint" && column != "completed" {
					require.Equal(t, was, back[column], "column %s after %d rounds", column, n+1)
				}
			}
		}
		k.CompleteNext(w, tree.DefaultQueue, 1)
	}
}

func TestRestoreKeepsOrClearsEveryColumn(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	id := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents"), tree.OnDead(tree.Wait)).Add(tree.New(storetest.Task{})))[0]
	k.CompleteNext(w, tree.DefaultQueue, 1)
	k.Kill(w, "parents", 1)
	k.Exec(`UPDATE coppice.dead_jobs SET stalled_at = now(), deadline_at = now(), seal_by = now(), timeout_ms = 1, max_age_ms = 2,
		backoff_base_ms = 3,
		backoff_cap_ms = 4, keep_ms = 5, cancelled = 6, removed = 7, attempt = 8, max_attempts = 9, lost = 10, snoozes = 11, round = 3,
		tolerate_count = 13, tolerate_ratio = 0.5, backoff_factor = 14, backoff_jitter = 0.25, progress = 0.75, priority = 15,
		held = true, hold_below = true,
		on_dead = 'fail', on_lost = 'dead_letter', closing = 'cancelled', closing_by = 'x', closing_why = 'y', child_key = 'z',
		group_key = 'g', limit_key = 'l',
		effect = 'e', tags = '{t}', meta = '{"m": "1"}', checkpoint = '{"c": 1}', steps = '{"s": 1}', args = '{"a": 1}', kept = true,
		dropped_key = 'k'`)
	before := allColumns(k, id)
	k.MustRestore(deadletter.RestoreOptions{}, id)
	requireKept(k, before, allColumns(k, id))
	row := allColumns(k, id)
	for _, column := range []string{
		"started_at", "stalled_at", "deadline_at", "closing", "closing_by", "closing_why", "effect", "dedup_key",
	} {
		require.Nil(t, row[column], column)
	}
	require.NotNil(t, row["once_decided_at"], "it was named")
	require.Equal(t, false, row["held"], "a hold is lifted")
	require.Equal(t, false, row["hold_below"])
	require.Equal(t, []tree.State{tree.Ready}, k.States(id))
	k.Exec(`DELETE FROM coppice.jobs; DELETE FROM coppice.results`)
}

func TestRestoreDropsDedupKeyHeldByNewerJob(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	old := k.MustInsert(tree.New(storetest.Task{}, tree.Dedup("k")))[0]
	k.Kill(w, tree.DefaultQueue, 1)
	newer := k.MustInsert(tree.New(storetest.Task{}, tree.Dedup("k")))[0]
	plan, err := deadletter.PlanRestore(t.Context(), pgdb.Of(k), []tree.ID{old}, deadletter.RestoreOptions{})
	require.NoError(t, err)
	require.Equal(t, []dlqtype.HeldKey{{ID: old, Key: "k", By: newer}}, plan.HeldKeys)
	require.Equal(t, 1, k.MustRestore(deadletter.RestoreOptions{}, old).Keys)
	require.Equal(t, []tree.State{tree.Ready, tree.Ready}, k.States(old, newer), "both run")
	require.JSONEq(t, fmt.Sprintf(`{"keys": [{"job": %d, "key": "k"}]}`, old),
		k.QueryText(`SELECT detail FROM coppice.audit WHERE action = 'drop_keys'`))
	require.Equal(t, "k", k.QueryText(`SELECT dedup_key FROM coppice.jobs WHERE id = $1`, int64(newer)), "the newer job keeps it")
	k.CompleteNext(w, tree.DefaultQueue, 2)
	k.MustInsert(tree.New(storetest.Task{}, tree.Dedup("k")))
	k.CompleteNext(w, tree.DefaultQueue, 1)
}

func TestDeadLettersWithSameKeyAreBothRestored(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	var ids []tree.ID
	for range 2 {
		ids = append(ids, k.MustInsert(tree.New(storetest.Task{}, tree.Dedup("k")))...)
		k.Kill(w, tree.DefaultQueue, 1)
	}
	ids = append(ids, k.InsertDead(w, 1, tree.Dedup("another"))...)
	plan, err := deadletter.PlanRestore(t.Context(), pgdb.Of(k), ids, deadletter.RestoreOptions{})
	require.NoError(t, err)
	require.Equal(t, []int{3, 2}, []int{plan.Keys, plan.KeysShared}, "the plan shows that both will run")
	ids = ids[:2]
	got := k.MustRestore(deadletter.RestoreOptions{}, ids...)
	require.Equal(t, [3]int{2, 2, 2}, [3]int{got.Entries, got.Jobs, got.Keys})
	require.Equal(t, 2, k.QueryInt(`SELECT count(*) FROM coppice.audit WHERE action = 'drop_keys'`))
	k.CompleteNext(w, tree.DefaultQueue, 2)
}

func TestAuditNamesEveryDroppedKeyHoweverMany(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	const n = 2_001
	root := tree.New(storetest.Task{}, tree.Queue("parents"))
	for i := range n {
		root.Add(tree.New(storetest.Task{}, tree.Dedup(fmt.Sprint("k", i))))
	}
	ids := k.MustInsert(root)
	for left := n; left > 0; left -= 1_000 {
		k.Kill(w, tree.DefaultQueue, min(left, 1_000))
	}
	require.Equal(t, n, k.MustRestore(deadletter.RestoreOptions{}, ids[7]).Keys)
	require.Equal(t, 3, k.QueryInt(`SELECT count(*) FROM coppice.audit WHERE action = 'drop_keys'`))
	require.Equal(t, n, k.QueryInt(`SELECT count(DISTINCT e->>'key') FROM coppice.audit, json_array_elements(detail->'keys') e
		WHERE action = 'drop_keys'`))
}

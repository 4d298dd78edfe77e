package engine_test

import (
	"context"
	"encoding/json"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// TestDeadLetterKeepsEveryColumn compares every column of the live row during its last attempt with the dead letter or
// history row. It fails if a new column is left out of the move.
func TestDeadLetterKeepsEveryColumn(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for table, c := range map[string]struct {
		err     error
		changed map[string]any // by column: the value after the move
	}{
		"dead_jobs": {engine.Fatal(errBoom), map[string]any{"state": "dead", "dedup_key": nil}},
		"history":   {engine.Cancel(errBoom), map[string]any{"state": "cancelled"}},
	} {
		t.Run(table, func(t *testing.T) {
			t.Parallel()
			k := newFixture(t)
			running, resume := make(chan tree.ID), make(chan struct{})
			k.onRoll(func(_ context.Context, job *engine.Job[roll], _ *engine.Children) (any, error) {
				if job.ParentID == 0 {
					return nil, nil
				}
				running <- job.ID
				<-resume
				return nil, c.err
			})
			k.work(engine.WorkerConfig{})
			root := k.insert(tree.New(roll{}, tree.OnDead(tree.Proceed)).Add(tree.New(roll{7},
				tree.Queue(tree.DefaultQueue), tree.Priority(3), tree.At(time.Now().Add(-time.Hour)), tree.MaxAttempts(4),
				tree.Timeout(time.Hour), tree.MaxAge(2*time.Hour), tree.WithBackoff(tree.Backoff{Factor: 1.5}), tree.Dedup("d"),
				tree.Key("k"), tree.Tags("a", "b,\"c\\"), tree.Meta("m", "n"), tree.KeepFor(3*time.Hour),
				tree.OnDead(tree.Proceed), tree.OnLost(tree.LostDeadLetter)).Add()))
			id, release := receive(t, running), sync.OnceFunc(func() { close(resume) })
			defer release()
			// The move must also keep the columns that no option sets.
			k.exec(`UPDATE coppice.jobs SET age_from = now(), deadline_at = now() + interval '1 day', seal_by = now(),
				stalled_at = now(), unparked_at = now(), completed = 1, cancelled = 2, removed = 3, lost = 4,
				snoozes = 5, parent_round = 6, restores = 8, bulk_id = 9,
				tolerate_count = 7, tolerate_ratio = 0.5, progress = 0.25, group_key = 'g', limit_key = 'l', effect = 'e',
				checkpoint = '[1 ,2]', round_checkpoint = '[1]', steps = '{"s" : 1}', circuit = 'c', held = true,
				hold_below = true, closing_by = 'b', closing_why = 'w', tree_limit = 10, tree_level = 1, tree_parked = false,
				waits_for = 'w', max_suspects = 1, skip_on_timeout = true, dedup_ms = 1, skipped_hash = 1, fanned_out_in_tx = true,
				more_pages = true, page_ratio = 0.5, once_ms = 1, once_key = 'o', once_decided_at = now(), once_repeat_at = now()
				WHERE id = $1`, id)
			read := func(from string) (row map[string]any) {
				text := one[string](k, `SELECT row_to_json(j)::text FROM coppice.`+from+` j WHERE id = $1`, id)
				require.NoError(t, json.Unmarshal([]byte(text), &row))
				return row
			}
			live := read("jobs")
			for column, v := range live {
				switch column {
				case "pending", "dead", "closing", "blocked_on", "dropped_key": // zero and empty here
				default:
					require.NotNil(t, v, "the test leaves %s empty", column)
				}
			}
			release()
			k.await(root.ID, tree.Completed)
			gone := read(table)
			live["circuit"], live["unparked_at"], live["tree_parked"], live["waits_for"], live["max_suspects"] = nil, nil, nil, nil, nil
			delete(live, "dedup_ms")     // it applies only while the job has its key
			delete(live, "dropped_key")  // only a retried job has one
			delete(live, "skipped_hash") // it only counts attempts, which a retry resets
			for column, v := range c.changed {
				live[column] = v
			}
			for column, v := range live {
				got, ok := gone[column]
				require.True(t, ok, "%s has no column %s", table, column)
				require.Equal(t, v, got, column)
			}
			require.Equal(t, "boom", gone["error"])
			if table == "dead_jobs" {
				require.Equal(t, "d", gone["dropped_key"])
				require.Equal(t, "effect_in_flight", gone["reason"], "regardless of the reason that the worker sent")
				require.NotNil(t, gone["failed_at"])
				require.Equal(t, false, gone["kept"])
			}
		})
	}
}

func TestDedupKeyIsFreeOnceItsJobIsDead(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) { return nil, engine.Fatal(nil) })
	first := k.insert(tree.New(task{}, tree.Dedup("key")))
	require.True(t, k.insert(tree.New(task{}, tree.Dedup("key"))).Duplicate)
	k.work(engine.WorkerConfig{})
	require.Equal(t, "key", k.await(first.ID, tree.Dead).DroppedKey)
	second := k.insert(tree.New(task{}, tree.Dedup("key")))
	require.False(t, second.Duplicate)
	require.Equal(t, "key", k.await(second.ID, tree.Dead).DroppedKey, "two dead letters may have had one key")
}

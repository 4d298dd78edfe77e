package cli

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAnAmbiguousRetentionGetsARequestForItsUnit(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for value, hint := range map[string]string{"30": "write 30d for days", "6m": "write 6min or 180d"} {
		for _, command := range []string{
			"queue retention q --yes --dead", "queue retention q --yes --dead-floor", "queue retention q --yes --history",
			"reaper retention --yes --keep-audit", "job insert --kind k --keep-for",
		} {
			f.runWords(command+" "+value).fails(exitUsage, hint)
		}
		assert.Contains(t, f.callAPI("/queues/q/retention", `{"history": "`+value+`"}`)["detail"], hint)
		assert.Contains(t, f.callAPI("/reaper/retention", `{"keep_audit": "`+value+`"}`)["detail"], hint)
	}
	assert.Contains(t, f.callAPI("/queues/q/retention", `{"dead": 30}`)["detail"], "write 30d for days")
	assert.Contains(t, f.callAPI("/queues/q/retention", `{"dead": "36500"}`)["detail"], "has no unit")

	assert.EqualValues(t, 2592000, f.callAPI("/queues/q/retention", `{"dead": 2592000}`)["dead_retention_seconds"])
	assert.Contains(t, f.runWords("queue retention q --history 6min --yes").ok(), "6min")
	f.runWords("job insert --kind k --attempt-timeout 6m --delay 6m --keep-for 6min").ok()
}

func TestAShorterHistoryIsCountedFirst(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	old := time.Now().Add(-3 * time.Hour)
	f.insert("history", row{"id": 1, "finished_at": old})
	f.insert("history", row{"id": 2, "finished_at": old})
	f.insert("history", row{"id": 3, "finished_at": time.Now()})
	f.insert("history", row{"id": 4, "finished_at": old, "keep_ms": 86_400_000})
	f.insert("history", row{"id": 5, "finished_at": old, "queue": "other"})
	f.insert("jobs", row{"id": 6, "round": 1, "completed": 1})
	f.insert("history", row{"id": 7, "root_id": 6, "parent_id": 6, "finished_at": old})

	const path, counted = "/queues/q/retention", "2 finished jobs of queue q, with their results, that ended more than 2h ago"
	f.runWords("queue retention q --history 2h").fails(exitUsage, counted)
	f.runWords("queue retention q --history none").fails(exitUsage, "3 finished jobs")
	assert.Equal(t, map[string]any{"rows": 2.0}, f.callAPI(path, `{"history": "2h", "dry_run": true}`)["expired_history"])
	refused := f.callAPI(path, `{"history": "2h"}`)
	assert.Equal(t, "urn:coppice:problem:unconfirmed-purge", refused["type"])
	assert.Contains(t, refused["detail"], counted)
	require.Contains(t, f.runWords("queue retention q").ok(), "7d (default)")

	assert.Equal(t, true, f.callAPI(path, `{"history": "2d"}`)["changed"], "nothing is that old")
	assert.Equal(t, true, f.callAPI(path, `{"history": "2h", "confirm": true}`)["changed"])
	assert.Equal(t, false, f.callAPI(path, `{"history": "2h"}`)["changed"], "a script may repeat its setting")
	f.runWords("reaper run --drain").ok()
	var left []int64
	require.NoError(t, f.Pool.QueryRow(t.Context(), `SELECT array_agg(id ORDER BY id) FROM `+f.Schema+`.history`).Scan(&left))
	assert.Equal(t, []int64{3, 4, 5, 7}, left, "the purge deletes what was counted")
}

func TestTheAPIPurgesDeadLettersOnlyIfConfirmed(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.insert("dead_jobs", row{"id": 1, "failed_at": time.Now().Add(-3 * time.Hour)})
	const path = "/queues/q/retention"
	assert.Equal(t, true, f.callAPI(path, `{"dead": "30d"}`)["changed"])
	assert.Contains(t, f.callAPI(path, `{"dead": "6min"}`)["detail"], "1 dead letter of queue q that died more than 6min ago")
	assert.Equal(t, true, f.callAPI(path, `{"dead": "6min", "confirm": true}`)["changed"])
	assert.Equal(t, false, f.callAPI(path, `{"dead": "6min"}`)["changed"])
}

func TestAShorterRetentionOfRecordsIsCountedFirst(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.exec(`INSERT INTO {s}.audit (action, actor, at) SELECT 'queue_logs', 'ann', now() - interval '10 days' FROM generate_series(1, 3)`)
	old := time.Now().AddDate(0, 0, -10)
	f.insert("history", row{"id": 1, "round": 1, "completed": 1, "dead": 1, "on_dead": "proceed", "finished_at": old})
	f.insert("history", row{"id": 2, "root_id": 1, "parent_id": 1, "finished_at": old})
	f.insert("dead_jobs", row{"id": 3, "root_id": 1, "parent_id": 1})

	const counted = "audit rows and ended bulk operations after 5d (3 rows at once)"
	f.runWords("reaper retention --keep-audit 5d").fails(exitUsage, counted)
	f.runWords("reaper retention --keep-audit 5d --dry-run").fails(exitOK, counted)
	f.runWords("reaper retention --keep-held-history 5d").fails(exitUsage, "(about 1 row at once)")
	assert.Contains(t, f.callAPI("/reaper/retention", `{"keep_audit": "5d"}`)["detail"], counted)
	require.NotContains(t, f.runWords("reaper retention").ok(), "5d")

	harmless := f.callAPI("/reaper/retention", `{"keep_audit": "20d", "keep_errors": "20d", "keep_idle": "20d", "keep_dismissed": "20d",
		"keep_tokens": "20d", "keep_local_runs": "20d", "keep_held_history": "20d", "keep_periods": "20d"}`)
	assert.Len(t, harmless["shortened"], 8, harmless)
	f.runWords("reaper retention --yes --keep-audit 15d").ok()
	assert.Equal(t, []any{counted}, f.callAPI("/reaper/retention", `{"keep_audit": "5d", "confirm": true}`)["shortened"])
}

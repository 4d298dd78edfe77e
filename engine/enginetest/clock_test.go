package enginetest

import (
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
)

func TestEveryTimeColumnIsClassified(t *testing.T) {
	t.Parallel()
	env := New(t, nil, Config{})
	rows, _ := env.Pool().Query(t.Context(), `SELECT c.relname || '.' || a.attname
		FROM pg_class c JOIN pg_attribute a ON a.attrelid = c.oid
		WHERE c.relnamespace = $1::text::regnamespace AND c.relkind IN ('r', 'p') AND NOT c.relispartition
			AND format_type(a.atttypid, NULL) ~ '^(time|date|ts(tz)?(multi)?range)'`, env.Schema())
	columns, err := pgx.CollectRows(rows, pgx.RowTo[string])
	require.NoError(t, err)
	var classified []string
	for _, tables := range []map[string][]string{movedColumns(), fixedColumns()} {
		for table, names := range tables {
			for _, name := range names {
				classified = append(classified, table+"."+name)
			}
		}
	}
	require.ElementsMatch(t, columns, classified, "list each column that holds a time in movedColumns (clock.go) or fixedColumns")
}

// fixedColumns returns, by table, the times that stay as they are.
func fixedColumns() map[string][]string {
	return map[string][]string{
		// A live worker would have renewed its lease.
		"workers":          {"started_at", "beat_at", "expires_at", "outage_at", "claim_at", "reserved_at", "files_loaded_at", "reload_failed_at", "files_changed_at", "files_read_at"},
		"queue_stats":      {"starts_at"}, // whole minutes and hours of the real clock
		"goose_db_version": {"tstamp"},
		// Ticks are dates in a calendar, which cannot move. Each schedule has a clock that moves forward instead.
		"schedules": {
			"created_at", "updated_at", "start_at", "end_at", "version_seen_at", "seen_at", "removed_at", "paused_at", "cursor_at",
			"paced_at", "due_at", "error_at", "expired_from", "expired_through", "file_loaded_at",
		},
		"periods":       {"starts_at", "tick"},
		"period_runs":   {"starts_at", "tick"},
		"need_edges":    {"starts_at", "tick"},
		"need_checks":   {"starts_at"},
		"need_repeats":  {"starts_at"},
		"once_work":     {"starts_at"},
		"schedule_runs": {"scheduled_at", "through_at", "started_at", "resumed_at"},
	}
}

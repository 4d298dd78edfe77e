package view_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestAuditRowsAreGroupedByAction(t *testing.T) {
	t.Parallel()
	// onJob returns a row that was written some seconds into the day.
	onJob := func(second int64, actor, action, detail string) store.AuditRow {
		return store.AuditRow{At: time.Unix(second, 0), Actor: actor, Action: action, RootID: 1, Detail: []byte(detail)}
	}
	rerunAs := func(second int64, root tree.ID, detail string) store.AuditRow {
		row := onJob(second, "ann", "rerun", detail)
		row.RootID = root
		return row
	}
	onQueue := func(second int64) store.AuditRow {
		return store.AuditRow{At: time.Unix(second, 0), Actor: "ann", Action: "pause"}
	}
	byBackfill := func(second int64, name string) store.AuditRow {
		row := onJob(second, "ann", "rerun", `{"from": 1}`)
		row.Reason = "a backfill of schedule " + name + " repeats the tick"
		return row
	}
	for name, test := range map[string]struct {
		rows     []store.AuditRow // newest first
		hasOlder bool
		want     []string
	}{
		"a transaction is named after what was asked for": {
			rows: []store.AuditRow{onJob(9, "ann", "drop_keys", ""), onJob(9, "ann", "restore", "")},
			want: []string{"row 1: restore map[drop_keys:1 restore:1]"},
		},
		"batches join until a pause": {
			rows: []store.AuditRow{onJob(9, "ann", "hold", ""), onJob(7, "ann", "hold", ""), onJob(5, "ann", "hold", ""), onJob(2, "ann", "hold", "")},
			want: []string{"row 2: hold map[hold:3]", "row 1: hold map[hold:1]"},
		},
		"other actors and actions stay apart": {
			rows: []store.AuditRow{onJob(9, "ann", "hold", ""), onJob(9, "bob", "hold", ""), onJob(8, "bob", "cancel", "")},
			want: []string{"row 3: hold map[hold:1]", "row 2: hold map[hold:1]", "row 1: cancel map[cancel:1]"},
		},
		"actions on queues stay apart, and only the last may continue": {
			rows: []store.AuditRow{onQueue(9), onQueue(8)}, hasOlder: true,
			want: []string{"row 2: pause map[pause:1]", "row 1: pause map[pause:1] and more"},
		},
		"a bulk operation spans other actions": {
			rows: []store.AuditRow{
				onJob(60, "ann", "drop_keys", ""), onJob(60, "ann", "restore", `{"bulk": 4}`), onQueue(30), onJob(1, "ann", "bulk_start", `{"bulk": 4}`),
			},
			hasOlder: true,
			want:     []string{"bulk 4: bulk_start map[bulk_start:1 drop_keys:1 restore:1]", "row 2: pause map[pause:1]"},
		},
		"whoever pauses or cancels a bulk operation has an action of their own": {
			rows: []store.AuditRow{
				onJob(9, "eve", "bulk_cancel", `{"bulk": 4}`), onJob(5, "bob", "bulk_pause", `{"bulk": 4}`), onJob(1, "ann", "bulk_start", `{"bulk": 4}`),
			},
			want: []string{"row 3: bulk_cancel map[bulk_cancel:1]", "row 2: bulk_pause map[bulk_pause:1]", "bulk 4: bulk_start map[bulk_start:1]"},
		},
		"a bulk delete is joined to its start": {
			rows: []store.AuditRow{
				onJob(9, "ann", "delete", `{"jobs": [4]}`), onJob(8, "ann", "delete", `{"jobs": [3]}`), onJob(4, "ann", "delete", `{"jobs": [1, 2]}`),
				onJob(1, "ann", "bulk_start", `{"bulk": 4, "kind": "delete", "matched": 3}`),
			},
			want: []string{"row 4: delete map[delete:1]", "bulk 4: bulk_start map[bulk_start:1 delete:2]"},
		},
		"a bulk rerun has the reruns until its end": {
			rows: []store.AuditRow{
				onJob(31, "ann", "rerun", `{"from": 3}`), onJob(30, "coppice", "bulk_done", `{"bulk": 4}`), onJob(20, "ann", "rerun", `{"from": 2}`),
				onJob(10, "ann", "rerun", `{"from": 1}`), onJob(1, "ann", "bulk_start", `{"bulk": 4, "kind": "rerun", "matched": 3}`),
			},
			want: []string{"row 5: rerun map[rerun:1]", "bulk 4: bulk_start map[bulk_done:1 bulk_start:1 rerun:2]"},
		},
		"a rerun that takes steps from two trees counts once": {
			rows: []store.AuditRow{
				rerunAs(30, 9, `{"from": 4}`), rerunAs(20, 8, `{"from": 3}`), rerunAs(10, 7, `{"from": 2}`), rerunAs(10, 7, `{"from": 1}`),
				onJob(1, "ann", "bulk_start", `{"bulk": 4, "kind": "rerun", "matched": 2}`),
			},
			want: []string{"row 5: rerun map[rerun:1]", "bulk 4: bulk_start map[bulk_start:1 rerun:3]"},
		},
		"an operation has what coppice did in its transactions": {
			rows: []store.AuditRow{
				onJob(20, "coppice", "release", ""), onJob(10, "coppice", "hold", ""), onJob(10, "ann", "rerun", `{"from": 1}`),
				onJob(1, "ann", "bulk_start", `{"bulk": 4, "kind": "rerun", "matched": 1}`),
			},
			want: []string{"row 4: release map[release:1]", "bulk 4: bulk_start map[bulk_start:1 hold:1 rerun:1]"},
		},
		"a backfill has the reruns of its schedule": {
			rows: []store.AuditRow{
				byBackfill(90, "orders"), byBackfill(60, "other"), byBackfill(30, "orders"),
				onJob(1, "ann", "schedule_backfill", `{"schedule": "orders", "from": "2025-03-01T02:00:00Z"}`),
			},
			want: []string{"row 1: schedule_backfill map[rerun:2 schedule_backfill:1]", "row 3: rerun map[rerun:1]"},
		},
		"a bulk operation continues until its start": {
			rows: []store.AuditRow{onJob(60, "ann", "restore", `{"bulk": 4}`), onQueue(30)}, hasOlder: true,
			want: []string{"bulk 4: restore map[restore:1] and more", "row 1: pause map[pause:1] and more"},
		},
	} {
		for i := range test.rows {
			test.rows[i].ID = int64(len(test.rows) - i)
		}
		assert.Equal(t, test.want, view.List(view.GroupAudit(test.rows, test.hasOlder), func(a view.AuditAction) string {
			line := fmt.Sprintf("%s: %s %v", a.Key, a.Row.Action, a.Counts)
			if a.More {
				line += " and more"
			}
			return line
		}), name)
	}
}

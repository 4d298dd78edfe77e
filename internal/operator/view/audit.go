package view

import (
	"encoding/json"
	"time"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Audit is a page of the audit log.
type Audit struct {
	Rows []AuditRow `json:"rows"`
	Next int64      `json:"next"` // cursor of the next page; newest first, 0 means that this was the last

	NextCursor string `json:"next_cursor,omitempty"` // replaces next if the list spans the nodes of a cluster
}

// AuditRow is one recorded action: who did what, when and why.
type AuditRow struct {
	ID      int64           `json:"id"`
	At      time.Time       `json:"at"`
	Action  string          `json:"action"`
	Tree    tree.ID         `json:"tree,omitempty"`
	Job     tree.ID         `json:"job,omitempty"`
	Queue   string          `json:"queue,omitempty"`
	Actor   string          `json:"actor"`
	Reason  string          `json:"reason,omitempty"`
	Detail  json.RawMessage `json:"detail,omitempty"`
	Summary string          `json:"summary,omitempty"` // the detail in one line, for people
}

// NewAudit returns a page of the audit log. next is the cursor of the following page.
func NewAudit(rows []store.AuditRow, next int64) Audit {
	out := Audit{Rows: []AuditRow{}, Next: next}
	for _, r := range rows {
		out.Rows = append(out.Rows, AuditRow{
			r.ID, r.At, r.Action, r.RootID, r.JobID, r.Queue, r.Actor, r.Reason, r.Detail, summarizeAudit(r.Action, r.Detail),
		})
	}
	return out
}

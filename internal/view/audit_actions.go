package view

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/store"
)

// AuditAction is the rows of the audit log that one action has written, such as the thousands of a bulk retry.
type AuditAction struct {
	Key    string         `json:"key"`            // the same on every page that has rows of this bulk operation
	Row    AuditRow       `json:"row"`            // the one that describes it best
	Counts map[string]int `json:"counts"`         // of its rows, by their action
	Bulk   store.BulkID   `json:"bulk,omitempty"` // its bulk operation
	Since  time.Time      `json:"since"`          // its rows are those of the actor from this time
	Until  time.Time      `json:"until"`          // and before this one
	More   bool           `json:"more,omitempty"` // it may have older rows, which the page did not reach
}

// maxBatchGap is how far apart the transactions of an action without a bulk operation may be.
const maxBatchGap = 2 * time.Second

// transaction identifies the rows that were written together, since they have the time at which their transaction began.
type transaction struct {
	at    time.Time
	actor string
}

// GroupAudit joins rows, which are newest first, into actions. The rows of a transaction are one action. So are the transactions of a
// bulk operation, and those in which one actor does the same to many jobs, for one reason and without a pause.
func GroupAudit(rows []store.AuditRow, hasOlder bool) []AuditAction {
	bulks := map[transaction]store.BulkID{}
	for _, r := range rows {
		if id, _ := bulkOf(r); id != 0 {
			bulks[transaction{r.At, r.Actor}] = id
		}
	}
	var groups []*auditGroup
	byKey := map[any]*auditGroup{}
	for _, r := range rows {
		tx := transaction{r.At, r.Actor}
		var key any = tx
		if bulks[tx] != 0 {
			key = bulks[tx]
		}
		if n := len(groups); byKey[key] == nil && n > 0 && groups[n-1].followsFrom(r, bulks[tx]) {
			byKey[key] = groups[n-1]
			byKey[key].Bulk = bulks[tx]
		}
		if byKey[key] == nil {
			byKey[key] = &auditGroup{AuditAction: AuditAction{Bulk: bulks[tx], Counts: map[string]int{}, Since: r.At}}
			groups = append(groups, byKey[key])
		}
		byKey[key].add(r)
	}
	return List(groups, func(g *auditGroup) AuditAction {
		g.Row = NewAudit([]store.AuditRow{g.lead}, 0).Rows[0]
		g.Key = fmt.Sprint("row ", g.oldest)
		if g.Bulk != 0 {
			g.Key = fmt.Sprint("bulk ", g.Bulk)
		}
		g.More = hasOlder && g.Counts["bulk_start"] == 0 && (g.Bulk != 0 || g.oldest == rows[len(rows)-1].ID)
		return g.AuditAction
	})
}

// bulkOf returns the bulk operation that a row names, and its kind if the row is its start.
func bulkOf(r store.AuditRow) (id store.BulkID, kind string) {
	var detail struct {
		Bulk store.BulkID
		Kind string
	}
	_ = json.Unmarshal(r.Detail, &detail) // many rows have no detail
	return detail.Bulk, detail.Kind
}

type auditGroup struct {
	AuditAction
	lead   store.AuditRow
	oldest int64 // the ID of its last row so far
}

// followsFrom reports whether a row, whose transaction may be of a bulk operation, is from an earlier part of the same action on jobs.
// The rows of a bulk delete or rerun do not name their operation, so they are joined to its start in this way.
func (g *auditGroup) followsFrom(r store.AuditRow, bulk store.BulkID) bool {
	isSameIntent := g.lead.Actor == r.Actor && g.lead.Reason == r.Reason
	if isOnJobs := g.Bulk == 0 && g.lead.RootID != 0; !isOnJobs || !isSameIntent {
		return false
	}
	if _, kind := bulkOf(r); r.Action == "bulk_start" {
		return g.Counts[kind] > 0
	}
	isSameAction := bulk == 0 && r.RootID != 0 && g.Counts[r.Action] > 0
	return isSameAction && g.Since.Sub(r.At) <= maxBatchGap
}

func (g *auditGroup) add(r store.AuditRow) {
	g.Counts[r.Action]++
	g.oldest = r.ID
	if r.At.Before(g.Since) {
		g.Since = r.At
	}
	if !r.At.Before(g.Until) {
		g.Until = r.At.Add(time.Microsecond)
	}
	if g.lead.ID == 0 || leadRank(r) > leadRank(g.lead) {
		g.lead = r
	}
}

// leadRank is higher for the rows that say what a person asked for, and lower for those that record a side effect.
func leadRank(r store.AuditRow) int {
	switch {
	case r.Action == "bulk_start":
		return 4
	case r.Actor == "coppice":
		return 0
	case r.Action == "restore", r.Action == "rerun":
		return 3
	case r.Action == "drop_keys":
		return 1
	}
	return 2
}

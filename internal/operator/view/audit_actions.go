package view

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// AuditAction is the rows of the audit log that one action has written, such as the thousands of a bulk retry.
type AuditAction struct {
	Key    string         `json:"key"`            // the same on every page that has rows of this bulk operation
	Row    AuditRow       `json:"row"`            // the one that describes it best
	Counts map[string]int `json:"counts"`         // of its rows, by their action
	Actors []string       `json:"actors"`         // of its rows: a person, and coppice for what followed by itself
	Bulk   dlqtype.BulkID `json:"bulk,omitempty"` // its bulk operation
	Since  time.Time      `json:"since"`          // its rows are those of the actors from this time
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
// bulk operation or a backfill, and those in which one actor does the same to many jobs, for one reason and without a pause.
func GroupAudit(rows []store.AuditRow, hasOlder bool) []AuditAction {
	operations := operationsOf(rows)
	var groups []*auditGroup
	byKey := map[any]*auditGroup{}
	for _, r := range rows {
		tx := transaction{r.At, r.Actor}
		op, isOfOperation := operations[tx]
		var key any = tx
		if isOfOperation {
			key = op
		}
		switch last := len(groups) - 1; {
		case byKey[key] != nil:
		case !isOfOperation && last >= 0 && groups[last].isLaterBatchOf(r):
			byKey[key] = groups[last]
		default:
			byKey[key] = &auditGroup{AuditAction: AuditAction{Bulk: op.bulk, Counts: map[string]int{}, Since: r.At}, isControl: op.control != 0}
			groups = append(groups, byKey[key])
		}
		byKey[key].add(r)
	}
	return List(groups, func(g *auditGroup) AuditAction {
		g.Row = NewAudit([]store.AuditRow{g.lead}, 0).Rows[0]
		g.Key = fmt.Sprint("row ", g.oldest)
		isCut := g.oldest == rows[len(rows)-1].ID
		if g.Bulk != 0 && !g.isControl {
			g.Key = fmt.Sprint("bulk ", g.Bulk)
			isCut = g.Counts["bulk_start"] == 0
		}
		g.More = hasOlder && isCut
		return g.AuditAction
	})
}

// operation is an action that goes on after its first transaction: a bulk operation, or a backfill.
type operation struct {
	bulk     dlqtype.BulkID
	backfill int64 // the ID of the row of its start
	control  int64 // that of a pause, resume or cancellation, each of which is an action of its own
}

// auditDetail is what grouping reads of a row's detail.
type auditDetail struct {
	Bulk     dlqtype.BulkID
	Kind     string // of a bulk operation, at its start
	Matched  int    // likewise
	Schedule string
	To       json.RawMessage // a rerun has a row for each tree, and the old tree's has this
	Jobs     json.RawMessage // a delete lists its dead letters
}

// size returns how many of the matches of a bulk operation a row accounts for.
func (d auditDetail) size() int {
	var ids []int64
	switch {
	case json.Unmarshal(d.Jobs, &ids) == nil:
		return len(ids)
	case d.To != nil:
		return 0
	}
	return 1
}

// operationsOf finds the transactions that belong to an operation. The rows of a bulk retry name theirs, but those of a delete, a rerun
// and a backfill do not. Such a row belongs to the last operation that was started to write rows like it, unless that has ended or has
// accounted for all its matches. After "bulk_start of a rerun of 2 trees, by ann", the next two reruns by ann with that reason are its own.
func operationsOf(rows []store.AuditRow) map[transaction]operation {
	type intent struct{ actor, reason, action string }
	type progress struct {
		operation
		left int
	}
	found := map[transaction]operation{}
	open := map[intent]*progress{}
	copies := map[tree.ID]bool{} // the new tree of a rerun has a row for each tree that it takes steps from
	for _, r := range slices.Backward(rows) {
		var d auditDetail
		_ = json.Unmarshal(r.Detail, &d) // many rows have no detail
		tx := transaction{r.At, r.Actor}
		switch {
		case r.Action == "bulk_pause", r.Action == "bulk_resume", r.Action == "bulk_cancel":
			found[tx] = operation{bulk: d.Bulk, control: r.ID}
		case d.Bulk != 0 && found[tx].control == 0:
			found[tx] = operation{bulk: d.Bulk}
		}
		switch r.Action {
		case "bulk_start":
			open[intent{r.Actor, r.Reason, d.Kind}] = &progress{found[tx], d.Matched}
		case "schedule_backfill":
			found[tx] = operation{backfill: r.ID}
			open[intent{r.Actor, schedule.BackfillRerunReason(d.Schedule), "rerun"}] = &progress{found[tx], math.MaxInt}
		case "bulk_done", "bulk_cancel":
			maps.DeleteFunc(open, func(_ intent, p *progress) bool { return p.bulk == d.Bulk })
		default:
			if p := open[intent{r.Actor, r.Reason, r.Action}]; d.Bulk == 0 && p != nil && p.left > 0 {
				found[tx] = p.operation
				if r.Action != "rerun" || !copies[r.RootID] {
					p.left -= d.size()
				}
				copies[r.RootID] = d.To == nil && r.Action == "rerun"
			}
		}
	}
	addSideEffects(found)
	return found
}

// addSideEffects gives an operation the rows that coppice wrote in its transactions, such as the hold of a run that must wait for its turn.
func addSideEffects(found map[transaction]operation) {
	for tx, op := range maps.Clone(found) {
		own := transaction{tx.at, "coppice"}
		if _, isKnown := found[own]; !isKnown {
			found[own] = op
		}
	}
}

type auditGroup struct {
	AuditAction
	lead   store.AuditRow
	oldest int64 // the ID of its last row so far

	isControl bool // it pauses, resumes or cancels its bulk operation
}

// isLaterBatchOf reports whether the group goes on to do to other jobs what an earlier row did.
func (g *auditGroup) isLaterBatchOf(r store.AuditRow) bool {
	isOnJobs := g.Bulk == 0 && namesJobs(g.lead) && namesJobs(r)
	isSameIntent := g.lead.Actor == r.Actor && g.lead.Reason == r.Reason && g.Counts[r.Action] > 0
	return isOnJobs && isSameIntent && g.Since.Sub(r.At) <= maxBatchGap
}

// namesJobs reports whether a row is about a tree, or about standalone jobs that were restored together.
func namesJobs(r store.AuditRow) bool { return r.RootID != 0 || r.Action == "restore" }

func (g *auditGroup) add(r store.AuditRow) {
	g.Counts[r.Action]++
	g.oldest = r.ID
	if !slices.Contains(g.Actors, r.Actor) {
		g.Actors = append(g.Actors, r.Actor)
	}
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
	case r.Action == "bulk_start", r.Action == "bulk_cancel", r.Action == "schedule_backfill":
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

package deadletter

import (
	"context"
	"fmt"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// RefusedBecause is the reason why a dead letter cannot be restored. Existing values never change their meaning.
type RefusedBecause string

// Reasons for a refusal. Package dlq has the same values, and documents them.
const (
	RefusedNotDead        RefusedBecause = "not_dead"
	RefusedOrphan         RefusedBecause = "orphan"
	RefusedCancelled      RefusedBecause = "parent_cancelled"
	RefusedGone           RefusedBecause = "parent_gone"
	RefusedResultsGone    RefusedBecause = "results_gone"
	RefusedHalfDone       RefusedBecause = "half_done"
	RefusedResultUsed     RefusedBecause = "result_used"
	RefusedInputsGone     RefusedBecause = "inputs_gone"
	RefusedUndone         RefusedBecause = "undone"
	RefusedUndoing        RefusedBecause = "undoing"
	RefusedClosing        RefusedBecause = "closing"
	RefusedBusy           RefusedBecause = "busy"
	RefusedInFlight       RefusedBecause = "in_flight"
	RefusedUndecided      RefusedBecause = "undecided"
	RefusedOften          RefusedBecause = "died_often"
	RefusedSuperseded     RefusedBecause = "superseded"
	RefusedLiveChildren   RefusedBecause = "live_children"
	RefusedNotLive        RefusedBecause = "not_live"
	RefusedHasChildren    RefusedBecause = "has_children"
	RefusedOperatorResult RefusedBecause = "operator_result"
	RefusedRequired       RefusedBecause = "required"
	RefusedKept           RefusedBecause = "kept"
	RefusedUnreadable     RefusedBecause = "unreadable"
	RefusedUndoFailed     RefusedBecause = "undo_failed"
	RefusedRerun          RefusedBecause = "rerun"
	RefusedGivenUp        RefusedBecause = "given_up"
	RefusedRelatedRun     RefusedBecause = "related_run"
	RefusedFailureJob     RefusedBecause = "failure_job"
	RefusedRejected       RefusedBecause = "rejected"
	RefusedWithRejected   RefusedBecause = "with_rejected"
	RefusedNotDismissed   RefusedBecause = "not_dismissed"
	RefusedActedOn        RefusedBecause = "acted_on"
	RefusedRelatives      RefusedBecause = "relatives"
	RefusedDeadChildren   RefusedBecause = "dead_children"
	RefusedMustRun        RefusedBecause = "must_run"
	RefusedUnread         RefusedBecause = "result_unread"
	RefusedEncrypted      RefusedBecause = "encrypted"
	RefusedRerunBefore    RefusedBecause = "rerun_before"
	RefusedOnceOnly       RefusedBecause = "once_only"
	RefusedNotEnded       RefusedBecause = "not_ended"
	RefusedNoSuchJob      RefusedBecause = "no_such_job"
	RefusedDismissed      RefusedBecause = "dismissed"
	RefusedNotRepeatable  RefusedBecause = "not_repeatable"
)

// orphaned reports whether the reason is that an ancestor has ended.
func (b RefusedBecause) orphaned() bool {
	return slices.Contains([]RefusedBecause{
		RefusedOrphan, RefusedCancelled, RefusedGone, RefusedResultsGone, RefusedHalfDone, RefusedResultUsed, RefusedOperatorResult,
	}, b)
}

// Refusal describes an entry that was refused. dlq.Refusal documents the fields.
type Refusal struct {
	ID       tree.ID        `json:"id"`
	Because  RefusedBecause `json:"because"`
	Ancestor tree.ID        `json:"ancestor,omitempty"`
	State    tree.State     `json:"state,omitempty"`
	Detail   string         `json:"detail,omitempty"`
}

// String describes the refusal and possible remedies in one sentence.
func (r Refusal) String() string {
	if r.Detail != "" {
		return r.Detail
	}
	const detachOnly = "; it can only be detached"
	var why string
	switch r.Because {
	case RefusedNotDead:
		if r.State == "" {
			return fmt.Sprintf("job %d is not in the dead-letter queue, and neither live nor in the history", r.ID)
		}
		return fmt.Sprintf("job %d is not in the dead-letter queue: it is %s", r.ID, r.State)
	case RefusedNotLive:
		if r.State == "" {
			return fmt.Sprintf("job %d does not exist, or its history was not kept", r.ID)
		}
		return fmt.Sprintf("job %d is not live: it is %s", r.ID, r.State)
	case RefusedHasChildren:
		return fmt.Sprintf("job %d has live children; cancel it with its descendants", r.ID)
	case RefusedOrphan:
		why = fmt.Sprintf("is an orphan: its ancestor %d has completed; reopen the ancestor, or detach the dead letter", r.Ancestor)
	case RefusedCancelled:
		why = fmt.Sprintf("is an orphan: its ancestor %d was cancelled"+detachOnly, r.Ancestor)
	case RefusedGone:
		why = fmt.Sprintf("is an orphan: there is no record of its ancestor %d"+detachOnly, r.Ancestor)
	case RefusedResultsGone:
		why = fmt.Sprintf("is an orphan, and its ancestor %d cannot be reopened: "+
			"a required child or the history of its children is gone"+detachOnly, r.Ancestor)
	case RefusedHalfDone:
		why = fmt.Sprintf("is an orphan, and its ancestor %d cannot be reopened: "+
			"it completed in the middle of a step that must not be repeated"+detachOnly, r.Ancestor)
	case RefusedOperatorResult:
		why = fmt.Sprintf("is an orphan, and its ancestor %d cannot be reopened: an operator has completed it"+detachOnly, r.Ancestor)
	case RefusedInputsGone:
		why = "is an orphan, and cannot be detached: it would lack the results of its dependencies, or the run of its pipeline file"
	case RefusedResultUsed:
		why = fmt.Sprintf("is an orphan, and cannot be reopened: a later step or a signal of its ancestor %d "+
			"relies on the result without it"+detachOnly, r.Ancestor)
	case RefusedUndone:
		why = fmt.Sprintf("is in a tree whose work failure job %d undoes, and a retry would not repeat the completed jobs; "+
			"once that job has completed, rerun the tree, or retry with the option allow_undone", r.Ancestor)
	case RefusedUndoing:
		why = fmt.Sprintf("has to wait: failure job %d has not finished undoing its tree's work; "+
			"try again when that job has completed, or was cancelled or deleted", r.Ancestor)
	case RefusedUndoFailed:
		why = "is in a tree whose undo did not complete; check what is left of the work, and then retry or rerun with the option allow_undone"
	case RefusedRerun:
		why = fmt.Sprintf("is superseded by a rerun: tree %d has taken its place; "+
			"dismiss or delete it, or, unless it is an orphan, retry it by id to run it anyway", r.Ancestor)
	case RefusedRelatedRun:
		why = fmt.Sprintf("has to wait: tree %d is running again, and a failure job of the same work must not run beside it; "+
			"try again when that tree has ended", r.Ancestor)
	case RefusedFailureJob:
		why = fmt.Sprintf("has to wait: failure job %d was retried, and its tree must not run beside it; try again when it has ended", r.Ancestor)
	case RefusedNotDismissed:
		return fmt.Sprintf("job %d is not dismissed", r.ID)
	case RefusedRejected:
		why = "was rejected; to ask again, retry it by id or by its reason"
	case RefusedUndecided, RefusedInFlight:
		why = fmt.Sprintf("stays: the once-only work of job %d may have happened; complete that job if it did, or else retry it by id", r.Ancestor)
	case RefusedWithRejected:
		why = fmt.Sprintf("would also restore %d, which was rejected; dismiss that step, or retry by id", r.Ancestor)
	case RefusedActedOn:
		why = fmt.Sprintf("stays dismissed: its parent %d or a dependent has gone on without it or was cancelled", r.Ancestor)
	case RefusedRelatives:
		why = "can return only with its parent and the dead children that it had; if these are dismissed, select them too"
	case RefusedDeadChildren:
		why = "has dead children; complete, dismiss or delete them first"
	case RefusedMustRun:
		why = "waits for a signal or a dependency, or adds its parent's children, which no result replaces; retry or dismiss it"
	case RefusedUnread:
		why = fmt.Sprintf("has the parent %d, which is running or has ended and would not read a result; retry or dismiss it", r.Ancestor)
	case RefusedEncrypted:
		why = "is encrypted, so only a program that has the encryption keys can give it a result"
	case RefusedLiveChildren:
		why = "has live children; cancel them first, or wait for them"
	case RefusedSuperseded:
		why = fmt.Sprintf("has to wait: job %d of its tree is superseded but has live or reopened descendants; "+
			"cancel them, wait for them, or detach instead of reopening", r.Ancestor)
	case RefusedUnreadable:
		why = "stays: it cannot be compared with newer jobs, and may be out of date"
		if r.Ancestor != 0 {
			why = fmt.Sprintf("would also restore %d, which cannot be compared with newer jobs and may be out of date", r.Ancestor)
		}
	case RefusedRequired:
		why = fmt.Sprintf("stays: it is superseded, but job %d requires it, and has retried jobs below it; once those have run, "+
			"repeat this retry to cancel job %[1]d, or complete the dead letter to let that job go on", r.Ancestor)
	case RefusedKept:
		why = fmt.Sprintf("stays: job %d of its tree is superseded, but is kept as evidence; unkeep or dismiss that job first", r.Ancestor)
	case RefusedClosing:
		why = fmt.Sprintf("has to wait: its ancestor %d is being cancelled or stopped; try again when that has ended", r.Ancestor)
	case RefusedBusy:
		why = fmt.Sprintf("has to wait: its parent %d is running a step that must not be repeated; try again when that has ended", r.Ancestor)
	case RefusedOften:
		why = fmt.Sprintf("was retried %d times or more, and died again each time; check the error, or force the retry", MaxRestores)
		if r.Ancestor != 0 {
			why = fmt.Sprintf("was stopped with its tree, in which job %d was retried %d times or more, and died again each time; "+
				"check its error, or force the retry", r.Ancestor, MaxRestores)
		}
	default:
		if !r.Because.IsStop() {
			return fmt.Sprintf("dead letter %d: %s", r.ID, r.Because)
		}
		why = fmt.Sprintf("stays: the finding %s stops the retry of tree %d, unless it is allowed", r.Because, r.Ancestor)
	}
	return fmt.Sprintf("dead letter %d %s", r.ID, why)
}

// refuseMissing returns refusals for jobs that are not dead letters, with their states (primary keys, history_id).
func refuseMissing(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, ids []int64) ([]Refusal, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	const statesSQL = `SELECT u.id, coalesce(j.state, (SELECT 'dismissed' FROM {s}.dismissed_jobs WHERE id = u.id), h.state, '')
		FROM unnest($1::bigint[]) WITH ORDINALITY AS u(id, n)
		LEFT JOIN LATERAL (SELECT state FROM {s}.jobs j WHERE j.id = u.id OFFSET 0) j ON true
		LEFT JOIN LATERAL (SELECT state FROM {s}.history h WHERE h.id = u.id LIMIT 1) h ON true
		ORDER BY u.n`
	var out []Refusal
	r := Refusal{Because: RefusedNotDead}
	err := pgdb.QueryTx(ctx, tx, db.SQL(statesSQL), []any{ids}, pgdb.ScanEach([]any{&r.ID, &r.State}, func() { out = append(out, r) }))
	return out, err
}

// PermanentRefusals removes the refusals of jobs that are no longer dead. In an operation on all matches of a filter,
// these were restored or deleted along with another entry.
func PermanentRefusals(refused []Refusal) []Refusal {
	return slices.DeleteFunc(refused, func(r Refusal) bool { return r.Because == RefusedNotDead })
}

// sortRefusals sorts refusals into request order, given the position of each id in the request.
func sortRefusals(refused []Refusal, order map[int64]int) {
	slices.SortStableFunc(refused, func(a, b Refusal) int { return order[int64(a.ID)] - order[int64(b.ID)] })
}

// RecheckRefusals filters the refusals of an operation on all matches of f. It drops those with RefusedOften whose entries have
// since been restored along with another dead letter of their tree. It uses dead_jobs_pkey and takes no locks.
func RecheckRefusals(ctx context.Context, db *pgdb.DB, f DeadFilter, refused []Refusal) ([]Refusal, error) {
	var overLimit []int64
	for _, r := range refused {
		if r.Because == RefusedOften {
			overLimit = append(overLimit, int64(r.ID))
		}
	}
	if len(overLimit) == 0 {
		return refused, nil
	}
	match, err := matchingIDs(ctx, db, db.Autocommit(), &f, overLimit)
	if err != nil {
		return refused, fmt.Errorf("check refused dead letters: %w", err)
	}
	return slices.DeleteFunc(refused, func(r Refusal) bool { return r.Because == RefusedOften && !match[int64(r.ID)] }), nil
}

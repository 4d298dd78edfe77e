package dlq

import (
	"context"
	"time"

	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/twin"
	"github.com/coppicehq/coppice/tree"
)

// Options configures a retry. The zero value restores whole trees without delay.
type Options struct {
	// Only restores only the entries and their dead ancestors and descendants. The tree's other dead letters remain and continue to block their
	// parents.
	Only bool `json:"only,omitempty"`
	// Detach restores an orphan, with its descendants, as the root of a new tree. Otherwise it is refused.
	Detach bool `json:"detach,omitempty"`
	// Reopen brings an orphan's completed ancestors back from the history as waiting finalizers, so that they recompute their results. It needs
	// their history and their children's. If Detach is also set, orphans whose ancestors cannot be reopened are detached. Children that they
	// have fanned out since are not repeated; see [Plan].
	Reopen bool `json:"reopen,omitempty"`
	// Again lifts the restore limit; see [RefusedOften].
	Again bool `json:"again,omitempty"`
	// SkipSuperseded cancels, instead of restoring, each dead letter whose dedup key a newer job has taken, along with its dead descendants. The
	// newer job is live, completed after the dead letter died, or is a later dead letter. The rest of the tree is restored, and finalizers count
	// the skipped jobs as cancelled. See also [RefusedRequired].
	SkipSuperseded bool `json:"skip_superseded,omitempty"`
	// SupersededBy names a field, such as "args.sku". Each dead letter is cancelled as with SkipSuperseded if a newer job of its kind has the
	// same value, and is live, completed or dead. Jobs are compared once, when the retry starts. Those without a value are restored, but it is
	// an error if none has one. See also [RefusedUnreadable]. An edit cannot use it.
	SupersededBy string `json:"superseded_by,omitempty"`
	// Release lifts the hold of each branch or tree into which jobs are restored. Otherwise they are held too.
	Release bool `json:"release,omitempty"`
	// AllowUndone accepts trees whose undo job has ended; see [RefusedUndone] and [RefusedUndoFailed].
	AllowUndone bool `json:"allow_undone,omitempty"`
	// Allow lists the findings that do not stop a tree. The dead letters of a stopped tree are refused, with the code as the reason.
	// [tree.FindingUndecided] says that the once-only work of the selected dead letters has not happened, as a retry by id does.
	// Otherwise a retry by filter leaves them dead ([RefusedUndecided]). It covers only the dead letters that the filter matches when the retry
	// starts, and not the others of their trees.
	Allow tree.Allow `json:"allow,omitempty"`
	// Delay postpones jobs that could run immediately, by at most [tree.MaxDuration]. A delayed job keeps its position in its group and blocks
	// the group's later jobs.
	Delay time.Duration `json:"delay_ns,omitempty"`
	// Spread adds a further delay of up to this duration, distributed evenly in id order. It is at most [tree.MaxDuration].
	Spread time.Duration `json:"spread_ns,omitempty"`
	// Priority is assigned to every restored job. If nil, jobs keep their priority.
	Priority *int `json:"priority,omitempty"`
	// Strict changes nothing if the [Plan] has a finding, which any refusal is. It fails afterwards if an entry is left out later. The error
	// matches [tree.ErrStrict]. The retry is planned first, so it takes longer. A plan with this option is returned along with that error.
	Strict bool `json:"strict,omitempty"`
}

func (o Options) internal() deadletter.RestoreOptions { return twin.Of[deadletter.RestoreOptions](o) }

// Retried is the result of a retry.
type Retried struct {
	// Entries counts the entries that caused a tree's restore, which is the first in each tree.
	Entries int `json:"entries"`
	Trees   int `json:"trees"`   // the trees in which jobs were restored
	Jobs    int `json:"jobs"`    // the dead letters restored
	Waiting int `json:"waiting"` // those of Jobs that are finalizers and wait for children
	Again   int `json:"again"`   // live finalizers that had been made ready and now wait again
	// Stopped counts those of Again that were running. Their claims are void and their handlers are cancelled.
	Stopped  int `json:"stopped"`
	Reopened int `json:"reopened"` // finalizers reopened from the history
	Detached int `json:"detached"` // orphans that became roots
	Keys     int `json:"keys"`     // dedup keys that were dropped
	// Held counts those of Jobs that are held, because they were restored into a held branch.
	Held     int `json:"held"`
	Released int `json:"released"` // live jobs whose holds the option Release lifted
	// Skipped counts dead letters that SkipSuperseded or SupersededBy cancelled. They are not included in Jobs.
	Skipped int `json:"skipped"`
	// Cancelled counts jobs that were cancelled, because a child or dependency that they require is missing or was skipped.
	Cancelled int `json:"cancelled"`
	// Left counts dead letters that remain in these trees: orphans, descendants of terminating jobs, and those excluded by the option Only.
	Left int `json:"left"`
	// AlreadyRerun counts trees that were restored by id although a later run supersedes them, so work may be done twice.
	AlreadyRerun int `json:"already_rerun,omitempty"`
	GivenUp      int `json:"given_up,omitempty"` // trees that were restored by id although their periods were given up
	// BesideFailureJob counts trees that were restored while a failure job of theirs was in progress for the first time.
	BesideFailureJob int       `json:"beside_failure_job,omitempty"`
	Refused          []Refusal `json:"refused"` // the entries that were not restored, in request order
	Roots            []tree.ID `json:"-"`       // the restored trees, in ascending order
	// Woken lists the queues in which a job became ready or got a new due time, in ascending order.
	Woken   []string        `json:"-"`
	Workers []tree.WorkerID `json:"-"` // the workers whose claims were voided

	rest deadletter.Restored // its unexported fields
}

// Err returns an error if selected work is left undone: a [*RefusedError] if entries were refused, for example as undecided, or another
// error if jobs were cancelled for a missing child. Orphans are no failure, and nor is work that was rejected, dismissed, given up,
// replaced or already retried; Refused lists those too. But a retry by id that changes nothing always has an error. r may be nil.
func (r *Retried) Err() error { return publicError(r.internal().Err()) }

// Findings is like [Plan.Findings], but a retry does not search for what only a plan reports. So it has the findings that follow from
// the records of scheduled runs, and from the counts.
func (r *Retried) Findings() []tree.Finding { return r.internal().Findings() }

// Releases returns up to 1,000 steps of other runs that waited for the restored jobs, directly or not.
func (r *Retried) Releases() []tree.StepRef { return r.internal().Releases() }

// Add merges the result of a later retry into r.
func (r *Retried) Add(more *Retried) {
	sum := r.internal()
	sum.Add(more.internal())
	*r = *newRetried(sum)
}

func newRetried(r *deadletter.Restored) *Retried {
	out := twin.Of[*Retried](r)
	if out != nil {
		out.rest = twin.Rest(*r)
	}
	return out
}

func (r *Retried) internal() *deadletter.Restored {
	if r == nil {
		return nil
	}
	out := r.rest
	twin.Copy(&out, *r)
	return &out
}

// Retry restores up to [MaxEntries] dead letters, together with the other restorable dead letters of their trees, and
// wakes their workers. Jobs keep their definition. Their attempts, errors and age are cleared, and their dedup keys
// are dropped, because newer jobs may hold them. Jobs restored into a held branch are held. A finalizer that regains
// pending children waits for them; if it was running, it loses its claim without consuming an attempt. Entries that
// cannot be restored are listed in the result's Refused field, each with its reason.
//
// Each tree is restored atomically. A tree is skipped if the database rejects it, or if another transaction holds a
// lock in it for two seconds or the session's lock_timeout ([*storetype.LockedError]). The others are still restored, and
// the error names the first skipped tree. After any error, the result reports what was restored, and the call is safe
// to repeat.
func (l *Letters) Retry(ctx context.Context, by By, o Options, ids ...tree.ID) (*Retried, error) {
	// The statement that does all this is restoreSQL, in internal/store/recovery/deadletter/restore.go.
	out, err := deadletter.Restore(ctx, l.db, ids, o.internal(), by)
	deadletter.Wake(ctx, l.db, out.Woken)
	return newRetried(out), err
}

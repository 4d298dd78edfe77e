package dlq

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// Options configures a retry. The zero value restores whole trees without delay. Fields:
//
//   - Only (bool): restores only the entries and their dead ancestors and descendants. The tree's other dead letters
//     remain and continue to block their parents.
//   - Detach (bool): restores an orphan, with its descendants, as the root of a new tree. Otherwise it is refused.
//   - Reopen (bool): brings an orphan's completed ancestors back from the history as waiting finalizers, so that they
//     recompute their results. It needs their history and their children's. If Detach is also set, orphans whose
//     ancestors cannot be reopened are detached. Children that they have fanned out since are not repeated; see [Plan].
//   - Again (bool): lifts the restore limit; see [RefusedOften].
//   - AllowUndone (bool): accepts trees whose undo job has ended; see [RefusedUndone] and [RefusedUndoFailed].
//   - Allow (tree.Allow): with [tree.FindingUndecided], says that the once-only work of the selected dead letters has not happened, as
//     a retry by id does. Otherwise a retry by filter leaves them dead ([RefusedUndecided]). It covers only the dead letters that the
//     filter matches when the retry starts, and not the others of their trees.
//   - SkipSuperseded (bool): cancels, instead of restoring, each dead letter whose dedup key a newer job has taken,
//     along with its dead descendants. The newer job is live, completed after the dead letter died, or is a later dead
//     letter. The rest of the tree is restored, and finalizers count the skipped jobs as cancelled. See also [RefusedRequired].
//   - SupersededBy (string): names a field, such as "args.sku". Each dead letter is cancelled as with SkipSuperseded if a newer
//     job of its kind has the same value, and is live, completed or dead. Jobs are compared once, when the retry starts. Those
//     without a value are restored, but it is an error if none has one. See also [RefusedUnreadable]. An edit cannot use it.
//   - Release (bool): lifts the hold of each branch or tree into which jobs are restored. Otherwise they are held too.
//   - Delay (time.Duration): postpones jobs that could run immediately, by at most [tree.MaxDuration]. A delayed job keeps
//     its position in its group and blocks the group's later jobs.
//   - Spread (time.Duration): adds a further delay of up to this duration, distributed evenly in id order. It is at
//     most [tree.MaxDuration].
//   - Priority (*int): is assigned to every restored job. If nil, jobs keep their priority.
//   - Strict (bool): changes nothing if the [Plan] has a finding, which any refusal is. It fails afterwards if an entry is left out later.
//     The error matches [tree.ErrStrict]. The retry is planned first, so it takes longer.
//     A plan with this option is returned along with that error.
type Options = deadletter.RestoreOptions

// Retried is the result of a retry.
//
// Its Err method returns an error if selected work is left undone: a [*RefusedError] if entries were refused, for example as undecided,
// or another error if jobs were cancelled for a missing child. Orphans are no failure, and nor is work that was rejected, dismissed,
// given up, replaced or already retried; Refused lists those too. But a retry by id that changes nothing always has an error.
//
// Its methods Findings and Releases
// are those of [Plan], but a retry does not search for what only a plan reports. So it has the findings that follow from the records
// of scheduled runs, and from the counts below. Fields:
//
//   - Entries (int): the entries that caused a tree's restore, which is the first in each tree.
//   - Trees (int): the trees in which jobs were restored.
//   - Jobs (int): the dead letters restored.
//   - Waiting (int): those of Jobs that are finalizers and wait for children.
//   - Again (int): live finalizers that had been made ready and now wait again.
//   - Stopped (int): those of Again that were running. Their claims are void and their handlers are cancelled.
//   - Reopened (int): finalizers reopened from the history.
//   - Detached (int): orphans that became roots.
//   - Keys (int): dedup keys that were dropped.
//   - Held (int): those of Jobs that are held, because they were restored into a held branch.
//   - Released (int): live jobs whose holds the option Release lifted.
//   - Skipped (int): dead letters that SkipSuperseded or SupersededBy cancelled. They are not included in Jobs.
//   - Cancelled (int): jobs that were cancelled, because a child or dependency that they require is missing or was skipped.
//   - Left (int): dead letters that remain in these trees: orphans, descendants of terminating jobs, and those excluded
//     by the option Only.
//   - AlreadyRerun (int): trees that were restored by id although a later run supersedes them, so work may be done twice.
//   - GivenUp (int): trees that were restored by id although their periods were given up.
//   - BesideFailureJob (int): trees that were restored while a failure job of theirs was in progress for the first time.
//   - Refused ([]Refusal): the entries that were not restored, in request order.
//   - Roots ([]tree.ID): the restored trees, in ascending order.
//   - Woken ([]string): the queues in which a job became ready or got a new due time, in ascending order.
//   - Workers ([]tree.WorkerID): the workers whose claims were voided.
type Retried = deadletter.Restored

// Plan describes what a retry would do now. Counts cover the whole selection, and lists are bounded. Planning locks
// nothing, so the actual counts may differ.
//
// Its Findings method returns all that the caller may not expect, as a list of [tree.Finding]. Its Releases method returns up to 1,000
// steps of other runs that wait for the jobs, directly or not, and can start once those have completed. Fields:
//
//   - Restored (embedded [Retried]): what the retry would return, with at most [PlanEntries] refusals and roots.
//   - RefusedBy (map[RefusedBecause]int): all refusals, counted by reason.
//   - Sample ([]tree.ID): up to 10 of the dead letters that would be restored, by ascending id.
//   - HeldKeys ([]HeldKey): up to 100 dedup keys that would be dropped and that newer live jobs hold, so both would run.
//   - KeysHeld (int): the total number of such keys.
//   - CompletedKeys ([]HeldKey): up to 100 other dedup keys with which a job has completed since the dead letter died,
//     as far as the history shows.
//   - KeysCompleted (int): the total number of such keys.
//   - KeysUnknown (int): other dedup keys with which a job may have completed, because the history since the dead letter
//     died is not kept or may have been purged. The option SkipSuperseded restores these dead letters.
//   - Superseded ([]HeldKey): up to 100 dead letters that would be cancelled for their own keys or values.
//   - ValuesMissing (int): dead letters without children that would be restored because they have no value for SupersededBy.
//   - ValuesUnknown (int): those that would be restored although a newer job may have their value: it may be hidden, encrypted
//     or gone from the history.
//   - Differences ([Differences]): which of the selected dead letters may need other treatment than the rest.
//   - KeysShared (int): dead letters that had the same dedup key as another one to be restored. They would all run.
//   - HalfDone ([]HalfDone): up to 10 dead letters whose once-only work may have happened, and would be repeated.
//   - InFlight (int): the total number of such dead letters.
//   - Groups (int): the groups whose live jobs would wait for jobs postponed by the options Delay or Spread.
//   - HeldTrees ([]HeldTree): the 100 trees with the most restored jobs that would stay held.
//   - TreesHeld (int): the total number of such trees.
//   - Lifts ([]store.Pause): the holds that Release would lift, by actor and reason, oldest first.
//   - WaitingRuns ([]tree.ID): the first 100 scheduled runs that would wait for another run of their schedule to end.
//   - RunsWaiting (int): the total number of such runs.
//   - FailureJobs (*tree.FailurePreview): the failure jobs of the trees that would be cancelled for a missing child, or nil.
//   - OrphanGroups ([]OrphanGroup): the 100 parents with the most entries that would be refused as orphans.
//   - OrphanParents (int): the total number of such parents.
//   - Finalizers ([]RepeatedFinalizer): up to 10 of those counted in Stopped and Reopened, which would run a second time.
//   - Unselected (int): dead letters that would be restored with their trees, although they are not selected.
//   - UnselectedIDs ([]tree.ID): those, in no order, or a sample of [MaxFilterIDs]. [Letters.Unselected] finds their causes.
//   - Kept, Rejected (int): how many of Unselected are exempt from retention, and how many are rejected signal steps.
//   - KeptIDs, RejectedIDs ([]tree.ID): the first 10 of each.
//   - Unkept (int): kept dead letters that would be restored, selected or not. If they die again, they expire like any other.
//   - StalledKeys ([]tree.StalledKey): a dedup key of each of the first 10 stalled trees that have been refusing inserts.
//   - TreesWithStalledKeys (int): the total number of such trees.
//   - LaterRounds ([]tree.LaterRounds): for up to 10 finalizers that get back a child of an earlier round, the rounds that
//     would not be repeated, and the rerun that would repeat them.
//   - FinalizersWithLaterRounds (int): the total number of such finalizers.
type Plan = deadletter.RestorePlan

// Differences says which of the selected dead letters may need other treatment than the rest. Fields:
//
//   - LaterRuns ([]Split): for each schedule, the dead letters whose run was followed by a completed one with the same args. It is
//     empty with the option SupersededBy, which finds the outdated ones.
//   - Further ([]Split): dead letters that got further than others of their kind, by a checkpoint or a kind of log line.
//   - Sampled (int): if not zero, only this many were examined, so a rare difference may have been missed.
//   - Unreadable (int): the examined dead letters whose logs or checkpoints are hidden or encrypted, and were not compared.
type Differences = deadletter.Differences

// Split divides a selection. Fields:
//
//   - Reason (string): what sets the first part apart, as a clause for people.
//   - Parts ([]SplitPart): first the dead letters in question, and then the rest in up to two parts.
//   - Unevaluated (int): dead letters that are in no part, because their data is hidden, encrypted or was not kept.
//   - Sampled (int): if not zero, the counts cover only this many dead letters, and are lower bounds.
type Split = deadletter.Split

// OrphanGroup counts the entries that are refused because of one ended ancestor. Fields:
//
//   - ParentID (tree.ID): that ancestor, which is usually their parent.
//   - RootID (tree.ID): the tree.
//   - Because ([RefusedBecause]): the reason, which says whether the ancestor can be reopened.
//   - Entries (int): the number of entries.
type OrphanGroup = deadletter.OrphanGroup

// Retry restores up to [MaxEntries] dead letters, together with the other restorable dead letters of their trees, and
// wakes their workers. Jobs keep their definition. Their attempts, errors and age are cleared, and their dedup keys
// are dropped, because newer jobs may hold them. Jobs restored into a held branch are held. A finalizer that regains
// pending children waits for them; if it was running, it loses its claim without consuming an attempt. Entries that
// cannot be restored are listed in the result's Refused field, each with its reason.
//
// Each tree is restored atomically. A tree is skipped if the database rejects it, or if another transaction holds a
// lock in it for two seconds or the session's lock_timeout ([*store.LockedError]). The others are still restored, and
// the error names the first skipped tree. After any error, the result reports what was restored, and the call is safe
// to repeat.
func (l *Letters) Retry(ctx context.Context, by By, o Options, ids ...tree.ID) (*Retried, error) {
	// The statement that does all this is restoreSQL, in internal/store/recovery/deadletter/restore.go.
	out, err := deadletter.Restore(ctx, l.db, ids, o, by)
	deadletter.Wake(ctx, l.db, out.Woken)
	return out, err
}

// Plan reports what [Letters.Retry] would do now. It writes nothing.
func (l *Letters) Plan(ctx context.Context, o Options, ids ...tree.ID) (*Plan, error) {
	return deadletter.Preview(ctx, l.db, ids, o)
}

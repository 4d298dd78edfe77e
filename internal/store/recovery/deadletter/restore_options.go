package deadletter

import (
	"cmp"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/where"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// MaxRestoreEntries is how many dead letters one call may name.
const MaxRestoreEntries = 10_000

// MaxRestores is the restore limit: how many times a job may be restored and die again before a restore requires
// [RestoreOptions.Again]. An edit, a snooze or a fan-out resets the count. The index dead_jobs_often also contains this number.
const MaxRestores = 5

// RestoreOptions control how dead letters are restored. The zero value restores their whole trees without delay.
type RestoreOptions struct {
	// Only narrows the restore to the entries and their dead ancestors and descendants. The tree's other dead letters
	// remain and continue to block their parents.
	Only bool `json:"only,omitempty"`
	// Detach restores an orphan, with its descendants, as the root of a new tree. Otherwise an orphan is refused.
	Detach bool `json:"detach,omitempty"`
	// Reopen brings an orphan's completed ancestors back from the history as waiting finalizers, so that they recompute
	// their results. It needs their history and their children's. If Detach is also set, orphans whose ancestors cannot
	// be reopened are detached.
	Reopen bool `json:"reopen,omitempty"`
	// Again also accepts entries that have died again after each of MaxRestores restores, and jobs that were stopped
	// along with them. Otherwise these are refused, unless they are restored with another entry of their tree.
	Again bool `json:"again,omitempty"`
	// SkipSuperseded cancels, instead of restoring, each dead letter whose dedup key a newer job has taken, along with
	// its dead descendants. The newer job is live, completed after the dead letter died, or is a later dead letter.
	SkipSuperseded bool `json:"skip_superseded,omitempty"`
	// SupersededBy names a field, such as args.sku. Each dead letter is cancelled in the same way if a newer job of its kind has the
	// same value, and is live, completed or dead. Empty means none.
	SupersededBy string `json:"superseded_by,omitempty"`
	// Release lifts the hold of each branch or tree into which jobs are restored. Otherwise these jobs are held too.
	Release bool `json:"release,omitempty"`
	// AllowUndone also accepts trees whose undo job (tree.UndoOnFailure) has ended, whether or not it completed.
	AllowUndone bool `json:"allow_undone,omitempty"`
	// Allow lists the findings that do not stop the retry. With tree.FindingUndecided, it also runs the matches of a filter whose
	// once-only work may have happened.
	Allow tree.Allow `json:"allow,omitempty"`
	// Delay postpones jobs that could run immediately. It ranges from zero (no delay) to tree.MaxDuration. A delayed
	// job keeps its position in its group, which is ordered by id, and blocks the group's later jobs.
	Delay time.Duration `json:"delay_ns,omitempty"`
	// Spread adds a further delay of up to this duration, distributed evenly in id order. At most tree.MaxDuration.
	Spread time.Duration `json:"spread_ns,omitempty"`
	// Priority is assigned to every restored job. If nil, jobs keep their priority.
	Priority *int `json:"priority,omitempty"`
	// Strict changes nothing if the plan has a finding, and fails if an entry is left out. Errors: tree.ErrStrict.
	Strict bool `json:"strict,omitempty"`

	bulk      int64       // the bulk operation that restores; zero: none
	monitored bool        // the bulk's canary or stop condition counts the restored jobs
	edit      *Edit       // applied to the single entry after its restore; nil: none
	filter    *DeadFilter // the request that the entries are part of; nil: they are the whole request
	plainOnly bool        // see Request.PlainOnly
	unnamed   bool        // a filter found the entries, although they are given by id
	piecemeal bool        // see Piecemeal
	previewed bool        // the first check of Strict is done
	compared  *comparison // set by Compare

	requestedAt time.Time // when a retry by id began, if it takes several transactions
	stepDone    string    // in a plan, the effect that an edit of all the entries will mark as done
}

// skips reports whether superseded dead letters are cancelled.
func (o *RestoreOptions) skips() bool { return o.SkipSuperseded || o.SupersededBy != "" }

// CheckOptions reports what is wrong with the options, or nil.
func CheckOptions(o RestoreOptions) error {
	if o.SupersededBy != "" {
		if _, err := where.ParseField(o.SupersededBy); err != nil {
			return err
		}
	}
	return cmp.Or(o.Allow.Check(), checkDelay("delay", o.Delay), checkDelay("spread", o.Spread), checkPriority(o.Priority))
}

func checkDelay(name string, d time.Duration) error {
	if d < 0 || d > tree.MaxDuration {
		return fmt.Errorf("coppice: the %s %v is outside 0 to %v", name, d, tree.MaxDuration)
	}
	return nil
}

// Restored is the result of a restore.
type Restored struct {
	Entries  int `json:"entries"`  // entries that caused a tree's restore: the first in each tree
	Trees    int `json:"trees"`    // trees in which jobs were restored
	Jobs     int `json:"jobs"`     // dead letters restored
	Waiting  int `json:"waiting"`  // of these, finalizers that wait for children
	Again    int `json:"again"`    // live finalizers that had been made ready and now wait again
	Stopped  int `json:"stopped"`  // of these, running ones: their claims are void and handlers cancelled
	Reopened int `json:"reopened"` // finalizers reopened from the history
	Detached int `json:"detached"` // orphans that became roots
	Keys     int `json:"keys"`     // dedup keys that were dropped
	Held     int `json:"held"`     // of Jobs, those that are held, because they were restored into a held branch
	Released int `json:"released"` // live jobs whose holds Release lifted
	Skipped  int `json:"skipped"`  // superseded dead letters that were cancelled; not included in Jobs
	// Cancelled counts the jobs that were cancelled, because a child or dependency that they require is missing or was skipped.
	Cancelled int `json:"cancelled"`
	// Left counts the dead letters that remain in these trees: orphans, descendants of terminating jobs, and those
	// excluded by Only.
	Left int `json:"left"`
	// AlreadyRerun counts the trees that were restored by id although a later run supersedes them, so their work may be done twice.
	AlreadyRerun int `json:"already_rerun,omitempty"`
	// GivenUp counts the trees that were restored by id although their periods were given up.
	GivenUp int `json:"given_up,omitempty"`
	// BesideFailureJob counts the trees that were restored while a failure job of theirs was in progress for the first time.
	BesideFailureJob int `json:"beside_failure_job,omitempty"`
	// Refused lists the entries that were not restored, with reasons, in request order.
	Refused []Refusal `json:"refused"`
	// Roots lists the restored trees, in ascending order.
	Roots []tree.ID `json:"-"`
	// Woken lists the queues in which a job became ready or got a due time that workers do not know yet, in ascending
	// order.
	Woken []string `json:"-"`
	// Workers lists the workers whose claims were voided. They are notified on a best-effort basis.
	Workers []tree.WorkerID `json:"-"`

	byFilter      bool          // the refused entries were not named
	cancelling    []tree.ID     // trees that need a cascade
	editApplied   bool          // the entry was restored with RestoreOptions.edit
	detachedTrees []int64       // trees of detached orphans that still have dead letters
	leftByTree    map[int64]int // dead letters left per tree; set with Only, which may restore a tree in parts
	liveParents   []int64       // see LiveParents
	outlook       gate.Outlook  // of the scheduled runs
}

// noteSelection follows the refusals of a restore or a plan.
func (r *Restored) noteSelection(o RestoreOptions) {
	r.byFilter = len(r.Refused) > 0 && !o.namesEntries()
}

// LiveParents returns the live and reopened jobs that regained children in a step of a bulk retry.
func LiveParents(r *Restored) []int64 { return r.liveParents }

// Add merges the result of a later restore into r.
func (r *Restored) Add(more *Restored) {
	r.liveParents = append(r.liveParents, more.liveParents...)
	r.outlook = r.outlook.Plus(more.outlook)
	r.Entries += more.Entries
	r.Trees += more.Trees
	r.Jobs += more.Jobs
	r.Waiting += more.Waiting
	r.Again += more.Again
	r.Stopped += more.Stopped
	r.Reopened += more.Reopened
	r.Detached += more.Detached
	r.Keys += more.Keys
	r.Held += more.Held
	r.Released += more.Released
	r.Skipped += more.Skipped
	r.Cancelled += more.Cancelled
	r.cancelling = append(r.cancelling, more.cancelling...)
	r.Left += more.Left
	r.AlreadyRerun += more.AlreadyRerun
	r.GivenUp += more.GivenUp
	r.BesideFailureJob += more.BesideFailureJob
	r.byFilter = r.byFilter || more.byFilter
	r.editApplied = r.editApplied || more.editApplied
	r.Refused = append(r.Refused, more.Refused...)
	r.Roots = pgdb.Union(r.Roots, more.Roots)
	r.Woken = pgdb.Union(r.Woken, more.Woken)
	r.Workers = pgdb.Union(r.Workers, more.Workers)
	r.detachedTrees = append(r.detachedTrees, more.detachedTrees...)
	for root, left := range more.leftByTree {
		if before, again := r.leftByTree[root]; again {
			r.Trees--
			r.Left -= before
		}
		if r.leftByTree == nil {
			r.leftByTree = map[int64]int{}
		}
		r.leftByTree[root] = left
	}
}

// checkRequest validates the actor and the number of named entries.
func checkRequest(ids []tree.ID, by storetype.By) error {
	return cmp.Or(by.Check(), checkEntryCount(len(ids)))
}

func checkEntryCount(n int) error {
	if n > MaxRestoreEntries {
		return fmt.Errorf("coppice: %d entries; at most %d at a time", n, MaxRestoreEntries)
	}
	return nil
}

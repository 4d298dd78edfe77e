package deadletter

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/tree"
)

// ErrAll is returned by operations on everything that matches a filter when the filter is empty. Set
// [DeadFilter.All] if every dead letter is meant.
var ErrAll = errors.New("coppice: the filter is empty and matches every dead letter; set All to confirm")

// ErrNoBulk is wrapped by the error returned for a bulk operation that does not exist.
var ErrNoBulk = errors.New("no such bulk operation")

// BulkID names a bulk operation; ids start at 1 and ascend.
type BulkID int64

// BulkKind is what a bulk operation does. The values are stable.
type BulkKind string

// The kinds of bulk operation on dead letters.
const (
	BulkRetry  BulkKind = "retry"  // as Restore
	BulkDelete BulkKind = "delete" // as DeleteDead
)

// BulkState is the state of a bulk operation. The values are stable.
type BulkState string

// The states.
const (
	BulkRunning   BulkState = "running"
	BulkCanary    BulkState = "canary"    // restoring the canary's trees or waiting for their outcome
	BulkPaused    BulkState = "paused"    // paused on request, until resumed
	BulkStopped   BulkState = "stopped"   // stopped by its canary or stop condition
	BulkCancelled BulkState = "cancelled" // cancelled on request
	BulkDone      BulkState = "done"
)

// Ended reports whether the state is final.
func (s BulkState) Ended() bool { return s == BulkStopped || s == BulkCancelled || s == BulkDone }

// Bounds of a bulk operation.
const (
	MaxBulkIDs      = MaxRestoreEntries // entries that an operation may name
	MaxBulkPace     = jobsql.MaxRate    // entries per second; the minimum is one per day
	MaxCanaryTrees  = 1_000
	MinCanaryWithin = time.Second
	MaxCanaryWithin = tree.MaxDuration

	DefaultCanaryWithin = 10 * time.Minute
	DefaultStopAfter    = 100
)

// BulkSpec describes a bulk operation on dead letters.
type BulkSpec struct {
	Kind BulkKind
	// Filter selects the dead letters. Alternatively IDs lists them, at most MaxBulkIDs. Exactly one of the
	// two must be set.
	Filter DeadFilter
	IDs    []tree.ID
	// Options apply to a retry.
	Options RestoreOptions
	// Pace is the average number of dead letters to restore or delete per second, from one per day to MaxBulkPace. Zero
	// means no limit. A tree is restored all at once, and the next one waits correspondingly longer.
	Pace float64
	// Canary, if not nil, makes a retry restore a few trees first and stop if they fail. It cannot be combined with
	// Delay or Spread.
	Canary *Canary
	// Stop ends a retry when too many restored jobs die again; nil: never.
	Stop *BulkStop
	// MaxMatched, if not nil, fails the start with [ErrTooManyMatches] if more entries match.
	MaxMatched *int64
	// Owner is stored with the operation, for a front end that decides who may control it.
	Owner string
}

// Canary lets a retry restore its oldest trees first. The others follow only if enough of these complete.
type Canary struct {
	Trees int // 1 to MaxCanaryTrees; with Only, dead letters, plus any that a finalizer would otherwise run without
	// Share is the fraction of the trees that must succeed, above 0 and at most 1; zero means all. A tree succeeds if
	// every restored job completes, along with its new children and the finalizers that it unblocks.
	Share float64
	// Within is the time allowed, from the restore of the last tree. It ranges from MinCanaryWithin to MaxCanaryWithin;
	// zero means DefaultCanaryWithin.
	Within time.Duration
}

// BulkStop stops a retry when, of the restored jobs that have ended, more than Share died again. New descendants of
// restored jobs are counted too.
type BulkStop struct {
	Share float64 // at least 0 and less than 1; 0 tolerates no deaths
	After int     // jobs that must end before Share applies; 0: DefaultStopAfter
}

// Check reports what is wrong with the operation, or nil. [StartBulk] makes the same check.
func (p BulkSpec) Check() error {
	_, err := p.checked()
	return err
}

// checked returns the operation with its defaults filled in.
func (p BulkSpec) checked() (BulkSpec, error) {
	if p.Kind != BulkRetry && p.Kind != BulkDelete {
		return p, fmt.Errorf("coppice: Kind is %q; a bulk operation is a BulkRetry or a BulkDelete", tree.Clip(string(p.Kind), tree.MaxKindBytes))
	}
	if err := checkSelection(p.IDs, p.Filter.IsZero(), ErrAll); err != nil {
		return p, err
	}
	if p.Kind == BulkDelete && (p.Options != RestoreOptions{} || p.Canary != nil || p.Stop != nil) {
		return p, errors.New("coppice: a bulk delete does not accept retry options, a canary or a stop condition")
	}
	if err := checkPace(p.Pace); err != nil {
		return p, err
	}
	if err := p.Options.check(); err != nil {
		return p, err
	}
	if p.Pace != 0 && p.Options.Spread != 0 {
		return p, errors.New("coppice: a pace and a spread exclude each other: a pace already spreads the retries over time")
	}
	if p.Canary != nil {
		if p.Options.Delay+p.Options.Spread > 0 {
			return p, errors.New("coppice: a canary cannot have a delay or a spread, because its time limit starts when it is restored; " +
				"set a pace (--rate) instead")
		}
		c := *p.Canary
		c.Share, c.Within = cmp.Or(c.Share, 1), cmp.Or(c.Within, DefaultCanaryWithin)
		p.Canary = &c
		if err := c.check(); err != nil {
			return p, err
		}
	}
	if p.Stop != nil {
		p.Stop = &BulkStop{Share: p.Stop.Share, After: cmp.Or(p.Stop.After, DefaultStopAfter)}
		if err := p.Stop.check(); err != nil {
			return p, err
		}
	}
	if len(p.IDs) == 0 {
		err := p.Filter.normalize() // may modify p
		return p, err
	}
	return p, nil
}

// checkSelection checks that an operation has either ids or a filter. It returns errAll if it has neither.
func checkSelection(ids []tree.ID, noFilter bool, errAll error) error {
	switch {
	case len(ids) > MaxBulkIDs:
		return fmt.Errorf("coppice: %d entries; at most %d can be named", len(ids), MaxBulkIDs)
	case len(ids) > 0 && !noFilter:
		return errors.New("coppice: a bulk operation has either a filter or a list of entries")
	case ids != nil && len(ids) == 0 && noFilter: // a list that came out empty does not mean everything
		return errors.New("coppice: no entries are named")
	case len(ids) == 0 && noFilter:
		return errAll
	}
	return nil
}

func checkPace(pace float64) error {
	const minPace = 1.0 / 86_400
	if pace != 0 && !(pace >= minPace && pace <= MaxBulkPace) { // written so that NaN fails
		return fmt.Errorf("coppice: a pace of %v is outside one a day to %d a second", pace, MaxBulkPace)
	}
	return nil
}

func (c Canary) check() error {
	switch {
	case c.Trees < 1 || c.Trees > MaxCanaryTrees:
		return fmt.Errorf("coppice: a canary of %d trees is outside 1 to %d", c.Trees, MaxCanaryTrees)
	case !(c.Share > 0 && c.Share <= 1):
		return fmt.Errorf("coppice: the canary's success share %v is outside 0 to 1 (80%% is 0.8)", c.Share)
	case c.Within < MinCanaryWithin || c.Within > MaxCanaryWithin:
		return fmt.Errorf("coppice: the canary's timeout %v is outside %v to %v", c.Within, MinCanaryWithin, MaxCanaryWithin)
	}
	return nil
}

func (s BulkStop) check() error {
	switch {
	case !(s.Share >= 0 && s.Share < 1):
		return fmt.Errorf("coppice: the stop condition's share %v must be at least 0 and less than 1 (20%% is 0.2)", s.Share)
	case s.After < 1 || s.After > MaxBulkPace:
		return fmt.Errorf("coppice: the stop condition's minimum of %d finished jobs is outside 1 to %d", s.After, MaxBulkPace)
	}
	return nil
}

// Bulk is the stored state of a bulk operation.
type Bulk struct {
	ID    BulkID
	Kind  BulkKind
	State BulkState
	By    jobsql.By // the actor that started it, and the reason
	Owner string    // as in BulkSpec
	Why   string    // why it stopped, or which lock it is waiting for

	Filter  *DeadFilter // nil: the entries were named
	Options RestoreOptions
	Pace    float64 // dead letters per second; 0: no limit
	Canary  *Canary
	Stop    *BulkStop

	StartedAt  time.Time // jobs that died at or after this time are excluded
	FinishedAt time.Time // zero: it has not ended
	SteppedAt  time.Time // time of the last step that found unlocked entries; zero: none yet
	Took       time.Duration

	Matched int64 // entries at the start
	Done    int64 // entries processed, excluding those restored with an earlier entry or no longer matching
	Entries int64 // entries whose own retry restored a tree, or that were deleted
	Trees   int64 // trees in which jobs were restored
	Jobs    int64 // dead letters restored or deleted
	Resumed int64 // finalizers unblocked by a delete
	Refused int64 // entries that could not be restored or deleted
	Failed  int64 // entries whose trees the database rejected
	Died    int64 // restored jobs and monitored new children that died; may lag by seconds; a read adds at most 100,000
	Sums    BulkSums
	// RefusedBy counts refusals by reason. Refusals and Failures list only the first few.
	RefusedBy map[RefusedBecause]int64
	Refusals  []Refusal
	Failures  []BulkFailure
	// CanaryTrees are the trees of the canary so far, in the order of their restore.
	CanaryTrees  []tree.ID
	CanaryPassed bool

	// Live is set for an operation on live jobs or trees. Its entries are those jobs or trees, Entries counts the ones that
	// it changed, and Jobs the jobs that it updated or, without their descendants, cancelled.
	Live *JobBulk
	// Outcomes is the latest count for a retry. It is nil before the first, and if release 0.1.0 started the retry.
	Outcomes *BulkOutcomes
}

// BulkSums are additional totals of a retry. Except for Along, the fields have the same meaning as in [Restored].
type BulkSums struct {
	Waiting  int64 `json:"waiting"`
	Again    int64 `json:"again"`
	Stopped  int64 `json:"stopped"`
	Reopened int64 `json:"reopened"` // not included in Jobs
	Detached int64 `json:"detached"`
	Keys     int64 `json:"keys"`
	Held     int64 `json:"held"`
	Released int64 `json:"released"`
	Skipped  int64 `json:"skipped"`
	Along    int64 `json:"along"` // entries restored or changed along with another entry of their tree

	Cancelled int64 `json:"cancelled"` // finalizers that a retry or a delete cancelled, for want of a child
}

func (b *BulkSums) add(r *Restored) {
	b.Waiting += int64(r.Waiting)
	b.Again += int64(r.Again)
	b.Stopped += int64(r.Stopped)
	b.Reopened += int64(r.Reopened)
	b.Detached += int64(r.Detached)
	b.Keys += int64(r.Keys)
	b.Held += int64(r.Held)
	b.Released += int64(r.Released)
	b.Skipped += int64(r.Skipped)
	b.Cancelled += int64(r.Cancelled)
}

// BulkFailure is an entry whose tree the database rejected.
type BulkFailure struct {
	ID    tree.ID `json:"id"`
	Error string  `json:"error"`
}

// Tried returns how many of the canary's trees, or with Only its dead letters, have been restored.
func (b *Bulk) Tried() int {
	if b.Options.Only {
		return int(b.Entries)
	}
	return len(b.CanaryTrees)
}

// Left estimates how many of the initially matching entries remain to be processed; it may be slightly low. It excludes
// entries restored along with another. With Only, however, such entries may count until the operation is done, as do
// entries that someone else retried or deleted.
func (b *Bulk) Left() int64 {
	if b.State == BulkDone {
		return 0
	}
	return max(0, b.Matched-b.Done-b.Sums.Along)
}

package bulk

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// ErrNoBulk is wrapped by the error returned for a bulk operation that does not exist.
var ErrNoBulk = errors.New("no such bulk operation")

// ID names a bulk operation; ids start at 1 and ascend.
type ID = dlqtype.BulkID

// Kind is what a bulk operation does. The values are stable.
type Kind = dlqtype.BulkKind

// The kinds of bulk operation on dead letters.
const (
	KindRetry  Kind = "retry"  // as deadletter.Restore
	KindDelete Kind = "delete" // as deadletter.DeleteDead
)

// State is the state of a bulk operation. The values are stable.
type State = dlqtype.BulkState

// The states.
const (
	StateRunning   State = "running"
	StateCanary    State = "canary"    // restoring the canary's trees or waiting for their outcome
	StatePaused    State = "paused"    // paused on request, until resumed
	StateStopped   State = "stopped"   // stopped by its canary or stop condition
	StateCancelled State = "cancelled" // cancelled on request
	StateDone      State = "done"
)

// Bounds of a bulk operation.
const (
	MaxIDs          = deadletter.MaxRestoreEntries // entries that an operation may name
	MaxPace         = jobsql.MaxRate               // entries per second; the minimum is one per day
	MaxCanaryTrees  = 1_000
	MinCanaryWithin = time.Second
	MaxCanaryWithin = tree.MaxDuration

	DefaultCanaryWithin = 10 * time.Minute
	DefaultStopAfter    = 100
)

// Spec describes a bulk operation on dead letters.
type Spec struct {
	Kind Kind
	// Filter selects the dead letters. Alternatively IDs lists them, at most MaxIDs. Exactly one of the
	// two must be set.
	Filter deadletter.DeadFilter
	IDs    []tree.ID
	// Options apply to a retry.
	Options deadletter.RestoreOptions
	// Pace is the average number of dead letters to restore or delete per second, from one per day to MaxPace. Zero
	// means no limit. A tree is restored all at once, and the next one waits correspondingly longer.
	Pace float64
	// Canary, if not nil, makes a retry restore a few trees first and stop if they fail. It cannot be combined with
	// Delay or Spread.
	Canary *Canary
	// Stop ends a retry when too many restored jobs die again; nil: never.
	Stop *Stop
	// MaxMatched, if not nil, fails the start with [deadletter.ErrTooManyMatches] if more entries match.
	MaxMatched *int64
	// Owner is stored with the operation, for a front end that decides who may control it.
	Owner string
}

// Canary lets a retry restore its oldest trees first. The others follow only if enough of these complete.
type Canary struct {
	Trees int // 1 to MaxCanaryTrees; with Only, dead letters, plus any that a finalizer would otherwise run without
	// Share is the fraction of the trees that must succeed, above 0 and at most 1; zero means all. A tree succeeds if
	// every restored job completes, along with the finalizers that it unblocks and all jobs that either adds.
	Share float64
	// Within is the time allowed, from the restore of the last tree. It ranges from MinCanaryWithin to MaxCanaryWithin;
	// zero means DefaultCanaryWithin.
	Within time.Duration
}

// Stop stops a retry when, of the restored jobs that have ended, more than Share died again. The jobs that they
// and the finalizers above them add are counted too.
type Stop struct {
	Share float64 // at least 0 and less than 1; 0 tolerates no deaths
	After int     // jobs that must end before Share applies; 0: DefaultStopAfter
}

// Check reports what is wrong with the operation, or nil. [Start] makes the same check.
func (p Spec) Check() error {
	_, err := p.checked()
	return err
}

// checked returns the operation with its defaults filled in.
func (p Spec) checked() (Spec, error) {
	if p.Kind != KindRetry && p.Kind != KindDelete {
		return p, fmt.Errorf("coppice: Kind is %q; a bulk operation is a BulkRetry or a BulkDelete", clip.String(string(p.Kind), tree.MaxKindBytes))
	}
	if err := checkSelection(p.IDs, p.Filter.IsZero(), deadletter.ErrAll); err != nil {
		return p, err
	}
	if p.Kind == KindDelete && (!reflect.ValueOf(p.Options).IsZero() || p.Canary != nil || p.Stop != nil) {
		return p, errors.New("coppice: a bulk delete does not accept retry options, a canary or a stop condition")
	}
	if err := checkPace(p.Pace); err != nil {
		return p, err
	}
	if err := deadletter.CheckOptions(p.Options); err != nil {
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
		p.Canary = new(p.Canary.withDefaults())
		if err := p.Canary.check(); err != nil {
			return p, err
		}
	}
	if p.Stop != nil {
		p.Stop = &Stop{Share: p.Stop.Share, After: cmp.Or(p.Stop.After, DefaultStopAfter)}
		if err := p.Stop.check(); err != nil {
			return p, err
		}
	}
	return p, p.Filter.Check()
}

// checkSelection checks that an operation has either ids or a filter. It returns errAll if it has neither.
func checkSelection(ids []tree.ID, noFilter bool, errAll error) error {
	switch {
	case len(ids) > MaxIDs:
		return fmt.Errorf("coppice: %d entries; at most %d can be named", len(ids), MaxIDs)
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
	if pace != 0 && !(pace >= minPace && pace <= MaxPace) { // written so that NaN fails
		return fmt.Errorf("coppice: a pace of %v is outside one a day to %d a second", pace, MaxPace)
	}
	return nil
}

func (c Canary) withDefaults() Canary {
	return Canary{Trees: c.Trees, Share: cmp.Or(c.Share, 1), Within: cmp.Or(c.Within, DefaultCanaryWithin)}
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

func (s Stop) check() error {
	switch {
	case !(s.Share >= 0 && s.Share < 1):
		return fmt.Errorf("coppice: the stop condition's share %v must be at least 0 and less than 1 (20%% is 0.2)", s.Share)
	case s.After < 1 || s.After > MaxPace:
		return fmt.Errorf("coppice: the stop condition's minimum of %d finished jobs is outside 1 to %d", s.After, MaxPace)
	}
	return nil
}

// Bulk is the stored state of a bulk operation.
type Bulk struct {
	ID    ID
	Kind  Kind
	State State
	By    storetype.By // the actor that started it, and the reason
	Owner string       // as in Spec
	Why   string       // why it stopped, which lock it is waiting for, or why its canary has no outcome

	Filter  *deadletter.DeadFilter // nil: the entries were named
	Options deadletter.RestoreOptions
	Pace    float64 // dead letters per second; 0: no limit
	Canary  *Canary
	Stop    *Stop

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
	Died    int64 // jobs of a retry that died; may lag by seconds; a read adds at most 100,000
	Sums    dlqtype.BulkSums
	// RefusedBy counts refusals by reason. Refusals and Failures list only the first few.
	RefusedBy map[deadletter.RefusedBecause]int64
	Refusals  []deadletter.Refusal
	Failures  []dlqtype.BulkFailure
	// CanaryTrees are the trees of the canary so far, in the order of their restore.
	CanaryTrees  []tree.ID
	CanaryPassed bool

	// Live is set for an operation on live jobs or trees. Its entries are those jobs or trees, Entries counts the ones that
	// it changed, and Jobs the jobs that it updated or, without their descendants, cancelled.
	Live *dlqtype.JobBulk
	// Outcomes is the latest count for a retry. It is nil before the first, and if release 0.1.0 started the retry.
	Outcomes *Outcomes
	// Rerun is set for a bulk rerun. Its entries are the old trees, and CanaryTrees are new ones.
	Rerun *dlqtype.RerunBulk

	waited bool // WaitOutcomes has returned it
}

func addSums(b *dlqtype.BulkSums, r *deadletter.Restored) {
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
	if b.State == StateDone {
		return 0
	}
	return max(0, b.Matched-b.Done-b.Sums.Along)
}

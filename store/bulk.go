package store

import (
	"errors"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/tree"
)

// ErrAll is returned by operations on everything that matches a filter when the filter is empty. Set
// [DeadFilter.All] if every dead letter is meant.
var ErrAll = errors.New("coppice: the filter is empty, which means every dead letter; set All if that is meant")

// ErrNoBulk is in the chain of the error for the id of a bulk operation that does not exist.
var ErrNoBulk = errors.New("no such bulk operation")

// BulkID names a bulk operation; ids start at 1 and ascend.
type BulkID int64

// BulkKind is what a bulk operation does with dead letters. The values are stable.
type BulkKind string

// The kinds.
const (
	BulkRetry  BulkKind = "retry"  // as Store.Restore
	BulkDelete BulkKind = "delete" // as Store.DeleteDead
)

// BulkState is the state of a bulk operation. The values are stable.
type BulkState string

// The states.
const (
	BulkRunning   BulkState = "running"
	BulkCanary    BulkState = "canary"    // it restores the trees of its canary, or waits for how they end
	BulkPaused    BulkState = "paused"    // by somebody, until it is resumed
	BulkStopped   BulkState = "stopped"   // by its own condition
	BulkCancelled BulkState = "cancelled" // by somebody
	BulkDone      BulkState = "done"
)

// Ended reports whether the state is final.
func (s BulkState) Ended() bool { return s == BulkStopped || s == BulkCancelled || s == BulkDone }

// Bounds of a bulk operation.
const (
	MaxBulkIDs      = MaxRestoreEntries // entries that one may name
	MaxBulkPace     = MaxLimitRate      // entries a second; the least pace is one a day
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
	// Pace is the average number of dead letters to restore or delete a second, from one a day up to
	// MaxBulkPace; 0: no limit. A tree is restored whole, and the next one waits accordingly longer.
	Pace float64
	// Canary makes a retry restore a few trees first, and stop if these fail; nil: none. It goes with no Delay and no Spread.
	Canary *Canary
	// Stop ends a retry when too many restored jobs die again; nil: never.
	Stop *BulkStop
}

// Canary lets a retry restore its oldest trees first. The others follow only if enough of these complete.
type Canary struct {
	Trees int // 1 to MaxCanaryTrees; with Only so many dead letters, and those that a finalizer would otherwise run without
	// Share of the trees in which every restored job must complete, with its new children and the finalizers that it lets run:
	// above 0 and at most 1. 0: all of them.
	Share float64
	// Within is the time they have for it, counted from the restore of the last of them, MinCanaryWithin to
	// MaxCanaryWithin. 0: DefaultCanaryWithin.
	Within time.Duration
}

// BulkStop ends a retry when more than Share of the restored jobs that have ended since died again. Jobs that are added below
// restored ones meanwhile count as those do.
type BulkStop struct {
	Share float64 // 0 to less than 1; 0: a single one is too many
	After int     // do not judge before so many jobs have ended; 0: DefaultStopAfter
}

// Check reports what is wrong with the operation, or nil. [Store.StartBulk] makes the same check.
func (p BulkSpec) Check() error {
	_, err := p.checked()
	return err
}

// checked returns the operation with its defaults filled in.
func (p BulkSpec) checked() (BulkSpec, error) {
	const leastPace = 1.0 / 86_400
	switch {
	case p.Kind != BulkRetry && p.Kind != BulkDelete:
		return p, fmt.Errorf("coppice: Kind is %q; a bulk operation is a BulkRetry or a BulkDelete", tree.Clip(string(p.Kind), tree.MaxKindBytes))
	case len(p.IDs) > MaxBulkIDs:
		return p, fmt.Errorf("coppice: %d entries; at most %d can be named", len(p.IDs), MaxBulkIDs)
	case len(p.IDs) > 0 && !p.Filter.IsZero():
		return p, errors.New("coppice: a bulk operation has either a filter or a list of entries")
	case p.IDs != nil && len(p.IDs) == 0 && p.Filter.IsZero(): // a list that came out empty does not mean everything
		return p, errors.New("coppice: no entries are named")
	case len(p.IDs) == 0 && p.Filter.IsZero():
		return p, ErrAll
	case p.Kind == BulkDelete && (p.Options != RestoreOptions{} || p.Canary != nil || p.Stop != nil):
		return p, errors.New("coppice: a bulk delete has no options of a retry, no canary and no condition to stop")
	case p.Pace != 0 && !(p.Pace >= leastPace && p.Pace <= MaxBulkPace): // written so that NaN fails
		return p, fmt.Errorf("coppice: a pace of %v is outside one a day to %d a second", p.Pace, MaxBulkPace)
	}
	if err := p.Options.check(); err != nil {
		return p, err
	}
	if p.Pace != 0 && p.Options.Spread != 0 {
		return p, errors.New("coppice: a pace and a spread exclude each other: what comes back at a pace is spread already")
	}
	if p.Canary != nil {
		if p.Options.Delay+p.Options.Spread > 0 {
			return p, errors.New("coppice: a canary goes with no delay and no spread, for its time begins when it comes back; set a pace (--rate) instead")
		}
		c := p.Canary.withDefaults()
		p.Canary = &c
		if err := c.check(); err != nil {
			return p, err
		}
	}
	if p.Stop != nil {
		c := p.Stop.withDefaults()
		p.Stop = &c
		if err := c.check(); err != nil {
			return p, err
		}
	}
	if len(p.IDs) == 0 {
		if err := p.Filter.check(); err != nil { // which may change the filter
			return p, err
		}
	}
	return p, nil
}

func (c Canary) withDefaults() Canary {
	if c.Share == 0 {
		c.Share = 1
	}
	if c.Within == 0 {
		c.Within = DefaultCanaryWithin
	}
	return c
}

func (c Canary) check() error {
	switch {
	case c.Trees < 1 || c.Trees > MaxCanaryTrees:
		return fmt.Errorf("coppice: a canary of %d trees is outside 1 to %d", c.Trees, MaxCanaryTrees)
	case !(c.Share > 0 && c.Share <= 1):
		return fmt.Errorf("coppice: the share %v of a canary is outside 0 to 1; 80%% are 0.8", c.Share)
	case c.Within < MinCanaryWithin || c.Within > MaxCanaryWithin:
		return fmt.Errorf("coppice: the time %v of a canary is outside %v to %v", c.Within, MinCanaryWithin, MaxCanaryWithin)
	}
	return nil
}

func (s BulkStop) withDefaults() BulkStop {
	if s.After == 0 {
		s.After = DefaultStopAfter
	}
	return s
}

func (s BulkStop) check() error {
	switch {
	case !(s.Share >= 0 && s.Share < 1):
		return fmt.Errorf("coppice: the share %v that may die again is outside 0 to less than 1; 20%% are 0.2", s.Share)
	case s.After < 1 || s.After > MaxBulkPace:
		return fmt.Errorf("coppice: to stop after %d that have ended is outside 1 to %d", s.After, MaxBulkPace)
	}
	return nil
}

// Bulk is a bulk operation as its row says.
type Bulk struct {
	ID    BulkID
	Kind  BulkKind
	State BulkState
	By    By     // who started it, and why
	Why   string // of one that stopped, or that waits for somebody's open transaction: why

	Filter  *DeadFilter // nil: the entries were named
	Options RestoreOptions
	Pace    float64 // dead letters a second; 0: as fast as it goes
	Canary  *Canary
	Stop    *BulkStop

	StartedAt  time.Time // what died at this moment or later is not taken
	FinishedAt time.Time // zero: it has not ended
	SteppedAt  time.Time // of the last step that found something that others had not locked; zero: none did
	Took       time.Duration

	Matched int64 // entries at the start
	Done    int64 // entries whose turn has come; what came back with an earlier one, or matches no more, has none
	Entries int64 // entries whose own retry restored a tree, or that were deleted
	Trees   int64 // in which something came back
	Jobs    int64 // dead letters that came back, or are gone
	Resumed int64 // finalizers that a delete let go on
	Refused int64 // entries that could not come back, or be deleted
	Failed  int64 // entries whose trees the database refused
	Died    int64 // of what came back, and its new children that were judged, those that died: the count is some seconds old, and ends at 100,000 new ones a look
	Sums    BulkSums
	// RefusedBy says how many were refused for what; Refusals and Failures are the first of them.
	RefusedBy map[RefusedBecause]int64
	Refusals  []Refusal
	Failures  []BulkFailure
	// CanaryTrees are the trees of the canary so far, in the order of their restore.
	CanaryTrees  []tree.ID
	CanaryPassed bool
}

// BulkSums are further totals of a retry. But for Along the fields mean what they mean in [Restored].
type BulkSums struct {
	Waiting  int64 `json:"waiting"`
	Again    int64 `json:"again"`
	Stopped  int64 `json:"stopped"`
	Reopened int64 `json:"reopened"` // they are not among Jobs
	Detached int64 `json:"detached"`
	Keys     int64 `json:"keys"`
	Along    int64 `json:"along"` // entries that came back with another of their tree before their turn
}

func (b *BulkSums) add(r *Restored) {
	b.Waiting += int64(r.Waiting)
	b.Again += int64(r.Again)
	b.Stopped += int64(r.Stopped)
	b.Reopened += int64(r.Reopened)
	b.Detached += int64(r.Detached)
	b.Keys += int64(r.Keys)
}

// BulkFailure is an entry whose tree the database refused.
type BulkFailure struct {
	ID    tree.ID `json:"id"`
	Error string  `json:"error"`
}

// Tried is how much of the canary came back: trees, or with Only dead letters.
func (b *Bulk) Tried() int {
	if b.Options.Only {
		return int(b.Entries)
	}
	return len(b.CanaryTrees)
}

// Left is how many of the entries that matched at the start are still to have their turn, or somewhat less. Those that came back with another one
// are none of them; but with Only, and where others retried or deleted some, they count until the operation is done.
func (b *Bulk) Left() int64 {
	if b.State == BulkDone {
		return 0
	}
	return max(0, b.Matched-b.Done-b.Sums.Along)
}

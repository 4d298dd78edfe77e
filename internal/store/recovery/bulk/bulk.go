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
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/validate"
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

// Spec describes a bulk operation on dead letters. dlq.BulkSpec documents the fields.
type Spec struct {
	Kind       Kind
	Filter     deadletter.DeadFilter
	IDs        []tree.ID
	Options    deadletter.RestoreOptions
	Pace       float64
	Canary     *Canary
	Stop       *Stop
	MaxMatched *int64
	Owner      string
}

// Canary lets a retry restore its oldest trees first. dlq.Canary documents the fields.
type Canary struct {
	Trees  int
	Share  float64
	Within time.Duration
}

// Stop stops a retry when, of the restored jobs that have ended, more than Share died again. dlq.BulkStop documents the fields.
type Stop struct {
	Share float64
	After int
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
		return validate.About("rate", fmt.Errorf("coppice: a pace of %v is outside one a day to %d a second", pace, MaxPace))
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
		return validate.About("canary.within", fmt.Errorf("coppice: the canary's timeout %v is outside %v to %v", c.Within, MinCanaryWithin, human.Duration(MaxCanaryWithin)))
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

// Bulk is the stored state of a bulk operation. dlq.Bulk documents the fields.
type Bulk struct {
	ID    ID
	Kind  Kind
	State State
	By    storetype.By
	Owner string
	Why   string

	Filter  *deadletter.DeadFilter
	Options deadletter.RestoreOptions
	Pace    float64
	Canary  *Canary
	Stop    *Stop

	StartedAt  time.Time
	FinishedAt time.Time
	SteppedAt  time.Time
	Took       time.Duration

	Matched      int64
	Done         int64
	Entries      int64
	Trees        int64
	Jobs         int64
	Resumed      int64
	Refused      int64
	Failed       int64
	Died         int64
	Sums         dlqtype.BulkSums
	RefusedBy    map[deadletter.RefusedBecause]int64
	Refusals     []deadletter.Refusal
	Failures     []dlqtype.BulkFailure
	CanaryTrees  []tree.ID
	CanaryPassed bool

	Live     *dlqtype.JobBulk
	Outcomes *Outcomes
	Rerun    *dlqtype.RerunBulk

	tried  int  // see Tried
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

// Tried returns how much of the canary has been restored. A whole tree counts once. With Only, and in a tree that returns in parts, each
// dead letter counts.
func (b *Bulk) Tried() int { return b.tried }

// CanaryUnit names what [Bulk.Tried] counts.
func (b *Bulk) CanaryUnit() string {
	if b.Options.Only || b.tried > len(b.CanaryTrees) {
		return "dead letter"
	}
	return "tree"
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

package dlq

import (
	"errors"
	"time"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/util/twin"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Bulk holds the parameters and progress of a bulk operation.
type Bulk struct {
	ID    dlqtype.BulkID    // identifies the operation
	Kind  dlqtype.BulkKind  // as in [BulkSpec]
	State dlqtype.BulkState // its current state
	By    storetype.By      // the actor that started it, and the reason
	Owner string            // as in [BulkSpec]
	// Why says why it stopped, which lock it is waiting for, why its canary has no outcome, or how many entries vanished.
	Why string

	Filter  *Filter   // nil if the entries were given by id
	Options Options   // as in [BulkSpec]
	Pace    float64   // likewise
	Canary  *Canary   // likewise
	Stop    *BulkStop // likewise

	StartedAt  time.Time     // jobs that died at or after this time are excluded
	FinishedAt time.Time     // zero until it ends
	SteppedAt  time.Time     // the last step that found unlocked entries, or zero
	Took       time.Duration // how long it has been running, or ran

	Matched      int64                    // the entries at the start
	Done         int64                    // entries processed, excluding those restored with an earlier entry or no longer matching
	Entries      int64                    // entries whose own retry restored a tree, or that were deleted
	Trees        int64                    // trees in which jobs were restored
	Jobs         int64                    // dead letters restored or deleted
	Resumed      int64                    // finalizers unblocked by a delete
	Refused      int64                    // entries that could not be restored or deleted
	Failed       int64                    // entries whose trees the database rejected
	Died         int64                    // the jobs of a retry that died; see [BulkOutcomes]. It may lag by seconds.
	Sums         dlqtype.BulkSums         // further totals of a retry
	RefusedBy    map[RefusedBecause]int64 // the refusals by reason
	Refusals     []Refusal                // the first few refused entries
	Failures     []dlqtype.BulkFailure    // the first few failed entries
	CanaryTrees  []tree.ID                // the canary's trees so far, in the order of their restore
	CanaryPassed bool                     // whether the canary succeeded

	Live     *dlqtype.JobBulk   // set for an operation on live jobs or trees; see store.Store.StartJobBulk
	Outcomes *BulkOutcomes      // the latest count for a retry. It is nil before the first, and if 0.1.0 started the retry.
	Rerun    *dlqtype.RerunBulk // set for a bulk rerun; see store.Store.StartRerunBulk

	rest bulk.Bulk // its unexported fields
}

// Left estimates how many of the entries at the start remain to be processed. It may be slightly low. With the option Only, entries
// that were restored along with another may count until the operation is done, as do those that someone else retried or deleted.
func (b *Bulk) Left() int64 { return b.internal().Left() }

// Err returns an error if the operation has left part of its selection undone: it stopped or was cancelled, or entries were refused or
// rejected by the database. A retry excuses the same refusals as [Retried.Err], but also fails if entries were purged or deleted before
// their turn, or if the Outcomes exceed the limit of Stop, although nothing was left to hold back. If refusals are the cause, the error
// wraps a [*RefusedError] with the first few. The result of [Letters.Wait] also has an error unless all the restored jobs completed.
// b may be nil.
func (b *Bulk) Err() error {
	err := b.internal().Err()
	if shortfall, ok := errors.AsType[*bulk.ShortfallError](err); ok {
		shortfall.Refused = publicError(shortfall.Refused)
	}
	return err
}

func newBulk(b *bulk.Bulk, err error) (*Bulk, error) {
	out := twin.Of[*Bulk](b)
	if out != nil {
		out.rest = twin.Rest(*b)
	}
	return out, err
}

func (b *Bulk) internal() *bulk.Bulk {
	if b == nil {
		return nil
	}
	out := b.rest
	twin.Copy(&out, *b)
	return &out
}

// BulkOutcomes counts what became of the jobs of a bulk retry. Reapers recount it until it is final. The jobs of a retry are:
//
//   - those that it restored or reopened;
//   - the steps that waited for them (tree.After); and
//   - all jobs that are added after the restore, in any round and at any depth, to one of these or to a finalizer above them.
//
// Each counts once, however many attempts and rounds it takes, and whether or not its queue keeps history. A finalizer that stayed
// live above the restored jobs is in Live once workers can advance it, and in Died if it dies, but never in Completed or Cancelled.
// Other jobs that were live at the restore do not count, nor do their children. If a later bulk retry restores jobs below the same
// finalizer, the rounds after that are its own.
//
// For example, a finalizer adds pages of 100 jobs, and 40 jobs of the third page die. A retry restores them, and seven more pages
// follow. If all goes well, Completed is 740.
type BulkOutcomes struct {
	Completed int64 `json:"completed"` // jobs that completed
	Died      int64 `json:"died"`      // includes those that their parent tolerates, and those retried or deleted since
	Cancelled int64 `json:"cancelled"` // jobs that were cancelled
	Live      int64 `json:"live"`      // jobs that have not ended
	// Held counts live jobs on hold, and those that wait in a tree of steps with a held job.
	Held    int64 `json:"held"`
	Stalled int64 `json:"stalled"` // live finalizers and steps, not on hold, that wait in a stalled tree
	// Awaiting counts other live jobs that cannot end before a signal, such as an approval, or before a need on which nothing works.
	Awaiting int64  `json:"awaiting"`
	Signals  string `json:"signals"` // names the first few of these signals and their steps, for people
	// Final reports whether the operation and all these jobs have ended, and the finalizers above them have ended or are in stalled trees. Otherwise the counts
	// are provisional.
	Final     bool      `json:"final"`
	CountedAt time.Time `json:"counted_at"` // when they were counted
}

// States of a bulk operation. The last three are final.
const (
	BulkRunning   dlqtype.BulkState = bulk.StateRunning
	BulkCanary    dlqtype.BulkState = bulk.StateCanary    // restoring the canary's trees or waiting for their outcome
	BulkPaused    dlqtype.BulkState = bulk.StatePaused    // by [Letters.Pause]
	BulkStopped   dlqtype.BulkState = bulk.StateStopped   // by its [Canary] or [BulkStop]
	BulkCancelled dlqtype.BulkState = bulk.StateCancelled // by [Letters.Cancel]
	BulkDone      dlqtype.BulkState = bulk.StateDone
)

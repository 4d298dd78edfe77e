package dlq

import (
	"time"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/twin"
	"github.com/coppicehq/coppice/tree"
)

// BulkSpec defines a bulk operation.
type BulkSpec struct {
	Kind    dlqtype.BulkKind // [BulkRetry] or [BulkDelete]
	Filter  Filter           // selects the dead letters. Exactly one of Filter and IDs must be set.
	IDs     []tree.ID        // lists at most 10,000 dead letters
	Options Options          // apply to a retry
	// Pace is the rate limit, in dead letters per second, from one per day to 1,000,000. Zero means no limit. A tree with more than 20 dead
	// letters, and more than one second allows, returns in parts. Any other returns at once, and the next waits correspondingly longer.
	Pace       float64
	Canary     *Canary   // if not nil, a retry restores a few trees first. It excludes the options Delay and Spread.
	Stop       *BulkStop // if not nil, a retry stops when too many restored jobs die again
	MaxMatched *int64    // if not nil and more entries match, nothing is changed and the error wraps [ErrTooManyMatches]
	Owner      string    // stored with the operation, for a front end that decides who may control it
}

// Check validates the spec without using the database.
func (s BulkSpec) Check() error { return twin.Of[bulk.Spec](s).Check() }

// ErrTooManyMatches is wrapped by the error returned when more dead letters match than MaxMatched allows.
var ErrTooManyMatches = deadletter.ErrTooManyMatches

// Kinds of bulk operation.
const (
	BulkRetry  dlqtype.BulkKind = bulk.KindRetry  // as [Letters.Retry]
	BulkDelete dlqtype.BulkKind = bulk.KindDelete // as [Letters.Delete]
)

// Canary makes a bulk retry restore its oldest trees first and continue only if enough of them succeed. If no other trees are
// left, the operation waits for their outcome only while a worker can run their jobs.
//
// A tree with more than 20 dead letters, and more than the canary's size, returns in parts. A canary of 5 thus restores 5 of the 349 dead
// children of one tree, and the others follow if it passes. [Letters.PlanCanary] gives the exact size.
type Canary struct {
	// Trees is how many, from 1 to [MaxCanaryTrees]. In a tree that returns in parts, and with the option Only, each dead letter
	// counts as one.
	Trees int
	// Share is the fraction that must succeed, above 0 and at most 1. Zero means all. A tree succeeds if every restored job completes, along
	// with the finalizers that it unblocks and all jobs that either adds. Of a finalizer's later pages, it awaits only the next.
	Share float64
	// Within is the time allowed after the last of them is restored, from one second to ten years. Zero means ten minutes.
	Within time.Duration
}

// BulkStop stops a bulk retry when too many of its jobs die, including those of later rounds (see [BulkOutcomes]). Steps and finalizers
// that only waited for restored jobs count only if they die. It can only hold back what is not restored yet, so set a Pace too.
type BulkStop struct {
	Share float64 // the fraction of the ended jobs that may have died, at least 0 and less than 1
	After int     // how many jobs must end before Share applies. Zero means 100.
}

// MaxCanaryTrees is the size of the largest [Canary]: 1,000 trees.
const MaxCanaryTrees = bulk.MaxCanaryTrees

package tree

import (
	"github.com/coppicehq/coppice/internal/reserved"
)

// DeadPolicy decides what a finalizer does when one of its children goes to the dead-letter queue.
type DeadPolicy string

// The dead-child policies.
const (
	// Wait makes the finalizer wait until every dead child is retried or deleted. Meanwhile its tree is
	// shown as stalled. It is the default.
	Wait DeadPolicy = "wait"
	// Proceed counts a dead child as settled: the finalizer runs with the other results, and can list the
	// dead children.
	Proceed DeadPolicy = "proceed"
	// Fail makes the finalizer fail with the child. The rest of its subtree is stopped and goes to the dead-letter
	// queue with it, as [ReasonFailFast], and one retry restores all of it. Running children are asked to stop, but
	// keep their results if they still complete.
	Fail DeadPolicy = "fail"
)

func (p DeadPolicy) valid() bool {
	return p == Wait || p == Proceed || p == Fail || p == reserved.FailLast
}

// DuplicatePolicy decides what happens to a node whose dedup key is held by another job.
type DuplicatePolicy string

// The policies for held dedup keys.
const (
	// Ignore inserts nothing, and the insert returns the id of the live job. A tree with such a node is
	// rejected as a whole. It is the default.
	Ignore DuplicatePolicy = "ignore"
	// Replace overwrites the live job with the node. The job keeps its id, and thus its position in a [Group], and its
	// attempts and age are reset. It is left unchanged if it is running, is being stopped, or has or had children. For
	// single jobs only.
	Replace DuplicatePolicy = "replace"
	// Skip leaves the node and everything below it out of its tree, so its parent has one child fewer. If the
	// root is skipped, so is the whole tree. A child that its parent requires ([OnMissing]) is treated as under [Ignore].
	Skip DuplicatePolicy = "skip"
)

func (p DuplicatePolicy) valid() bool { return p == Ignore || p == Replace || p == Skip }

// LostPolicy decides what happens to a running job whose worker died.
type LostPolicy string

// The policies for lost jobs.
const (
	// LostRetry returns the job to its queue if it has attempts left. It is the default.
	LostRetry LostPolicy = "retry"
	// LostDeadLetter sends the job to the dead-letter queue as lost: for work that must not be repeated
	// unless an operator decides to.
	LostDeadLetter LostPolicy = "dead_letter"
)

func (p LostPolicy) valid() bool { return p == LostRetry || p == LostDeadLetter }

package storetype

import (
	"errors"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/tree"
)

// NotLiveError is returned by operations on a job, or a tree, that is not live.
type NotLiveError struct {
	ID    tree.ID
	State tree.State // the job's state; "": there is no record of the job
	Tree  bool       // tree ID has no live jobs
}

func (e *NotLiveError) Error() string {
	switch {
	case e.Tree:
		return fmt.Sprintf("coppice: no job of tree %d is live", e.ID)
	case e.State == tree.Dead:
		return fmt.Sprintf("coppice: job %d is in the dead-letter queue, not live", e.ID)
	case e.State != "":
		return fmt.Sprintf("coppice: job %d has already finished: it is %s", e.ID, e.State)
	}
	return fmt.Sprintf("coppice: there is no job %d, or its history was not kept", e.ID)
}

// HasChildrenError is returned for [ScopeJob] if the job has live children.
type HasChildrenError struct {
	ID       tree.ID
	Children int // live ones
}

func (e *HasChildrenError) Error() string {
	return fmt.Sprintf("coppice: job %d has %d live children; use the branch scope, or end the children first", e.ID, e.Children)
}

// NotRunningError is returned when a job to be rescued is live but not running.
type NotRunningError struct {
	ID    tree.ID
	State tree.State
}

func (e *NotRunningError) Error() string {
	return fmt.Sprintf("coppice: job %d is not running: it is %s", e.ID, e.State)
}

// NotOpenError is returned when children cannot be added to a job, or it cannot be sealed.
type NotOpenError struct {
	ID      tree.ID
	State   tree.State // "": there is no record of the job
	Sealed  bool       // it is live, and sealed: no more children will come
	Closing string     // it is live but terminating, with this outcome: "cancelled" or a [tree.Reason]
}

func (e *NotOpenError) Error() string {
	switch {
	case e.State == "":
		return fmt.Sprintf("coppice: there is no job %d to add children to, or its history was not kept", e.ID)
	case e.State == tree.Dead:
		return fmt.Sprintf("coppice: job %d takes no more children: it is in the dead-letter queue; retry it first", e.ID)
	case !e.State.Live():
		return fmt.Sprintf("coppice: job %d takes no more children: it is %s", e.ID, e.State)
	case e.Closing != "":
		return fmt.Sprintf("coppice: job %d takes no more children: it is being closed (%s)", e.ID, e.Closing)
	case e.State == tree.Running:
		return fmt.Sprintf("coppice: job %d takes no children from outside: it is running; "+
			"its handler gives it some by returning engine.FanOut or engine.FanOutOpen", e.ID)
	case e.Sealed:
		return fmt.Sprintf("coppice: job %d takes no more children: it is sealed; "+
			"only jobs that are open do (tree.Open, engine.FanOutOpen)", e.ID)
	case e.State == tree.Waiting:
		return fmt.Sprintf("coppice: job %d cannot get children or be sealed: it waits for a signal or for its dependencies", e.ID)
	}
	return fmt.Sprintf("coppice: job %d takes no children: it is %s", e.ID, e.State)
}

// DuplicateError is returned when a tree cannot be inserted because another job holds the dedup key of one of
// its nodes. Nothing was inserted.
type DuplicateError struct {
	Path string  // the node, as tree.Plan.Path gives it
	Key  string  // its dedup key
	ID   tree.ID // the job that holds the key
	// Waits is set if the holder is the job that fans out or one of its ancestors. It cannot end before the rejected
	// children do, so retrying is pointless.
	Waits bool
	// Behind is set if the holder follows the job that fans out in their group, and so cannot start until that job
	// ends. Retrying is pointless.
	Behind bool
	// Completed is set if the holder has completed, and keeps the key for a period (tree.DedupFor).
	Completed bool
	// Stalled is set if the holder waits in a stalled tree, and so keeps the key until an operator acts.
	Stalled bool
}

func (e *DuplicateError) Error() string {
	held := fmt.Sprintf("dedup key %q of %s is held by", e.Key, e.Path)
	const children = "coppice: the children were not inserted: %s job %d, which %s; use another key, or tree.Skip"
	switch {
	case e.Waits:
		return fmt.Sprintf(children, held, e.ID, "waits for them")
	case e.Behind:
		return fmt.Sprintf(children, held, e.ID, "is behind their parent in its group")
	case e.Completed:
		return fmt.Sprintf("coppice: the tree was not inserted: %s completed job %d until its period ends; use another key, or tree.Skip", held, e.ID)
	case e.Stalled:
		return fmt.Sprintf("coppice: the tree was not inserted: %s job %d, whose tree is stalled; retry its dead letters, or cancel it", held, e.ID)
	}
	return fmt.Sprintf("coppice: the tree was not inserted: %s live job %d; wait for that job, or give the node another key", held, e.ID)
}

// DeadChildError is returned when a new child has the key of one that is in the dead-letter queue. That one
// can neither be waited for nor replaced until it is retried or deleted.
type DeadChildError struct {
	Key string
	ID  tree.ID // the dead letter
	// Places lists the plan indexes of all such children, in ascending order. Key and ID refer to the first.
	Places []int
}

func (e *DeadChildError) Error() string {
	more := ""
	if n := len(e.Places) - 1; n > 0 {
		more = fmt.Sprintf(", and %d more keys are those of others", n)
	}
	return fmt.Sprintf("coppice: child key %q is that of dead letter %d%s; retry or delete what is dead, or use other keys",
		e.Key, e.ID, more)
}

// ErrLocked means that work was skipped because of another transaction's locks.
var ErrLocked = errors.New("an open transaction keeps them locked; coppice doctor names it")

// LockedError reports that an operation skipped work because another transaction keeps a job locked. It satisfies
// store.IsLockedOut. The operation may be repeated after that transaction ends.
type LockedError struct {
	ID tree.ID // the locked live or dead job: the requested one, or another in its tree
	By Locker
}

func (e *LockedError) Error() string { return fmt.Sprintf("job %d is locked by %s", e.ID, e.By) }

// Unwrap returns [ErrLocked].
func (e *LockedError) Unwrap() error { return ErrLocked }

// Locker is the open transaction that keeps a job locked. The zero value means that there are several candidates or
// that this role cannot see the transaction.
type Locker struct {
	PID   int // the backend process, for terminating it
	Role  string
	Since time.Time // when the transaction began
}

// String describes who owns the transaction and how to terminate it.
func (l Locker) String() string {
	if l.PID == 0 {
		return "another open transaction; coppice doctor lists open transactions"
	}
	return fmt.Sprintf("the transaction that %s has had open since %s; SELECT pg_terminate_backend(%d) ends it",
		l.Role, l.Since.UTC().Format(time.DateTime+" MST"), l.PID)
}

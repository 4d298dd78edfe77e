// Package bridge gives the packages below engine what they need of a worker or client, without adding to the API of package engine.
package bridge

import (
	"context"
	"time"

	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/tree"
)

// Worker drives a worker that is never started, one attempt at a time. Only Interrupt, CallInstead and ApplyDirectives may
// be called during Run.
type Worker interface {
	// Kinds returns the kinds that have a Work handler and those that have a Finalize handler, sorted.
	Kinds() (work, finalize []string)
	// IsPaged reports whether a kind is that of a paged job.
	IsPaged(kind string) bool
	// FormerNames returns every kind with its aliases, if any.
	FormerNames() map[string][]string
	// IsHandlerContext reports whether ctx derives from that of one of the worker's handlers. It may be called on any worker, at any time.
	IsHandlerContext(ctx context.Context) bool
	// SetStore replaces the store that attempts use.
	SetStore(Store)
	// SetInsert replaces the write of the client's inserts outside transactions.
	SetInsert(func(*tree.Plan) []enqueue.Inserted)
	// Serve sets the worker's id and queues. It performs no I/O.
	Serve(id tree.WorkerID, queues []string)
	// ReadSettings reads the settings of the queues.
	ReadSettings(ctx context.Context) error

	// Run runs an attempt. It writes a fan-out, but leaves other outcomes to the caller.
	Run(*claim.Claim) Ran
	// Settled passes on the result of writing outcomes, as the settler does.
	Settled([]settle.Outcome, *settle.Result)
	// Interrupt ends the context of the running handler.
	Interrupt(cause error)
	// CallInstead calls f as if it were the handler of the attempt whose context is ctx.
	CallInstead(ctx context.Context, f func() error) error
	// ApplyDirectives interrupts the running handler if its job was asked to stop, or was taken from the worker.
	ApplyDirectives(ctx context.Context)
	// FlushHooks waits for the client's queued hooks.
	FlushHooks(ctx context.Context) error
	// FlushLogs saves the logs of the attempts that have ended.
	FlushLogs(ctx context.Context) error
	// SkipTime makes the worker's circuits d older.
	SkipTime(d time.Duration)
	// Close releases the worker's resources.
	Close()
}

// Ran is how an attempt ended.
type Ran struct {
	Outcomes []settle.Outcome // still to be written: none or one
	Result   []byte           // as it is stored
	Err      error
	Stack    string // of a panic
	Log      string
}

// Handle is embedded in engine.Worker. Its only method is unexported, so it adds nothing to that type's API.
type Handle struct{ worker Worker }

// NewHandle returns a handle for [Of].
func NewHandle(w Worker) Handle { return Handle{w} }

func (h Handle) unwrap() Worker { return h.worker }

// Of returns the driver of an *engine.Worker.
func Of(w interface{ unwrap() Worker }) Worker { return w.unwrap() }

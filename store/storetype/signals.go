package storetype

import (
	"time"

	"github.com/coppicehq/coppice/tree"
)

// Delivery is a signal for a step that waits ([tree.WaitFor]).
type Delivery struct {
	Name    string // of the signal; optional if it is sent to the step itself
	Payload any    // the step's result, of at most [tree.MaxSignalPayloadBytes] as JSON; nil: none
	Reject  bool   // make the step a dead letter instead; a rejection has no payload
	Actor   string // the sender, for the audit log; required
	Note    string // for the audit log, and the error of a rejected step; optional
	Strict  bool   // send nothing if there is a finding, and fail with [tree.ErrStrict]
}

// SignalReceipt is the result of sending a signal.
type SignalReceipt struct {
	Status SignalStatus
	Name   string
	JobID  tree.ID // the step, or the job that keeps the signal until the step is inserted
	RootID tree.ID
	Actor  string    // the sender; of a repeated signal, the first one
	SentAt time.Time // likewise, by the database's clock
	Woken  []string  // queues in which jobs became ready

	Corrected bool // a delivered signal replaced a payload that the step's parent had failed on

	// In the run of a schedule, Findings says if the steps that follow would, for example, run on outdated work. Releases has up to
	// 1,000 steps of other runs that wait for the signal's step, directly or not.
	Findings []tree.Finding
	Releases []tree.StepRef
}

// SignalStatus says what became of a signal.
type SignalStatus string

// The statuses of a [SignalReceipt].
const (
	SignalDelivered SignalStatus = "delivered" // it completed or rejected the step
	SignalKept      SignalStatus = "kept"      // the step does not exist yet, and gets the signal when it is inserted
	SignalRepeated  SignalStatus = "repeated"  // it was sent before; nothing changed, even if the payload differs
)

// WaitingSignal is a step that waits for a signal.
type WaitingSignal struct {
	ID        tree.ID
	RootID    tree.ID
	ParentID  tree.ID // 0: a root
	Name      string
	Prompt    string
	Queue     string
	RootKind  string     // the kind of the tree's root, if that is live
	Since     time.Time  // its insert or retry
	TimeoutAt *time.Time // nil: it has no timeout, or is held
	Held      bool
}

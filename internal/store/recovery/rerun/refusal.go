package rerun

import (
	"errors"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// ErrRefused means that a tree cannot be repeated correctly.
var ErrRefused = errors.New("refused")

// refusedError is ErrRefused with the reason under which a bulk rerun counts it.
type refusedError struct {
	because deadletter.RefusedBecause
	text    string
	stop    error // nil: it is no finding
}

func (e *refusedError) Error() string { return fmt.Sprintf("%v: %s", ErrRefused, e.text) }

func (e *refusedError) Unwrap() error { return errors.Join(ErrRefused, e.stop) }

// Refuse returns an error for which [AsRefusal] gives the reason.
func Refuse(because deadletter.RefusedBecause, format string, args ...any) error {
	return &refusedError{because: because, text: fmt.Sprintf(format, args...)}
}

// refuseStopped returns the refusal of a tree with a finding that stops it, or nil. Its reason is the code.
func refuseStopped(findings []tree.Finding) error {
	stop := gate.Stop(findings)
	if stop == nil {
		return nil
	}
	return &refusedError{deadletter.RefusedBecause(gate.Stopping(findings)[0].Code), stop.Error(), stop}
}

func refuse(format string, args ...any) error {
	return Refuse(deadletter.RefusedNotRepeatable, format, args...)
}

// AsRefusal reports whether err refuses the rerun of a tree, and why. The reason is RefusedBusy if a concurrent operation was in
// the way, so that another try may succeed.
func AsRefusal(root tree.ID, err error) (deadletter.Refusal, bool) {
	refused, ok := errors.AsType[*refusedError](err)
	if !ok {
		return deadletter.Refusal{}, false
	}
	text := refused.text
	if refused.stop != nil { // the finding may name other schedules, which some readers of a bulk operation must not see
		text = fmt.Sprintf("the finding %s stops it, unless that is allowed", refused.because)
	}
	return deadletter.Refusal{ID: root, Because: refused.because, Detail: fmt.Sprintf("tree %d: %s", root, text)}, true
}

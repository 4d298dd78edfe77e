package tree

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Allow lists the findings that do not stop an action. Each must be named, because to allow one is to say something that Coppice cannot
// know, such as that an outdated input does no harm. docs/reference/findings.md says when each code stops. An action ignores the codes that
// it never finds. Two codes say more:
//
//   - [FindingUndecided]: the once-only work of the selected dead letters has not happened, so it may run.
//   - [FindingPlaintext]: a command may store payloads without keys, although the queue's recent jobs are encrypted.
type Allow []FindingCode

// Has reports whether a lists the code.
func (a Allow) Has(code FindingCode) bool { return slices.Contains(a, code) }

// Check returns an error, which lists the known codes, if a has any other.
func (a Allow) Check() error {
	known := Allow{
		FindingAbandonedChildren, FindingAbsentInput, FindingChangedDefinition, FindingDecided, FindingDoneElsewhere, FindingKeysCompleted,
		FindingLaterRounds, FindingLaterRun, FindingOutdatedInput, FindingPaused, FindingPending, FindingPlaintext, FindingUndecided,
	}
	for _, code := range a {
		if !known.Has(code) {
			return fmt.Errorf("coppice: cannot allow %q; the codes that can be allowed are %s", code, known)
		}
	}
	return nil
}

// String returns the codes, separated by commas.
func (a Allow) String() string {
	codes := make([]string, len(a))
	for i, code := range a {
		codes[i] = string(code)
	}
	return strings.Join(codes, ", ")
}

// ErrStopped matches every [StopError], with errors.Is.
var ErrStopped = errors.New("coppice: stopped")

// StopError is the failure of an action that has changed nothing, because findings stop all of its work. An action that goes on with
// other trees or periods reports the stopped ones in its result instead.
type StopError struct {
	Findings []Finding // those that stop it
}

func (e *StopError) Error() string {
	if len(e.Findings) == 0 {
		return ErrStopped.Error()
	}
	text := "stopped: " + e.Findings[0].Text
	if more := len(e.Findings) - 1; more > 0 {
		text += fmt.Sprintf(" (and %d more)", more)
	}
	return text + "; to go ahead anyway, allow " + e.Codes().String()
}

// Is makes every StopError match ErrStopped.
func (e *StopError) Is(target error) bool { return target == ErrStopped }

// Codes returns what the action would have to allow.
func (e *StopError) Codes() (codes Allow) {
	for _, f := range e.Findings {
		if !codes.Has(f.Code) {
			codes = append(codes, f.Code)
		}
	}
	return codes
}

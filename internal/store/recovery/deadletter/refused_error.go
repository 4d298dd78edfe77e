package deadletter

import (
	"fmt"
	"strings"
)

// RefusedError reports the entries that a retry or delete left unchanged. dlq.RefusedError documents the fields.
type RefusedError struct {
	Refused []Refusal
}

// quotedRefusals is how many refusals the text of a [RefusedError] explains.
const quotedRefusals = 3

func (e *RefusedError) Error() string {
	if len(e.Refused) == 1 {
		return "coppice: " + e.Refused[0].String()
	}
	var text strings.Builder
	fmt.Fprintf(&text, "coppice: %d entries were refused:", len(e.Refused))
	for _, r := range e.Refused[:min(len(e.Refused), quotedRefusals)] {
		text.WriteString("\n" + r.String())
	}
	if more := len(e.Refused) - quotedRefusals; more > 0 {
		fmt.Fprintf(&text, "\nand %d more", more)
	}
	return text.String()
}

// Err returns an error if the retry has left selected work undone, as [Tally.Shortfalls] judges it. If that is because of refusals, it is
// a [*RefusedError] with those. r may be nil.
func (r *Restored) Err() error {
	if r == nil {
		return nil
	}
	t := r.tally()
	if failing := t.Failing(); len(failing) > 0 {
		return &RefusedError{failing}
	}
	if reasons := t.Shortfalls(); len(reasons) > 0 {
		return fmt.Errorf("coppice: the retry is incomplete: %s", strings.Join(reasons, "; "))
	}
	return nil
}

package enginetest

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/tree"
)

// Attempt is one run of a handler, and what became of it.
type Attempt struct {
	JobID  tree.ID
	Kind   string
	Args   json.RawMessage // see [Decode]
	Number int             // from 1
	Round  int             // 0: Work; n: the nth round of Finalize

	Status  engine.Status
	Result  json.RawMessage // nil: none; see [Result]
	Err     error           // what the handler and its middleware returned, for errors.Is; nil after a fan-out
	Message string          // the error as it is stored, or why the job was cancelled or skipped
	Failure tree.Outcome    // how the attempt failed; "": it did not
	Reason  tree.Reason     // why the job is dead
	Delay   time.Duration   // until the next attempt, after a failure or a snooze
	Stack   string          // of a panic
	Log     string          // what it wrote to JobInfo.Logger and LogWriter, whether or not its queue keeps that

	Children   Jobs            // of a fan-out, as the handler gave them; they have no id or state
	Inserted   Jobs            // other jobs that it inserted, likewise; a transaction may have rolled them back
	Progress   []float64       // each value that it recorded, to about seven digits
	Checkpoint json.RawMessage // what the next attempt would get; nil: none
	Cursor     json.RawMessage // of the next page, after a page of a paged job; nil: that was the last
	Steps      []Step          // the once-only effects that it began, in order
}

// Step is a once-only effect (engine.Effect) of an attempt.
type Step struct {
	Name     string
	Done     bool            // its result is recorded
	Replayed bool            // an earlier attempt did the step, so its function was not called
	Result   json.RawMessage // nil: none
}

// String describes the attempt in one line.
func (a *Attempt) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "job %d (%s), ", a.JobID, a.Kind)
	if a.Round > 0 {
		fmt.Fprintf(&b, "round %d, ", a.Round)
	}
	fmt.Fprintf(&b, "attempt %d: %s", a.Number, a.Status)
	switch {
	case a.Reason != "":
		fmt.Fprintf(&b, " (%s)", a.Reason)
	case a.Status == engine.StatusRetrying:
		fmt.Fprintf(&b, " in %v", a.Delay.Round(time.Millisecond))
	case a.Status == engine.StatusSnoozed:
		fmt.Fprintf(&b, " for %v", a.Delay.Round(time.Millisecond))
	case a.Status == engine.StatusFannedOut:
		fmt.Fprintf(&b, " (children: %d)", len(a.Children))
	}
	if a.Message != "" {
		fmt.Fprintf(&b, ": %s", shorten(a.Message))
	}
	return b.String()
}

// Require stops the test unless the attempt has the status. It returns a.
func (a *Attempt) Require(t testing.TB, status engine.Status) *Attempt {
	t.Helper()
	if a.Status != status {
		t.Fatalf("%s", strings.TrimSpace(fmt.Sprintf("enginetest: want status %s, got %v\n%s", status, a, a.Stack)))
	}
	return a
}

// Ended is an *[Attempt] or a *[Job].
type Ended interface {
	fmt.Stringer
	result() (raw json.RawMessage, completed bool)
}

func (a *Attempt) result() (json.RawMessage, bool) {
	return a.Result, a.Status == engine.StatusCompleted
}

// Result returns the result of an attempt or a job, or the zero value if it has none. It stops the test, with the reason,
// unless the attempt or job completed.
func Result[T any](t testing.TB, of Ended) T {
	t.Helper()
	raw, completed := of.result()
	if !completed {
		t.Fatalf("enginetest: want a result, got %v", of)
	}
	if raw == nil {
		raw = json.RawMessage("null")
	}
	return Decode[T](t, raw)
}

// Decode decodes args, a checkpoint, a cursor or a step's result. It stops the test if there is none, or it is not a T.
func Decode[T any](t testing.TB, raw json.RawMessage) (value T) {
	t.Helper()
	if len(raw) == 0 {
		t.Fatalf("enginetest: there is no value to decode as %T", value)
	}
	if err := (payload.Cipher{}).Unmarshal(raw, &value); err != nil {
		t.Fatalf("enginetest: decode %s as %T: %v", shorten(string(raw)), value, err)
	}
	return value
}

// maxText is how many bytes of a value or an error a message shows.
const maxText = 200

// shorten cuts text to one line of a message.
func shorten(text string) string {
	if text = strings.ReplaceAll(text, "\n", `\n`); len(text) > maxText {
		return clip.String(text, maxText) + "..."
	}
	return text
}

// check stops the test if an operation failed.
func check(t testing.TB, err error, operation string) {
	t.Helper()
	if err != nil {
		t.Fatalf("enginetest: %s: %v", operation, err)
	}
}

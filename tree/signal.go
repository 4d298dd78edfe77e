package tree

import (
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/validate"
)

// SignalKind is the kind of the jobs that [WaitFor] describes. It needs no handler.
const SignalKind = "coppice.signal"

// Limits of signals.
const (
	MaxSignalNameBytes    = 128      // of a signal's name
	MaxSignalPayloadBytes = 64 << 10 // of its payload as JSON: 64 KiB
	MaxPromptBytes        = 2 << 10  // of a prompt: 2 KiB
)

// WaitFor describes a step that waits for the named signal, such as an approval or a callback. No worker runs it. The
// signal completes it, and the signal's payload is its result. It cannot have children or a due time.
//
// If the signal is a rejection, or none arrives within timeout of the step's insert, the step becomes a dead letter
// ([ReasonRejected], [ReasonSignalTimeout]) and its parent's [OnDead] applies. A retry waits again. A timeout of zero
// or [MaxDuration] means none. If the step is cancelled or its dead letter removed, the parent is cancelled: see [OnMissing].
// To go on without the signal after the timeout, use [SkipOnTimeout].
func WaitFor(name string, timeout time.Duration, options ...Option) *Node {
	if timeout == 0 {
		timeout = MaxDuration
	}
	return New(signalArgs{}, append(slices.Clip(options), Open(timeout), Meta(reserved.Signal, name))...)
}

type signalArgs struct{}

// Kind implements Args.
func (signalArgs) Kind() string { return SignalKind }

// Prompt sets the text that a [WaitFor] step shows to whoever decides, of at most [MaxPromptBytes].
func Prompt(text string) Option { return Meta(reserved.Prompt, text) }

// SkipOnTimeout makes a [WaitFor] step complete as skipped if no signal arrives in time, instead of becoming a dead letter. Its
// parent and its dependents then run without its result, and a later signal is refused. The step must have a timeout. A rejection
// still makes it a dead letter.
func SkipOnTimeout() Option { return func(s *Spec) { s.SkipOnTimeout = true } }

// Expect declares signals whose [WaitFor] steps the job or a descendant will add later. Such a signal may be sent
// before its step exists: the job keeps it until then. Several calls accumulate.
func Expect(names ...string) Option {
	names = slices.Clone(names)
	return func(s *Spec) { s.expect = append(slices.Clip(s.expect), names...) }
}

// checkSignals validates the signal settings, and stores the expected names in the metadata.
func (s *Spec) checkSignals() error {
	if len(s.expect) > 0 {
		var earlier []string // of a spec that is checked again
		_ = json.Unmarshal([]byte(s.Meta[reserved.Expect]), &earlier)
		s.expect = append(earlier, s.expect...)
		for _, name := range s.expect {
			if err := validate.Name(name, MaxSignalNameBytes); err != nil {
				return fieldErrorf("expect", "%v", err)
			}
		}
		names, _ := json.Marshal(slices.Compact(slices.Sorted(slices.Values(s.expect)))) // strings always encode
		meta := make(map[string]string, len(s.Meta)+1)
		maps.Copy(meta, s.Meta)
		meta[reserved.Expect] = string(names)
		s.Meta, s.expect = meta, nil
	}
	prompt, hasPrompt := s.Meta[reserved.Prompt]
	if s.Kind != SignalKind {
		if s.SkipOnTimeout {
			return fieldErrorf("skip on timeout", "applies only to a step that waits for a signal")
		}
		if hasPrompt {
			return fieldErrorf("prompt", "applies only to a step that waits for a signal")
		}
		return nil
	}
	name, named := s.Meta[reserved.Signal]
	switch err := validate.Name(name, MaxSignalNameBytes); {
	case !named || s.SealBy == 0:
		return fieldErrorf("kind", "%q is reserved for steps that wait for a signal; use tree.WaitFor", SignalKind)
	case err != nil:
		return fieldErrorf("signal", "%v", err)
	case s.SealBy < 0 || s.SealBy > MaxDuration:
		return fieldErrorf("signal timeout", "%v is outside 0 to %v", s.SealBy, MaxDuration)
	case s.SkipOnTimeout && s.SealBy == MaxDuration:
		return fieldErrorf("skip on timeout", "needs a timeout: without one the step is never skipped")
	case len(prompt) > MaxPromptBytes:
		return fieldErrorf("prompt", "%d bytes are more than %d", len(prompt), MaxPromptBytes)
	case s.Children > 0:
		return fieldErrorf("children", "a step that waits for a signal has none; give them to its parent")
	case s.Delay != 0 || !s.DueAt.IsZero():
		return fieldErrorf("delay", "a step that waits for a signal has no due time; it waits from its insert")
	}
	return nil
}

package tree

import (
	"cmp"
	"maps"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/reserved"
)

// MissingPolicy decides what a finalizer does when a child leaves without completing: the child is cancelled, or its dead
// letter is deleted, purged or skipped as superseded.
type MissingPolicy string

// The policies for missing children.
const (
	// MissingProceed counts a missing child as settled, so the finalizer runs without it. It is the default.
	MissingProceed MissingPolicy = "proceed"
	// MissingCancel cancels the finalizer and its other descendants, with a reason that names the child. A finalizer that is
	// a dead letter by then is cancelled when it is retried. [Skip] does not apply to its children.
	MissingCancel MissingPolicy = "cancel"
)

// OnMissing decides what the finalizer does about a missing child. Default: [MissingProceed]. Under either policy, a missing
// [WaitFor] step cancels a finalizer that would not tolerate it as a dead child, and otherwise uses up its tolerance. A
// finalizer cancelled for a step counts as one itself if it is an only child. The policy also applies to the job's
// dependencies ([After]), for which the default is [MissingCancel].
func OnMissing(p MissingPolicy) Option { return Meta(reserved.OnMissing, string(p)) }

// OnMissing returns the job's policy for missing children, which is stored in its metadata.
func (s *Spec) OnMissing() MissingPolicy {
	return cmp.Or(MissingPolicy(s.Meta[reserved.OnMissing]), MissingProceed)
}

// checkOnMissing validates the policy, and removes the default from the metadata.
func (s *Spec) checkOnMissing() error {
	if _, set := s.Meta[reserved.OnMissing]; !set || s.OnMissing() == MissingCancel {
		return nil
	}
	if p := s.OnMissing(); p != MissingProceed {
		return fieldErrorf("on missing", "%q is no policy for missing children; there are %q and %q",
			clip.String(string(p), 40), MissingProceed, MissingCancel)
	}
	if len(s.after) > 0 && s.Meta[reserved.OnMissing] != "" { // for dependencies it is not the default
		return nil
	}
	s.Meta = maps.Clone(s.Meta)
	delete(s.Meta, reserved.OnMissing)
	if len(s.Meta) == 0 {
		s.Meta = nil
	}
	return nil
}

package signals

import (
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/tree"
)

// checkName validates the name of a signal, which follows the rules for a kind.
func checkName(name string) error {
	_ = [1]struct{}{}[tree.MaxSignalNameBytes-tree.MaxKindBytes] // compiles only while the limits are equal
	return validate.Kind(name)
}

// awaitedBy returns the name of the signal that a job waits for, or "" if it is not such a step.
func awaitedBy(s *tree.Spec) string {
	if s.Kind != tree.SignalKind {
		return ""
	}
	return s.Meta[reserved.Signal]
}

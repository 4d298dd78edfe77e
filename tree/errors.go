package tree

import (
	"errors"
	"fmt"
)

// ErrInvalid matches every [InvalidError], with errors.Is.
var ErrInvalid = errors.New("coppice: invalid job")

// InvalidError identifies the node and field that made an insert invalid. Nothing was written.
type InvalidError struct {
	Path    string // as returned by Plan.Path
	Kind    string // the node's kind; "" if the kind or the node itself is invalid
	Field   string // args, queue, priority, ...
	Problem string // what is wrong, and what is allowed
}

func (e *InvalidError) Error() string {
	kind := ""
	if e.Kind != "" {
		kind = fmt.Sprintf(" (kind %q)", e.Kind)
	}
	return fmt.Sprintf("coppice: invalid job at %s%s: %s: %s", e.Path, kind, e.Field, e.Problem)
}

// Is makes every InvalidError match ErrInvalid.
func (e *InvalidError) Is(target error) bool { return target == ErrInvalid }

package tree

import (
	"fmt"

	"github.com/coppicehq/coppice/internal/validate"
)

// KindOf calls args.Kind and validates the result. It turns nil args or a panic into a descriptive error.
func KindOf(args Args) (kind string, err error) {
	if args == nil {
		return "", fmt.Errorf("args are nil")
	}
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%T.Kind panicked: %s; Kind must work on the zero value", args, CleanText(fmt.Sprint(p), 200))
		}
	}()
	kind = args.Kind()
	return kind, validate.Kind(kind)
}

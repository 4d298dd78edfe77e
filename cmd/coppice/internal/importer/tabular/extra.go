package tabular

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/tree"
)

// extra is the fields that are added to every row.
type extra struct {
	names  []string
	object []byte
}

func newExtra(object json.RawMessage) (e extra, err error) {
	if object == nil {
		return e, nil
	}
	if e.object, err = json.Marshal(object); err != nil || e.object[0] != '{' {
		return e, errors.New("--args must be a JSON object, whose fields are added to every row")
	}
	if err := validate.JSON(e.object, tree.MaxArgsBytes); err != nil {
		return e, fmt.Errorf("--args: the values %w", err)
	}
	e.names = fieldNames(e.object)
	return e, nil
}

// check returns an error if a row has one of the fields.
func (e *extra) check(names []string) error {
	for _, name := range e.names {
		if slices.Contains(names, name) {
			return fmt.Errorf("--args: the row also has a field %s; rename one of them", quote(name))
		}
	}
	return nil
}

// addTo appends the fields to an object without white space.
func (e *extra) addTo(object []byte) []byte {
	switch {
	case e.names == nil:
		return object
	case len(object) == len("{}"):
		return slices.Clone(e.object)
	}
	object[len(object)-1] = ','
	return append(object, e.object[1:]...)
}

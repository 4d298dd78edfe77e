package tabular

import (
	"errors"
	"fmt"
	"io"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/util/bounded"
)

// readArray reads the objects of a JSON array, one at a time.
func (t *Table) readArray(text io.Reader, emit func(Row) (bool, error)) error {
	values := input.NewValues(text, maxRecordBytes)
	for {
		object, err := values.Next()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case errors.As(err, new(*bounded.Error)):
			return errTooLong(values.Line())
		case errors.Is(err, input.ErrEncoding):
			return (&scanner{line: values.Line()}).explain(err)
		case err != nil:
			return fmt.Errorf("line %d: %w", values.Line(), err)
		}
		row, err := t.objectRow(values.Line(), object)
		if err != nil {
			return err
		}
		if more, err := emit(row); !more {
			return err
		}
	}
}

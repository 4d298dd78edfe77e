package tabular

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"strings"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/validate"
)

// checkJSON reads all of a JSON Lines file or a JSON array.
func (t *Table) checkJSON(ctx context.Context) (*Table, error) {
	if o := t.options; o.Delimiter != 0 || o.HeaderLine != 0 || o.Quoting != nil || o.PadRows {
		return nil, errors.New("the input is JSON, which has no delimiter, quotes or header; if it is not, use --format")
	}
	checked, _, err := t.count(ctx)
	if checked.Count > 0 {
		checked.Columns = fieldNames(checked.First[0].Args)
	}
	return checked, err
}

// readJSONL reads an object from each line that is not blank.
func (t *Table) readJSONL(s *scanner, emit func(Row) (bool, error)) error {
	for {
		line, _, err := s.nextLine()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if line = bytes.TrimPrefix(line, []byte("\ufeff")); len(bytes.TrimSpace(line)) == 0 { // files that were joined have several marks
			continue
		}
		row, err := t.objectRow(s.line, line)
		if err != nil {
			return err
		}
		if more, err := emit(row); !more {
			return err
		}
	}
}

func (t *Table) objectRow(line int, text []byte) (Row, error) {
	args, err := json.Marshal(json.RawMessage(text)) // as args are stored, with their digits
	if err != nil {
		if _, cause := input.JSON(string(text)); cause != nil {
			err = cause
		}
		return Row{}, errorAt(line, "%s; each line must be one object, as jq -c writes it (for other formats, use --format)",
			strings.Replace(err.Error(), "at line 1, ", "at ", 1))
	}
	if args[0] != '{' {
		return Row{}, errorAt(line, "expected a JSON object, got %s", quote(string(args)))
	}
	if err := validate.JSON(args, len(args)); err != nil { // the caller checks the size
		return Row{}, errorAt(line, "the row's values %v", err)
	}
	if t.extra.names != nil {
		if err := t.extra.check(fieldNames(args)); err != nil {
			return Row{}, errorAt(line, "%v", err)
		}
	}
	row := Row{Line: line, Args: args}
	if t.options.Key == "" {
		return row, nil
	}
	key, err := row.field("--key", t.options.Key)
	row.Key = key
	return row, err
}

// fieldNames returns the keys of a valid object, in order.
func fieldNames(object []byte) (names []string) {
	decoder := json.NewDecoder(bytes.NewReader(object))
	_, err := decoder.Token()
	for err == nil && decoder.More() {
		var name json.Token
		if name, err = decoder.Token(); err == nil {
			names, err = append(names, name.(string)), decoder.Decode(new(json.RawMessage))
		}
	}
	return names
}

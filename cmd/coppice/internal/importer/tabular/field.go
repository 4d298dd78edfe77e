package tabular

import (
	"encoding/json"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/validate"
)

// field returns the string or number in the field that a flag names.
func (r Row) field(flag, name string) (text string, err error) {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(r.Args, &fields); err != nil {
		return "", errorAt(r.Line, "%v", err)
	}
	switch value := fields[name]; {
	case value == nil:
		return "", errorAt(r.Line, "%v", noColumn(flag, name, fieldNames(r.Args)))
	case value[0] == '"':
		err := json.Unmarshal(value, &text)
		return text, err
	case value[0] == '-' || value[0] >= '0' && value[0] <= '9':
		return string(value), nil
	default:
		return "", errorAt(r.Line, "%s: %s must be a string or a number, got %s", flag, quote(name), clip.String(string(value), 60))
	}
}

// readShare sets the row's share from a column, if one is named.
func (r *Row) readShare(column string) (err error) {
	if column == "" {
		return nil
	}
	if r.Share, err = r.field("--share-column", column); err != nil {
		return err
	}
	if err := validate.Key(r.Share); err != nil {
		return errorAt(r.Line, "the share in column %s %v", quote(column), err)
	}
	return nil
}

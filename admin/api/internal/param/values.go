package param

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/operator/ops"
)

// Values returns the fields of a filter's struct that were given, under the names of their flags.
func Values(filter any) ops.Values {
	values, v := ops.Values{}, reflect.ValueOf(filter)
	for _, f := range reflect.VisibleFields(v.Type()) {
		name, _, _ := strings.Cut(strings.ReplaceAll(f.Tag.Get("json"), "_", "-"), ",")
		switch field := v.FieldByIndex(f.Index); {
		case f.Anonymous, field.IsZero():
		case field.Kind() == reflect.Slice:
			values[name] = field.Convert(reflect.TypeFor[[]string]()).Interface().([]string)
		default:
			values[name] = []string{fmt.Sprint(field.Interface())}
		}
	}
	return values
}

// Strings is a repeatable query parameter (tag it "explode"). In a body it is a string or a list of strings. An empty
// list is invalid, so that it cannot be mistaken for no condition.
type Strings []string

// UnmarshalJSON accepts one value or a list. A number becomes its text.
func (s *Strings) UnmarshalJSON(data []byte) error {
	list := []json.RawMessage{data}
	if bytes.HasPrefix(data, []byte("[")) || string(data) == "null" {
		list = nil
		if err := json.Unmarshal(data, &list); err != nil {
			return err
		}
	}
	*s = nil
	for _, raw := range list {
		text := string(raw)
		if raw[0] == '"' {
			if err := json.Unmarshal(raw, &text); err != nil {
				return err
			}
		}
		*s = append(*s, text)
	}
	return nil
}

// Schema implements [huma.SchemaProvider].
func (Strings) Schema(huma.Registry) *huma.Schema {
	return oneOrMore(&huma.Schema{Type: huma.TypeString})
}

// Numbers is [Strings] for IDs and counts, which a body may give as numbers or as strings.
type Numbers []string

// UnmarshalJSON accepts one value or a list.
func (n *Numbers) UnmarshalJSON(data []byte) error { return (*Strings)(n).UnmarshalJSON(data) }

// Schema implements [huma.SchemaProvider].
func (Numbers) Schema(huma.Registry) *huma.Schema {
	return oneOrMore(&huma.Schema{OneOf: []*huma.Schema{{Type: huma.TypeInteger}, {Type: huma.TypeString}}})
}

func oneOrMore(item *huma.Schema) *huma.Schema {
	return &huma.Schema{OneOf: []*huma.Schema{item, {Type: huma.TypeArray, Items: item, MinItems: new(1)}}}
}

// JSON is the text of any JSON value, which a body holds unquoted.
type JSON string

// UnmarshalJSON keeps the value byte for byte.
func (j *JSON) UnmarshalJSON(data []byte) error {
	*j = JSON(data)
	return nil
}

// Schema implements [huma.SchemaProvider].
func (JSON) Schema(huma.Registry) *huma.Schema { return &huma.Schema{} }

// Optional is a query parameter or field whose absence differs from its zero value.
type Optional[T any] struct {
	value T
	set   bool
}

// Get returns the value, or nil if it was not given.
func (o Optional[T]) Get() *T {
	if !o.set {
		return nil
	}
	return &o.value
}

// Value returns the value, or zero if it was not given.
func (o Optional[T]) Value() T { return o.value }

func (o Optional[T]) String() string { return fmt.Sprint(o.value) }

// UnmarshalJSON treats null as absent.
func (o *Optional[T]) UnmarshalJSON(data []byte) error {
	o.set = string(data) != "null"
	return json.Unmarshal(data, &o.value)
}

// Schema implements [huma.SchemaProvider].
func (Optional[T]) Schema(r huma.Registry) *huma.Schema {
	return huma.SchemaFromType(r, reflect.TypeFor[T]())
}

// Receiver implements [huma.ParamWrapper].
func (o *Optional[T]) Receiver() reflect.Value { return reflect.ValueOf(&o.value).Elem() }

// OnParamSet implements [huma.ParamReactor].
func (o *Optional[T]) OnParamSet(set bool, _ any) { o.set = set }

// Quantity is a number, or a string with a unit, such as "30m" or "30/min". It is empty if it was not given.
type Quantity string

// UnmarshalJSON keeps the text of a string or a number.
func (q *Quantity) UnmarshalJSON(data []byte) error {
	var list Strings
	err := list.UnmarshalJSON(data)
	if len(list) == 1 {
		*q = Quantity(list[0])
	}
	return err
}

// Schema implements [huma.SchemaProvider].
func (Quantity) Schema(huma.Registry) *huma.Schema {
	return &huma.Schema{OneOf: []*huma.Schema{{Type: huma.TypeNumber}, {Type: huma.TypeString, MinLength: new(1)}}}
}

// Duration parses a length of time. A number counts seconds, and absence is zero.
func (q Quantity) Duration() (time.Duration, error) {
	if q == "" {
		return 0, nil
	}
	return input.DurationOrSeconds(string(q))
}

package where

import (
	"bytes"
	"encoding/json"
	"regexp"
	"strings"
	"sync"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/jsonedit"
)

var plainValue = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[\pL\pN_.:/@+-]+$`) })

func quote(text string) string { return unambiguous(string(jsonedit.Quote(text))) }

// Format returns a condition, with the value in quotes unless it is a simple word, number or time. The value "null" is that text;
// [Field.Is] writes the condition for a missing value.
func Format(field string, op Op, value string) string {
	if !plainValue().MatchString(value) || (literal{text: value}).isNull() {
		value = quote(value)
	}
	return field + string(op) + value
}

// FormatList returns the condition that a field has one of the values ([Equal]), or none of them ([NotEqual]).
func FormatList(field string, op Op, values []string) string {
	return field + string(op) + "[" + strings.Join(pgdb.Column(values, quote), ",") + "]"
}

// String returns the condition as [Parse] accepts it.
func (c Condition) String() string { return c.field.String() + string(c.op) + c.value }

// String returns the field as [ParseField] accepts it.
func (f Field) String() string {
	parts := []string{f.name}
	for _, key := range f.path {
		if key == "" || plainKey().FindString(key) != key {
			key = quote(key)
		}
		parts = append(parts, key)
	}
	return strings.Join(parts, ".")
}

// Is returns the condition that the field has a value that [Field.Value] has returned; nil is a missing value. It returns "" if no
// condition can express that, as for a value that is too long.
func (f Field) Is(value json.RawMessage) string {
	var compact bytes.Buffer
	if len(value) == 0 {
		compact.WriteString("null")
	} else if json.Compact(&compact, value) != nil {
		return ""
	}
	operand, text := compact.String(), ""
	switch {
	case operand == "null":
	case operand[0] == '[':
		operand = "[" + operand + "]"
	case f.typ == durationType:
		operand += "s"
	case json.Unmarshal(value, &text) == nil && (f.typ != jsonType || !json.Valid([]byte(strings.ToLower(text)))):
		operand = Format("", "", text) // in JSON, "7" and "true" keep their quotes
	}
	condition := f.String() + string(Equal) + unambiguous(operand)
	if _, err := parseCondition(condition); err != nil {
		return ""
	}
	return condition
}

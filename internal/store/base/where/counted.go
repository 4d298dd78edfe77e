package where

import (
	"bytes"
	"encoding/json"
	"regexp"
	"sync"
)

var (
	stringOrFraction = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`"(?:[^"\\]|\\.)*"|\.\d+`) })
	// quotedLiteral matches a string that spells a boolean, or a number in its shortest form without an exponent.
	quotedLiteral = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^"(true|false|0|-?[1-9]\d*|-?(0|[1-9]\d*)\.\d*[1-9])"$`)
	})
)

// CountedAs returns the conditions under which a job is counted, each with the value to show, given what [Field.Value] has returned
// for it. Counting all jobs this way gives each condition the number of jobs that it selects: an array counts under each of its
// elements, and 7, 7.0 and "7" share a condition. The key "" stands for values that have no such condition.
func (f Field) CountedAs(value json.RawMessage) map[string]json.RawMessage {
	var elements []json.RawMessage
	if !hasElements(value) || json.Unmarshal(value, &elements) != nil {
		return map[string]json.RawMessage{f.Is(f.commonForm(value)): value}
	}
	counted := map[string]json.RawMessage{}
	for _, element := range elements {
		// "=null" does not look into arrays, and the condition for an inner array also selects jobs that have it as their whole value.
		if string(element) == "null" || hasElements(element) {
			counted[""] = element
		} else {
			counted[f.Is(f.commonForm(element))] = element
		}
	}
	return counted
}

// CountsOverlap reports whether [Field.CountedAs] can return the same condition for different values.
func (f Field) CountsOverlap() bool { return f.typ == jsonType || f.typ == tagsType }

func hasElements(value json.RawMessage) bool { return len(value) > len("[]") && value[0] == '[' }

// commonForm returns the same JSON for all values that one condition selects. jsonb has already ordered keys and removed exponents.
func (f Field) commonForm(value json.RawMessage) json.RawMessage {
	switch {
	case f.typ != jsonType:
		return value
	case quotedLiteral().Match(value):
		return value[1 : len(value)-1]
	}
	return stringOrFraction().ReplaceAllFunc(value, func(token []byte) []byte { return bytes.TrimRight(token, ".0") })
}

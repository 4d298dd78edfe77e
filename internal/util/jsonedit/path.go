package jsonedit

import (
	"errors"
	"fmt"
	"strings"
)

// MaxDepth is the maximum number of keys in a path.
const MaxDepth = 32

// Path is the keys and array indexes that lead to a field.
type Path []string

// ParsePath parses a path such as user.name, items[0].sku or items.0.sku. It may begin with a dot, as in jq, or with
// "$.", as in JSONPath. A backslash escapes the next character.
func ParsePath(text string) (path Path, err error) {
	if strings.HasPrefix(text, "$.") || strings.HasPrefix(text, "$[") {
		text = text[1:]
	}
	var key strings.Builder
	escaped, inIndex, afterIndex := false, false, false
	for i, r := range strings.TrimPrefix(text, ".") {
		switch {
		case escaped:
			key.WriteRune(r)
			escaped = false
		case afterIndex && r != '.' && r != '[', inIndex && r != ']' && (r < '0' || r > '9'), r == ']' && !inIndex:
			return nil, errors.New(`expected an index such as [0]; write \[ and \] for brackets in a key`)
		case r == '\\':
			escaped = true
		case r == ']':
			inIndex, afterIndex = false, true
		case r == '[' && i == 0:
			inIndex = true
		case r == '.' || r == '[':
			path, inIndex, afterIndex = append(path, key.String()), r == '[', false
			key.Reset()
		default:
			key.WriteRune(r)
		}
	}
	if path = append(path, key.String()); escaped || inIndex {
		return nil, errors.New("the path is incomplete")
	}
	for _, key := range path {
		if key == "" {
			return nil, errors.New("the path has an empty key")
		}
	}
	if len(path) > MaxDepth {
		return nil, fmt.Errorf("the path has more than %d keys", MaxDepth)
	}
	return path, nil
}

// String returns the path as [ParsePath] reads it.
func (p Path) String() string {
	escape := strings.NewReplacer(`\`, `\\`, `.`, `\.`, `[`, `\[`, `]`, `\]`)
	keys := make([]string, len(p))
	for i, key := range p {
		keys[i] = escape.Replace(key)
	}
	return strings.Join(keys, ".")
}

func (p Path) describe() string {
	if len(p) == 0 {
		return "the top-level value"
	}
	return p.String()
}

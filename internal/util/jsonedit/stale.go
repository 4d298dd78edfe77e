package jsonedit

import (
	"bytes"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
)

// Undone tells whether a replacement of a document was made from an earlier version of it, and if so names the fields whose newer
// values it would undo.
//
// Suppose that two people read {"to": "a", "cc": "b"}. The first saves "to": "x". The second then saves {"to": "a", "cc": "y"}, which
// keeps nothing of the first edit, restores a value that it replaced, and changes something else. A replacement that keeps a part of
// the edit was written by someone who had seen it. One that equals an earlier version is a deliberate way back.
func Undone(earlier [][]byte, current, replacement []byte) (fields []string) {
	if slices.ContainsFunc(earlier, func(version []byte) bool { return Equal(version, replacement) }) {
		return nil
	}
	lost := setOf(changedPaths(current, replacement))
	for _, version := range earlier {
		own, keepsNewer := setOf(changedPaths(version, replacement)), false
		fields = nil
		for _, path := range changedPaths(version, current) {
			switch {
			case !overlaps(own, path):
				fields = append(fields, path.String())
			case !overlaps(lost, path):
				keepsNewer = true
			}
		}
		if fields != nil && !keepsNewer {
			return fields
		}
	}
	return nil
}

// Equal reports whether two documents have the same values, whatever their spaces, escapes and order of keys.
func Equal(a, b []byte) bool {
	decode := func(doc []byte) (value any, ok bool) {
		decoder := json.NewDecoder(bytes.NewReader(doc))
		decoder.UseNumber()
		err := decoder.Decode(&value)
		return value, err == nil
	}
	x, xValid := decode(a)
	y, yValid := decode(b)
	return xValid && yValid && reflect.DeepEqual(x, y)
}

// paths is a set of fields. It maps each path to true, and each that is only on the way to one to false.
type paths map[string]bool

func changedPaths(before, after []byte) (changed []Path) {
	Diff(nil, before, after, func(path Path, before, after string) {
		if !Equal([]byte(before), []byte(after)) {
			changed = append(changed, path)
		}
	})
	return changed
}

func setOf(list []Path) paths {
	set := paths{}
	for _, path := range list {
		for n := range len(path) + 1 {
			key := keyOf(path[:n])
			set[key] = set[key] || n == len(path)
		}
	}
	return set
}

func keyOf(path Path) string { return strings.Join(append(Path{""}, path...), "\x00") }

// overlaps reports whether the set has a field, a part of it, or a field that contains it.
func overlaps(set paths, path Path) bool {
	for n := range len(path) {
		if set[keyOf(path[:n])] {
			return true
		}
	}
	_, found := set[keyOf(path)]
	return found
}

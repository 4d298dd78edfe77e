package jsonedit

import (
	"bytes"
	"encoding/json"
	"slices"
)

// Diff calls changed for each field that differs, with its compact JSON in both documents, or "" where it is absent.
// Paths begin with prefix. Arrays of different lengths are reported whole.
func Diff(prefix Path, before, after []byte, changed func(path Path, before, after string)) {
	if bytes.Equal(before, after) {
		return
	}
	if kind := kindOf(before); kind == kindOf(after) && (kind == '{' || kind == '[') && len(prefix) < MaxDepth {
		oldKeys, oldValues := byKey(before)
		newKeys, newValues := byKey(after)
		if kind == '{' || len(oldKeys) == len(newKeys) {
			for _, key := range append(oldKeys, slices.DeleteFunc(newKeys, func(key string) bool { return oldValues[key] != nil })...) {
				Diff(append(slices.Clip(prefix), key), oldValues[key], newValues[key], changed)
			}
			return
		}
	}
	if a, b := compact(before), compact(after); a != b {
		changed(prefix, a, b)
	}
}

// byKey returns the distinct keys of an object or array in order, and the last value of each.
func byKey(doc []byte) (keys []string, values map[string][]byte) {
	all, _ := members(doc) // doc is valid
	values = make(map[string][]byte, len(all))
	for _, m := range all {
		if values[m.key] == nil {
			keys = append(keys, m.key)
		}
		values[m.key] = doc[m.value:m.end]
	}
	return keys, values
}

func compact(doc []byte) string {
	var b bytes.Buffer
	if json.Compact(&b, doc) != nil {
		return string(doc)
	}
	return b.String()
}

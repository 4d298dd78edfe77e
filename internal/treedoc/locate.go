package treedoc

import (
	"bytes"
	"encoding/json"
	"iter"
	"strconv"
	"strings"
)

// IsList reports whether JSON is meant as a [List] rather than a [Job].
func IsList(data []byte) bool {
	if isArray(data) {
		return true
	}
	hasJobs := false
	for m := range members(data) {
		if m.name == "kind" {
			return false
		}
		hasJobs = hasJobs || m.name == "jobs"
	}
	return hasJobs
}

func isArray(data []byte) bool { return bytes.HasPrefix(bytes.TrimSpace(data), []byte("[")) }

// Line returns the line, from 1, of the part of valid JSON that a path such as [Error.Path] names. If that part is missing, or
// the path is abbreviated, it is the line of the last part on the way that exists.
func Line(data []byte, path string) int {
	if isArray(data) {
		path = strings.TrimPrefix(path, "jobs")
	}
	at := len(data) - len(bytes.TrimLeft(data, " \t\r\n"))
	for value, offset := data, 0; path != ""; {
		var found *member
		for m := range members(value) { // of a repeated field, the last is the mistake
			if rest, ok := strings.CutPrefix(path, m.name); ok && (rest == "" || rest[0] == '.' || rest[0] == '[') {
				found = &m
			}
		}
		if found == nil {
			break
		}
		at, path = offset+found.at, strings.TrimPrefix(path[len(found.name):], ".")
		value, offset = value[found.start:found.end], offset+found.start
	}
	before := data[:at]
	return 1 + bytes.Count(before, []byte("\n")) + bytes.Count(before, []byte("\r")) - bytes.Count(before, []byte("\r\n"))
}

// member is a field of an object, or an element of an array, whose name is then like "[2]".
type member struct {
	name       string
	at         int // an offset on the line where it begins
	start, end int // the offsets of its value
}

// members returns those of a JSON value, up to the first syntax error.
func members(data []byte) iter.Seq[member] {
	return func(yield func(member) bool) {
		decoder := json.NewDecoder(bytes.NewReader(data))
		first, _ := decoder.Token()
		if _, nested := first.(json.Delim); !nested {
			return
		}
		var value json.RawMessage
		for i := 0; decoder.More(); i++ {
			m := member{name: "[" + strconv.Itoa(i) + "]"}
			if first == json.Delim('{') {
				key, _ := decoder.Token()
				m.name, _ = key.(string)
				m.at = int(decoder.InputOffset())
			}
			if decoder.Decode(&value) != nil {
				return
			}
			m.end = int(decoder.InputOffset())
			if m.start = m.end - len(value); m.at == 0 {
				m.at = m.start
			}
			if !yield(m) {
				return
			}
		}
	}
}

// Package jsonedit changes parts of a JSON document and leaves its other bytes as they are, including key order, white
// space and the digits of numbers. Documents and values must be valid JSON.
package jsonedit

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"slices"
	"strconv"
)

// Op is one change to a document.
type Op struct {
	Path  Path
	Value json.RawMessage // nil removes the field
	// KeepString makes a Value that is not a string into one, if the field holds a string.
	KeepString bool

	keepObject bool // a field that holds an object is not changed
}

// member is a member of an object or an element of an array, with its offsets in the container.
type member struct {
	key               string // an element's index
	start, value, end int    // start is that of the key
}

const space = " \t\r\n"

// kindOf returns the first byte of a value.
func kindOf(doc []byte) byte {
	if doc = bytes.TrimLeft(doc, space); len(doc) == 0 {
		return 0
	}
	return doc[0]
}

// members lists the members of an object or array.
func members(doc []byte) (out []member, err error) {
	d := jsontext.NewDecoder(bytes.NewBuffer(doc), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true)) // reads doc in place
	open, err := d.ReadToken()
	isObject := open.Kind() == '{'
	for err == nil && d.PeekKind() != '}' && d.PeekKind() != ']' {
		m := member{key: strconv.Itoa(len(out)), start: len(doc) - len(bytes.TrimLeft(doc[d.InputOffset():], space+","))}
		if isObject {
			key, err := d.ReadToken()
			if err != nil {
				return nil, err
			}
			m.key = key.String()
		}
		var value jsontext.Value
		value, err = d.ReadValue()
		m.end = int(d.InputOffset())
		m.value = m.end - len(value)
		out = append(out, m)
	}
	return out, err
}

// Apply returns doc with the changes made in order. It creates missing objects on the way to a field that is set.
// Removing a field that does not exist changes nothing. If a key is repeated, all its members are changed.
func Apply(doc []byte, ops []Op) (out []byte, err error) {
	for _, op := range ops {
		if doc, err = op.apply(doc, 0); err != nil {
			return nil, fmt.Errorf("cannot set %s: %w", op.Path, err)
		}
	}
	return doc, nil
}

// apply returns the new value for doc, which is the value at the first depth keys of the path, or nil if there is none.
func (op Op) apply(doc []byte, depth int) ([]byte, error) {
	kind := kindOf(doc)
	switch {
	case depth == len(op.Path) && op.keepObject && kind == '{':
		return doc, nil
	case depth == len(op.Path) && op.KeepString && kind == '"' && kindOf(op.Value) != '"':
		return Quote(string(op.Value)), nil
	case depth == len(op.Path):
		return bytes.Trim(op.Value, space), nil
	case kind == '{' || kind == '[':
	case op.Value == nil:
		return doc, nil
	case kind == 0 || kind == 'n':
		doc, kind = []byte("{}"), '{'
	default:
		return nil, fmt.Errorf("%s is not an object or array", op.Path[:depth].describe())
	}
	all, err := members(doc)
	if err != nil {
		return nil, err
	}
	key, found := op.Path[depth], false
	for i, m := range slices.Backward(all) {
		if m.key != key {
			continue
		}
		found = true
		if op.Value == nil && depth == len(op.Path)-1 {
			doc = remove(doc, all, i)
			if all, err = members(doc); err != nil {
				return nil, err
			}
			continue
		}
		value, err := op.apply(doc[m.value:m.end], depth+1)
		if err != nil {
			return nil, err
		}
		doc = slices.Concat(doc[:m.value], value, doc[m.end:])
	}
	switch {
	case found || op.Value == nil:
		return doc, nil
	case kind == '[' && key != strconv.Itoa(len(all)):
		return nil, fmt.Errorf("%s is an array; expected an index from 0 to %d", op.Path[:depth].describe(), len(all))
	}
	value, err := op.apply(nil, depth+1)
	if err != nil {
		return nil, err
	}
	if kind == '{' {
		value = slices.Concat(Quote(key), []byte(":"), value)
	}
	if len(all) == 0 {
		at := bytes.IndexByte(doc, kind) + 1
		return slices.Concat(doc[:at], value, doc[at:]), nil
	}
	at := all[len(all)-1].end
	return slices.Concat(doc[:at], []byte(","), value, doc[at:]), nil
}

// remove removes member i and one comma next to it.
func remove(doc []byte, all []member, i int) []byte {
	from, to := all[i].start, all[i].end
	if i > 0 {
		from = all[i-1].end
	} else if len(all) > 1 {
		to = all[1].start
	}
	return slices.Concat(doc[:from], doc[to:])
}

// Marshal is json.Marshal without the escapes for HTML, which would make some payloads six times as large.
func Marshal(v any) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	err := e.Encode(v)
	return bytes.TrimRight(b.Bytes(), space), err
}

// Quote returns text as a JSON string, without escaping HTML.
func Quote(text string) json.RawMessage {
	quoted, _ := Marshal(text) // a string always encodes
	return quoted
}

// MergePatch returns the changes of a JSON merge patch (RFC 7386), which must be an object.
func MergePatch(patch []byte) ([]Op, error) {
	if kindOf(patch) != '{' {
		return nil, errors.New("a merge patch must be a JSON object")
	}
	return appendMerge(nil, nil, patch)
}

func appendMerge(ops []Op, path Path, patch []byte) ([]Op, error) {
	switch kind := kindOf(patch); {
	case len(path) > MaxDepth:
		return nil, fmt.Errorf("the merge patch is nested more than %d levels deep", MaxDepth)
	case kind == 'n':
		return append(ops, Op{Path: path}), nil
	case kind != '{':
		return append(ops, Op{Path: path, Value: patch}), nil
	}
	ops = append(ops, Op{Path: path, Value: []byte("{}"), keepObject: true})
	all, err := members(patch)
	for _, m := range all {
		if err == nil {
			ops, err = appendMerge(ops, append(slices.Clip(path), m.key), patch[m.value:m.end])
		}
	}
	return ops, err
}

package payload

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// Decode decrypts a stored value and decodes it with [Cipher.Unmarshal]. Errors: [ErrDecrypt], or that of decoding.
func (c Cipher) Decode(f Field, stored []byte, into any) error {
	raw, err := c.Decrypt(f, stored)
	if err != nil {
		return err
	}
	return c.Unmarshal(raw, into)
}

// Unmarshal is json.Unmarshal with [Cipher.Redact]. It also refuses an object that has fields, but none of those of the struct to fill,
// and a list or a map of such objects. They were meant for another type, and would leave only zero values.
func (c Cipher) Unmarshal(raw []byte, into any) error {
	target := reflect.ValueOf(into)
	wasZero := isZero(target)
	if err := json.Unmarshal(raw, into); err != nil {
		return c.Redact(err)
	}
	if wasZero && !isZero(target) { // a field has matched, so the usual case needs no second look
		return nil
	}
	return checkFields(raw, target.Type())
}

// isZero reports whether a value is zero, or is a pointer to, or a list or a map of such values.
func isZero(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Invalid:
		return true
	case reflect.Pointer:
		return isZero(v.Elem())
	case reflect.Slice:
		for i := range v.Len() {
			if !isZero(v.Index(i)) {
				return false
			}
		}
		return true
	case reflect.Map:
		for entries := v.MapRange(); entries.Next(); {
			if !isZero(entries.Value()) {
				return false
			}
		}
		return true
	default:
		return v.IsZero()
	}
}

// checkFields checks JSON that has been decoded as t. Its error quotes nothing of the value, which may be encrypted.
func checkFields(raw []byte, t reflect.Type) error {
	t = withoutPointers(t)
	outer := t.Kind()
	switch {
	case decodesItself(t):
		return nil
	case outer == reflect.Slice, outer == reflect.Map:
		t = withoutPointers(t.Elem())
	}
	if t.Kind() != reflect.Struct || decodesItself(t) || !bytes.Contains(raw, []byte(`"`)) {
		return nil
	}
	names := fieldNames(t, nil)
	if len(names) == 0 {
		return nil
	}
	hasKeys := false
	for _, object := range objectsIn(raw, outer) {
		for key := range object {
			if slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, key) }) {
				return nil
			}
			hasKeys = true
		}
	}
	if !hasKeys {
		return nil
	}
	return fmt.Errorf("the JSON has none of the fields of %v (%s); decode it as the type that wrote it", t, strings.Join(names, ", "))
}

// objectsIn returns the objects of JSON that has been decoded as a struct, or as a slice or a map of structs.
func objectsIn(raw []byte, kind reflect.Kind) (objects []map[string]json.RawMessage) {
	switch kind {
	case reflect.Map:
		var byKey map[string]map[string]json.RawMessage
		_ = json.Unmarshal(raw, &byKey)
		return slices.Collect(maps.Values(byKey))
	case reflect.Struct:
		raw = slices.Concat([]byte("["), raw, []byte("]"))
	}
	_ = json.Unmarshal(raw, &objects)
	return objects
}

func withoutPointers(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t
}

func decodesItself(t reflect.Type) bool {
	return reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]())
}

// fieldNames returns the names of a struct's fields in JSON. outer has the structs that embed it.
func fieldNames(t reflect.Type, outer []reflect.Type) (names []string) {
	if slices.Contains(outer, t) {
		return nil
	}
	for field := range t.Fields() {
		tag := field.Tag.Get("json")
		name, _, _ := strings.Cut(tag, ",")
		inner := withoutPointers(field.Type)
		embedsStruct := field.Anonymous && inner.Kind() == reflect.Struct
		switch {
		case tag == "-":
		case embedsStruct && name == "":
			names = append(names, fieldNames(inner, append(outer, t))...)
		case embedsStruct, field.IsExported():
			names = append(names, cmp.Or(name, field.Name))
		}
	}
	return names
}

package engine

import (
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
)

// isZeroCursor reports whether a cursor is that of the first page. An empty list or map counts, since APIs end with either it or nil.
func isZeroCursor(v reflect.Value) bool {
	if v.Kind() == reflect.Slice || v.Kind() == reflect.Map {
		return v.Len() == 0
	}
	return v.IsZero()
}

// checkCursorType refuses a type that loses part of its value in JSON. With such a cursor, the next page would start in the wrong place.
func checkCursorType(t reflect.Type, seen map[reflect.Type]bool) error {
	pointer := reflect.PointerTo(t)
	if seen[t] || pointer.Implements(reflect.TypeFor[json.Unmarshaler]()) || pointer.Implements(reflect.TypeFor[encoding.TextUnmarshaler]()) {
		return nil
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return checkCursorType(t.Elem(), seen)
	case reflect.Interface:
		return fmt.Errorf("%v is an interface, so a large number would come back rounded; use a concrete type, or json.RawMessage", t)
	case reflect.Chan, reflect.Func, reflect.Complex64, reflect.Complex128, reflect.UnsafePointer:
		return fmt.Errorf("JSON has no %v", t)
	case reflect.Struct:
		for field := range t.Fields() {
			isPromoted := field.Anonymous && field.Type.Kind() == reflect.Struct
			if !field.IsExported() && !isPromoted || field.Tag.Get("json") == "-" {
				return fmt.Errorf("the field %s of %v is unexported or ignored", field.Name, t)
			}
			if err := checkCursorType(field.Type, seen); err != nil {
				return err
			}
		}
	default:
	}
	return nil
}

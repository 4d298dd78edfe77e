// Package twin converts between a public type and the protocols' form of it.
//
// Package dlq declares its types itself, so that go doc shows their fields. The protocols cannot import it, and have twins with the same
// exported fields. Where Go can convert one to the other, as in bulk.Canary(c), use that. It cannot if a twin has unexported fields, such
// as the causes that a filter has looked up, or contains other twins, as a plan contains refusals. [Of] converts those.
//
// A field without a counterpart causes a panic, because a filter that lost a condition would select too much. A test in package dlq
// compares all the twins, so a program does not meet one.
package twin

import (
	"fmt"
	"reflect"
)

// Of returns v as its twin type T. Nil stays nil, and unexported fields are zero. Values whose types are the same in both are shared.
func Of[T any](v any) (out T) {
	Copy(&out, v)
	return out
}

// Result is [Of] for the results of a call, which may have a value despite its error.
func Result[T any](v any, err error) (T, error) { return Of[T](v), err }

// Copy sets the exported fields of to, and leaves its unexported ones.
func Copy[T any](to *T, from any) { assign(reflect.ValueOf(to).Elem(), reflect.ValueOf(from)) }

// Rest returns what [Of] leaves out of a struct: its unexported fields. [Copy] makes it whole again.
func Rest[T any](v T) T {
	for _, field := range reflect.ValueOf(&v).Elem().Fields() {
		if field.CanSet() {
			field.SetZero()
		}
	}
	return v
}

func assign(to, from reflect.Value) {
	switch t := to.Type(); {
	case t.Kind() == from.Kind() && from.CanConvert(t):
		to.Set(from.Convert(t))
	case t.Kind() == reflect.Struct:
		assignFields(to, from)
	case from.IsNil():
		to.SetZero()
	case t.Kind() == reflect.Pointer:
		to.Set(reflect.New(t.Elem()))
		assign(to.Elem(), from.Elem())
	case t.Kind() == reflect.Slice:
		to.Set(reflect.MakeSlice(t, from.Len(), from.Len()))
		for i := range from.Len() {
			assign(to.Index(i), from.Index(i))
		}
	default:
		to.Set(reflect.MakeMap(t))
		for key, value := range from.Seq2() {
			elem := reflect.New(t.Elem()).Elem()
			assign(elem, value)
			to.SetMapIndex(key.Convert(t.Key()), elem)
		}
	}
}

func assignFields(to, from reflect.Value) {
	for field, value := range from.Fields() {
		if !field.IsExported() {
			continue
		}
		target := to.FieldByName(field.Name)
		if field.Anonymous { // it is named after its type
			target = to.FieldByIndex(field.Index)
		}
		if !target.IsValid() {
			panic(fmt.Sprintf("%v lacks the field %s of %v", to.Type(), field.Name, from.Type()))
		}
		assign(target, value)
	}
}

package validate

import (
	"bytes"
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/coppicehq/coppice/internal/clip"
)

// Args returns an error unless raw is valid as a job's args: JSON of at most [MaxArgsBytes] that PostgreSQL
// accepts.
func Args(raw []byte) error {
	if len(raw) <= MaxArgsBytes && !json.Valid(raw) {
		return fmt.Errorf("invalid JSON: %s", clip.String(string(raw), 80))
	}
	return JSON(raw, MaxArgsBytes)
}

// JSON returns an error if raw cannot be stored and read back unchanged: it is longer than limit bytes, is nested
// deeper than [MaxJSONDepth], is not UTF-8, or contains an escape that PostgreSQL rejects as text (\u0000 or a lone
// surrogate). raw must have been produced or accepted by encoding/json.
func JSON(raw []byte, limit int) error {
	if len(raw) > limit {
		return fmt.Errorf("%d bytes of JSON are more than %d", len(raw), limit)
	}
	if !utf8.Valid(raw) {
		return fmt.Errorf("are not valid UTF-8")
	}
	if !bytes.Contains(raw, []byte(`\u`)) && bytes.Count(raw, []byte("{"))+bytes.Count(raw, []byte("[")) <= MaxJSONDepth {
		return nil // these searches are many times as fast as the loop
	}
	depth, inString := 0, false
	for i := 0; i < len(raw); i++ {
		switch c := raw[i]; {
		case c == '"':
			inString = !inString
		case inString && c == '\\':
			if i++; i < len(raw) && raw[i] == 'u' {
				skip, err := checkEscape(raw[i-1:])
				if err != nil {
					return err
				}
				i += skip
			}
		case inString:
		case c == '{' || c == '[':
			if depth++; depth > MaxJSONDepth {
				return fmt.Errorf("are nested deeper than %d levels", MaxJSONDepth)
			}
		case c == '}' || c == ']':
			depth--
		}
	}
	return nil
}

// checkEscape checks the \u escape at the start of b and returns its length in bytes after the "u".
func checkEscape(b []byte) (int, error) {
	r, ok := escapedRune(b)
	switch {
	case !ok:
		return 0, fmt.Errorf("hold a broken \\u escape")
	case r == 0:
		return 0, fmt.Errorf("hold a NUL character (\\u0000), which PostgreSQL cannot store")
	case !utf16.IsSurrogate(r):
		return 4, nil
	}
	if low, ok := escapedRune(b[min(6, len(b)):]); ok && utf16.DecodeRune(r, low) != utf8.RuneError {
		return 10, nil
	}
	return 0, fmt.Errorf("hold half of a surrogate pair (%s), which is no character", b[:6])
}

func escapedRune(b []byte) (rune, bool) {
	if len(b) < 6 || b[0] != '\\' || b[1] != 'u' {
		return 0, false
	}
	n, err := strconv.ParseUint(string(b[2:6]), 16, 32)
	return rune(n), err == nil
}

// Encode is json.Marshal of a pointer to v, or of v if it is a pointer. With a plain value json.Marshal
// ignores methods that only the pointer has, and silently writes {} for a big.Int.
func Encode(v any) ([]byte, error) { return json.Marshal(AsPointer(v)) }

// AsPointer returns a pointer to a copy of v, or v if it is one.
func AsPointer(v any) any {
	value := reflect.ValueOf(v)
	if !value.IsValid() || value.Kind() == reflect.Pointer {
		return v
	}
	p := reflect.New(value.Type())
	p.Elem().Set(value)
	return p.Interface()
}

// Strings returns an error if v contains strings that are not valid UTF-8. raw is v's JSON, in which encoding/json
// has replaced the invalid bytes, so the stored value would differ from v. v is searched only if raw contains the
// replacement character, as U+FFFD or \ufffd.
func Strings(v any, raw []byte) error {
	if !bytes.Contains(raw, []byte(`\ufffd`)) && !bytes.Contains(raw, []byte("\uFFFD")) {
		return nil
	}
	valid := func(part reflect.Value) bool { return part.Kind() != reflect.String || utf8.ValidString(part.String()) }
	if !EveryPart(reflect.ValueOf(AsPointer(v)), 0, valid) {
		return fmt.Errorf("hold a string that is not valid UTF-8; encode bytes as []byte")
	}
	return nil
}

// maxValueDepth limits the recursion into a value. One JSON level may be several Go levels (an interface, a pointer, an
// embedded struct), and the parts that encoding/json omits may contain a cycle.
const maxValueDepth = 20 * MaxJSONDepth

// EveryPart reports whether ok holds for v and for all its parts that encoding/json writes without a custom encoder.
func EveryPart(v reflect.Value, depth int, ok func(reflect.Value) bool) bool {
	if !v.IsValid() || depth > maxValueDepth {
		return true
	}
	if encodesItself(v) {
		return true // its own encoder decided what to write
	}
	if !ok(v) {
		return false
	}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		return EveryPart(v.Elem(), depth+1, ok)
	case reflect.Struct:
		for i := range v.NumField() {
			f := v.Type().Field(i)
			if (f.IsExported() || f.Anonymous) && f.Tag.Get("json") != "-" && !EveryPart(v.Field(i), depth+1, ok) {
				return false
			}
		}
	case reflect.Map:
		for it := v.MapRange(); it.Next(); {
			key := it.Key()
			if key.Kind() == reflect.String && !ok(key) {
				return false // even with a custom encoder, which encoding/json ignores for string keys
			}
			if !EveryPart(key, depth+1, ok) || !EveryPart(it.Value(), depth+1, ok) {
				return false
			}
		}
	case reflect.Slice, reflect.Array:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			return true
		}
		for i := range v.Len() {
			if !EveryPart(v.Index(i), depth+1, ok) {
				return false
			}
		}
	}
	return true
}

// encodesItself reports whether encoding/json uses a custom encoder for v. The methods of *T count if v is addressable.
func encodesItself(v reflect.Value) bool {
	types := []reflect.Type{v.Type()}
	if v.CanAddr() {
		types = append(types, reflect.PointerTo(v.Type()))
	}
	for _, t := range types {
		if t.Implements(reflect.TypeFor[json.Marshaler]()) || t.Implements(reflect.TypeFor[encoding.TextMarshaler]()) {
			return true
		}
	}
	return false
}

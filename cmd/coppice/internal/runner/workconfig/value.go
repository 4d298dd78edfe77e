package workconfig

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/input"
)

// value is a part of the file. Its errors name the line and the path.
type value struct {
	node *yaml.Node
	path string // such as "kinds.resize.command[0]"; empty for the whole file
}

// fields has a function for each field that an object may have.
type fields map[string]func(value) error

func (v value) errorf(format string, args ...any) error {
	return fmt.Errorf("line %d: %s", v.node.Line, strings.TrimPrefix(v.path+": "+fmt.Sprintf(format, args...), ": "))
}

// wrap adds the value's position to an error, which may be nil.
func (v value) wrap(err error) error {
	if err == nil {
		return nil
	}
	return v.errorf("%v", err)
}

func (v value) child(node *yaml.Node, step string) value {
	if node.Kind == yaml.AliasNode {
		node = node.Alias
	}
	return value{node, strings.TrimPrefix(v.path+step, ".")}
}

func (v value) isNull() bool { return v.node.Kind == yaml.ScalarNode && v.node.ShortTag() == "!!null" }

// entries calls f for each entry of an object, including those that "<<" merges into it. It rejects repeated names.
func (v value) entries(f func(name, entry value) error) error {
	return v.mergeEntries(map[string]bool{}, map[*yaml.Node]bool{}, f)
}

func (v value) mergeEntries(seen map[string]bool, merged map[*yaml.Node]bool, f func(name, entry value) error) error {
	if v.node.Kind != yaml.MappingNode {
		return v.errorf("expected an object (name: value)")
	}
	if merged[v.node] {
		return nil
	}
	merged[v.node] = true
	own := map[string]bool{}
	var bases []value
	for pair := range slices.Chunk(v.node.Content, 2) {
		step := "." + clip.String(v.child(pair[0], "").node.Value, 60)
		name, entry := v.child(pair[0], step), v.child(pair[1], step)
		switch text := name.node.Value; {
		case name.node.Kind != yaml.ScalarNode:
			return name.errorf("expected a name")
		case name.node.ShortTag() == "!!merge":
			bases = append(bases, value{entry.node, v.path})
		case own[text]:
			return name.errorf("given more than once")
		case seen[text]:
		default:
			own[text], seen[text] = true, true
			if err := f(name, entry); err != nil {
				return err
			}
		}
	}
	for _, base := range bases {
		merge := func(base value) error { return value{base.node, v.path}.mergeEntries(seen, merged, f) }
		if err := base.oneOrMore(merge); err != nil {
			return err
		}
	}
	return nil
}

// object reads an object with fixed fields. It rejects unknown ones, and treats null as absent.
func (v value) object(known fields) error {
	if v.node.Kind != yaml.MappingNode {
		return v.errorf("expected an object (name: value) with any of %s", strings.Join(slices.Sorted(maps.Keys(known)), ", "))
	}
	return v.allEntries(func(name, entry value) error {
		read, ok := known[name.node.Value]
		switch {
		case !ok:
			return name.unknownField(known)
		case entry.isNull():
			return nil
		}
		return read(entry)
	})
}

func (v value) unknownField(known fields) error {
	if hint := portingHint(v.node.Value, known); hint != "" {
		return v.errorf("unknown field; %s", hint)
	}
	names := slices.Sorted(maps.Keys(known))
	if similar := input.Nearest(v.node.Value, names); similar != "" {
		return v.errorf("unknown field; did you mean %q?", similar)
	}
	return v.errorf("unknown field; expected one of %s", strings.Join(names, ", "))
}

// field returns the name of an object's field, as the place for an error. Without that field, it returns the object and false.
func (v value) field(wanted string) (at value, found bool) {
	at = v
	_ = v.entries(func(name, _ value) error { // whoever reads the object reports its errors
		if name.node.Value == wanted {
			at, found = name, true
		}
		return nil
	})
	return at, found
}

// kept returns a function for [fields] that keeps a value, to be read when other fields are known.
func kept(into **value) func(value) error {
	return func(v value) error { *into = &v; return nil }
}

// verbatim is the parser for [parsed] that accepts any text.
func verbatim(text string) (string, error) { return text, nil }

// optional is the parser for [parsed] of a text that may be absent.
func optional(text string) (*string, error) { return &text, nil }

// oneOrMore calls f for each element of a list, or for the value itself if it is not a list.
func (v value) oneOrMore(f func(value) error) error {
	if v.node.Kind != yaml.SequenceNode {
		return f(v)
	}
	for i, node := range v.node.Content {
		if err := f(v.child(node, "["+strconv.Itoa(i)+"]")); err != nil {
			return err
		}
	}
	return nil
}

// text returns a scalar as it was written, so that 007 and no stay text.
func (v value) text() (string, error) {
	if v.node.Kind != yaml.ScalarNode {
		return "", v.errorf("expected a string; put quotes around text that has brackets, braces or a colon")
	}
	if strings.ContainsRune(v.node.Value, 0) {
		return "", v.errorf("has a NUL character")
	}
	return v.node.Value, nil
}

// texts returns the scalars of a list, or a single one.
func (v value) texts() (texts []string, err error) {
	err = v.oneOrMore(func(v value) error {
		text, err := v.text()
		texts = append(texts, text)
		return err
	})
	return texts, err
}

// parsed returns a function for [fields] that stores a parsed scalar.
func parsed[T any](into *T, parse func(string) (T, error)) func(value) error {
	return func(v value) error {
		if v.node.Kind != yaml.ScalarNode {
			return v.errorf("expected a single value")
		}
		text, err := v.text()
		if err != nil {
			return err
		}
		*into, err = parse(text)
		return v.wrap(err)
	}
}

// integer returns a function for [fields] that stores a whole number from low to high.
func integer(into *int, low, high int64) func(value) error {
	return parsed(into, func(text string) (int, error) {
		n, err := input.Int(text)
		if err == nil && (n < low || n > high) {
			err = fmt.Errorf("%d is outside %d to %d", n, low, high)
		}
		return int(n), err
	})
}

// duration returns a function for [fields] that stores a length of time from low to high. A number means seconds.
func duration(into *time.Duration, low, high time.Duration) func(value) error {
	return parsed(into, func(text string) (time.Duration, error) {
		d, err := input.DurationOrSeconds(text)
		if err == nil && (d < low || d > high) {
			err = fmt.Errorf("%v is outside %v to %v", d, low, high)
		}
		return d, err
	})
}

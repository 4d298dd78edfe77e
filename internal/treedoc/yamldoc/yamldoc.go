// Package yamldoc is the only reader of YAML. [Parse] reads any file, and [ToJSON] converts a document to the JSON that package
// treedoc reads. It is a separate package so that programs that only run schedules link no YAML parser.
//
// ToJSON writes every key and value on the line that it has in the YAML, so the line of an error is the same in both. What an
// alias stands for is on the alias's line.
package yamldoc

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/tree"
)

const (
	// MaxBytes limits the YAML, whose parser needs far more memory than that of JSON.
	MaxBytes = 8 << 20
	// maxSteps limits the values and merged keys that aliases expand to. YAML of MaxBytes without aliases has fewer.
	maxSteps = MaxBytes
	// maxNodes limits the keys and values, of which the parser keeps each in about 180 bytes. A job has at least three.
	maxNodes = 3 * tree.MaxNodes
)

// Error says where YAML is invalid or ambiguous.
type Error struct {
	Line    int
	Path    string // as in [treedoc.Error]; empty for a syntax error
	Problem string
}

func (e *Error) Error() string {
	return fmt.Sprintf("line %d: %v", e.Line, &treedoc.Error{Path: e.Path, Problem: e.Problem})
}

// anyDocument has the fields of a job and of a list.
type anyDocument struct {
	treedoc.Job
	Jobs []*treedoc.Job `json:"jobs"`
}

// ToJSON converts YAML to at most limit bytes of JSON. Several documents become a list. Errors: [*Error].
func ToJSON(text string, limit int) ([]byte, error) {
	documents, err := Parse(text)
	if invalid, ok := errors.AsType[*Error](err); ok && strings.HasPrefix(invalid.Path, "[") {
		invalid.Path = "jobs" + invalid.Path
	}
	switch {
	case err != nil:
		return nil, err
	case len(documents) == 0:
		return nil, &Error{Line: 1, Problem: "the document is empty"}
	}
	root := rootOf(documents)
	c := &converter{limit: limit, line: 1, open: map[*yaml.Node]bool{}, fields: map[reflect.Type]map[string]reflect.Type{}}
	c.encoder = json.NewEncoder(&c.out)
	c.encoder.SetEscapeHTML(false)
	if root.Kind == yaml.ScalarNode {
		return nil, c.errorf(root.Line, `expected a job such as "kind: report", with a space after the colon, or a list of jobs`)
	}
	if root.Kind == yaml.SequenceNode {
		c.path = []string{".jobs"}
	}
	if err := c.value(root, reflect.TypeFor[anyDocument]()); err != nil {
		return nil, err
	}
	return c.out.Bytes(), nil
}

func tooDeep(line int) error {
	return &Error{Line: line, Problem: treedoc.TooDeep(fmt.Errorf("nested more than %d levels deep", treedoc.MaxNesting)).Error()}
}

// estimateNodes counts the indicators that begin keys and values, since the parser cannot be stopped part of the way. Those
// within text count too.
func estimateNodes(text string) (nodes int) {
	counted := false // the entry that the next comma ends has a colon
	for i := range len(text) {
		spaced := i+1 == len(text) || text[i+1] <= ' '
		switch c := text[i]; {
		case c == ',' && counted:
			counted = false
		case c == ',': // in a mapping, a key without a colon has a null value
			nodes += 2
		case c == '[', c == '{' && (i < 2 || text[i-2] != '-' && text[i-2] != ':'), c == '-' && spaced:
			nodes++
		case c == ':', c == '?':
			nodes, counted = nodes+2, true
		}
	}
	return nodes
}

type converter struct {
	location
	out     bytes.Buffer
	encoder *json.Encoder // writes to out
	limit   int
	line    int // of the end of out
	steps   int
	// mergeLine is the line of the last merge, to which the output moves only if an entry comes of it.
	mergeLine int
	open      map[*yaml.Node]bool // the anchors that are being expanded
	fields    map[reflect.Type]map[string]reflect.Type
}

// location is the way from the root to a node.
type location struct {
	path []string // such as ".children" and "[2]"
}

func (l *location) errorf(line int, format string, args ...any) error {
	path := l.path
	if n := len(path); n > 24 {
		path = slices.Concat(path[:12], []string{".*"}, path[n-10:])
	}
	return &Error{line, clip.String(strings.TrimPrefix(strings.Join(path, ""), "."), 400), fmt.Sprintf(format, args...)}
}

// moveTo continues the output on a line, unless it is past that line.
func (c *converter) moveTo(line int) {
	for ; c.line < line; c.line++ {
		c.out.WriteByte('\n')
	}
}

// step counts work against the limits.
func (c *converter) step() error {
	switch c.steps++; {
	case c.steps > maxSteps, c.out.Len() > c.limit:
		return &Error{Line: c.line, Problem: fmt.Sprintf("aliases expand the document to more than %d values or %d MiB", maxSteps, c.limit>>20)}
	case len(c.path)+len(c.open) > treedoc.MaxNesting:
		return tooDeep(c.line)
	}
	return nil
}

// resolve calls f with a node, or with its anchor if it is an alias.
func (c *converter) resolve(n *yaml.Node, f func(*yaml.Node) error) error {
	if err := c.step(); err != nil {
		return err
	}
	if n.Kind != yaml.AliasNode {
		return f(n)
	}
	if c.open[n.Alias] {
		return c.errorf(n.Line, "the alias *%s is inside its own anchor", n.Value)
	}
	c.open[n.Alias] = true
	defer delete(c.open, n.Alias)
	return f(n.Alias)
}

// value writes a node. t is the type of the field that it is for, or nil if that takes any JSON.
func (c *converter) value(n *yaml.Node, t reflect.Type) error {
	c.moveTo(n.Line)
	for t != nil && (t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice) && t != reflect.TypeFor[json.RawMessage]() {
		t = t.Elem()
	}
	return c.resolve(n, func(n *yaml.Node) error {
		switch n.Kind {
		case yaml.MappingNode:
			return c.mapping(n, t)
		case yaml.SequenceNode:
			return c.sequence(n, t)
		}
		return c.scalar(n, t != nil && t.Kind() == reflect.String && t != reflect.TypeFor[treedoc.Duration]())
	})
}

func (c *converter) sequence(n *yaml.Node, element reflect.Type) error {
	c.out.WriteByte('[')
	for i, item := range n.Content {
		if i > 0 {
			c.out.WriteByte(',')
		}
		c.path = append(c.path, "["+strconv.Itoa(i)+"]")
		if err := c.value(item, element); err != nil {
			return err
		}
		c.path = c.path[:len(c.path)-1]
	}
	c.out.WriteByte(']')
	return nil
}

func (c *converter) mapping(n *yaml.Node, t reflect.Type) error {
	c.out.WriteByte('{')
	if err := c.entries(n, t, map[string]bool{}); err != nil {
		return err
	}
	if c.out.Bytes()[c.out.Len()-1] == ',' {
		c.out.Truncate(c.out.Len() - 1)
	}
	c.out.WriteByte('}')
	return nil
}

// entries writes those entries of a mapping whose keys are not taken, each with a comma, and takes their keys.
func (c *converter) entries(n *yaml.Node, t reflect.Type, taken map[string]bool) error {
	own, err := c.takeKeys(n, taken)
	for i := 0; i < len(n.Content) && err == nil; i += 2 {
		key, value := n.Content[i], n.Content[i+1]
		if isMerge(key) {
			err = c.merge(value, t, taken, true)
			continue
		}
		name := nameOf(key)
		if !own[name] {
			continue
		}
		c.moveTo(max(key.Line, c.mergeLine))
		c.text(name)
		c.out.WriteByte(':')
		c.path = append(c.path, "."+name)
		if err = c.checkEntry(n, key, value); err == nil {
			err = c.value(value, c.fieldType(t, name))
		}
		c.path = c.path[:len(c.path)-1]
		c.out.WriteByte(',')
	}
	return err
}

func isMerge(key *yaml.Node) bool { return key.Kind == yaml.ScalarNode && key.Tag == "!!merge" }

// nameOf returns a key as it is written: 200 and on are keys like any other.
func nameOf(key *yaml.Node) string {
	if key.Kind == yaml.AliasNode {
		return key.Alias.Value
	}
	return key.Value
}

// takeKeys checks the keys of a mapping, takes those that are free, and returns them. They override merged ones wherever
// the merge key stands.
func (c *converter) takeKeys(n *yaml.Node, taken map[string]bool) (map[string]bool, error) {
	own, lines := map[string]bool{}, map[string]int{}
	for i := 0; i < len(n.Content); i += 2 {
		key := n.Content[i]
		name := nameOf(key)
		switch err := c.step(); {
		case err != nil:
			return nil, err
		case key.Kind != yaml.ScalarNode && (key.Kind != yaml.AliasNode || key.Alias.Kind != yaml.ScalarNode):
			return nil, c.errorf(key.Line, "a key must be text, not a list or a mapping; if this is text such as {{ name }}, put it in quotes")
		case key.Style&yaml.TaggedStyle != 0 && key.Tag != "!!str" && !isMerge(key):
			return nil, c.errorf(key.Line, "a key must be text, not %s", clip.String(key.Tag, 60))
		case key.Style&quotedStyles == 0 && strings.HasPrefix(name, "\u00a0"):
			return nil, c.errorf(key.Line, nonBreakingSpace)
		case lines[name] != 0 && isMerge(key):
			return nil, c.errorf(key.Line, "<< is given more than once; to merge several mappings, write <<: [*a, *b]")
		case lines[name] != 0:
			c.path = append(c.path, "."+name)
			return nil, c.errorf(key.Line, "given more than once, first on line %d", lines[name])
		case !isMerge(key):
			own[name], taken[name] = !taken[name], true
		}
		lines[name] = key.Line
	}
	return own, nil
}

// merge writes the entries of the value of a merge key: a mapping, or a list in which earlier mappings override later ones.
func (c *converter) merge(n *yaml.Node, t reflect.Type, taken map[string]bool, mayBeList bool) error {
	c.mergeLine = max(c.mergeLine, n.Line)
	return c.resolve(n, func(source *yaml.Node) error {
		if source.Kind == yaml.MappingNode {
			return c.entries(source, t, taken)
		}
		if source.Kind != yaml.SequenceNode || !mayBeList {
			return c.errorf(n.Line, "<< merges a mapping or a list of mappings, as in <<: *defaults")
		}
		for _, item := range source.Content {
			if err := c.merge(item, t, taken, false); err != nil {
				return err
			}
		}
		return nil
	})
}

// fieldType returns the type of an entry of a value of type t, or nil if it is not known.
func (c *converter) fieldType(t reflect.Type, name string) reflect.Type {
	switch {
	case t != nil && t.Kind() == reflect.Map:
		return t.Elem()
	case t == nil || t.Kind() != reflect.Struct:
		return nil
	case c.fields[t] == nil:
		c.fields[t] = map[string]reflect.Type{}
		for _, f := range reflect.VisibleFields(t) {
			if tag, _, _ := strings.Cut(f.Tag.Get("json"), ","); tag != "" {
				c.fields[t][tag] = f.Type
			}
		}
	}
	return c.fields[t][name]
}

func (c *converter) text(s string) {
	_ = c.encoder.Encode(s)         // a string always encodes
	c.out.Truncate(c.out.Len() - 1) // the encoder's line end
}

package workconfig

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/treedoc/yamldoc"
)

// parseSyntax also keeps what later checks need of the text.
func (l *loader) parseSyntax(text string, mustBeJSON bool, requiredField string) (*yaml.Node, error) {
	// YAML counts all of these as line breaks.
	l.lines = strings.Split(strings.NewReplacer("\r\n", "\n", "\r", "\n", "\u0085", "\n", "\u2028", "\n", "\u2029", "\n").Replace(text), "\n")
	l.isSmall = len(text) <= smallFileBytes
	return parseSyntax(text, mustBeJSON, requiredField)
}

// parseSyntax reads JSON or YAML. JSON gets its own parser, because the YAML parser rejects some of its escapes.
func parseSyntax(text string, mustBeJSON bool, requiredField string) (*yaml.Node, error) {
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)
	if _, err := input.JSON(text); err == nil {
		r := &jsonReader{decoder: json.NewDecoder(strings.NewReader(text)), text: text, line: 1}
		r.decoder.UseNumber()
		return r.node(), nil
	} else if mustBeJSON {
		return nil, err
	}
	documents, err := yamldoc.Parse(text)
	documents = slices.DeleteFunc(documents, func(n *yaml.Node) bool { return value{node: n}.isNull() })
	switch {
	case err != nil:
		return nil, err
	case len(documents) == 0:
		return nil, errors.New("the file is empty; expected an object with " + requiredField)
	case len(documents) > 1:
		return nil, fmt.Errorf("line %d: a second document; the file must have one", documents[1].Line)
	}
	if len(text) > smallFileBytes && expandedSize(documents[0], map[*yaml.Node]int{}) > maxExpandedSize {
		return nil, fmt.Errorf("line %d: the file's aliases repeat too much; it would have more than %d values", documents[0].Line, maxExpandedSize)
	}
	return documents[0], nil
}

// maxExpandedSize limits the work of reading a file. A file of [MaxFileBytes] reaches it only through aliases.
const maxExpandedSize = 10_000_000

// smallFileBytes is the size up to which a file may have any number of steps, and merges that repeat each other.
const smallFileBytes = 1 << 20

// checkExpansion refuses steps or kinds whose fields have too many values in all, before any is read. Unlike [expandedSize], it does
// not count the fields that a merge overrides.
func checkExpansion(v value) error {
	size := 0
	return v.entries(func(name, entry value) error {
		_ = entry.entries(func(_, field value) error { // whoever reads the entry reports its errors
			size += len(field.node.Value) / bytesPerValue
			for _, item := range field.node.Content {
				size += 1 + len(cmp.Or(item.Alias, item).Value)/bytesPerValue
			}
			return nil
		})
		if size > maxExpandedSize {
			return name.errorf("the file's aliases repeat too much; it would have more than %d values", maxExpandedSize)
		}
		return nil
	})
}

// bytesPerValue is how much of a long text counts as one value.
const bytesPerValue = 32

// expandedSize counts the values of a node with its aliases replaced. A long text counts as several.
func expandedSize(n *yaml.Node, anchors map[*yaml.Node]int) int {
	if n.Kind == yaml.AliasNode {
		return anchors[n.Alias]
	}
	size := 1 + len(n.Value)/bytesPerValue
	for _, child := range n.Content {
		size = min(size+expandedSize(child, anchors), maxExpandedSize+1)
	}
	if n.Anchor != "" {
		anchors[n] = size
	}
	return size
}

// jsonReader converts valid JSON to YAML nodes.
type jsonReader struct {
	decoder *json.Decoder
	text    string
	offset  int64
	line    int // at offset
}

func (r *jsonReader) node() *yaml.Node {
	token, _ := r.decoder.Token()
	r.line += strings.Count(r.text[r.offset:r.decoder.InputOffset()], "\n")
	r.offset = r.decoder.InputOffset()
	node := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: fmt.Sprint(token), Line: r.line}
	switch token {
	case nil:
		node.Tag, node.Value = "!!null", "null"
		return node
	case json.Delim('{'):
		node.Kind = yaml.MappingNode
	case json.Delim('['):
		node.Kind = yaml.SequenceNode
	default:
		return node
	}
	for r.decoder.More() {
		node.Content = append(node.Content, r.node())
	}
	_, _ = r.decoder.Token() // the closing bracket
	return node
}

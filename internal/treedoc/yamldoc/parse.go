package yamldoc

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/coppicehq/coppice/internal/clip"
)

// Parse returns the documents of a text, except for empty ones. It refuses unquoted text that YAML would drop as a tag, an
// anchor, a comment or the start of a block. Errors: [*Error].
func Parse(text string) ([]*yaml.Node, error) {
	if len(text) > MaxBytes {
		return nil, &Error{Line: 1, Problem: fmt.Sprintf("the YAML is larger than %d MiB; use JSON for a tree of this size", MaxBytes>>20)}
	}
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)
	if estimateNodes(text) > maxNodes {
		return nil, &Error{Line: 1, Problem: fmt.Sprintf("the YAML has more than %d keys and values; use JSON for a tree of this size", maxNodes)}
	}
	documents, err := decode(text)
	switch {
	case err != nil && strings.Contains(err.Error(), "exceeded max depth"):
		return nil, tooDeep(1)
	case err != nil:
		return nil, syntaxError(text)
	case len(documents) == 0:
		return nil, nil
	}
	root, c := rootOf(documents), &checker{rest: text, line: 1, column: 1, aliased: map[*yaml.Node]bool{}}
	c.findAliases(root)
	return documents, c.check(root, false)
}

// rootOf returns the only document, or a list of several.
func rootOf(documents []*yaml.Node) *yaml.Node {
	if len(documents) == 1 {
		return documents[0]
	}
	return &yaml.Node{Kind: yaml.SequenceNode, Content: documents}
}

// checker compares nodes with the text that they were parsed from.
type checker struct {
	location
	rest         string // the text from line and column on
	line, column int
	aliased      map[*yaml.Node]bool
}

var (
	// bareTag matches the tag "!", of which the parser leaves no trace in a node.
	bareTag = regexp.MustCompile(`^(&\S+\s+)?!(\s|$)`)
	// hashWord matches a comment that looks like a value, such as #fff.
	hashWord = regexp.MustCompile(`^[ \t]*(#[^\s#]\S*)`)
)

func (c *checker) findAliases(n *yaml.Node) {
	if n.Alias != nil {
		c.aliased[n.Alias] = true
	}
	for _, child := range n.Content {
		c.findAliases(child)
	}
}

// sourceOf returns the text from a node on. It only moves forward, so nodes must come in the order of the text.
func (c *checker) sourceOf(n *yaml.Node) string {
	for i, r := range c.rest {
		if c.line > n.Line || c.line == n.Line && c.column >= n.Column {
			c.rest = c.rest[i:]
			return c.rest
		}
		c.column++
		if r == '\n' || r == '\u0085' || r == '\u2028' || r == '\u2029' { // the line breaks of YAML 1.1
			c.line, c.column = c.line+1, 1
		}
	}
	c.rest = ""
	return ""
}

func (c *checker) check(n *yaml.Node, inList bool) error {
	if err := c.checkText(n, inList); err != nil {
		return err
	}
	depth := len(c.path)
	for i, child := range n.Content {
		if n.Kind == yaml.SequenceNode {
			c.path = append(c.path, "["+strconv.Itoa(i)+"]")
		} else if i%2 == 1 {
			c.path = append(c.path, "."+nameOf(n.Content[i-1]))
		}
		if err := c.check(child, n.Kind == yaml.SequenceNode); err != nil {
			return err
		}
		c.path = c.path[:depth]
	}
	return nil
}

func (c *checker) checkText(n *yaml.Node, inList bool) error {
	source := c.sourceOf(n)
	isPlain, isEmpty := n.Kind == yaml.ScalarNode && n.Style == 0, n.Value == ""
	switch {
	case n.Style&yaml.TaggedStyle != 0 && !hasJSONTag(n) && !isMerge(n):
		return c.errorf(n.Line, "the tag %s is not supported; if it is part of a text, put the value in quotes",
			clip.String(strings.TrimSuffix(n.Tag, ","), 60))
	case (isPlain || n.Style == yaml.FlowStyle || inList) && bareTag.MatchString(source):
		return c.errorf(n.Line, "YAML takes ! for a tag, and drops it; put the value in quotes")
	case isPlain && isEmpty && n.Anchor != "" && !c.aliased[n]:
		return c.errorf(n.Line, "has no value, since & begins an anchor; put &%s in quotes", clip.String(n.Anchor, 60))
	case isPlain && isEmpty && inList && hashWord.MatchString(source):
		return c.errorf(n.Line, "has no value, since # begins a comment; put %s in quotes", clip.String(hashWord.FindStringSubmatch(source)[1], 60))
	case isEmpty && inList && n.Style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0:
		return c.errorf(n.Line, "has no value, since | and > begin a block of text; put the item in quotes")
	}
	return nil
}

// hasJSONTag reports whether a node's tag is that of a type that JSON has.
func hasJSONTag(n *yaml.Node) bool {
	switch n.Kind {
	case yaml.MappingNode:
		return n.Tag == "!!map"
	case yaml.SequenceNode:
		return n.Tag == "!!seq"
	}
	return slices.Contains([]string{"!!str", "!!int", "!!float", "!!bool", "!!null"}, n.Tag)
}

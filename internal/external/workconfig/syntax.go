package workconfig

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/coppicehq/coppice/internal/input"
)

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
	var root *yaml.Node
	for decoder := yaml.NewDecoder(strings.NewReader(text)); ; {
		var document yaml.Node
		switch err := decoder.Decode(&document); {
		case errors.Is(err, io.EOF) && root == nil:
			return nil, errors.New("the file is empty; expected an object with " + requiredField)
		case errors.Is(err, io.EOF):
			return root, nil
		case err != nil:
			return nil, yamlError(text, err)
		case len(document.Content) == 0 || value{node: document.Content[0]}.isNull():
		case root != nil:
			return nil, fmt.Errorf("line %d: a second document; the file must have one", document.Content[0].Line)
		default:
			root = document.Content[0]
		}
	}
}

// yamlError adds the usual causes, which are hard to see, to an error of the parser.
func yamlError(text string, err error) error {
	message := strings.TrimPrefix(err.Error(), "yaml: ")
	switch {
	case strings.Contains("\n"+text, "\n```"):
		message += "; remove the Markdown code fence"
	case strings.Contains("\n"+text, "\n\t"):
		message += "; indent YAML with spaces, not tabs"
	case strings.Contains(text, "\u00a0"):
		message += "; replace the non-breaking spaces (U+00A0) with plain ones"
	}
	return errors.New(message)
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

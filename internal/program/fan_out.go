package program

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/external"
	"github.com/coppicehq/coppice/internal/human"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/tree"
)

// maxFanOutBytes limits the file of a fan-out, which is inserted from memory in one transaction.
const maxFanOutBytes = 256 << 20

// fanOut returns the error with which the job fans out, or nil if the program did not ask for that. An empty file is a
// fan-out without children, so that an empty input still reaches the finalizer. From a finalizer it is nothing.
func (a *attempt) fanOut() error {
	text, exists, err := a.readFile(fanOutFile, maxFanOutBytes)
	if !exists {
		return nil
	}
	var children []*tree.Node
	if err == nil {
		children, err = parseChildren(text)
	}
	switch {
	case err != nil:
		return external.BadFanOut(fmt.Errorf("COPPICE_FAN_OUT_FILE: %w", err))
	case a.finalizer && len(children) == 0:
		return nil
	}
	a.fannedOut = true
	return engine.FanOut(children...)
}

// parseChildren reads JSON Lines. A document may also span lines, as jq prints it, or be an array of documents.
func parseChildren(text string) (children []*tree.Node, err error) {
	decoder := json.NewDecoder(strings.NewReader(text))
	for inArray := false; ; {
		rest := strings.TrimLeft(text[decoder.InputOffset():], ", \t\r\n")
		switch {
		case rest == "" && !inArray && !decoder.More():
			return children, nil
		case strings.HasPrefix(rest, "[") && !inArray, strings.HasPrefix(rest, "]") && inArray:
			_, err = decoder.Token()
			inArray = !inArray
		case len(children) == tree.MaxNodes:
			err = fmt.Errorf("more than %s children; fan out to jobs that each fan out to a part", human.Count(tree.MaxNodes))
		default:
			var child *tree.Node
			child, err = nextChild(decoder)
			children = append(children, child)
		}
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", 1+strings.Count(text[:len(text)-len(rest)], "\n"), err)
		}
	}
}

func nextChild(decoder *json.Decoder) (*tree.Node, error) {
	var document json.RawMessage
	switch err := decoder.Decode(&document); {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return nil, errors.New("invalid JSON: a closing quote or bracket is missing")
	case err != nil:
		return nil, fmt.Errorf("invalid JSON: %w", err)
	}
	child, err := treedoc.Child(document)
	if invalid, ok := errors.AsType[*treedoc.Error](err); ok {
		err = &treedoc.Error{Path: invalid.Path, Problem: invalid.Problem} // a position would be relative to this document
	}
	return child, err
}

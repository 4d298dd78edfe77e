package runner

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/internal/util/bounded"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// maxDocumentBytes limits one child of a fan-out, with its descendants.
const maxDocumentBytes = 64 << 20

type childEditsKey struct{}

// WithChildEdits returns the context for a [Handler] whose fan-out is edited as it is read.
func WithChildEdits(ctx context.Context, edits ...treedoc.Edit) context.Context {
	return context.WithValue(ctx, childEditsKey{}, edits)
}

// Children reads the documents of a fan-out: JSON Lines, documents that span lines as jq prints them, or arrays of them. It
// counts all jobs before it builds any, because a job needs far more memory than its text.
func Children(ctx context.Context, text io.ReadSeeker) (children []*tree.Node, err error) {
	edits, _ := ctx.Value(childEditsKey{}).([]treedoc.Edit)
	jobs := 0
	err = eachDocument(text, func(document []byte) error {
		jobs++
		if bytes.Contains(document, []byte(`"children"`)) {
			countDescendants(json.NewDecoder(bytes.NewReader(document)), &jobs)
		}
		if jobs > tree.MaxNodes {
			return fmt.Errorf("more than %s children; fan out to jobs that each fan out to a part", human.Count(tree.MaxNodes))
		}
		return nil
	})
	if err != nil {
		return nil, quoteChildError(ctx, err)
	}
	err = eachDocument(text, func(document []byte) error {
		child, err := treedoc.Child(document, edits...)
		if invalid, ok := errors.AsType[*treedoc.Error](err); ok {
			err = &treedoc.Error{Path: invalid.Path, Problem: invalid.Problem} // a position would be relative to this document
		}
		children = append(children, child)
		return err
	})
	return children, quoteChildError(ctx, err)
}

// quoteChildError applies [QuoteError] to the problem of a document, and keeps its position.
func quoteChildError(ctx context.Context, err error) error {
	if invalid, ok := errors.AsType[*ChildError](err); ok {
		invalid.Err = QuoteError(ctx, invalid.Err)
	}
	return err
}

// ChildError says where a fan-out is invalid.
type ChildError struct {
	Index int // of the document, from 0
	Line  int // from 1
	Err   error
}

func (e *ChildError) Error() string { return fmt.Sprintf("line %d: %v", e.Line, e.Err) }

func eachDocument(text io.ReadSeeker, visit func(document []byte) error) error {
	if _, err := text.Seek(0, io.SeekStart); err != nil {
		return err
	}
	for i, values := 0, input.NewValues(input.Decode(text, nil), maxDocumentBytes); ; i++ {
		document, err := values.Next()
		switch {
		case err == nil:
			err = visit(document)
		case errors.Is(err, io.EOF):
			return nil
		case errors.Is(err, input.ErrEncoding):
			err = errors.New("undecodable text; write it as UTF-8")
		case errors.As(err, new(*bounded.Error)):
			err = fmt.Errorf("the document is larger than %s", human.Bytes(maxDocumentBytes))
		}
		if err != nil {
			return &ChildError{Index: i, Line: values.Line(), Err: err}
		}
	}
}

// countDescendants adds those of the next document, which is valid JSON, to jobs. It returns false if it stopped early: at
// the limit, or at something that the parser refuses.
func countDescendants(d *json.Decoder, jobs *int) bool {
	next := func() json.Token {
		token, _ := d.Token()
		return token
	}
	if next() != json.Delim('{') {
		return false
	}
	for d.More() {
		if next() != "children" {
			_ = d.Decode(new(json.RawMessage))
			continue
		}
		if list := next(); list == nil {
			continue
		} else if list != json.Delim('[') {
			return false
		}
		for d.More() {
			*jobs++
			if *jobs > tree.MaxNodes || !countDescendants(d, jobs) {
				return false
			}
		}
		next()
	}
	return next() == json.Delim('}')
}

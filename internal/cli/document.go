package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/tree"
)

// maxDocumentBytes limits a file that defines jobs, since it is read into memory.
const maxDocumentBytes = 64 << 20

// document is a valid job, tree or list.
type document struct {
	source string          // the file's name; empty if flags define it
	json   json.RawMessage // every part is on the line that it has in the source
	isList bool
	plan   *tree.Plan
}

// readDocument reads and validates a file, or standard input if the name is "-".
func readDocument(cmd *cobra.Command, name string) (*document, error) {
	text, err := readSource(cmd, name, func(r io.Reader) (string, error) { return input.Text(r, maxDocumentBytes) })
	if name == "-" {
		name = "standard input"
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return parseDocument(name, text)
}

// readSource passes a file to read, or standard input if the name is "-".
func readSource[T any](cmd *cobra.Command, name string, read func(io.Reader) (T, error)) (value T, err error) {
	if name == "-" {
		return readStdin(cmd, read)
	}
	file, err := os.Open(name) //nolint:gosec // the user names it
	if err != nil {
		return value, err
	}
	value, err = read(file)
	return value, errors.Join(err, file.Close())
}

func parseDocument(source, text string) (d *document, err error) {
	d = &document{source: source, json: []byte(text)}
	if d.isList = treedoc.IsList(d.json); d.isList {
		d.plan, err = treedoc.PlanList(d.json)
	} else {
		var job *treedoc.Job
		if job, err = treedoc.Parse(d.json); err == nil {
			d.plan, err = job.Plan()
		}
	}
	if invalid, ok := errors.AsType[*treedoc.Error](err); ok {
		return nil, d.locate(invalid)
	}
	return d, err
}

// locate adds the file and the line to an error.
func (d *document) locate(invalid *treedoc.Error) error {
	return fmt.Errorf("%s:%d: %w", d.source, treedoc.Line(d.json, invalid.Path), invalid)
}

// errorAt returns an error about a field of the job at a position in the plan ([tree.Plan.Path]).
func (d *document) errorAt(inPlan, field, problem string) error {
	path := treedoc.Path(inPlan)
	if d.isList {
		path = treedoc.ListPath(inPlan)
	}
	invalid := &treedoc.Error{Path: strings.TrimPrefix(path+"."+field, "."), Problem: problem}
	if d.source == "" {
		return invalid
	}
	return d.locate(invalid)
}

// encodeJob returns a job as a document. It keeps the characters of the args as they are.
func encodeJob(job *treedoc.Job) ([]byte, error) {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(job)
	return out.Bytes(), err
}

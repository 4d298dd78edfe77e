package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/internal/treedoc/yamldoc"
	"github.com/coppicehq/coppice/tree"
)

// maxDocumentBytes limits a file that defines jobs, since it is read into memory.
const maxDocumentBytes = 64 << 20

// largeHeap is where the collector keeps a process that handles the largest documents, so that it fits into 1 GiB.
const largeHeap = 700 << 20

// limitHeap sets the process's soft memory limit, unless the user has.
func (a *App) limitHeap(limit int64) {
	if a.ownsProcess && a.Env("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(limit)
	}
}

// document is a valid job, tree or list.
type document struct {
	source string          // the file's name; empty if flags define it
	json   json.RawMessage // every part is on the line that it has in the source
	isList bool
	plan   *tree.Plan
}

// readDocument reads and validates a file, or standard input if the name is "-".
func readDocument(cmd *cobra.Command, name string) (*document, error) {
	d, err := loadDocument(cmd, name)
	if err == nil {
		err = d.check()
	}
	if err == nil {
		return d, nil
	}
	isTable := slices.Contains([]string{".csv", ".tsv", ".jsonl", ".ndjson"}, strings.ToLower(filepath.Ext(name)))
	if isTable || strings.Contains(err.Error(), "only one value is allowed") {
		err = fmt.Errorf("%w; to insert a child for each row of a file, use --each", err)
	}
	return nil, err
}

// loadDocument is [readDocument] without [document.check].
func loadDocument(cmd *cobra.Command, name string) (d *document, err error) {
	d = &document{source: name}
	var text string
	if name == "-" {
		d.source = "standard input"
		if text, err = readStdin(cmd, func(r io.Reader) (string, error) { return input.Text(r, maxDocumentBytes) }); err != nil {
			return nil, fmt.Errorf("%s: %w", d.source, err)
		}
	} else if text, err = input.TextFile(name, maxDocumentBytes); err != nil {
		if strings.HasPrefix(strings.TrimLeft(name, "' "), "{") {
			return nil, errors.New(`expected the name of a file; to pass the document itself, pipe it to "-"`)
		}
		return nil, err
	}
	d.json = json.RawMessage(text)
	if err = treedoc.CheckSize(d.json, 0, tree.MaxNodes); err == nil && !json.Valid(d.json) {
		_, err = input.JSON(text)
	}
	if err != nil && isYAML(name, text) {
		d.json, err = yamldoc.ToJSON(text, maxDocumentBytes)
	}
	if invalid, ok := errors.AsType[*yamldoc.Error](err); ok {
		return nil, fmt.Errorf("%s:%d: %w", d.source, invalid.Line, &treedoc.Error{Path: invalid.Path, Problem: invalid.Problem})
	} else if err != nil {
		return nil, fmt.Errorf("%s: %w", d.source, err)
	}
	d.isList = treedoc.IsList(d.json)
	return d, nil
}

// isYAML reports whether a text that is not valid JSON is meant as YAML. Broken JSON is often valid YAML with another meaning.
func isYAML(name, text string) bool {
	switch strings.ToLower(filepath.Ext(name)) {
	case ".yaml", ".yml":
		return true
	case ".json":
		return false
	}
	return strings.IndexAny(strings.TrimSpace(text), "{[/") != 0
}

// check validates the document, and sets its plan.
func (d *document) check() (err error) {
	if d.isList {
		d.plan, err = treedoc.PlanList(d.json)
	} else {
		_, d.plan, err = treedoc.PlanJob(d.json)
	}
	if invalid, ok := errors.AsType[*treedoc.Error](err); ok {
		return d.locate(invalid)
	}
	return err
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

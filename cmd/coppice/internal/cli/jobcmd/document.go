package jobcmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/internal/treedoc/yamldoc"
	"github.com/coppicehq/coppice/internal/util/jsonedit"
	"github.com/coppicehq/coppice/tree"
)

// maxDocumentBytes limits a file that defines jobs, since it is read into memory.
const maxDocumentBytes = 64 << 20

var errParamWithoutPipeline = errors.New(`--param needs the name of a pipeline file, which has "steps"`)

// Document is a valid job, tree or list.
type Document struct {
	Source string          // the file's name; empty if flags define it
	JSON   json.RawMessage // every part is on the line that it has in the source
	IsList bool
	plan   *tree.Plan

	warnings    []string // about a pipeline file
	asks        bool     // one of them calls for a confirmation
	note        string   // about the file's dates
	namesPeriod bool     // that file has a date or time param
}

// readDocument reads and validates a file, or standard input if the name is "-". A pipeline file becomes one run, with the params.
func readDocument(cmd *cobra.Command, name string, params []string) (*Document, error) {
	if workconfig.IsPipeline(name) {
		return readRun(name, params)
	}
	d, err := LoadDocument(cmd, name)
	if err == nil && len(params) > 0 {
		return nil, errParamWithoutPipeline
	}
	if err == nil {
		err = d.Check()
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

// LoadDocument is [readDocument] without [Document.Check].
func LoadDocument(cmd *cobra.Command, name string) (d *Document, err error) {
	d = &Document{Source: name}
	var text string
	if name == "-" {
		d.Source = "standard input"
		if text, err = app.ReadStdin(cmd, func(r io.Reader) (string, error) { return input.Text(r, maxDocumentBytes) }); err != nil {
			return nil, fmt.Errorf("%s: %w", d.Source, err)
		}
	} else if text, err = input.TextFile(name, maxDocumentBytes); err != nil {
		if strings.HasPrefix(strings.TrimLeft(name, "' "), "{") {
			return nil, errors.New(`expected the name of a file; to pass the document itself, pipe it to "-"`)
		}
		return nil, err
	}
	d.JSON = json.RawMessage(text)
	if err = treedoc.CheckSize(d.JSON, 0, tree.MaxNodes); err == nil && !json.Valid(d.JSON) {
		_, err = input.JSON(text)
	}
	if err != nil && isYAML(name, text) {
		d.JSON, err = yamldoc.ToJSON(text, maxDocumentBytes)
	}
	if invalid, ok := errors.AsType[*yamldoc.Error](err); ok {
		return nil, fmt.Errorf("%s:%d: %w", d.Source, invalid.Line, &treedoc.Error{Path: invalid.Path, Problem: invalid.Problem})
	} else if err != nil {
		return nil, fmt.Errorf("%s: %w", d.Source, err)
	}
	d.IsList = treedoc.IsList(d.JSON)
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

// Check validates the document, and sets its plan.
func (d *Document) Check() (err error) {
	if d.IsList {
		d.plan, err = treedoc.PlanList(d.JSON)
	} else {
		_, d.plan, err = treedoc.PlanJob(d.JSON)
	}
	if invalid, ok := errors.AsType[*treedoc.Error](err); ok {
		return d.locate(invalid)
	}
	return err
}

// locate adds the file and the line to an error.
func (d *Document) locate(invalid *treedoc.Error) error {
	return fmt.Errorf("%s:%d: %w", d.Source, treedoc.Line(d.JSON, invalid.Path), invalid)
}

// errorAt returns an error about a field of the job at a position in the plan ([tree.Plan.Path]).
func (d *Document) errorAt(inPlan, field, problem string) error {
	path := treedoc.Path(inPlan)
	if d.IsList {
		path = treedoc.ListPath(inPlan)
	}
	invalid := &treedoc.Error{Path: strings.TrimPrefix(path+"."+field, "."), Problem: problem}
	if d.Source == "" {
		return invalid
	}
	return d.locate(invalid)
}

// EncodeJob returns a job as a document. It keeps the characters of the args as they are.
func EncodeJob(job *treedoc.Job) ([]byte, error) {
	text, err := jsonedit.Marshal(job)
	return append(text, '\n'), err
}

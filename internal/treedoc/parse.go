package treedoc

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/tree"
)

// Parse reads a document. It rejects unknown and repeated fields, and treats null as absent, except in args. [Job.Plan]
// checks the values. Errors: [*Error].
func Parse(data []byte) (*Job, error) {
	p, err := newParser(data, false)
	if err != nil {
		return nil, err
	}
	return p.job()
}

// PlanJob is [Parse] and [Job.Plan] in a fraction of the memory. It also returns the root, unless the error came before the
// root's end, with an empty list in place of its children. Errors: [*Error].
func PlanJob(data []byte) (*Job, *tree.Plan, error) {
	p, err := newParser(data, true)
	if err != nil {
		return nil, nil, err
	}
	root, err := p.job()
	if err != nil {
		return root, nil, err
	}
	plan, err := newPlan(Path, p.nodes[0])
	return root, plan, err
}

func newParser(data []byte, toNodes bool) (*parser, error) {
	if err := CheckSize(data, 0, tree.MaxNodes); err != nil {
		return nil, &Error{Problem: err.Error()}
	}
	if !utf8.Valid(data) {
		return nil, &Error{Problem: "the document is not valid UTF-8"}
	}
	if !json.Valid(data) {
		_, err := input.JSON(string(data))
		return nil, &Error{Problem: err.Error()}
	}
	p := &parser{decoder: json.NewDecoder(bytes.NewReader(data)), fields: map[string]int{}, names: fieldNames(reflect.TypeFor[Job]())}
	p.toNodes = toNodes
	p.decoder.DisallowUnknownFields()
	for i, name := range p.names {
		p.fields[name] = i
	}
	return p, nil
}

// parser reads valid JSON in one pass, so that it knows the path of an error.
type parser struct {
	decoder *json.Decoder
	fields  map[string]int // the index of each field of Job
	names   []string
	path    position

	inFailureJob bool

	toNodes bool         // convert each job as soon as it is read, and keep only its node
	nodes   []*tree.Node // those whose parent has not ended yet
	edits   []Edit       // applied before that conversion
}

// position is the index among its siblings of each job on the way from the root.
type position []int

func (p position) errorf(field, format string, args ...any) *Error {
	var steps []string
	for _, i := range p {
		steps = append(steps, fmt.Sprintf("children[%d]", i))
	}
	if n := len(steps); n > 12 {
		steps = slices.Concat(steps[:6], []string{"*"}, steps[n-5:])
	}
	if field != "" {
		steps = append(steps, field)
	}
	return &Error{strings.Join(steps, "."), fmt.Sprintf(format, args...)}
}

func (p *parser) job() (*Job, error) {
	if token, _ := p.decoder.Token(); token != json.Delim('{') {
		return nil, p.path.errorf("", "expected an object with a kind")
	}
	job, firstChild := new(Job), len(p.nodes)
	var seen uint64
	hasPriority := false
	for p.decoder.More() {
		token, _ := p.decoder.Token()
		name, _ := token.(string)
		i, known := p.fields[name]
		var err error
		switch {
		case !known:
			err = p.path.errorf(clip.String(name, 60), "unknown field; %s", suggest(name, p.names))
		case seen&(1<<i) != 0:
			err = p.path.errorf(name, "given more than once")
		case name == "children":
			job.Children, err = p.children()
		case name == "on_failure":
			job.OnFailure, err = p.failureJob()
		case name == "priority":
			var priority *int
			err = p.value(name, reflect.ValueOf(&priority).Elem())
			if hasPriority = priority != nil; hasPriority {
				job.Priority = *priority
			}
		default:
			err = p.value(name, reflect.ValueOf(job).Elem().Field(i))
		}
		if err != nil {
			return nil, err
		}
		seen |= 1 << i
	}
	if _, err := p.decoder.Token(); err != nil || !p.toNodes {
		return job, err
	}
	for _, edit := range p.edits {
		edit(job, hasPriority)
	}
	node, err := job.node(p.path)
	if err == nil && job.Children != nil {
		node.Add(p.nodes[firstChild:]...)
	}
	p.nodes = append(p.nodes[:firstChild], node)
	return job, err
}

func (p *parser) children() ([]*Job, error) {
	switch token, err := p.decoder.Token(); {
	case err == nil && token == nil:
		return nil, nil
	case token != json.Delim('['):
		return nil, p.path.errorf("children", "expected a list of jobs")
	}
	children := []*Job{}
	for i := 0; p.decoder.More(); i++ {
		p.path = append(p.path, i)
		child, err := p.job()
		if err != nil {
			return nil, err
		}
		p.path = p.path[:len(p.path)-1]
		if !p.toNodes {
			children = append(children, child)
		}
	}
	_, err := p.decoder.Token()
	return children, err
}

func (p *parser) value(name string, field reflect.Value) error {
	into := field.Addr().Interface()
	switch list := into.(type) {
	case *[]Need:
		into = (*needList)(list)
	case *[]string, *map[string]string:
		into = &collection{into}
	}
	err := p.decoder.Decode(into)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		expected := map[reflect.Kind]string{
			reflect.String: "a string", reflect.Int: "a whole number", reflect.Float64: "a number", reflect.Slice: "a list",
			reflect.Map: "an object", reflect.Struct: "an object", reflect.Bool: "true or false",
		}[wrong.Type.Kind()]
		return p.path.errorf(strings.TrimSuffix(name+"."+wrong.Field, "."), "expected %s, got %s", expected, clip.String(wrong.Value, 60))
	} else if err == nil {
		return nil
	}
	problem := strings.TrimPrefix(err.Error(), "json: ")
	if unknown, ok := strings.CutPrefix(problem, "unknown field "); ok {
		problem = clip.String(problem, 80) + "; " + suggest(strings.Trim(unknown, `"`), fieldNames(field.Type().Elem()))
	}
	return p.path.errorf(name, "%s", clip.String(problem, 200))
}

// fieldNames returns the JSON names of a struct's fields.
func fieldNames(t reflect.Type) (names []string) {
	for f := range t.Fields() {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		names = append(names, name)
	}
	return names
}

// synonyms are what other job queues call the fields.
//
//nolint:gochecknoglobals // a table that is never changed
var synonyms = map[string]string{
	"type": "kind", "task": "kind", "name": "kind", "payload": "args", "data": "args", "params": "args", "arguments": "args",
	"input": "args", "jobs": "children", "childs": "children", "steps": "children", "retries": "max_attempts", "max_retries": "max_attempts",
	"scheduled_at": "run_at", "unique_key": "dedup_key", "metadata": "meta", "labels": "tags", "max": "cap", "pipeline": "schedule",
}

// suggest says which of the known fields was meant by an unknown one.
func suggest(name string, known []string) string {
	meant := synonyms[strings.ToLower(name)]
	if !slices.Contains(known, meant) {
		meant = input.Nearest(clip.String(name, 60), known)
	}
	if meant != "" {
		return fmt.Sprintf("did you mean %q?", meant)
	}
	return "expected one of " + strings.Join(slices.DeleteFunc(slices.Clone(known), func(s string) bool { return s == "$schema" }), ", ")
}

package treedoc

import (
	"cmp"
	"encoding/json"
	"errors"
	"reflect"
	"strings"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/tree"
)

// List is a document with several jobs or trees. It can also be written as a bare list of jobs.
type List struct {
	Jobs   []*Job `json:"jobs" minItems:"1" doc:"Jobs, or roots with their children."`
	Schema string `json:"$schema,omitempty" doc:"Where an editor finds the JSON Schema. It is ignored."`
}

// PlanList parses and validates a [List], as [Parse] and [Job.Plan] do for one job. Errors: [*Error].
func PlanList(data []byte) (*tree.Plan, error) {
	nodes, err := listNodes(data)
	if invalid, ok := errors.AsType[*Error](err); ok && strings.HasPrefix(invalid.Path, "children") {
		invalid.Path = "jobs" + strings.TrimPrefix(invalid.Path, "children")
	}
	if err != nil {
		return nil, err
	}
	return newPlan(ListPath, nodes...)
}

// listNodes reads the jobs of a list as if they were the children of a job.
func listNodes(data []byte) ([]*tree.Node, error) {
	p, err := newParser(data, true)
	if err != nil {
		return nil, err
	}
	if isArray(data) {
		_, err = p.children()
	} else {
		err = p.list()
	}
	switch {
	case err != nil || len(p.nodes) > 0:
		return p.nodes, err
	case isArray(data):
		return nil, &Error{Problem: "expected at least one job"}
	}
	return nil, malformedList("")
}

func malformedList(field string) error {
	return &Error{Path: clip.String(field, 60), Problem: `expected an object whose only field is "jobs", with at least one job`}
}

// list reads the object form of a list.
func (p *parser) list() (err error) {
	if token, _ := p.decoder.Token(); token != json.Delim('{') {
		return malformedList("")
	}
	for seen := map[string]bool{}; p.decoder.More() && err == nil; {
		token, _ := p.decoder.Token()
		name, _ := token.(string)
		switch {
		case seen[name]:
			err = malformedList(name)
		case name == "jobs":
			_, err = p.children()
		case name == "$schema":
			err = p.value("$schema", reflect.ValueOf(new(string)).Elem())
		default:
			err = malformedList(name)
		}
		seen[name] = true
	}
	return err
}

// ListPath is [Path] for a list.
func ListPath(inPlan string) string {
	root, _, _ := strings.Cut(inPlan, "/")
	return strings.TrimSuffix("jobs"+cmp.Or(strings.TrimPrefix(root, "root"), "[0]")+"."+Path(inPlan), ".")
}

package treedoc

import (
	"cmp"
	"encoding/json"
	"errors"
	"strings"

	"github.com/coppicehq/coppice/tree"
)

// List is a document with several jobs or trees.
type List struct {
	Jobs []*Job `json:"jobs" minItems:"1" doc:"Jobs, or roots with their children."`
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
func listNodes(data []byte) (nodes []*tree.Node, err error) {
	p, err := newParser(data)
	if err != nil {
		return nil, err
	}
	malformed := &Error{Problem: `expected an object whose only field is "jobs", with at least one job`}
	for _, want := range []json.Token{json.Delim('{'), "jobs"} {
		if token, _ := p.decoder.Token(); token != want {
			return nil, malformed
		}
	}
	jobs, err := p.children()
	if err != nil {
		return nil, err
	}
	if len(jobs) == 0 || p.decoder.More() {
		return nil, malformed
	}
	for i, job := range jobs {
		node, err := job.node(position{i})
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, node)
	}
	return nodes, nil
}

// ListPath is [Path] for a list.
func ListPath(inPlan string) string {
	root, _, _ := strings.Cut(inPlan, "/")
	return strings.TrimSuffix("jobs"+cmp.Or(strings.TrimPrefix(root, "root"), "[0]")+"."+Path(inPlan), ".")
}

package treedoc

import (
	"cmp"
	"strings"

	"github.com/coppicehq/coppice/tree"
)

// Edit changes each job of a document before it is validated. hasPriority tells a priority of 0 from none.
type Edit func(job *Job, hasPriority bool)

// Child parses and validates the document of one child of a fan-out. What concerns several children, such as a repeated
// key, is checked by [tree.NewFanOut]. Errors: [*Error].
func Child(data []byte, edits ...Edit) (*tree.Node, error) {
	p, err := newParser(data, true)
	if err != nil {
		return nil, err
	}
	p.edits = edits
	if _, err := p.job(); err != nil {
		return nil, err
	}
	node := p.nodes[0]
	_, err = tree.NewFanOut(node)
	return node, planError(Path, err)
}

// PlanFanOut parses and validates the children of a fan-out, which are a list of documents. Errors: [*Error].
func PlanFanOut(data []byte) (*tree.Plan, error) {
	p, err := newParser(data, true)
	if err != nil {
		return nil, err
	}
	if _, err := p.children(); err != nil {
		return nil, err
	}
	plan, err := tree.NewFanOut(p.nodes...)
	return plan, planError(fanOutPath, err)
}

// fanOutPath is [Path] for the children of a fan-out.
func fanOutPath(inPlan string) string {
	first, _, _ := strings.Cut(inPlan, "/")
	_, index, _ := strings.Cut(first, "[")
	return strings.TrimSuffix("children["+cmp.Or(index, "0]")+"."+Path(inPlan), ".")
}

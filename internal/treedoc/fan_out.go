package treedoc

import "github.com/coppicehq/coppice/tree"

// Child parses and validates the document of one child of a fan-out. What concerns several children, such as a repeated
// key, is checked by [tree.NewFanOut]. Errors: [*Error].
func Child(data []byte) (*tree.Node, error) {
	job, err := Parse(data)
	if err != nil {
		return nil, err
	}
	node, err := job.node(nil)
	if err != nil {
		return nil, err
	}
	_, err = tree.NewFanOut(node)
	return node, planError(Path, err)
}

package tree

// NewPlanWithLimit is NewPlan with a custom limit on the number of nodes.
func NewPlanWithLimit(maxNodes int, nodes ...*Node) (*Plan, error) {
	return (&Plan{Roots: len(nodes)}).fill(maxNodes, nodes)
}

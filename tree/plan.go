package tree

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/clip"
)

// Plan is a validated forest, flattened so that every parent comes before its children and a node's
// descendants follow it without a gap (preorder). Ids assigned in the order of Specs therefore increase
// from ancestors to descendants, and a tree's early branches finish before its late ones start.
type Plan struct {
	Specs []Spec
	Roots int // how many of Specs are roots
	// FanOut is true if the plan's roots are children of an existing job rather than roots of new trees.
	FanOut bool
	// SealBy is the longest that the job stays open to more children after a fan-out. Zero means that it is sealed.
	SealBy time.Duration
}

// NewPlan validates and flattens the nodes and their descendants. If any node exceeds a limit, appears twice or is its
// own ancestor, the whole plan fails with an [*InvalidError] for the first such node. Nodes are not changed and may be
// planned again.
func NewPlan(nodes ...*Node) (*Plan, error) {
	return (&Plan{Roots: len(nodes)}).fill(MaxNodes, nodes)
}

// NewFanOut is like [NewPlan] for the children of an existing job. They may have keys and all belong to one tree. The
// list may be empty.
func NewFanOut(children ...*Node) (*Plan, error) {
	return (&Plan{Roots: len(children), FanOut: true}).fill(MaxNodes, children)
}

// NewOpenFanOut is like [NewFanOut] for a job that stays open to more children. It must be sealed within d, which is at
// most [MaxDuration]; zero means [DefaultSealBy].
func NewOpenFanOut(d time.Duration, children ...*Node) (*Plan, error) {
	if d < 0 || d > MaxDuration {
		return nil, fmt.Errorf("coppice: invalid fan-out: the seal timeout %v is outside 0 to %v", d, MaxDuration)
	}
	plan, err := NewFanOut(children...)
	if err == nil {
		plan.SealBy = cmp.Or(d, DefaultSealBy)
	}
	return plan, err
}

// Join concatenates plans, none of them a fan-out. No two specs may have the same dedup key.
func Join(plans ...*Plan) *Plan {
	if len(plans) == 1 {
		return plans[0]
	}
	size := 0
	for _, p := range plans {
		size += len(p.Specs)
	}
	out := &Plan{Specs: make([]Spec, 0, size)}
	for _, p := range plans {
		at := len(out.Specs)
		out.Specs = append(out.Specs, p.Specs...)
		for i := at; i < len(out.Specs); i++ {
			s := &out.Specs[i]
			s.Root += at
			if s.Parent < 0 {
				s.ordinal += out.Roots
			} else {
				s.Parent += at
			}
		}
		out.Roots += p.Roots
	}
	return out
}

// fill adds the nodes to the plan and validates it. maxNodes limits the number of jobs.
func (p *Plan) fill(maxNodes int, nodes []*Node) (*Plan, error) {
	if err := p.walk(maxNodes, 0, nodes); err != nil {
		return nil, err
	}
	if err := cmp.Or(p.check(), p.checkOnceRows()); err != nil {
		return nil, err
	}
	return p, nil
}

// walk adds the nodes and their descendants to the plan. maxNodes limits the number of jobs added, and first is the
// index of nodes[0] among the roots.
func (p *Plan) walk(maxNodes, first int, nodes []*Node) error {
	type frame struct {
		node            *Node
		parent, ordinal int
		depth           int
	}
	// Use an explicit stack instead of recursion, because the caller controls the depth of the tree.
	stack := slices.Grow(make([]frame, 0, 8), len(nodes)) // a small one is not on the heap
	for i := len(nodes) - 1; i >= 0; i-- {
		stack = append(stack, frame{node: nodes[i], parent: -1, ordinal: first + i})
	}
	before := len(p.Specs)
	seen := make(map[*Node]struct{}, len(nodes))
	var inherited map[string]string
	for len(stack) > 0 {
		f := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		i := len(p.Specs)
		if i == cap(p.Specs) { // specs are large, so grow faster than append: double, or fit all pending nodes
			more := max(1+len(stack), i)
			if i-before+len(stack) > 1_000 { // grow once, so that a large plan is never in memory twice
				more = f.node.size(maxNodes)
				for _, pending := range stack {
					more += pending.node.size(maxNodes - more)
				}
			}
			p.Specs = slices.Grow(p.Specs, more)
		}
		p.Specs = append(p.Specs, Spec{Parent: f.parent, Root: i, Depth: f.depth, ordinal: f.ordinal, child: f.parent >= 0 || p.FanOut})
		s := &p.Specs[i]
		if f.parent >= 0 {
			s.Root, s.blocked = p.Specs[f.parent].Root, p.Specs[f.parent].blocked
			s.isStep = !p.Specs[f.parent].child && !p.Specs[f.parent].isFailureJob
			s.belowFailureJob = p.Specs[s.Root].isFailureJob
		}
		if f.node == nil {
			return p.invalid(i, "node", "is nil; make nodes with tree.New")
		}
		if _, ok := seen[f.node]; ok {
			return p.invalid(i, "node", "appears in the insert twice; every node needs a tree.New of its own")
		}
		seen[f.node] = struct{}{}
		switch {
		case i-before >= maxNodes:
			return p.invalid(i, "node", fmt.Sprintf("is one more than the %d jobs that one insert takes", maxNodes))
		case f.depth >= MaxDepth:
			return p.invalid(i, "node", fmt.Sprintf("is deeper than the %d levels that one insert takes", MaxDepth))
		}
		if err := f.node.fill(s); err != nil {
			var fe fieldError
			if errors.As(err, &fe) {
				return p.invalid(i, fe.field, fe.problem)
			}
			return err
		}
		if f.parent >= 0 && p.Specs[f.parent].Meta != nil {
			meta := p.Specs[f.parent].Meta
			bare := s.Meta == nil // such jobs share one map
			if bare && sameInherited(inherited, meta) {
				s.Meta = inherited
			}
			s.inherit(meta)
			if bare {
				inherited = s.Meta
			}
		}
		for c := len(f.node.children) - 1; c >= 0; c-- {
			stack = append(stack, frame{node: f.node.children[c], parent: i, ordinal: c, depth: f.depth + 1})
		}
	}
	return nil
}

// size counts the node and its descendants. It stops at about limit, since they may form a cycle.
func (n *Node) size(limit int) int {
	count := 1
	for parents := []*Node{n}; n != nil && len(parents) > 0 && count < limit; parents = parents[1:] {
		count += len(parents[0].children)
		for _, child := range parents[0].children {
			if child != nil && len(child.children) > 0 {
				parents = append(parents, child)
			}
		}
	}
	return count
}

// check detects key conflicts between nodes.
func (p *Plan) check() error {
	if err := p.checkKeys(); err != nil {
		return err
	}
	return p.checkDedupKeys()
}

// checkKeys rejects siblings with the same key, and dependencies that cannot be met.
func (p *Plan) checkKeys() error {
	var taken map[sibling]int
	for i := range p.Specs {
		s := &p.Specs[i]
		if s.ChildKey == "" {
			continue
		}
		if taken == nil {
			taken = make(map[sibling]int)
		}
		k := sibling{s.Parent, s.ChildKey}
		if first, ok := taken[k]; ok {
			return p.invalid(i, "key", fmt.Sprintf("%q is the key of child %d too; keys are unique under a parent",
				s.ChildKey, p.Specs[first].ordinal))
		}
		taken[k] = i
	}
	return p.checkDependencies(taken)
}

// InTree reports whether spec i has a parent or children in the plan: such a node is inserted with its tree or not
// at all.
func (p *Plan) InTree(i int) bool {
	return p.FanOut || p.Specs[i].Parent >= 0 || p.Specs[i].Children > 0
}

// Without returns a plan that omits the specs at the given ascending indexes and their descendants, along with the
// original indexes of the remaining specs. If omit is empty, it returns p itself.
func (p *Plan) Without(omit []int) (out *Plan, kept []int) {
	kept = make([]int, 0, len(p.Specs))
	if len(omit) == 0 {
		for i := range p.Specs {
			kept = append(kept, i)
		}
		return p, kept
	}
	out = &Plan{Specs: make([]Spec, 0, max(len(p.Specs)-len(omit), 0)), Roots: p.Roots, FanOut: p.FanOut, SealBy: p.SealBy}
	newIndex := make([]int, len(p.Specs)) // the index in out; -1: left out
	for i := range p.Specs {
		s := p.Specs[i]
		named := len(omit) > 0 && omit[0] == i
		if named {
			omit = omit[1:]
		}
		if parentOmitted := s.Parent >= 0 && newIndex[s.Parent] < 0; named || parentOmitted {
			newIndex[i] = -1
			switch {
			case s.Parent < 0:
				out.Roots--
			case !parentOmitted:
				out.Specs[newIndex[s.Parent]].Children--
			}
			continue
		}
		newIndex[i] = len(out.Specs)
		s.Root = newIndex[s.Root]
		if s.Parent >= 0 {
			s.Parent = newIndex[s.Parent]
		}
		out.Specs, kept = append(out.Specs, s), append(kept, i)
	}
	return out, kept
}

// checkDedupKeys rejects a tree node that has the dedup key of an earlier node, which would hold the key when the tree
// is inserted. A later job outside a tree is just a duplicate, which is allowed. So is a child that [Skip] leaves out, and a second
// job for the same once-only work.
func (p *Plan) checkDedupKeys() error {
	var taken map[string]int
	for i := range p.Specs {
		key := p.Specs[i].DedupKey
		if key == "" {
			continue
		}
		if taken == nil {
			taken = make(map[string]int)
		}
		first, ok := taken[key]
		if !ok {
			taken[key] = i
			continue
		}
		s := &p.Specs[i]
		isChild := p.FanOut || s.Parent >= 0
		isSameWork := s.OnceFor > 0 && p.Specs[first].OnceFor > 0
		isSkipped := s.OnDuplicate == Skip && (s.Parent < 0 || !p.Specs[s.Parent].requires(s))
		yields := isChild && (isSkipped || isSameWork)
		if p.InTree(i) && !yields {
			return p.invalid(i, "dedup key", fmt.Sprintf("%q is the key of %s too; only one live job holds a key", key, p.Path(first)))
		}
	}
	return nil
}

// requires reports whether a parent cannot run without a child, which [Skip] then does not leave out.
func (s *Spec) requires(child *Spec) bool {
	toleratesNone := s.OnDead != Proceed && s.Tolerate == 0 && s.TolerateRatio == 0
	return s.OnMissing() == MissingCancel || (toleratesNone && child.Kind == SignalKind)
}

// Path is the position of spec i as errors show it: "root", "root[2]" for the third of several roots, or
// "child[2]" for the third child of a fan-out, followed by "/" and the index among its siblings for each
// level below.
func (p *Plan) Path(i int) string {
	var steps []string
	for p.Specs[i].Parent >= 0 {
		steps = append(steps, strconv.Itoa(p.Specs[i].ordinal))
		i = p.Specs[i].Parent
	}
	root := "root"
	switch {
	case p.FanOut:
		root = fmt.Sprintf("child[%d]", p.Specs[i].ordinal)
	case p.Roots > 1:
		root = fmt.Sprintf("root[%d]", p.Specs[i].ordinal)
	}
	steps = append(steps, root)
	slices.Reverse(steps)
	if n := len(steps); n > 12 { // abbreviate long paths to keep errors readable
		steps = append(append(steps[:6:6], "..."), steps[n-5:]...)
	}
	return strings.Join(steps, "/")
}

func (p *Plan) invalid(i int, field, problem string) error {
	return &InvalidError{Path: p.Path(i), Kind: clip.String(p.Specs[i].Kind, MaxKindBytes), Field: field, Problem: problem}
}

// Queues returns the distinct queues of the plan's jobs and failure jobs, in order of first appearance.
func (p *Plan) Queues() []string {
	seen := make(map[string]struct{}, 1)
	var queues []string
	add := func(q string) {
		if _, ok := seen[q]; !ok {
			seen[q] = struct{}{}
			queues = append(queues, q)
		}
	}
	for i := range p.Specs {
		add(p.Specs[i].Queue)
		if f := p.Specs[i].failure; f != nil {
			for _, q := range f.Plan.Queues() {
				add(q)
			}
		}
	}
	return queues
}

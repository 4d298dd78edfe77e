package tree

import "slices"

// Args is a job's input: any type that encodes as JSON and names its kind. Kind must work on the zero
// value, return the same string for every value, and never change while jobs of the kind exist; to rename a
// kind, register the old name as an alias (engine.Alias). A struct that embeds other args inherits their
// kind unless it has a Kind method of its own. Args may also declare default options; see [Defaulter].
//
// Args are stored, and returned byte for byte, as json.Marshal encodes a pointer to them. A json.RawMessage keeps its
// order, duplicate keys and digits, but not its white space, and <, >, &, U+2028 and U+2029 are escaped.
type Args interface {
	// Kind is 1 to MaxKindBytes bytes of UTF-8.
	Kind() string
}

// Node describes a job to be inserted, and the children it waits for. A node with children, or with an
// empty Add, is a finalizer: it only runs its Finalize handler, after all children have settled.
type Node struct {
	args      Args
	options   []Option
	children  []*Node
	finalizes bool
}

// New describes a job. The args are encoded and the node is validated at insertion, so do not modify anything that the
// args point to until then.
func New(args Args, options ...Option) *Node {
	// Copy the options: they are also applied later, and the caller may append to its slice meanwhile.
	return &Node{args: args, options: slices.Clone(options)}
}

// Add adds children to the node and returns the node. Even with no children it makes the node a finalizer, which is
// then ready immediately, so an empty list needs no special case. Before a loop that may add nothing, call Add() once:
// a node without any Add runs its Work handler, and waits forever if there is none.
func (n *Node) Add(children ...*Node) *Node {
	n.finalizes = true
	n.children = append(n.children, children...)
	return n
}

// With returns a copy of the node with the same children and additional options. Unlike Add, it does not change the
// node.
func (n *Node) With(options ...Option) *Node {
	clone := *n
	clone.options = append(slices.Clip(n.options), options...)
	clone.children = slices.Clip(n.children)
	return &clone
}

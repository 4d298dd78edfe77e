package product

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/tree"
)

const taskKind = "task"

// task is the args of an ordinary job. An edit changes the revision.
type task struct {
	Revision string `json:"revision"`
}

// Kind implements [tree.Args].
func (task) Kind() string { return taskKind }

const firstRevision = "v0"

// plan is a node as the user wrote it. Its jobs, of which a schedule makes several, have its name as their tag.
type plan struct {
	name     string
	kind     string
	parent   *plan
	children []*plan
	fansOut  bool // its handler adds the children
	pays     bool // its handler has a once-only effect
	policy   policy
	after    []*plan // its dependencies

	onFailure *failurePlan

	build   func(...tree.Option) *tree.Node
	options []tree.Option
	fields  map[string]any // the same options, as in a document
	links   []tree.Option  // the options that need its siblings
}

// policy says what a parent does about dead children.
type policy struct {
	onDead   tree.DeadPolicy
	tolerate int
}

func (p policy) tolerates(dead int) bool { return p.onDead == tree.Proceed || dead <= p.tolerate }

func (s *scenario) randomPolicy() policy {
	return oneOf(s, policy{tree.Wait, 0}, policy{tree.Wait, 0}, policy{tree.Wait, 1}, policy{tree.Proceed, 0}, policy{tree.Fail, 0})
}

// set adds an option in both of its forms.
func (p *plan) set(field string, value any, option tree.Option) {
	p.fields[field], p.options = value, append(p.options, option)
}

func (p *plan) root() *plan {
	if p.parent == nil {
		return p
	}
	return p.parent.root()
}

func (p *plan) inFanOut() bool { return p.parent != nil && (p.parent.fansOut || p.parent.inFanOut()) }

// branch returns the node and its descendants.
func (p *plan) branch() []*plan {
	all := []*plan{p}
	for _, child := range p.children {
		all = append(all, child.branch()...)
	}
	return all
}

// newTree returns a random tree that uses the scenario's features.
func (s *scenario) newTree() *plan {
	root := s.newNode(nil, 0)
	for _, p := range root.branch() {
		for _, f := range s.features {
			if f.decorate != nil {
				f.decorate(p)
			}
		}
	}
	for _, f := range s.features {
		for _, p := range root.branch() {
			if f.link != nil {
				f.link(p)
			}
		}
	}
	return root
}

func (s *scenario) newTask(parent *plan) *plan {
	p := &plan{name: fmt.Sprint("n", len(s.plans)), kind: taskKind, parent: parent, fields: map[string]any{}}
	p.build = func(options ...tree.Option) *tree.Node { return tree.New(task{firstRevision}, options...) }
	s.plans[p.name] = p
	return p
}

func (s *scenario) newNode(parent *plan, depth int) *plan {
	p := s.newTask(parent)
	for _, f := range s.features {
		if f.shape != nil && p.kind == taskKind {
			f.shape(p)
		}
	}
	parents := []float64{0.9, 0.35, 0} // by depth
	if s.recovers {                    // a small tree ends in time to be run again
		parents[1] = 0.1
	}
	if p.kind == taskKind && s.chance(parents[depth]) {
		p.fansOut = s.chance(0.3)
		for range 1 + s.rand.IntN(3) {
			p.children = append(p.children, s.newNode(p, depth+1))
		}
	}
	return p
}

func (p *plan) node() *tree.Node {
	node := p.build(p.options...).With(p.links...).With(tree.Tags(p.name))
	if len(p.children) > 0 && !p.fansOut {
		node = node.Add(mapped(p.children, (*plan).node)...)
	}
	return node
}

func (p *plan) document() map[string]any {
	doc := maps.Clone(p.fields)
	doc["kind"], doc["tags"] = p.kind, []string{p.name}
	if p.kind != tree.SignalKind {
		doc["args"] = task{firstRevision}
	}
	if len(p.children) > 0 && !p.fansOut {
		doc["children"] = mapped(p.children, (*plan).document)
	}
	return doc
}

// String returns an indented line for each node.
func (p *plan) String() string {
	text := "\n    " + p.name + " " + p.kind
	for _, field := range slices.Sorted(maps.Keys(p.fields)) {
		text += fmt.Sprintf(" %s=%v", field, p.fields[field])
	}
	if p.pays {
		text += ", pays"
	}
	if p.fansOut {
		text += ", fans out:"
	}
	for _, child := range p.children {
		text += strings.ReplaceAll(child.String(), "\n", "\n  ")
	}
	return text
}

func mapped[In, Out any](in []In, f func(In) Out) (out []Out) {
	for _, v := range in {
		out = append(out, f(v))
	}
	return out
}

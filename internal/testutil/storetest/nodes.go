package storetest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/tree"
)

// Task is the args of most test jobs, which differ only in their options.
type Task struct{}

// Kind returns "task".
func (Task) Kind() string { return "task" }

// Note is the args of a task that carries a text.
type Note struct {
	Text string `json:"text"`
}

// Kind returns "task".
func (Note) Kind() string { return "task" }

// Item is the args of most jobs in the tests of inserts.
type Item struct {
	Name string `json:"name,omitempty"`
}

// Kind returns "sprig".
func (Item) Kind() string { return "sprig" }

// Rare is the args of a kind that the fixture's workers do not handle.
type Rare struct{}

// Kind returns "rare".
func (Rare) Kind() string { return "rare" }

// Raw is args that are already encoded.
type Raw string

// Kind returns "raw".
func (Raw) Kind() string { return "raw" }

// MarshalJSON returns r unchanged.
func (r Raw) MarshalJSON() ([]byte, error) { return []byte(r), nil }

// Tasks returns n standalone tasks.
func Tasks(n int, options ...tree.Option) []*tree.Node {
	nodes := make([]*tree.Node, n)
	for i := range nodes {
		nodes[i] = tree.New(Task{}, options...)
	}
	return nodes
}

// Tree returns a task with the given children, or a leaf if there are none.
func Tree(children ...*tree.Node) *tree.Node {
	n := tree.New(Task{})
	if len(children) > 0 {
		n.Add(children...)
	}
	return n
}

// ParentOf returns a finalizer in a queue, with n children in the default queue.
func ParentOf(n int, queue string, options ...tree.Option) *tree.Node {
	parent := tree.New(Task{}, append(options, tree.Queue(queue))...)
	for range n {
		parent.Add(tree.New(Task{}))
	}
	return parent
}

// ParentsOfTwo returns n parents with two children each.
func ParentsOfTwo(n int, options ...tree.Option) []*tree.Node {
	nodes := make([]*tree.Node, n)
	for i := range nodes {
		nodes[i] = tree.New(Task{}, options...).Add(tree.New(Task{}), tree.New(Task{}))
	}
	return nodes
}

// FailFastParent returns a parent that fails as soon as one of its children dies.
func FailFastParent(children ...*tree.Node) *tree.Node {
	return tree.New(Task{}, tree.OnDead(tree.Fail)).Add(children...)
}

// OpenParent returns a parent that accepts children for an hour.
func OpenParent() *tree.Node { return tree.New(Task{}, tree.Open(time.Hour)) }

// Grouped returns a task with a group key.
func Grouped(key string, options ...tree.Option) *tree.Node {
	return tree.New(Task{}, append(options, tree.Group(key))...)
}

// Limited returns a task with a limit key.
func Limited(key string, options ...tree.Option) *tree.Node {
	return tree.New(Task{}, append(options, tree.Limit(key))...)
}

// Deduped returns an item with a dedup key.
func Deduped(key string) *tree.Node { return tree.New(Item{}, tree.Dedup(key)) }

// Replacing returns a note that replaces the holder of the dedup key "k".
func Replacing(text string, options ...tree.Option) *tree.Node {
	return tree.New(Note{text}, append([]tree.Option{tree.Dedup("k"), tree.OnDuplicate(tree.Replace)}, options...)...)
}

// TreeShape builds a tree whose finalizers have the given options.
type TreeShape struct {
	Name  string
	Build func(size int, options ...tree.Option) *tree.Node
}

// ChainShape has size levels of one job each.
func ChainShape() TreeShape {
	return TreeShape{"chain", func(size int, options ...tree.Option) *tree.Node {
		node := tree.New(Task{})
		for range size - 1 {
			node = tree.New(Task{}, options...).Add(node)
		}
		return node
	}}
}

// PlanOf returns the plan that inserts the nodes, which must be valid.
func PlanOf(t testing.TB, nodes ...*tree.Node) *tree.Plan {
	t.Helper()
	p, err := tree.NewPlan(nodes...)
	require.NoError(t, err)
	return p
}

// FanOutOf returns the plan that adds the nodes as children.
func FanOutOf(t testing.TB, nodes ...*tree.Node) *tree.Plan {
	t.Helper()
	plan, err := tree.NewFanOut(nodes...)
	require.NoError(t, err)
	return plan
}

// MustFanOut is FanOutOf for the fixture's test.
func (k *Fixture) MustFanOut(nodes ...*tree.Node) *tree.Plan {
	k.T.Helper()
	return FanOutOf(k.T, nodes...)
}

package tree

// GroupKind is the kind of the jobs that [NewGroup] describes. It needs no handler.
const GroupKind = "coppice.group"

// NewGroup describes a job that does nothing and has no result: a parent for the children that [Node.Add] gives it, or with
// [After] a point at which branches join. It is unrelated to the option [Group].
//
// Any worker of its queue completes it, without calling middleware. If the queue has none, a reaper's next rescue pass does.
func NewGroup(options ...Option) *Node { return New(groupArgs{}, options...) }

type groupArgs struct{}

// Kind implements Args.
func (groupArgs) Kind() string { return GroupKind }

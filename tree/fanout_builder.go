package tree

// FanOutBuilder plans children of an existing job one by one, for a producer that inserts them in chunks and
// wants to limit a chunk's size. The zero value is empty. It keeps the encoded children, not the nodes.
type FanOutBuilder struct {
	plan   Plan
	count  int // children across all plans, for numbering in errors
	bytes  int
	keys   map[string]struct{} // child keys in the builder
	dedups map[string]bool     // dedup keys in the builder; true: certain to be held after the insert
}

// Fit is the result of adding a child to a [FanOutBuilder].
type Fit uint8

const (
	// FitAdded means that the child was added.
	FitAdded Fit = iota
	// FitFound means that the child was left out because another child in the builder has the same [Key].
	FitFound
	// FitSkipped means that the child was left out under the [Skip] policy, because another child in the builder has
	// the same dedup key.
	FitSkipped
	// FitLater means that the child was not added yet. It or a descendant shares a dedup key with a job in the builder,
	// and that job may not end up holding the key. Insert the builder's contents ([FanOutBuilder.Plan]) and add the
	// child again; the result then depends on which job holds the key.
	FitLater
)

// Add plans one more child and its descendants, unless it returns a [Fit] other than FitAdded. Errors: [*InvalidError],
// whose path numbers the children across all of the builder's plans. The builder cannot be used after an error.
func (b *FanOutBuilder) Add(child *Node) (Fit, error) {
	b.plan.FanOut = true
	before := len(b.plan.Specs)
	if err := b.plan.walk(MaxNodes, b.count, []*Node{child}); err != nil {
		return FitAdded, err
	}
	specs := b.plan.Specs[before:]
	if specs[0].blocked {
		return FitAdded, b.plan.invalid(before, "after", "streamed children cannot depend on each other; give them a parent, and stream that")
	}
	fit := b.fit(specs)
	if fit != FitLater {
		b.count++
	}
	if fit != FitAdded {
		b.plan.Specs = b.plan.Specs[:before]
		return fit, nil
	}
	if b.keys == nil {
		b.keys, b.dedups = map[string]struct{}{}, map[string]bool{}
	}
	if key := specs[0].ChildKey; key != "" {
		b.keys[key] = struct{}{}
	}
	b.plan.Roots++
	for i := range specs {
		if key := specs[i].DedupKey; key != "" {
			b.dedups[key] = i == 0 && specs[0].ChildKey == "" // otherwise it may exist, or be skipped with an ancestor
		}
		b.bytes += len(specs[i].Args)
	}
	return FitAdded, nil
}

// fit compares the keys of a child (specs[0]) and its descendants with those in the builder.
func (b *FanOutBuilder) fit(specs []Spec) Fit {
	if _, found := b.keys[specs[0].ChildKey]; found {
		return FitFound
	}
	for i := range specs {
		held, found := b.dedups[specs[i].DedupKey]
		if !found {
			continue
		}
		if i == 0 && specs[i].OnDuplicate == Skip && held {
			return FitSkipped
		}
		return FitLater
	}
	return FitAdded
}

// Children is the number of children in the builder.
func (b *FanOutBuilder) Children() int { return b.plan.Roots }

// Nodes is the number of jobs in the builder: the children and everything below them.
func (b *FanOutBuilder) Nodes() int { return len(b.plan.Specs) }

// ArgsBytes is the total size of the args in the builder.
func (b *FanOutBuilder) ArgsBytes() int { return b.bytes }

// Plan returns what was added, after the checks of [NewFanOut], and empties the builder.
func (b *FanOutBuilder) Plan() (*Plan, error) {
	plan := b.plan
	b.plan, b.bytes, b.keys, b.dedups = Plan{}, 0, nil, nil
	if err := plan.check(); err != nil {
		return nil, err
	}
	return &plan, nil
}

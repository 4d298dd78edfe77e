package waits

import (
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/tree"
)

// waiver returns the action that waives the node's need in the given periods, if it can never be met. In a cycle, it waives one need.
func (n *node) waiver(periods ...string) tree.Remedy {
	if n.cause.Because != standing.BecauseCycle {
		return n.cause.Waiver(n.StepRef, periods...)
	}
	waiting, needed := n.needInCycle()
	waiver := n.cause.Waiver(needed.StepRef, needed.Period)
	waiver.Jobs = []tree.ID{waiting.Job}
	return waiver
}

// remedies lists those of some actions that are set, each kind once.
func remedies(all ...tree.Remedy) []tree.Remedy {
	all = pgdb.Without(all, func(r tree.Remedy) bool { return r.Action == "" })
	return slices.CompactFunc(all, func(a, b tree.Remedy) bool { return a.Action == b.Action })
}

// needInCycle returns the ends of a need on the node's cycle. The waits within a run cannot be waived.
func (n *node) needInCycle() (waiting, needed *node) {
	if !n.cycle.need {
		for from := n.cycle.node; from.next != nil; from = from.next {
			if slices.Contains(from.waitsFor, link{from.next, true}) {
				return from, from.next
			}
		}
	}
	return n, n.cycle.node
}

// causeRef names a node as a cause, with the job that decides.
func (n *node) causeRef() tree.StepRef {
	ref := n.StepRef
	if n.job != nil {
		ref.Job = n.job.Leaf
	}
	return ref
}

// firstCause describes why a node waits, or returns nil if no need has a part in that.
func (n *node) firstCause() *tree.NeedCause {
	const ends = 10
	if !n.viaNeed && n.cause.Because != standing.BecauseReleasing {
		return nil
	}
	first := n.first
	waiver := first.waiver(first.Period)
	c := &tree.NeedCause{
		StepRef: first.causeRef(), Because: first.cause.Because, Never: first.cause.Never(), Text: first.String() + " " + first.cause.Fact,
		Command: first.cause.Command(), Waive: waiver.Command(), Remedies: remedies(first.cause.Remedy, waiver), Chain: []tree.StepRef{},
	}
	if c.Because == standing.BecauseHidden {
		c.Text = "a step in other queues has not completed"
	}
	var chain []*node
	for step := n.next; step != nil; step = step.next {
		chain = append(chain, step)
	}
	c.Omitted = max(len(chain)-2*ends, 0)
	for i, step := range chain {
		if i < ends || i >= ends+c.Omitted {
			c.Chain = append(c.Chain, step.StepRef)
		}
	}
	return c
}

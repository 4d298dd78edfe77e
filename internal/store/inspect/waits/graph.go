package waits

import (
	"fmt"
	"maps"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// node is an unfinished step or run, or one that is needed and has no job that could complete.
type node struct {
	tree.StepRef
	job *jobRow // nil if it has none

	cause standing.Cause // why it does not go on, unless that is only what it waits for
	cycle link           // closes the cycle, if that is the cause

	hasBackfill bool // its schedule has one in progress

	waitsFor, neededBy []link

	// findCause sets these.
	visited bool
	first   *node // its first cause
	next    *node // on the way there; nil if that is itself
	viaNeed bool  // some chain from it has a need
}

// link is one end of a wait: for a need, or else within a run.
type link struct {
	*node
	need bool
}

// graph has the waits that a caller may see. All others end in one hidden node, so that no search passes through them.
type graph struct {
	nodes   []*node
	byJob   map[tree.ID]*node
	failed  map[tree.ID]*node // by run: a step that has a dead letter
	hidden  *node
	partial bool
}

func hiddenRef() tree.StepRef { return tree.StepRef{Schedule: jobsql.Hidden} }

func (r Reader) newGraph(s snapshot) *graph {
	g := &graph{byJob: make(map[tree.ID]*node, len(s.jobs)), failed: map[tree.ID]*node{}, partial: s.partial}
	g.hidden = &node{StepRef: hiddenRef(), cause: standing.Cause{Because: standing.BecauseHidden, Fact: "is in other queues"}}
	steps := map[tree.ID][]*jobRow{}
	for i := range s.jobs {
		j := &s.jobs[i]
		steps[j.Tree] = append(steps[j.Tree], j)
		g.byJob[j.Job] = g.hidden
		if r.allows(j.scheduleQueues...) && r.allows(j.queue, j.LeafQueue) {
			g.byJob[j.Job] = g.add(&node{StepRef: j.StepRef, job: j})
		}
		if j.State == tree.Dead && !j.failedFast && !j.optional {
			g.failed[j.Tree] = g.byJob[j.Job]
		}
	}
	for _, root := range slices.Sorted(maps.Keys(steps)) {
		g.linkRun(steps[root])
	}
	for _, u := range s.unmet {
		if u.OutdatedBy.Schedule != "" && (u.outdatedByQueues == nil || !r.allows(u.outdatedByQueues...)) {
			u.OutdatedBy = hiddenRef()
		}
		needed := g.hidden
		if r.allows(u.Queues...) {
			needed = g.neededNode(u)
		}
		for _, job := range u.waiting {
			g.link(g.byJob[tree.ID(job)], needed, true)
		}
	}
	for _, n := range g.nodes {
		if n.job != nil && n.waitsFor == nil {
			n.cause = n.job.Cause()
			if n.cause.Because == standing.BecauseQueued {
				g.link(n, g.failed[n.job.ahead], false)
			}
		}
	}
	for _, n := range g.nodes {
		findCause(n)
	}
	return g
}

func (g *graph) add(n *node) *node {
	g.nodes = append(g.nodes, n)
	return n
}

func (g *graph) link(from, to *node, need bool) {
	if from != g.hidden && to != nil {
		from.waitsFor = append(from.waitsFor, link{to, need})
		to.neededBy = append(to.neededBy, link{from, need})
	}
}

// linkRun adds the waits among the jobs of one run.
func (g *graph) linkRun(jobs []*jobRow) {
	byKey := map[string]*node{}
	for _, j := range jobs {
		if !j.dead || !j.optional {
			byKey[j.key] = g.byJob[j.Job]
		}
	}
	for _, j := range jobs {
		n := g.byJob[j.Job]
		switch {
		case j.dead && j.failedFast:
			g.link(n, g.failed[j.Tree], false)
		case j.dead:
		case j.Job == j.Tree:
			for _, step := range jobs {
				if step != j && (!step.dead || (j.stalled && !step.optional)) {
					g.link(n, g.byJob[step.Job], false)
				}
			}
		default:
			for _, key := range j.after {
				g.link(n, byKey[key], false)
			}
		}
	}
}

// neededNode returns the node of a need's job if it has one, and otherwise a new node.
func (g *graph) neededNode(u unmetRow) *node {
	if u.StepState == "unlisted" { // the whole run counts; a full record does not list every step
		u.Job = u.Tree
	}
	mayComplete := u.Request.Bulk == 0 && u.State != "cancelled" && !u.Run.Undone // a retry refuses the dead letters of such runs
	if n := g.byJob[u.Job]; n != nil && (mayComplete || n == g.hidden) {
		return n
	}
	if g.byJob[u.Tree] == g.hidden {
		return g.hidden
	}
	isOnOtherNode := cluster.NumberOf(u.Job) != cluster.NumberOf(tree.ID(u.waiting[0]))
	n := g.add(&node{StepRef: u.StepRef, cause: u.Cause(g.partial || isOnOtherNode), hasBackfill: u.hasBackfill})
	if n.cause.WholePeriod {
		n.Step = ""
		n.Job = n.Tree
	}
	g.link(n, g.failed[u.ahead], false)
	return n
}

// findCause gives a node the most urgent cause that it leads to. It visits each link once.
func findCause(n *node) {
	if n.visited {
		return
	}
	n.visited = true
	first := n
	for _, l := range n.waitsFor {
		findCause(l.node)
		n.viaNeed = n.viaNeed || l.need || l.viaNeed
		switch {
		case l.first == nil: // the search came from there
			n.cause = standing.Cause{Because: standing.BecauseCycle, Fact: "is part of a cycle: it waits for " + l.String() + ", which waits for it"}
			n.cycle = l
			n.viaNeed = true
			n.next = nil
			first = n
		case l.first.cause.Urgency() > first.cause.Urgency():
			first = l.first
			n.next = l.node
		}
	}
	// A step that died while it waited would only time out again, as long as its need waits for an operator. Otherwise its retry is next.
	if n.job != nil && n.job.dead && !n.job.failedFast && !first.cause.AtLeast(standing.BecauseSignal) {
		n.cause = n.job.Cause()
		n.next = nil
		first = n
	}
	n.first = first
}

// blocks counts the steps that [graph.waitingFor] finds, or returns nil.
func (g *graph) blocks(from ...*node) *tree.Blocks {
	if steps := g.waitingFor(from...); steps != nil {
		return new(count(steps, g.partial))
	}
	return nil
}

// waitingFor returns the steps that wait for any of the nodes, directly or not. It returns nil if no need is among those waits.
func (g *graph) waitingFor(from ...*node) []tree.StepRef {
	seen := map[*node]bool{}
	var steps []tree.StepRef
	var needed bool
	for todo := slices.Clone(from); len(todo) > 0; todo = todo[1:] {
		for _, l := range todo[0].neededBy {
			needed = needed || l.need
			if seen[l.node] {
				continue
			}
			seen[l.node] = true
			todo = append(todo, l.node)
			if l.job != nil && !l.job.dead && l.Job != l.Tree {
				steps = append(steps, l.StepRef)
			}
		}
	}
	if !needed {
		return nil
	}
	return steps
}

// count sums up distinct steps.
func count(steps []tree.StepRef, atLeast bool) tree.Blocks {
	const named = 10
	runs := map[tree.ID]bool{}
	schedules := map[string]bool{}
	for _, s := range steps {
		runs[s.Tree] = true
		schedules[s.Schedule] = true
	}
	b := tree.Blocks{Steps: len(steps), Runs: len(runs), Pipelines: len(schedules), AtLeast: atLeast}
	b.Names = append([]string{}, slices.Sorted(maps.Keys(schedules))[:min(b.Pipelines, named)]...)
	where := human.Plural(b.Pipelines, "pipeline")
	if b.Pipelines == 1 {
		where = b.Names[0]
	}
	b.Text = fmt.Sprintf("%s in %s of %s", human.Plural(b.Steps, "step"), human.Plural(b.Runs, "run"), where)
	if atLeast {
		b.Text = "at least " + b.Text
	}
	return b
}

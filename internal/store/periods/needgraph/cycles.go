package needgraph

import (
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/offset"
	"github.com/coppicehq/coppice/internal/store/periods/period"
)

// endsEarlier reports whether the edge's span may end before the run's period does.
func (e edge) endsEarlier() bool {
	if e.need == nil {
		return false
	}
	to, _ := offset.Parse(e.need.To) // the need is valid
	return to.Negative() || e.need.Latest
}

// findCycle finds a cycle in which no edge leads into the past.
func (g *graph) findCycle() *Problem {
	var path []edge
	done := map[*node]bool{} // false while it is on the path
	var visit func(*node) *Problem
	visit = func(n *node) *Problem {
		if finished, seen := done[n]; finished {
			return nil
		} else if seen {
			return g.cycle(path)
		}
		done[n] = false
		for _, e := range n.edges {
			if e.endsEarlier() {
				continue
			}
			path = append(path, e)
			if p := visit(e.to); p != nil {
				return p
			}
			path = path[:len(path)-1]
		}
		done[n] = true
		return nil
	}
	for _, n := range g.steps {
		if p := visit(n); p != nil {
			return p
		}
	}
	return nil
}

// maxVisits is for how many periods findMovedCycle examines a node. That keeps it linear. A cycle that it misses is reported once
// its steps wait.
const maxVisits = 4

// findMovedCycle finds a cycle whose offsets do not lead to an earlier period after all: -1h stays within a day, and +1d undoes -1d.
// It follows a sample period through the calendars.
func (g *graph) findMovedCycle() *Problem {
	var path []edge
	onPath := map[*node]period.Key{}
	visited := map[*node][]period.Key{}
	var visit func(*node, period.Key) *Problem
	visit = func(n *node, at period.Key) *Problem {
		first, returned := onPath[n]
		if returned && !at.Start.Before(first.Start) {
			return g.cycle(path)
		}
		if returned || at.Start.IsZero() || len(visited[n]) == maxVisits || slices.Contains(visited[n], at) {
			return nil
		}
		visited[n] = append(visited[n], at)
		onPath[n] = at
		for _, e := range n.edges {
			next, _ := g.follow(e, at) // a need without periods is in no cycle
			path = append(path, e)
			if p := visit(e.to, next); p != nil {
				return p
			}
			path = path[:len(path)-1]
		}
		delete(onPath, n)
		return nil
	}
	for _, n := range g.steps {
		if own := g.schedules[n.schedule].Calendar; own != nil && slices.ContainsFunc(n.edges, edge.endsEarlier) {
			if p := visit(n, samplePeriod(own)); p != nil {
				return p
			}
		}
	}
	return nil
}

// cycle describes the cycle with which a path ends, from its first need in a checked schedule. Without one, it returns nil.
func (g *graph) cycle(path []edge) *Problem {
	end := path[len(path)-1].to
	path = path[slices.IndexFunc(path, func(e edge) bool { return e.from == end }):]
	first := slices.IndexFunc(path, func(e edge) bool { return e.need != nil && e.from.schedule < g.checked })
	if first < 0 {
		return nil
	}
	var links []string
	for _, e := range slices.Concat(path[first:], path[:first]) {
		if e.need != nil {
			links = append(links, "needs "+e.need.String())
		} else {
			links = append(links, "waits for "+e.to.name)
		}
	}
	if len(links) > 20 {
		links = slices.Concat(links[:10], []string{"..."}, links[len(links)-5:])
	}
	p := path[first].problem(`the needs form a cycle: %s %s; remove one, or end it in an earlier period with "to"`,
		path[first].from.name, strings.Join(links, ", which "))
	p.IsCycle = true
	return p
}

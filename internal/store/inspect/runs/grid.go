package runs

import (
	"cmp"
	"slices"
	"time"
)

const (
	maxColumns = 300
	// maxKeys is how many keys the children of one kind may have before they count as rows of data, and share a column.
	maxKeys = 20
)

// Cell is a step of a run, or several children that share a column. These count as its rows, and it has the ID and the state of
// the most urgent one.
type Cell struct {
	Step
	Column int
	Jobs   int
}

// Arrange returns the names of the columns for a page of runs, and the cells of each run in the order of the columns. The columns
// follow the first run. A step that it lacks comes after the step that precedes it in its own run.
func Arrange(page []Run) (columns []string, cells [][]Cell) {
	inferKinds(page)
	folded := foldedKinds(page)
	members := make([]map[string][]Step, len(page))
	failed := map[string]bool{} // has a key for each column
	for i, r := range page {
		members[i] = map[string][]Step{}
		var previous string
		for _, s := range r.Steps {
			name := s.Name()
			if folded[s.Kind] && s.Kind != "" {
				name = s.Kind
			}
			if _, known := failed[name]; !known {
				columns = slices.Insert(columns, slices.Index(columns, previous)+1, name)
			}
			members[i][name], failed[name], previous = append(members[i][name], s), failed[name] || s.failed(), name
		}
	}
	columns = keepNotable(columns, maxColumns, func(name string) bool { return failed[name] })
	cells = make([][]Cell, len(page))
	for i := range page {
		for column, name := range columns {
			if steps := members[i][name]; steps != nil {
				cells[i] = append(cells[i], Cell{combine(steps), column, len(steps)})
			}
		}
	}
	return columns, cells
}

// Versions returns the versions of the application that worked on a run, in the order of its steps. Reused steps count, since
// the run depends on their results.
func (r Run) Versions() (versions []string) {
	add := func(found ...string) {
		for _, v := range found {
			if v != "" && !slices.Contains(versions, v) {
				versions = append(versions, v)
			}
		}
	}
	for _, s := range r.Steps {
		add(s.Versions...)
	}
	if r.Root != nil {
		add(r.Root.Version)
	}
	return versions
}

// inferKinds gives each expired step the kind of a stored step with its name, so that both get the same column.
func inferKinds(page []Run) {
	kinds := map[string]string{}
	for _, r := range page {
		for _, s := range r.Steps {
			kinds[s.Name()] = cmp.Or(kinds[s.Name()], s.Kind)
		}
	}
	for _, r := range page {
		for i, s := range r.Steps {
			r.Steps[i].Kind = cmp.Or(s.Kind, kinds[s.Name()])
		}
	}
}

// foldedKinds returns the kinds whose keys name rows of data, as when a scheduled job fans out over customers. In a pipeline file
// or a graph of dependencies, every key names a step.
func foldedKinds(page []Run) map[string]bool {
	folded, keys, seen := map[string]bool{}, map[string]int{}, map[[2]string]bool{}
	for _, r := range page {
		if r.Label != "" || slices.ContainsFunc(r.Steps, func(s Step) bool { return s.Depends }) {
			return nil
		}
		for _, s := range r.Steps {
			if pair := [2]string{s.Kind, s.Key}; !seen[pair] {
				keys[s.Kind]++
				seen[pair], folded[s.Kind] = true, keys[s.Kind] > maxKeys
			}
		}
	}
	return folded
}

func combine(steps []Step) Step {
	if len(steps) == 1 {
		return steps[0]
	}
	sum := slices.MinFunc(steps, func(a, b Step) int { return a.urgency() - b.urgency() })
	sum.Rows, sum.Completed, sum.Failed = len(steps), 0, 0
	for _, s := range steps {
		sum.Operator = cmp.Or(sum.Operator, s.Operator)
		if s.failed() {
			sum.Failed++
		} else if s.urgency() >= (Step{State: "completed"}).urgency() {
			sum.Completed++
		}
		if s.StartedAt != nil && (sum.StartedAt == nil || s.StartedAt.Before(*sum.StartedAt)) {
			sum.StartedAt = s.StartedAt
		}
		if sum.EndedAt != nil && isLater(s.EndedAt, sum.EndedAt) {
			sum.EndedAt = s.EndedAt
		}
	}
	return sum
}

// isLater compares times, of which nil is the earliest.
func isLater(a, b *time.Time) bool { return a != nil && (b == nil || a.After(*b)) }

// Package needgraph checks the needs of schedules against each other before they run, without I/O.
package needgraph

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/tree"
)

// Schedule is what the check knows of a schedule.
type Schedule struct {
	Name     string
	Calendar *period.Calendar // nil: unknown
	Steps    []Step
}

// Step is a child of a schedule's root.
type Step struct {
	Name  string
	After []string
	Needs []tree.Need
}

// StepOf returns the step that a valid job defines.
func StepOf(job *treedoc.Job) Step {
	step := Step{Name: *cmp.Or(job.Key, &job.Kind), After: job.After}
	for _, declared := range job.Needs {
		need, _ := declared.Parse()
		step.Needs = append(step.Needs, need)
	}
	return step
}

// Problem is a need that can never be met.
type Problem struct {
	Schedule, Step, Need int // indexes
	Text                 string
	IsCycle              bool
}

// node is a step, or a whole run, which waits for all its steps.
type node struct {
	schedule, step int
	name           string
	edges          []edge
	ambiguous      bool // another step has its name
}

// edge leads to what a node waits for.
type edge struct {
	from, to *node
	need     *tree.Need // nil: within a run
	index    int        // of the need
}

func (e edge) problem(format string, args ...any) *Problem {
	return &Problem{Schedule: e.from.schedule, Step: e.from.step, Need: e.index, Text: fmt.Sprintf(format, args...)}
}

type graph struct {
	schedules []Schedule
	checked   int
	steps     []*node
	byName    map[string]map[string]*node // by schedule and step; "" is the whole run
	latest    map[mapping]period.Key
}

// Check returns the first problem in the needs of some schedules, or nil. They may need each other and the others, whose own
// problems are ignored. So is a need of an unknown schedule, which may be declared elsewhere. It takes linear time.
func Check(schedules []Schedule, others ...Schedule) *Problem {
	g := &graph{
		schedules: slices.Concat(schedules, others), checked: len(schedules),
		byName: map[string]map[string]*node{}, latest: map[mapping]period.Key{},
	}
	for i := range g.schedules {
		g.addNodes(i)
	}
	for _, n := range g.steps {
		s := g.schedules[n.schedule]
		for _, name := range s.Steps[n.step].After {
			n.edges = append(n.edges, edge{from: n, to: g.byName[s.Name][name]})
		}
		needs := s.Steps[n.step].Needs
		for i := range needs {
			if p := g.addNeed(edge{from: n, need: &needs[i], index: i}); p != nil && n.schedule < g.checked {
				return p
			}
		}
	}
	if p := g.findCycle(); p != nil {
		return p
	}
	return g.findMovedCycle()
}

func (g *graph) addNodes(schedule int) {
	s := g.schedules[schedule]
	whole := &node{schedule: schedule, name: s.Name}
	named := map[string]*node{"": whole}
	for i, step := range s.Steps {
		n := &node{schedule: schedule, step: i, name: s.Name + ":" + step.Name}
		if first := named[step.Name]; first != nil {
			first.ambiguous = true
			n.ambiguous = true
		}
		named[step.Name] = n
		whole.edges = append(whole.edges, edge{from: whole, to: n})
		g.steps = append(g.steps, n)
	}
	g.byName[s.Name] = named
}

func (g *graph) addNeed(e edge) *Problem {
	named, known := g.byName[e.need.Schedule]
	e.to = named[e.need.Step]
	switch {
	case e.need.Previous:
		e.to = e.from
	case !known:
		if own := g.schedules[e.from.schedule].Calendar; own != nil && e.need.From != "" {
			if err := own.CheckSpan(*e.need, samplePeriod(own)); err != nil {
				return e.problem("%v", err)
			}
		}
		return nil
	case e.to == nil:
		return e.problem("%s has no step %q; %s", e.need.Schedule, e.need.Step, suggest(e.need.Step, slices.Sorted(maps.Keys(named))[1:]))
	}
	if e.to.ambiguous {
		return e.problem("several steps are named %s; give each a key", e.to.name)
	}
	if !e.need.Previous {
		e.from.edges = append(e.from.edges, e)
	}
	if upstream := g.schedules[e.to.schedule]; upstream.Calendar != nil && !upstream.Calendar.HasPeriods() {
		return e.problem("%s has no periods; give it ticks, or a date or time param", upstream.Name)
	}
	if own := g.schedules[e.from.schedule].Calendar; own != nil && (e.need.From+e.need.To != "" || e.need.Latest) {
		if _, err := g.follow(e, samplePeriod(own)); err != nil {
			return e.problem("%v", err)
		}
	}
	return nil
}

func suggest(name string, steps []string) string {
	if len(steps) == 0 {
		return "it has no steps, so need the whole run"
	}
	if similar := input.Nearest(name, steps); similar != "" {
		return fmt.Sprintf("did you mean %q?", similar)
	}
	return "it has " + clip.String(strings.Join(steps, ", "), 300)
}

// sampleTime is fixed, so that a verdict does not depend on the day of a deployment.
func sampleTime() time.Time { return time.Date(2026, time.January, 15, 12, 0, 0, 0, time.UTC) }

func samplePeriod(c *period.Calendar) period.Key {
	at := sampleTime()
	if latest := c.Latest(at.AddDate(-8, 0, 0), at, 1); len(latest) > 0 {
		return latest[0].Key
	}
	return c.At(at).Key
}

// mapping is all that determines the periods of a need.
type mapping struct {
	own, upstream *period.Calendar
	of            period.Key
	from, to      string
	latest        bool
}

// follow returns the latest period that an edge leads to from one period. It is zero if that is unknown.
func (g *graph) follow(e edge, of period.Key) (period.Key, error) {
	if e.need == nil {
		return of, nil
	}
	m := mapping{g.schedules[e.from.schedule].Calendar, g.schedules[e.to.schedule].Calendar, of, e.need.From, e.need.To, e.need.Latest}
	if latest, known := g.latest[m]; known || m.upstream == nil {
		return latest, nil
	}
	periods, err := period.Needed(*e.need, m.own, period.Period{Key: of}, period.Timetable{Calendar: m.upstream})
	if len(periods) > 0 {
		g.latest[m] = periods[len(periods)-1].Key
	}
	return g.latest[m], err
}

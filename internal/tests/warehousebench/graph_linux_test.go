package warehousebench

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/warehouse"
	"github.com/coppicehq/coppice/internal/util/cron"
)

const (
	day     = 24 * time.Hour
	sizeEnv = "COPPICE_WAREHOUSE_SIZE"
)

// measuring reports whether the figures matter, so that the tests should take their full time.
func measuring() bool { return os.Getenv(warehouse.FileEnv) != "" || os.Getenv(sizeEnv) != "" }

// pipeline is a shape with its ticks.
type pipeline struct {
	warehouse.Pipeline
	ticks []time.Time
	unit  time.Duration // of its periods
}

// periodOf returns the start of a tick's period. Every period lies in the day before its tick.
func (p *pipeline) periodOf(tick time.Time) time.Time { return tick.Add(-day).Truncate(p.unit) }

// task is one step of one run.
type task struct {
	pipeline *pipeline
	step     string
	tick     time.Time
	before   []*task // what must have ended when it starts
	after    []*task
}

// taskName returns a task's name, as its script writes it to the ledger.
func taskName(p *pipeline, step string, tick time.Time) string {
	layout := time.RFC3339
	if p.unit == day {
		layout = time.DateOnly
	}
	return fmt.Sprintf("%s:%s/%s/%s", p.Name, step, p.periodOf(tick).Format(layout), tick.Format(time.RFC3339))
}

func (t *task) String() string { return taskName(t.pipeline, t.step, t.tick) }

// graph is all work of some nights.
type graph struct {
	start     time.Time
	nights    int
	pipelines map[string]*pipeline
	tasks     map[string]*task
}

// newGraph begins on the next first of a month that is a Monday, so that weekly and monthly pipelines have a first period.
func newGraph(t *testing.T, nights, copies int) *graph {
	t.Helper()
	g := &graph{start: time.Now().UTC().Truncate(day).Add(2 * day), nights: nights, pipelines: map[string]*pipeline{}, tasks: map[string]*task{}}
	for g.start.Day() != 1 || g.start.Weekday() != time.Monday {
		g.start = g.start.Add(day)
	}
	size := 12
	if text := os.Getenv(sizeEnv); text != "" {
		var err error
		size, err = strconv.Atoi(text)
		require.NoError(t, err, sizeEnv)
	}
	for n := range copies {
		for _, shape := range warehouse.Load(t, size) {
			g.add(t, shape, strings.Repeat("c", n))
		}
	}
	for _, task := range g.tasks {
		g.link(task)
	}
	return g
}

func (g *graph) end() time.Time { return g.start.AddDate(0, 0, g.nights) }

// add adds a pipeline and its tasks. The prefix tells the copies of a warehouse apart.
func (g *graph) add(t *testing.T, shape warehouse.Pipeline, prefix string) {
	t.Helper()
	p := &pipeline{Pipeline: shape, unit: day}
	p.Name = prefix + p.Name
	for _, step := range p.Steps {
		if step.WaitsFor != nil {
			step.WaitsFor.Pipeline = prefix + step.WaitsFor.Pipeline
		}
	}
	if p.Outside {
		p.Cron = "0 1 * * *"
	} else if p.Cron == "@once" {
		p.Cron = fmt.Sprintf("0 0 1 %d *", g.start.Month())
	}
	schedule, err := cron.Parse(p.Cron, "UTC")
	require.NoError(t, err)
	for tick := schedule.Next(g.start.Add(-time.Second)); tick.Before(g.end()); tick = schedule.Next(tick) {
		p.ticks = append(p.ticks, tick.UTC())
	}
	if len(p.ticks) > g.nights {
		p.unit = time.Hour
	}
	g.pipelines[p.Name] = p
	for step := range p.Work() {
		for _, tick := range p.ticks {
			g.tasks[taskName(p, step, tick)] = &task{pipeline: p, step: step, tick: tick}
		}
	}
}

// link finds what a task follows.
func (g *graph) link(t *task) {
	p := t.pipeline
	follow := func(other *pipeline, step string, ticks ...time.Time) {
		for _, tick := range ticks {
			earlier := g.tasks[taskName(other, step, tick)]
			t.before = append(t.before, earlier)
			earlier.after = append(earlier.after, t)
		}
	}
	if i := slices.Index(p.ticks, t.tick); i > 0 && p.Steps[t.step].NeedsPrevious {
		follow(p, t.step, p.ticks[i-1])
	}
	from := p.periodOf(t.tick)
	for _, name := range p.Steps[t.step].After {
		if wait := p.Steps[name].WaitsFor; wait != nil {
			other := g.pipelines[wait.Pipeline]
			follow(other, wait.Step, other.ticksFor(from, from.Add(p.unit))...)
		} else {
			follow(p, name, t.tick)
		}
	}
}

// ticksFor returns the ticks whose periods overlap a span, or else the latest earlier one.
func (p *pipeline) ticksFor(from, to time.Time) []time.Time {
	var overlapping, earlier []time.Time
	for _, tick := range p.ticks {
		if start := p.periodOf(tick); !start.Add(p.unit).After(from) {
			earlier = []time.Time{tick}
		} else if start.Before(to) {
			overlapping = append(overlapping, tick)
		}
	}
	if overlapping == nil {
		return earlier
	}
	return overlapping
}

// downstream returns the sorted names of some tasks and of all that follow them.
func downstream(tasks ...*task) []string {
	seen := map[*task]bool{}
	var names []string
	for open := slices.Clone(tasks); len(open) > 0; open = open[1:] {
		if t := open[0]; !seen[t] {
			seen[t] = true
			names = append(names, t.String())
			open = append(open, t.after...)
		}
	}
	slices.Sort(names)
	return names
}

func (g *graph) names() []string { return slices.Sorted(maps.Keys(g.tasks)) }

// source returns each night's task of the daily step that most other tasks depend on.
func (g *graph) source() []*task {
	var best *task
	most := 0
	for _, name := range g.names() {
		t := g.tasks[name]
		if len(t.before) > 0 || len(t.pipeline.ticks) != g.nights || t.pipeline.Steps[t.step].NeedsPrevious {
			continue
		}
		if n := len(downstream(t)); n > most {
			best = t
			most = n
		}
	}
	tasks := make([]*task, g.nights)
	for i, tick := range best.pipeline.ticks {
		tasks[i] = g.tasks[taskName(best.pipeline, best.step, tick)]
	}
	return tasks
}

func (g *graph) tasksOf(pipeline string) []*task {
	return slices.DeleteFunc(slices.Collect(maps.Values(g.tasks)), func(t *task) bool { return t.pipeline.Name != pipeline })
}

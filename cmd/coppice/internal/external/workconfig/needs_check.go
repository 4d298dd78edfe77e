package workconfig

import (
	"fmt"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/store/base/needgraph"
	"github.com/coppicehq/coppice/internal/store/base/period"
	"github.com/coppicehq/coppice/internal/util/cron"
)

// HasNeeds reports whether any step has needs.
func (p *Pipeline) HasNeeds() bool {
	return slices.ContainsFunc(p.Steps, func(s *Step) bool { return len(s.Job.Needs) > 0 })
}

// CheckNeeds checks the needs of pipelines that are served together. It adds warnings about what it cannot check.
func CheckNeeds(pipelines []*Pipeline) error {
	if at, problem := findNeedProblem(pipelines...); problem != "" {
		return fmt.Errorf("%s: %s", at, problem)
	}
	w := needWarnings{byName: map[string]*Pipeline{}, warned: map[string]bool{}}
	for _, p := range pipelines {
		w.byName[p.Name] = p
		w.names = append(w.names, p.Name)
	}
	for _, p := range pipelines {
		for _, s := range p.Steps {
			for i, need := range s.Job.Needs {
				if need.Previous {
					need.Schedule = p.Name
				}
				w.check(p, s.needsAt[i], need.Schedule)
			}
		}
	}
	return nil
}

// checkOwnNeeds checks what one file can tell.
func (p *Pipeline) checkOwnNeeds() error {
	if at, problem := findNeedProblem(p); problem != "" {
		return fmt.Errorf("line %d: %s: %s", at.line, at.path, problem)
	}
	return nil
}

func findNeedProblem(pipelines ...*Pipeline) (at position, problem string) {
	if !slices.ContainsFunc(pipelines, (*Pipeline).HasNeeds) {
		return at, ""
	}
	schedules := make([]needgraph.Schedule, len(pipelines))
	for i, p := range pipelines {
		schedules[i].Name = p.Name
		if p.Schedule != nil { // otherwise an operator may have created one
			ticks, _ := cron.Parse(p.Schedule.Cron, p.Schedule.Zone) // it was checked
			schedules[i].Calendar = period.NewCalendar(ticks, p.Params)
		}
		for _, s := range p.Steps {
			schedules[i].Steps = append(schedules[i].Steps, needgraph.StepOf(&s.Job))
		}
	}
	if found := needgraph.Check(schedules); found != nil {
		return pipelines[found.Schedule].Steps[found.Step].needsAt[found.Need], found.Text
	}
	return at, ""
}

// needWarnings warns once of each needed pipeline.
type needWarnings struct {
	byName map[string]*Pipeline
	names  []string
	warned map[string]bool
}

func (w needWarnings) check(p *Pipeline, at position, name string) {
	switch upstream := w.byName[name]; {
	case w.warned[name]:
	case upstream == nil:
		w.warned[name] = true
		p.warnf(at, "none of these files is the pipeline %q, so the step waits until another program runs it%s", name, w.suggest(p, name))
	case upstream.Schedule == nil && period.KindOf(upstream.Params) == period.ByTick:
		w.warned[name] = true
		p.warnf(at, "%s has no periods, so this need cannot be met; give it a schedule, or a date or time param", name)
	}
}

func (w needWarnings) suggest(p *Pipeline, name string) string {
	if len(w.warned) > maxWarnings { // each search reads all names
		return ""
	}
	if pipeline, step, _ := strings.Cut(name, "."); w.byName[pipeline] != nil {
		return fmt.Sprintf("; did you mean %q?", pipeline+":"+step)
	}
	if similar := input.Nearest(name, append(slices.Clip(w.names), previousNeed)); similar != "" && similar != p.Name {
		return fmt.Sprintf("; did you mean %q?", similar)
	}
	return ""
}

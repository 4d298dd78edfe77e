package workconfig

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/store/periods/needgraph"
)

// HasNeeds reports whether any step has needs.
func (p *Pipeline) HasNeeds() bool {
	return slices.ContainsFunc(p.Steps, func(s *Step) bool { return len(s.Job.Needs) > 0 })
}

// CheckNeeds checks the needs of pipelines that are served together. It adds warnings about what it cannot check. broken has the names
// of the pipelines whose files have errors, with "" for an unknown one.
func CheckNeeds(pipelines []*Pipeline, broken ...string) error {
	return checkNeedsAt(time.Now(), pipelines, broken)
}

func checkNeedsAt(now time.Time, pipelines []*Pipeline, broken []string) error {
	var list listError
	findNeedProblems(pipelines, true, func(at position, problem string) {
		list.add(&FileError{File: at.file, Line: at.line, Problem: at.path + ": " + problem})
	})
	if !slices.Contains(broken, "") {
		warnOfUnknownNeeds(pipelines, broken)
	}
	if list.orNil() == nil && slices.ContainsFunc(pipelines, (*Pipeline).HasNeeds) {
		warnOfPeriods(pipelines, now)
	}
	return list.orNil()
}

func warnOfUnknownNeeds(pipelines []*Pipeline, broken []string) {
	w := needWarnings{byName: map[string]*Pipeline{}, warned: map[string]bool{}}
	for _, p := range pipelines {
		w.byName[p.Name] = p
		w.names = append(w.names, p.Name)
	}
	for _, p := range pipelines {
		for _, s := range p.Steps {
			for i, need := range s.Job.Needs {
				if !need.Previous && !slices.Contains(broken, need.Schedule) {
					w.check(p, s.needsAt[i], need.Schedule)
				}
			}
		}
	}
}

// checkOwnNeeds checks what one file can tell.
func (p *Pipeline) checkOwnNeeds() error {
	var list listError
	findNeedProblems([]*Pipeline{p}, false, func(at position, problem string) {
		list.add(fmt.Errorf("line %d: %s: %s", at.line, at.path, problem))
	})
	return list.orNil()
}

// findNeedProblems reports at most one problem of each step. served says that a worker declares the pipelines, which gives a file
// without a schedule one without ticks.
func findNeedProblems(pipelines []*Pipeline, served bool, report func(at position, problem string)) {
	if !slices.ContainsFunc(pipelines, (*Pipeline).HasNeeds) {
		return
	}
	schedules := make([]needgraph.Schedule, len(pipelines))
	for i, p := range pipelines {
		schedules[i].Name = p.Name
		if p.Schedule != nil || served {
			schedules[i].Calendar = p.timetable().Calendar
		}
		for _, s := range p.Steps {
			schedules[i].Steps = append(schedules[i].Steps, needgraph.StepOf(&s.Job))
		}
	}
	for range maxErrors {
		found := needgraph.Check(schedules)
		if found == nil {
			return
		}
		report(pipelines[found.Schedule].Steps[found.Step].needsAt[found.Need], found.Text)
		schedules[found.Schedule].Steps[found.Step].Needs = nil
	}
}

// needWarnings warns once of each needed pipeline.
type needWarnings struct {
	byName map[string]*Pipeline
	names  []string
	warned map[string]bool
}

func (w needWarnings) check(p *Pipeline, at position, name string) {
	if w.byName[name] == nil && !w.warned[name] {
		w.warned[name] = true
		p.warnf(at, "none of these files is the pipeline %q, so the step waits until another program runs it%s", name, w.suggest(p, name))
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

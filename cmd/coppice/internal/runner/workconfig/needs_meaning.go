package workconfig

import (
	"cmp"
	"time"

	"github.com/coppicehq/coppice/internal/store/periods/needgraph"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/util/cron"
	"github.com/coppicehq/coppice/tree"
)

// timetable returns the periods that the pipeline has on a worker, which gives a file without a schedule one without ticks. It has no
// calendar if the expression is invalid, which readSchedule reports.
func (p *Pipeline) timetable() period.Timetable {
	def := cmp.Or(p.Schedule, &Schedule{Cron: cron.Manual, Zone: p.Zone})
	ticks, err := cron.Parse(def.Cron, def.Zone)
	if err != nil {
		return period.Timetable{}
	}
	return period.Timetable{Calendar: period.NewCalendar(ticks, p.Params), Start: def.Start, End: def.End}
}

// eachLink visits the needs that name one of the pipelines.
func eachLink(pipelines []*Pipeline, visit func(p *Pipeline, s *Step, at position, link needgraph.Link)) {
	timetables := map[string]period.Timetable{}
	for _, p := range pipelines {
		timetables[p.Name] = p.timetable()
	}
	for _, p := range pipelines {
		for _, s := range p.Steps {
			var needed []period.Timetable
			for _, declared := range s.Job.Needs {
				needed = append(needed, timetables[cmp.Or(declared.Schedule, p.Name)])
			}
			for i, declared := range s.Job.Needs {
				need, _ := declared.Parse() // it was checked
				link := needgraph.Link{Name: p.Name, Need: need, Own: timetables[p.Name], Upstream: needed[i], Alongside: needed}
				if link.Own.Calendar != nil && link.Upstream.Calendar != nil {
					visit(p, s, s.needsAt[i], link)
				}
			}
		}
	}
}

// warnOfPeriods warns of the needs that cover other periods than their authors probably meant.
func warnOfPeriods(pipelines []*Pipeline, now time.Time) {
	type meaning struct {
		pipeline string
		need     tree.Need // without its step
	}
	isSound := map[meaning]bool{}
	eachLink(pipelines, func(p *Pipeline, _ *Step, at position, link needgraph.Link) {
		key := meaning{p.Name, link.Need}
		key.need.Step = ""
		if isSound[key] || len(p.Warnings) > maxWarnings {
			return
		}
		switch text := link.Warning(now); {
		case text != "" && link.PassesOverNewerRun():
			p.addMistake(at, text, Mistake{key: link.Need.Schedule})
		case text != "":
			p.advisef(at, "%s", text)
		case !link.DependsOnOtherNeeds():
			isSound[key] = true
		}
	})
}

// DescribeNextWaits says for each need among the pipelines what it means for the next run, with real dates.
func DescribeNextWaits(pipelines []*Pipeline, now time.Time) (lines []string) {
	eachLink(pipelines, func(_ *Pipeline, s *Step, _ position, link needgraph.Link) {
		link.Name += ":" + s.Name
		if text := link.Describe(now); text != "" {
			lines = append(lines, text)
		}
	})
	return lines
}

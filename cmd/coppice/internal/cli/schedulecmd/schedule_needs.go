package schedulecmd

import (
	"slices"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/inspect/waits"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// needFields says what a schedule needs, what needs it, and how many of its steps are outdated.
func needFields(a *app.App, d view.ScheduleDetail) []term.Field {
	list := func(lines []string) string {
		const shown = 15
		return strings.Join(lines[:min(len(lines), shown)], "\n") +
			app.TextIf(len(lines) > shown, "\nand "+human.Count(len(lines)-shown)+" more; see --json")
	}
	describe := func(n tree.ScheduleNeed) string {
		return human.OneLine(app.TextIf(n.Schedule != d.Schedule.Name, n.Schedule+":")+n.Step+" needs "+waits.NeedOf(n).String(), 400) +
			app.TextIf(n.Unknown, a.Paint(term.Red, " (unknown)"))
	}
	return []term.Field{
		{"needs", list(view.List(d.Needs, describe))},
		{"needed by", list(view.List(d.NeededBy, describe))},
		{"next run", list(describeNextWaits(a, d.Needs))},
		{"outdated", app.TextIf(d.Schedule.OutdatedSteps > 0,
			human.Plural(d.Schedule.OutdatedSteps, "step")+"; see "+a.Invocation.Command("schedule", "periods", d.Schedule.Name))},
	}
}

// describeNextWaits says what the next run waits for, with the warnings first. A warning has the dates too.
func describeNextWaits(a *app.App, needs []tree.ScheduleNeed) []string {
	var warnings, others []string
	for _, n := range needs {
		if n.Warning != "" {
			warnings = append(warnings, a.Paint(term.Red, "warning: "+human.OneLine(n.Warning, 1000)))
		} else if n.Next != "" {
			others = append(others, human.OneLine(n.Next, 1000))
		}
	}
	return slices.Concat(slices.Compact(warnings), slices.Compact(others))
}

// needNotes returns a run's first few causes and outdated steps, and then its waivers.
func needNotes(a *app.App, r view.GridRun) (notes []string) {
	const shown = 3
	var needs []tree.NeededStep
	for _, c := range r.Cells {
		if c.Needs != nil {
			needs = append(needs, c.Needs.Needs...)
		}
		var note string
		var command []string
		switch s := c.Needs; {
		case s == nil:
		case s.Cause != nil:
			note = "waiting because " + s.Cause.Text
			if command = s.Cause.Command; s.Cause.Never {
				command = []string{"job", "explain", r.Job.String()}
			}
		case s.Outdated:
			note = "outdated by " + s.Needs[0].String()
			command = s.Repair
		}
		note = human.OneLine(note, 400)
		if command != nil {
			note += ": " + human.Sanitize(a.Invocation.Command(standing.AsPlan(command)...))
		}
		if note != "" && len(notes) < shown && !slices.Contains(notes, note) {
			notes = append(notes, note)
		}
	}
	return append(notes, waiverNotes(needs)...)
}

// waiverNotes returns a line for each step that was waived for one reason, with all its periods.
func waiverNotes(needs []tree.NeededStep) (notes []string) {
	keyOf := func(n tree.NeededStep) [4]string { return [4]string{n.Schedule, n.Step, n.Waived.By, n.Waived.Reason} }
	var waivers []tree.NeededStep
	periods := map[[4]string][]string{}
	for _, n := range needs {
		if n.State != "waived" {
			continue
		}
		if periods[keyOf(n)] == nil {
			waivers = append(waivers, n)
		}
		periods[keyOf(n)] = append(periods[keyOf(n)], n.Period)
	}
	for _, n := range waivers {
		all := slices.Compact(slices.Sorted(slices.Values(periods[keyOf(n)])))
		if len(all) > 1 {
			n.StepRef = tree.StepRef{Schedule: n.Schedule, Step: n.Step, Period: strings.Join(all, ", ")}
		}
		if len(all) > 7 {
			n.Period = human.Plural(len(all), "period") + " from " + all[0] + " to " + all[len(all)-1]
		}
		notes = append(notes, human.OneLine(app.DescribeNeed(n), 600))
	}
	return notes
}

// waitsForNeed reports whether a cell's step lacks a need of its own.
func waitsForNeed(c view.GridCell) bool {
	return c.State == "blocked" && c.Needs != nil && len(c.Needs.Needs) > 0 && c.Needs.Needs[0].State == "waiting"
}

func isOutdated(c view.GridCell) bool { return c.Needs != nil && c.Needs.Outdated }

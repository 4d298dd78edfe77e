package schedulecmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/util/cron"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// maxStepColumns is how many steps get a column.
const maxStepColumns = 8

// writeGrid prints a row for each run and a column for each step. Of many steps, only those that failed, run or were ended by an
// operator get a column, and another column counts those that are done.
func writeGrid(a *app.App, grid view.RunGrid) error {
	location := zoneOrUTC(grid.Zone)
	shown := stepColumns(grid)
	counted := len(shown) < len(grid.Steps)
	headings := []string{"scheduled", "cause?", "state", "tree>", "took>"}
	if grid.PeriodParam != "" {
		headings = slices.Replace(headings, 0, 1, "period", "scheduled?")
	}
	versioned := slices.ContainsFunc(grid.Runs, func(r view.GridRun) bool { return len(r.Versions) > 0 })
	if versioned {
		headings = append(headings, "version")
	}
	if counted {
		headings = append(headings, "steps done>")
	}
	for _, step := range shown {
		headings = append(headings, human.OneLine(grid.Steps[step], 24)+"~")
	}
	t := term.NewTable(headings...)
	for i, r := range grid.Runs {
		when := formatTick(r.ScheduledAt.In(location).Truncate(time.Second))
		if r.Rerun && i > 0 && grid.Runs[i-1].ScheduledAt.Equal(r.ScheduledAt) {
			when = "  rerun"
		}
		row := []any{
			when, human.OneLine(r.Cause, 20), runState(a, r),
			cmp.Or(app.TextIf(r.Job != 0, r.Job.String()+app.TextIf(r.Expired, " (expired)")), "-"),
			cmp.Or(took(r.Seconds), "-"),
		}
		if grid.PeriodParam != "" {
			row = slices.Insert(row, 0, any(cmp.Or(r.Period, "-")))
		}
		if versioned {
			row = append(row, cmp.Or(human.OneLine(strings.Join(r.Versions, ","), 48), "-"))
		}
		if counted {
			row = append(row, countDone(r))
		}
		for _, step := range shown {
			row = append(row, describeCell(a, r, step))
		}
		t.AddRow(row...)
		if note := runNote(r, grid.PeriodParam, location); note != "" {
			t.AddNote(note)
		}
		for _, note := range needNotes(a, r) {
			t.AddLine(note)
		}
	}
	if err := a.WriteTable(t); err != nil {
		return err
	}
	if grid.Next != "" {
		a.Hint("for older runs, add --cursor %s", grid.Next)
	} else if grid.Truncated {
		a.Hint(`older runs may be missing; see "coppice tree list --finished"`)
	}
	return nil
}

// zoneOrUTC returns a schedule's zone, or UTC if this program does not know it.
func zoneOrUTC(zone string) *time.Location {
	location, _ := cron.LoadZone(zone)
	return cmp.Or(location, time.UTC)
}

// runState returns the state of a run, and of its period. A cancelled run lacks results, so it must not look like a skipped step.
func runState(a *app.App, r view.GridRun) string {
	switch {
	case r.GivenUp != nil:
		return "given up"
	case r.Missing && (r.State == "skipped" || r.State == "cancelled"):
		return a.Paint(term.Red, r.State+" (missing)")
	case r.State == "cancelled":
		return a.Paint(term.Yellow, r.State)
	case r.Waiting:
		return a.PaintState(tree.Waiting)
	case r.Outdated > 0:
		return a.Paint(term.Yellow, r.State+" (outdated)")
	case r.Partial:
		return a.Paint(term.Yellow, r.State+" (in part)")
	case r.PossiblyOutdated > 0:
		return a.Paint(term.Yellow, r.State+" (possibly outdated)")
	case r.Waived > 0:
		return a.Paint(term.Yellow, r.State+" (waived)")
	}
	return a.PaintState(tree.State(r.State))
}

// stepColumns returns the indexes of the steps that get a column.
func stepColumns(grid view.RunGrid) (shown []int) {
	add := func(wanted func(view.GridCell) bool) {
		for _, r := range grid.Runs {
			for _, c := range r.Cells {
				if wanted(c) && len(shown) < maxStepColumns && !slices.Contains(shown, c.Step) {
					shown = append(shown, c.Step)
				}
			}
		}
	}
	add(func(c view.GridCell) bool { return c.State == "dead" || c.State == "stalled" || c.Failed > 0 })
	add(func(c view.GridCell) bool {
		return c.State == "running" || c.Operator != "" || waitsForNeed(c) || isOutdated(c) || len(grid.Steps) <= maxStepColumns
	})
	slices.Sort(shown)
	return shown
}

func countDone(r view.GridRun) string {
	if len(r.Cells) == 0 {
		return "-"
	}
	var done int
	for _, c := range r.Cells {
		if c.State == "completed" || c.State == "skipped" || c.State == "reused" {
			done++
		}
	}
	return human.Count(done) + app.TextIf(r.Unlisted > 0, "+") + "/" + human.Count(len(r.Cells)+r.Unlisted)
}

func describeCell(a *app.App, r view.GridRun, step int) string {
	i := slices.IndexFunc(r.Cells, func(c view.GridCell) bool { return c.Step == step })
	if i < 0 {
		return "-"
	}
	c := r.Cells[i]
	state := a.PaintState(tree.State(c.State))
	switch {
	case c.Operator == "dismissed":
		return a.Paint(term.Yellow, c.Operator)
	case c.Operator != "":
		return a.Paint(term.Yellow, c.Operator+" by operator")
	case c.Failed > 0:
		return a.Paint(term.Red, fmt.Sprintf("%s/%s dead", human.Count(c.Failed), human.Count(c.Rows)))
	case isOutdated(c) && c.State != "dead":
		return a.Paint(term.Yellow, "outdated")
	case waitsForNeed(c):
		return a.PaintState(tree.Waiting)
	case c.State == "running" && c.Rows > 0:
		return fmt.Sprintf("%s %s/%s", state, human.Count(c.Completed), human.Count(c.Rows))
	case c.State == "completed":
		state = a.Paint(term.Green, "ok")
	}
	return strings.TrimSpace(state + " " + took(c.Seconds))
}

func took(seconds *float64) string {
	if seconds == nil {
		return ""
	}
	return human.Duration(time.Duration(*seconds * float64(time.Second)))
}

// runNote says who gave a period up, or returns the params of a run if its period is not the only one, or else explains its state.
func runNote(r view.GridRun, periodParam string, location *time.Location) string {
	_, params, _ := strings.Cut(r.Run, " ")
	switch {
	case r.GivenUp != nil:
		return human.OneLine(fmt.Sprintf("by %s on %s: %s", r.GivenUp.By, formatTick(r.GivenUp.At.In(location)), r.GivenUp.Reason), 300)
	case params == periodParam+"="+r.Period, r.Expired && len(r.Cells) > 0:
		return ""
	case params != "":
		return human.OneLine(params, 300)
	}
	return r.Explanation + app.TextIf(r.BlockedBy != 0, " (job "+r.BlockedBy.String()+")") +
		app.TextIf(r.Ticks > 1, "; through "+formatTick(r.Through.In(location)))
}

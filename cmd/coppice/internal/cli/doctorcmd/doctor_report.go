package doctorcmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/inspect/summary"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
)

// describeDatabase names the examined database in one line.
func describeDatabase(e view.Database) string {
	server := fmt.Sprintf("%s:%d", human.OneLine(e.Host, 200), e.Port)
	if e.Private {
		server = "the private PostgreSQL"
	}
	return fmt.Sprintf("%q on %s, schema %q, as %q", e.Name, server, e.Schema, e.User)
}

// findings are everything that doctor found.
type findings struct {
	storetype.Diagnosis

	report   store.Report
	repaired []storetype.Repaired
	notes    []string
	growth   string          // what takes much space without a limit, if anything
	status   *summary.Status // nil: it could not be read
	check    checkRetry
}

func (c *findings) view(examined view.Database) view.Diagnosis {
	d := view.NewDiagnosis(examined, c.Diagnosis, c.report, c.repaired, c.notes)
	if c.status != nil {
		d.Status = new(view.NewStatus(c.status))
	}
	return d
}

// writeFindings prints the word "healthy" only if everything passed, since scripts search for it.
func writeFindings(a *app.App, c *findings, d view.Diagnosis) error {
	var b strings.Builder
	attention := c.status != nil && !summary.AllClear(c.status)
	if attention {
		fmt.Fprintf(&b, "%s %s\n", a.Paint(term.Yellow, "needs attention:"), attentionSummary(c.status))
	}
	if c.growth != "" {
		fmt.Fprintf(&b, "%s %s\n", a.Paint(term.Yellow, "needs attention:"), c.growth)
	}
	for _, m := range c.repaired {
		fmt.Fprintf(&b, "%s %s, %s\n", a.Paint(term.Green, "repaired:"), m.Invariant, human.Plural(m.Rows, "row"))
	}
	switch {
	case !c.report.OK():
		fmt.Fprintf(&b, "%s %s", a.Paint(term.Red, "damaged:"), sanitizeReport(c.report))
	case d.Healthy && c.Untested == "" && c.growth == "":
		fmt.Fprintf(&b, "%s all %d invariants hold\n", a.Paint(term.Green, "healthy:"), c.report.Checked)
	default:
		fmt.Fprintf(&b, "checked: all %d invariants hold\n", c.report.Checked)
	}
	switch d.Writes {
	case view.WritesPassed:
		b.WriteString("tested: a job can be inserted, run, dead-lettered, restored and purged\n")
	case view.WritesNotTested:
		fmt.Fprintf(&b, "%s the write paths, because %s\n", a.Paint(term.Yellow, "not tested:"), human.Sanitize(c.Untested))
	}
	b.WriteString(problemLines(a, a.Paint, c.Problems))
	for _, n := range c.notes {
		fmt.Fprintf(&b, "%s %s\n", a.Paint(term.Yellow, "note:"), a.Invocation.Rewrite(n))
	}
	if attention {
		b.WriteString("\n" + formatStatus(a, c.status, c.check, nil))
	}
	_, err := fmt.Fprint(a.Out, b.String())
	return err
}

// problemLines formats problems with each SQL statement on its own line, ready to be pasted into psql.
func problemLines(a *app.App, paint func(term.Color, string) string, problems []storetype.Problem) string {
	var b strings.Builder
	for _, p := range problems {
		fmt.Fprintf(&b, "%s %s\n  hint: %s\n", paint(term.Red, "problem:"), human.OneLine(p.Detail, app.MaxErrorBytes),
			a.Invocation.Rewrite(human.OneLine(p.Remedy, app.MaxErrorBytes)))
		for _, sql := range p.SQL {
			fmt.Fprintf(&b, "    %s;\n", human.Sanitize(sql))
		}
	}
	return b.String()
}

// sanitizeReport makes a report safe to print. Its details quote names that applications chose.
func sanitizeReport(r store.Report) store.Report {
	r.Findings = slices.Clone(r.Findings)
	for i, f := range r.Findings {
		r.Findings[i].Rows = slices.Clone(f.Rows)
		for k, o := range f.Rows {
			r.Findings[i].Rows[k].Detail = human.OneLine(o.Detail, 2_000)
		}
	}
	return r
}

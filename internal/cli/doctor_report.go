package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
)

// describeDatabase names the examined database in one line.
func describeDatabase(e view.Database) string {
	server := fmt.Sprintf("%s:%d", oneLine(e.Host, 200), e.Port)
	if e.Private {
		server = "the private PostgreSQL"
	}
	return fmt.Sprintf("%q on %s, schema %q, as %q", e.Name, server, e.Schema, e.User)
}

// checkup is everything that doctor found.
type checkup struct {
	store.Diagnosis

	report   store.Report
	repaired []store.Repaired
	notes    []string
}

func (c *checkup) healthy() bool { return c.report.OK() && len(c.Problems) == 0 }

// writes returns the outcome of the write paths.
func (c *checkup) writes() string {
	switch {
	case c.Untested != "":
		return "not_tested"
	case slices.ContainsFunc(c.Problems, func(p store.Problem) bool { return p.Check == "write" }):
		return "failed"
	}
	return "passed"
}

// writeCheckup prints the word "healthy" only if that is the verdict, since scripts search for it.
func (a *App) writeCheckup(c *checkup) error {
	var b strings.Builder
	for _, m := range c.repaired {
		fmt.Fprintf(&b, "%s %s, %s\n", a.paint(a.OutTerminal, green, "repaired:"), m.Invariant, plural(m.Rows, "row", "rows"))
	}
	switch {
	case !c.report.OK():
		fmt.Fprintf(&b, "%s %s", a.paint(a.OutTerminal, red, "damaged:"), shown(c.report))
	case c.healthy() && c.Untested == "":
		fmt.Fprintf(&b, "%s all %d invariants hold\n", a.paint(a.OutTerminal, green, "healthy:"), c.report.Checked)
	default:
		fmt.Fprintf(&b, "checked: all %d invariants hold\n", c.report.Checked)
	}
	switch c.writes() {
	case "passed":
		b.WriteString("tested: a job can be inserted, run, dead-lettered, restored and purged\n")
	case "not_tested":
		fmt.Fprintf(&b, "%s the write paths, because %s\n", a.paint(a.OutTerminal, yellow, "not tested:"), harmless(c.Untested))
	}
	b.WriteString(a.problemLines(a.OutTerminal, c.Problems))
	for _, n := range c.notes {
		fmt.Fprintf(&b, "%s %s\n", a.paint(a.OutTerminal, yellow, "note:"), a.retarget(n))
	}
	_, err := fmt.Fprint(a.Out, b.String())
	return err
}

// problemLines writes each statement on a line of its own, ready to be pasted into psql.
func (a *App) problemLines(terminal bool, problems []store.Problem) string {
	var b strings.Builder
	for _, p := range problems {
		fmt.Fprintf(&b, "%s %s\n  hint: %s\n", a.paint(terminal, red, "problem:"), oneLine(p.Detail, maxErrorBytes), a.retarget(oneLine(p.Remedy, maxErrorBytes)))
		for _, sql := range p.SQL {
			fmt.Fprintf(&b, "    %s;\n", harmless(sql))
		}
	}
	return b.String()
}

// asNote writes a problem in one line, which ends with its statements.
func asNote(p store.Problem) string {
	note := p.Detail + "; " + p.Remedy
	if len(p.SQL) > 0 {
		note += ": " + strings.Join(p.SQL, "; ")
	}
	return oneLine(note, len(note))
}

// shown is the report for people: its details quote names that programs chose.
func shown(r store.Report) store.Report {
	r.Findings = slices.Clone(r.Findings)
	for i, f := range r.Findings {
		r.Findings[i].Rows = slices.Clone(f.Rows)
		for k, o := range f.Rows {
			r.Findings[i].Rows[k].Detail = oneLine(o.Detail, 2_000)
		}
	}
	return r
}

func diagnose(examined view.Database, c *checkup) view.Diagnosis {
	d := view.Diagnosis{
		Database: examined, Healthy: c.healthy(), At: c.report.At, Checked: c.report.Checked, Findings: []view.Finding{}, Problems: []view.Problem{},
		Writes: c.writes(), Untested: c.Untested, Repaired: append([]store.Repaired{}, c.repaired...), Notes: append([]string{}, c.notes...),
	}
	for _, f := range c.report.Findings {
		finding := view.Finding{Invariant: f.Invariant, Rule: f.Rule, Total: f.Total, Rows: []view.Offender{}}
		for _, o := range f.Rows {
			finding.Rows = append(finding.Rows, view.Offender{Job: o.Job, Tree: o.RootID, Detail: o.Detail})
		}
		d.Findings = append(d.Findings, finding)
	}
	for _, p := range c.Problems {
		d.Problems = append(d.Problems, view.Problem{Check: p.Check, Detail: p.Detail, Remedy: p.Remedy, SQL: append([]string{}, p.SQL...)})
		if p.Check == "sequence" { // scripts take the statement from the notes
			d.Notes = append(d.Notes, asNote(p))
		}
	}
	return d
}

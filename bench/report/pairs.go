package report

import (
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/coppicehq/coppice/bench/record"
	"github.com/coppicehq/coppice/bench/wire"
)

// Pairs collects pairs of runs of two builds. The zero value is empty.
type Pairs struct {
	of           record.Case
	ours, theirs []record.Run
}

// Add adds a pair, and returns a line that describes it.
func (p *Pairs) Add(c record.Case, ours, theirs record.Run) string {
	p.of, p.ours, p.theirs = c, append(p.ours, ours), append(p.theirs, theirs)
	a, b := valueOf(c.Value)(ours), valueOf(c.Value)(theirs)
	return fmt.Sprintf("pair %2d: this %8s, other %8s %s; this ÷ other %.2f", len(p.ours), number(a), number(b), wire.Unit(c.Value), a/b)
}

// Text writes the medians, if there are pairs. A ratio is the median of the pairs' ratios, which cancels drift.
func (p *Pairs) Text(out io.Writer) error { return p.text(out, "this", "other") }

func (p *Pairs) ratio(value func(record.Run) float64) Spread {
	var ratios []float64
	for i := range p.ours {
		if theirs := value(p.theirs[i]); theirs > 0 {
			ratios = append(ratios, value(p.ours[i])/theirs)
		}
	}
	return spreadOf(ratios)
}

// text is Text with names for the two sides.
func (p *Pairs) text(out io.Writer, ours, theirs string) error {
	if len(p.ours) == 0 {
		return nil
	}
	t := Table{
		Title: fmt.Sprintf("\n%s (pairs: %d)", p.of.Title, len(p.ours)), Texts: 1, Header: []string{"", ours, theirs, ours + " ÷ " + theirs},
	}
	row := func(name string, value func(record.Run) float64) {
		if ratio := p.ratio(value); ratio.N > 0 {
			t.Rows = append(t.Rows,
				[]string{name, withSpread(summarize(p.ours, value)), withSpread(summarize(p.theirs, value)), factor(ratio)})
		}
	}
	perJob := func(name string, cost func(record.Cost) float64) {
		if p.ours[0].Figures.Jobs > 0 && p.of.Workload != "outage" {
			row(name, func(r record.Run) float64 { return cost(r.Cost) / float64(r.Figures.Jobs) })
		}
	}
	row(wire.Unit(p.of.Value), valueOf(p.of.Value))
	if p.of.Value != wire.Share {
		row(shareName, valueOf(wire.Share))
	}
	if p.of.Value == wire.Transactions {
		row(wokenName, valueOf(wire.WokenClaims))
		row(serverLoadName, serverLoad)
	}
	perJob("client µs/job", func(c record.Cost) float64 { return c.ClientCPU * 1e6 })
	perJob("server µs/job", func(c record.Cost) float64 { return c.ServerCPU * 1e6 })
	perJob("WAL bytes/job", func(c record.Cost) float64 { return float64(c.WALBytes) })
	perJob("commits/job", func(c record.Cost) float64 { return float64(c.Transactions) })
	row(delayName, func(r record.Run) float64 { return r.Cost.Delay })
	if err := t.Text(out); err != nil {
		return err
	}
	if err := writeStatements(out, strconv.Quote(ours), p.ours[len(p.ours)-1]); err != nil {
		return err
	}
	return writeStatements(out, strconv.Quote(theirs), p.theirs[len(p.theirs)-1])
}

// writeStatements writes a run's costliest statements, if they were recorded.
func writeStatements(out io.Writer, of string, r record.Run) error {
	if len(r.Cost.Statements) == 0 {
		return nil
	}
	var b strings.Builder
	fmt.Fprintf(&b, "Statements of %s\n%9s %9s %9s  %s\n", of, "ms", "calls", "rows", "statement")
	for _, s := range r.Cost.Statements {
		fmt.Fprintf(&b, "%9.1f %9d %9d  %.160s\n", s.Milliseconds, s.Calls, s.Rows, brief(s.Query))
	}
	_, err := fmt.Fprintln(out, b.String())
	return err
}

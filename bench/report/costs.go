package report

import (
	"fmt"
	"io"

	"github.com/coppicehq/coppice/bench/record"
	"github.com/coppicehq/coppice/bench/wire"
)

// costsTable has a row for each case. Its ratio is the median of the pairs' ratios.
func costsTable(s *record.Results) Table {
	t := Table{Texts: 2, Header: []string{
		"Option", "Case", "Handler, ms", "With", "Without", "With ÷ without", "CPU with, µs/job", "CPU without, µs/job",
	}}
	for _, c := range s.Cases {
		p, value := costPairs(s, c), valueOf(c.Value)
		unit := ""
		if c.Value != wire.Rate {
			unit = " " + wire.Unit(c.Value)
		}
		median := func(runs []record.Run) string {
			if m := summarize(runs, value).Median; m > 0 {
				return number(m) + unit
			}
			return "0" + unit
		}
		t.Rows = append(t.Rows, []string{
			c.Title, "`" + c.Name + "`", fmt.Sprint(c.Handler), median(p.ours), median(p.theirs), factor(p.ratio(value)),
			medianCPU(p.ours), medianCPU(p.theirs),
		})
	}
	return t
}

// medianCPU returns the CPU time per job, or nothing if it is unknown.
func medianCPU(runs []record.Run) string {
	return number(summarize(runs, cpuPerJob).Median)
}

func cpuPerJob(r record.Run) float64 { return r.Cost.CPUPerJob }

func costPairs(s *record.Results, c record.Case) Pairs {
	return Pairs{of: c, ours: s.Of(c.Name, wire.With), theirs: s.Of(c.Name, wire.Without)}
}

// costsText writes the table for a terminal, after the details of the cases whose statements were recorded.
func costsText(s *record.Results, out io.Writer) error {
	for _, c := range s.Cases {
		if p := costPairs(s, c); len(p.ours[0].Cost.Statements) > 0 {
			if err := p.text(out, wire.With, wire.Without); err != nil {
				return err
			}
		}
	}
	return costsTable(s).Text(out)
}

// Costs returns the generated table of a run of "bench costs".
func Costs(s *record.Results) string {
	return fmt.Sprintf("\n%s\nMeasured on %s. %s\n", costsTable(s).Markdown(), date(s), describeMachine(s.Machine))
}

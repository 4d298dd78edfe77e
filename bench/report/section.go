package report

import (
	"fmt"
	"slices"

	"github.com/coppicehq/coppice/bench/record"
	"github.com/coppicehq/coppice/bench/wire"
)

// Section is what there is to say of one workload.
type Section struct {
	Title  string
	Tables []Table
	Charts []Chart
}

// titles of the workloads.
func title(workload string) string {
	return map[string]string{
		"flat": "Flat drain", "burst": "A burst after an idle period", "steady": "Producers and workers together", "trees": "Trees", "latency": "Latency",
		"last": "From the last child to its parent", "restore": "Restore", "outage": "Latency during a restore", "growth": "Large tables",
		"workers": "Many workers", "endurance": "Sustained load", "commands": "Commands",
	}[workload]
}

// Sections are those of the workloads that were measured, in their order.
func Sections(s *record.Results) []Section {
	var out []Section
	var last string
	for _, c := range s.Cases {
		if !slices.ContainsFunc(s.Runs, func(r record.Run) bool { return r.Case == c.Name }) {
			continue // it was interrupted, or no peer that was asked for can do it
		}
		if c.Workload != last {
			out = append(out, Section{Title: title(c.Workload), Charts: charts(s, c.Workload)})
			last = c.Workload
		}
		here := &out[len(out)-1]
		if !c.Joint {
			here.Tables = append(here.Tables, tableOf(s, c))
		} else if len(here.Tables) == 0 {
			here.Tables = []Table{joint(s, c.Workload)}
		}
	}
	return out
}

// tableOf has a row for each peer.
func tableOf(s *record.Results, c record.Case) Table {
	t := Table{Title: c.Title, Texts: 1, Header: []string{"peer"}}
	t.fill(s, c, append(append(results(c), against(s, c)), costs(s, c)...), nil)
	t.dropEmpty()
	return t
}

// joint has the rows of all cases of a workload.
func joint(s *record.Results, workload string) Table {
	t := Table{Title: title(workload), Texts: 2, Header: []string{"", "peer"}}
	for _, c := range s.Cases {
		if c.Workload == workload {
			t.fill(s, c, append(append(results(c), ofBase(s, c), factorColumn("÷ empty, paired", wire.Paired)), costs(s, c)...), []string{c.Title})
		}
	}
	t.dropEmpty()
	return t
}

// fill adds a row for each peer that did the case, and a note for each that failed at it.
func (t *Table) fill(s *record.Results, c record.Case, columns []column, first []string) {
	if len(t.Rows) == 0 {
		t.Header = t.Header[:t.Texts]
		for _, col := range columns {
			t.Header = append(t.Header, col.name)
		}
	}
	for _, p := range s.Peers {
		for _, r := range s.Runs {
			if r.Case == c.Name && r.Peer == p.Name && r.Error != "" {
				t.Notes = append(t.Notes, fmt.Sprintf("%s failed at %s in round %d: %s", p.Name, c.Name, r.Round, brief(r.Error)))
			}
		}
		runs := s.Of(c.Name, p.Name)
		if len(runs) == 0 {
			continue
		}
		row := append(append([]string{}, first...), p.Name)
		for _, col := range columns {
			row = append(row, col.show(p.Name, runs))
		}
		t.Rows = append(t.Rows, row)
	}
}

// column is a column of a table; what it shows of a peer's runs.
type column struct {
	name string
	show func(peer string, runs []record.Run) string
}

func spreadColumn(name, ofValue string) column {
	return column{name, func(_ string, runs []record.Run) string { return withSpread(of(runs, numberOf(ofValue))) }}
}

func factorColumn(name, ofValue string) column {
	return column{name, func(_ string, runs []record.Run) string { return factor(of(runs, numberOf(ofValue))) }}
}

// results are the columns with what a case is about.
func results(c record.Case) []column {
	if c.Value == wire.Rate {
		return []column{
			spreadColumn("jobs/s", wire.Rate),
			{"jobs", func(_ string, runs []record.Run) string {
				return number(of(runs, func(r record.Run) float64 { return float64(r.Figures.Jobs) }).Median)
			}},
			{"end ÷ start", func(_ string, runs []record.Run) string {
				if c.Workload != "endurance" {
					return ""
				}
				return factor(of(runs, numberOf(sustained)))
			}},
		}
	}
	return []column{
		spreadColumn("p50 ms", wire.P50),
		spreadColumn("p99 ms", wire.P99),
		spreadColumn("from the commit, p50 ms", wire.CommitP50),
		spreadColumn("from the commit, p99 ms", wire.CommitP99),
		spreadColumn("before, p99 ms", wire.BeforeP99),
		factorColumn("p99 ÷ before", wire.Rise),
		{"rate kept", func(_ string, runs []record.Run) string {
			if kept := of(runs, numberOf(wire.Kept)).Median; kept > 0 {
				return fmt.Sprintf("%.0f%%", 100*kept)
			}
			return ""
		}},
	}
}

// against is the column that holds ours against the others.
func against(s *record.Results, c record.Case) column {
	mine := s.Of(c.Name, Ours)
	return column{Ours + " ÷ this", func(peer string, runs []record.Run) string {
		if peer == Ours {
			return ""
		}
		return factor(ratio(mine, runs, numberOf(c.Value)))
	}}
}

// ofBase is the column that holds a peer against itself at another case.
func ofBase(s *record.Results, c record.Case) column {
	return column{"÷ first", func(peer string, runs []record.Run) string {
		if c.Base == "" || c.Base == c.Name {
			return ""
		}
		return factor(ratio(runs, s.Of(c.Base, peer), numberOf(c.Value)))
	}}
}

// leastCPU is the least processor time, in µs, that is divided by jobs: 5 ticks of 10 ms, less a margin for rounding.
const leastCPU = 49_999

// costs are the columns that say what bounds a peer.
func costs(s *record.Results, on record.Case) []column {
	each := func(name string, least float64, cost func(record.Cost) float64) column {
		return column{name, func(_ string, runs []record.Run) string {
			total := of(runs, func(r record.Run) float64 { return cost(r.Cost) }).Median
			// An outage's costs include the foreground's, but its jobs are only those restored.
			if runs[0].Figures.Jobs == 0 || on.Workload == "outage" || total < least {
				return ""
			}
			return number(of(runs, func(r record.Run) float64 { return cost(r.Cost) / float64(max(r.Figures.Jobs, 1)) }).Median)
		}}
	}
	return []column{
		{"CPU busy", func(_ string, runs []record.Run) string {
			busy := of(runs, func(r record.Run) float64 {
				if r.Figures.Seconds == 0 {
					return 0
				}
				return (r.Cost.ClientCPU + r.Cost.ServerCPU) / r.Figures.Seconds / float64(max(s.MachineOf(r).Cores, 1))
			})
			if busy.Median == 0 {
				return ""
			}
			return fmt.Sprintf("%.0f%%", 100*busy.Median)
		}},
		each("client µs/job", leastCPU, func(c record.Cost) float64 { return c.ClientCPU * 1e6 }),
		each("server µs/job", leastCPU, func(c record.Cost) float64 { return c.ServerCPU * 1e6 }),
		each("WAL bytes/job", 0, func(c record.Cost) float64 { return float64(c.WALBytes) }),
		each("commits/job", 0, func(c record.Cost) float64 { return float64(c.Transactions) }),
		{"memory MB", func(_ string, runs []record.Run) string {
			return number(of(runs, func(r record.Run) float64 { return float64(r.Cost.PeakMemory) / 1e6 }).Median)
		}},
		{"indexes MB", func(_ string, runs []record.Run) string {
			return number(of(runs, func(r record.Run) float64 { return float64(r.Cost.IndexBytes) / 1e6 }).Median)
		}},
	}
}

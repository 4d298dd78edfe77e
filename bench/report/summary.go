package report

import (
	"fmt"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/bench/record"
	"github.com/coppicehq/coppice/bench/wire"
)

// Coppice is the peer that the others are compared with.
const Coppice = "coppice"

// Baseline is the minimal claim loop, which shows what PostgreSQL can do with nothing around it.
const Baseline = "bare"

// summaryRow selects one value of one case for [Summary].
type summaryRow struct{ name, value, label string }

func summaryRows() []summaryRow {
	return []summaryRow{
		{"flat", wire.Rate, "Drain a full queue, jobs/s"},
		{"steady/batches", wire.Rate, "Insert in batches and run, jobs/s"},
		{"steady/single", wire.Rate, "Insert singly from 100 producers and run, jobs/s"},
		{"trees/100", wire.Rate, "Drain trees of 100, jobs/s"},
		{"restore/1", wire.Rate, "Retry dead jobs, jobs/s"},
		{"latency/idle", wire.P50, "Insert to start at 20 jobs/s, p50 ms"},
		{"latency/300", wire.P99, "Insert to start at 300 jobs/s, p99 ms"},
		{"outage/run", wire.P99, "The same while retried jobs run, p99 ms"},
		{"last/30", wire.P50, "Last child to finalizer, p50 ms"},
		{"workers/8", wire.Rate, "Drain with 8 processes, jobs/s"},
		{"workers/groups", wire.Rate, "Drain 10,000 groups, jobs/s"},
		{"endurance/snapshot", sustained, "Rate under a minute-old snapshot, end ÷ start"},
	}
}

// Summary is the generated part of docs/performance.md: Coppice beside River and the best other system, each at its best
// configuration. Cases that Coppice did not run are omitted.
func Summary(s *record.Results) string {
	t := Table{Header: []string{"Workload", "Case", "Coppice", "River", "Best other system"}, Texts: 2}
	for _, row := range summaryRows() {
		ours, _ := row.best(s, func(peer string) bool { return peer == Coppice })
		if ours == "" {
			continue
		}
		river, _ := row.best(s, func(peer string) bool { return system(peer) == "river" })
		other, name := row.best(s, func(peer string) bool {
			return !slices.Contains([]string{Coppice, Baseline, "river"}, system(peer))
		})
		if other != "" {
			other += " (" + name + ")"
		}
		t.Rows = append(t.Rows, []string{row.label, "`" + row.name + "`", ours, river, other})
	}
	return fmt.Sprintf("\nMeasured on %s: %s. %s\n\n%s\n", date(s), describeSize(s), describeMachine(s.Machine), t.Markdown())
}

// system strips the configuration from a peer's name: "river-bench" is "river".
func system(peer string) string {
	name, _, _ := strings.Cut(peer, "-")
	return name
}

// best returns the best median among the peers that include accepts, and that peer's name. Both are empty if none of
// them has the value.
func (row summaryRow) best(s *record.Results, include func(peer string) bool) (figure, peer string) {
	lowerIsBetter := row.value == wire.P50 || row.value == wire.P99
	var best float64
	for _, p := range s.Peers {
		got := summarize(s.Of(row.name, p.Name), valueOf(row.value))
		if include(p.Name) && got.N > 0 && (peer == "" || (got.Median < best) == lowerIsBetter) {
			best, peer = got.Median, p.Name
		}
	}
	if peer != "" && row.value == sustained {
		return fmt.Sprintf("%.2f", best), peer
	}
	return number(best), peer
}

// Headline is the generated part of the README: three ratios and their date.
func Headline(s *record.Results) string {
	var parts []string
	for _, h := range []struct{ name, peer, text string }{
		{"flat", "river-bench", "%.1f times River's rate for independent jobs"},
		{"trees/100", "bullmq", "%.1f times BullMQ's for trees"},
		{"restore/1", "river-bench", "%.1f times River's for retrying dead jobs"},
	} {
		if got := ratio(s.Of(h.name, Coppice), s.Of(h.name, h.peer), valueOf(wire.Rate)); got.N > 0 {
			parts = append(parts, fmt.Sprintf(h.text, got.Median))
		}
	}
	if len(parts) == 0 {
		return ""
	}
	return fmt.Sprintf("With no-op jobs on %d cores (%s): %s. "+
		"[Performance](docs/performance.md) has the figures, and the cases where Coppice is behind.\n",
		s.Machine.Cores, date(s), strings.Join(parts, ", "))
}

func date(s *record.Results) string { return s.Began.UTC().Format("2006-01-02") }

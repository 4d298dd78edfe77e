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

// summaryRow selects one value of one case.
type summaryRow struct{ name, value, label string }

// smallestLead is the ratio from which a system counts as ahead. A smaller difference is within the noise of a run.
const smallestLead = 1.1

// behindSection lists every case in which another system, at its best configuration, beats Coppice. It is empty if there is none.
func behindSection(s *record.Results) string {
	table := Table{Header: []string{"Case", "Unit", "Best system", "Its lead"}, Texts: 3}
	for _, c := range s.Cases {
		row := summaryRow{name: c.Name, value: c.Value}
		if lead, peer := row.lead(s); peer != "" && 1/lead >= smallestLead {
			table.Rows = append(table.Rows, []string{"`" + c.Name + "`", wire.Unit(c.Value), peer, fmt.Sprintf("%.2f", 1/lead)})
		}
	}
	if len(table.Rows) == 0 {
		return ""
	}
	return "\n## Where another system is ahead\n\n" + table.Markdown()
}

// System strips the configuration from a peer's name: "river-bench" is "river".
func System(peer string) string {
	name, _, _ := strings.Cut(peer, "-")
	return name
}

func isCoppice(peer string) bool { return peer == Coppice }

func isRiver(peer string) bool { return System(peer) == "river" }

func isOther(peer string) bool { return System(peer) != Coppice && System(peer) != Baseline }

// otherSystems lists the systems other than Coppice and the baseline that have figures for a case.
func otherSystems(s *record.Results, name string) (systems []string) {
	for _, p := range s.Peers {
		if isOther(p.Name) && len(s.Of(name, p.Name)) > 0 && !slices.Contains(systems, System(p.Name)) {
			systems = append(systems, System(p.Name))
		}
	}
	return systems
}

func (row summaryRow) higherIsBetter() bool { return row.value == wire.Rate || row.value == sustained }

// best returns the best median among the peers that include accepts, and that peer's name, which is empty if none of
// them has the value.
func (row summaryRow) best(s *record.Results, include func(peer string) bool) (best float64, peer string) {
	for _, p := range s.Peers {
		got := summarize(s.Of(row.name, p.Name), valueOf(row.value))
		if include(p.Name) && got.N > 0 && (peer == "" || (got.Median > best) == row.higherIsBetter()) {
			best, peer = got.Median, p.Name
		}
	}
	return best, peer
}

// lead returns how many times better Coppice is than the best other system, and that peer, which is empty unless both
// were measured.
func (row summaryRow) lead(s *record.Results) (lead float64, peer string) {
	ours, _ := row.best(s, isCoppice)
	theirs, peer := row.best(s, isOther)
	switch {
	case ours == 0 || theirs == 0:
		return 0, ""
	case row.higherIsBetter():
		return ours / theirs, peer
	}
	return theirs / ours, peer
}

func date(s *record.Results) string { return s.Began.UTC().Format("2006-01-02") }

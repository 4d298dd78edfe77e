package report

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/bench/record"
)

// runsSection is the section that describes the benchmark runs.
const runsSection = "runs"

// block is a part of RESULTS.md that comes from one benchmark run: a table, a plot or the run's description. A comment
// before it has its fields, so that a later run can keep or replace it.
type block struct {
	run     string   // when it began
	section string   // a workload, or runsSection
	name    string   // of the table, the plot's file or the run
	rows    []string // of a table: its peers, or case:peer if it has several cases
	text    string
}

// parseBlocks reads the generated part of RESULTS.md.
func parseBlocks(page string) []block {
	marker := regexp.MustCompile(`(?m)^<!-- run=(\S+) section=(\S+) name=(\S+) rows=(\S*) -->\n`)
	var out []block
	texts := marker.Split(page, -1)
	for i, m := range marker.FindAllStringSubmatch(page, -1) {
		text, _, _ := strings.Cut(texts[i+1], "\n## ")
		out = append(out, block{m[1], m[2], m[3], strings.Fields(strings.ReplaceAll(m[4], ",", " ")), strings.TrimSpace(text)})
	}
	return out
}

// blocksOf returns the blocks of a benchmark run, with links to its plots in folder.
func blocksOf(s *record.Results, folder string) []block {
	run := s.Began.UTC().Format("2006-01-02T15:04:05Z")
	var out []block
	for _, section := range Sections(s) {
		measured := fmt.Sprintf("Measured on %s%s: %s.", date(s), describeCommit(s), describeSize(s, section.Workload))
		for _, c := range section.Charts {
			text := fmt.Sprintf("![%s](%s)\n\n%s", c.Title, path.Join(folder, c.File()), measured)
			out = append(out, block{run, section.Workload, c.File(), nil, text})
		}
		for _, t := range section.Tables {
			text := measured + "\n\n" + strings.TrimSpace(t.Markdown())
			if t.Title != section.Title {
				text = "**" + t.Title + "**\n\n" + text
			}
			out = append(out, block{run, section.Workload, t.name, t.keys, text})
		}
	}
	text := fmt.Sprintf("### %s%s\n\n- %s\n- %s\n- %s\n\n%s", date(s), describeCommit(s),
		describeMachine(s.Machine), describeCalibration(s), describeSettings(s), peersTable(s).Markdown())
	return append(out, block{run, runsSection, run, nil, strings.TrimSpace(text)})
}

// replaces reports whether b has everything that old has.
func (b block) replaces(old block) bool {
	return b.name == old.name && !slices.ContainsFunc(old.rows, func(row string) bool { return !slices.Contains(b.rows, row) })
}

// Page adds a benchmark run to old, the generated part of RESULTS.md, with links to its plots in folder. Tables are never
// mixed, so no ratio spans two runs: an old table stays, after the new one, unless that has all of its rows. Sections and
// tables are sorted like the cases of order.
func Page(old string, s *record.Results, order []record.Case, folder string) string {
	blocks := blocksOf(s, folder)
	blocks = append(blocks, slices.DeleteFunc(parseBlocks(old), func(old block) bool {
		return slices.ContainsFunc(blocks, func(b block) bool { return b.replaces(old) })
	})...)
	used := map[string]bool{}
	for _, b := range blocks {
		used[b.run] = used[b.run] || b.section != runsSection
	}
	order = slices.Concat(order, s.Cases, []record.Case{{Workload: runsSection}})
	section := func(b block) int {
		return slices.IndexFunc(order, func(c record.Case) bool { return c.Workload == b.section })
	}
	place := func(b block) int {
		return slices.IndexFunc(order, func(c record.Case) bool { return c.Name == b.name })
	} // plots first
	slices.SortStableFunc(blocks, func(a, b block) int { return cmp.Or(section(a)-section(b), place(a)-place(b)) })
	var page strings.Builder
	var last string
	for _, b := range blocks {
		if !used[b.run] {
			continue
		}
		if b.section != last {
			fmt.Fprintf(&page, "\n## %s\n", title(b.section))
			last = b.section
		}
		fmt.Fprintf(&page, "\n<!-- run=%s section=%s name=%s rows=%s -->\n\n%s\n",
			b.run, b.section, b.name, strings.Join(b.rows, ","), b.text)
	}
	return page.String() + "\n"
}

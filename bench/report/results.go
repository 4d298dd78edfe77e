package report

import (
	"fmt"
	"path"
	"strings"

	"github.com/coppicehq/coppice/bench/record"
)

// Page returns the generated part of RESULTS.md, with links to the plots in folder.
func Page(s *record.Results, folder string) string {
	var page strings.Builder
	fmt.Fprintf(&page, "\nMeasured on %s%s.\n", date(s), describeCommit(s))
	page.WriteString(behindSection(s))
	for _, section := range Sections(s) {
		fmt.Fprintf(&page, "\n## %s\n\n%s.\n", section.Title, describeRounds(s, section.Workload))
		for _, c := range section.Charts {
			fmt.Fprintf(&page, "\n![%s](%s)\n", c.Title, path.Join(folder, c.File()))
		}
		for _, t := range section.Tables {
			if t.Title != section.Title {
				fmt.Fprintf(&page, "\n**%s**\n", t.Title)
			}
			fmt.Fprintf(&page, "\n%s\n", strings.TrimSpace(t.Markdown()))
		}
	}
	fmt.Fprintf(&page, "\n## Machine, peers and settings\n\n- %s\n- %s\n- %s\n\n%s\n\n",
		describeMachine(s.Machine), describeCalibration(s), describeSettings(s), strings.TrimSpace(peersTable(s).Markdown()))
	return page.String()
}

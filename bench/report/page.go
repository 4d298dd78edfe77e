package report

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/bench/record"
)

// Markers around the generated part of a page.
const (
	beginMarker = "<!-- measured: begin -->"
	endMarker   = "<!-- measured: end -->"
)

// ErrNoMarkers reports that a page has no place for generated text.
var ErrNoMarkers = errors.New("the page has no lines " + beginMarker + " and " + endMarker)

// Write updates the generated pages and plots of the repository at root. Results of long runs have a page of their own,
// which is written whole.
func Write(s *record.Results, root string) error {
	bench := filepath.Join(root, "bench")
	if s.Size == "long" {
		page := "# Results of long benchmark runs\n" + Page(s, "plots-long")
		return errors.Join(
			Charts(s, filepath.Join(bench, "plots-long")),
			os.WriteFile(filepath.Join(bench, "RESULTS-long.md"), []byte(page), 0o644), //nolint:gosec // a public page
		)
	}
	return errors.Join(
		Charts(s, filepath.Join(bench, "plots")),
		Fill(filepath.Join(bench, "RESULTS.md"), Page(s, "plots")),
		Fill(filepath.Join(root, "docs", "performance.md"), Summary(s)),
		Fill(filepath.Join(root, "README.md"), Headline(s)),
	)
}

// Fill replaces the text between the markers of a page.
func Fill(page, text string) error {
	old, err := os.ReadFile(page)
	if err != nil {
		return err
	}
	before, rest, found := strings.Cut(string(old), beginMarker)
	_, after, ended := strings.Cut(rest, endMarker)
	if !found || !ended {
		return fmt.Errorf("%s: %w", page, ErrNoMarkers)
	}
	return os.WriteFile(page, []byte(before+beginMarker+"\n"+text+endMarker+after), 0o644) //nolint:gosec // a public page
}

// Page is the generated part of RESULTS.md: every table, with links to the charts in folder.
func Page(s *record.Results, folder string) string {
	var b strings.Builder
	printf := func(format string, args ...any) { fmt.Fprintf(&b, format, args...) }
	printf("\n%s", describeOrigin(s))
	for _, section := range Sections(s) {
		printf("## %s\n\n", section.Title)
		for _, c := range section.Charts {
			printf("![%s](%s)\n\n", c.Title, path.Join(folder, c.File()))
		}
		for _, t := range section.Tables {
			if t.Title != section.Title {
				printf("**%s**\n\n", t.Title)
			}
			printf("%s\n", t.Markdown())
		}
	}
	printf("## Peers\n\n%s\n## Settings of the servers\n\n%s\n", peersTable(s).Markdown(), settingsTable(s).Markdown())
	return b.String()
}

// Charts writes the plots of a benchmark run into a folder, and removes those that were there.
func Charts(s *record.Results, folder string) error {
	if err := os.MkdirAll(folder, 0o755); err != nil { //nolint:gosec // public plots
		return err
	}
	old, err := filepath.Glob(filepath.Join(folder, "*.svg"))
	if err != nil {
		return err
	}
	for _, name := range old {
		if err := os.Remove(name); err != nil {
			return err
		}
	}
	for _, section := range Sections(s) {
		for _, c := range section.Charts {
			file, err := os.Create(filepath.Join(folder, c.File()))
			if err != nil {
				return err
			}
			if err := errors.Join(c.SVG(file), file.Close()); err != nil {
				return err
			}
		}
	}
	return nil
}

// describeOrigin describes when and where the figures were measured.
func describeOrigin(s *record.Results) string {
	describe := func(s *record.Results, layout string) string {
		return fmt.Sprintf("Measured on %s%s: %s. %s\n\n%s",
			s.Began.UTC().Format(layout), describeCommit(s), describeSize(s), describeMachine(s.Machine), describeCalibration(s))
	}
	if s.Parts == nil {
		return describe(s, "2006-01-02")
	}
	text := "The figures are from separate benchmark runs. A machine's speed varies between runs, so no ratio spans two of them. " +
		"The versions and settings at the end are those last used.\n\n"
	for i, part := range s.Parts {
		if cases := describeCases(s, i); cases != "" {
			text += "**" + cases + ".** " + describe(part, "2006-01-02 from 15:04 UTC")
		}
	}
	return text
}

// describeCases names the cases and peers whose runs are from one part of combined results.
func describeCases(s *record.Results, part int) string {
	var cases []string
	for _, c := range s.Cases {
		var peers []string
		for _, r := range s.Runs {
			if r.Part == part && r.Case == c.Name && !slices.Contains(peers, r.Peer) {
				peers = append(peers, r.Peer)
			}
		}
		if len(peers) > 0 {
			cases = append(cases, c.Name+" ("+strings.Join(peers, ", ")+")")
		}
	}
	return strings.Join(cases, ", ")
}

func describeCommit(s *record.Results) string {
	if s.Commit == "" {
		return ""
	}
	return " at commit " + s.Commit
}

func describeSize(s *record.Results) string {
	word := "medians of " + fmt.Sprint(s.Rounds) + " rounds"
	if s.Rounds == 1 {
		word = "one round"
	}
	if s.Size == "short" {
		word += " at small sizes, which are not representative"
	}
	return word
}

func describeMachine(m record.Machine) string {
	text := fmt.Sprintf("Machine: %d cores", m.Cores)
	if m.Processor != "" {
		text += " of " + m.Processor
	}
	if m.Memory > 0 {
		text += fmt.Sprintf(", %.0f GB of memory", float64(m.Memory)/(1<<30))
	}
	text += ", " + m.System + "; " + m.Go
	if m.Node != "" {
		text += ", Node " + m.Node
	}
	return text + ". Servers and workers shared it."
}

// describeCalibration describes how steady the machine's speed was.
func describeCalibration(s *record.Results) string {
	processor := summarize(s.Runs, func(r record.Run) float64 { return r.Calibration.CPU })
	disk := summarize(s.Runs, func(r record.Run) float64 { return r.Calibration.Fsync })
	return fmt.Sprintf("Right before each run a fixed computation took %s ms, and a write to the disk %s ms.\n\n",
		withSpread(processor), withSpread(disk))
}

func peersTable(s *record.Results) Table {
	t := Table{Title: "Peers", Header: []string{"name", "version", "settings"}, Texts: 3}
	for _, p := range s.Peers {
		if p.Missing != "" {
			t.Notes = append(t.Notes, fmt.Sprintf("Missing: %s. %s", p.Name, brief(p.Missing)))
			continue
		}
		t.Rows = append(t.Rows, []string{p.Name, p.Version, p.Settings})
	}
	return t
}

func settingsTable(s *record.Results) Table {
	t := Table{Title: "Settings", Header: []string{"setting", "value"}, Texts: 2}
	for _, name := range slices.Sorted(maps.Keys(s.Settings)) {
		t.Rows = append(t.Rows, []string{name, s.Settings[name]})
	}
	return t
}

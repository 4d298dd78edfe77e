package report

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/bench/record"
)

// Markers around the generated part of a page. The table of costs and those of the README's cases have first markers of their own.
const (
	costsMarker    = "<!-- measured: costs -->"
	headlineMarker = "<!-- measured: headline -->"
	handlersMarker = "<!-- measured: handlers -->"
	beginMarker    = "<!-- measured: begin -->"
	endMarker      = "<!-- measured: end -->"
)

// ErrNoMarkers reports that a page has no place for generated text.
var ErrNoMarkers = errors.New("the page has no place for the results")

// Write replaces the generated pages and plots of the repository at root with a benchmark run. Results of long runs have a page
// of their own. Any other run must have measured all the required cases, so that no figure disappears from the manual. The
// README's figures are replaced only by a run with enough rounds of their cases, which then needs no others. Each case is on one
// page, and the run itself is saved in bench/results.
func Write(s *record.Results, required []record.Case, root string) error {
	if s.Size == "short" {
		return errors.New("a run with --short is not published, because its sizes are not representative")
	}
	performance, bench := filepath.Join(root, "docs", "reference", "performance.md"), filepath.Join(root, "bench")
	hasReadme := s.Size != "long" && hasHeadline(s)
	if hasReadme {
		err := errors.Join(
			fill(filepath.Join(root, "README.md"), beginMarker, Headline(s)),
			fill(performance, headlineMarker, HeadlineRanges(s)),
			save(s, bench, "main"),
		)
		if err != nil {
			return err
		}
	}
	if hasHandlers(s) {
		hasReadme = true
		if err := fill(filepath.Join(root, "README.md"), handlersMarker, Handlers(s)); err != nil {
			return err
		}
	}
	for _, c := range required {
		switch {
		case s.Size == "long", slices.ContainsFunc(s.Runs, func(r record.Run) bool { return r.Case == c.Name }):
		case hasReadme:
			return nil
		default:
			return fmt.Errorf("the run lacks the case %s: only a whole run is published, or %d rounds of the README's cases", c.Name, headlineRounds)
		}
	}
	if s.Size == record.Costs {
		return errors.Join(fill(filepath.Join(bench, "COSTS.md"), costsMarker, Costs(s)), save(s, bench, "costs"))
	}
	others := *s
	others.Cases = slices.DeleteFunc(slices.Clone(s.Cases), func(c record.Case) bool { return isHeadline(c.Name) })
	results := func(page, plots string) error {
		return errors.Join(
			Charts(s, filepath.Join(bench, plots)),
			fill(filepath.Join(bench, page), beginMarker, Page(&others, plots)),
		)
	}
	if s.Size == "long" {
		page := filepath.Join(bench, "RESULTS-long.md")
		if _, err := os.Stat(page); errors.Is(err, os.ErrNotExist) {
			if err := writePage(page, "# Results of long benchmark runs\n\n"+beginMarker+"\n"+endMarker+"\n"); err != nil {
				return err
			}
		}
		return results(filepath.Base(page), "plots-long")
	}
	return errors.Join(results("RESULTS.md", "plots"), save(s, bench, "others"))
}

// save keeps a published run as a data file, which "bench show" prints.
func save(s *record.Results, bench, name string) error {
	var text strings.Builder
	folder := filepath.Join(bench, "results")
	if err := errors.Join(s.Write(&text), os.MkdirAll(folder, 0o755)); err != nil { //nolint:gosec // public results
		return err
	}
	return writePage(filepath.Join(folder, name+".json"), text.String())
}

// fill replaces the text between the marker begin and the next end marker of a page.
func fill(page, begin, generated string) error {
	text, err := os.ReadFile(page)
	if err != nil {
		return err
	}
	before, rest, found := strings.Cut(string(text), begin+"\n")
	_, after, ended := strings.Cut(rest, endMarker)
	if !found || !ended {
		return fmt.Errorf("%s: %w: add the lines %s and %s", page, ErrNoMarkers, begin, endMarker)
	}
	return writePage(page, before+begin+"\n"+generated+endMarker+after)
}

func writePage(name, text string) error {
	return os.WriteFile(name, []byte(text), 0o644) //nolint:gosec // a public page
}

// Charts writes the plots of a benchmark run into a folder.
func Charts(s *record.Results, folder string) error {
	if err := os.MkdirAll(folder, 0o755); err != nil { //nolint:gosec // public plots
		return err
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

func describeCommit(s *record.Results) string {
	if s.Commit == "" {
		return ""
	}
	return " at commit " + s.Commit
}

// describeRounds counts the workload's own rounds, because slow workloads run only in the first.
func describeRounds(s *record.Results, workload string) string {
	rounds := 1
	for _, r := range s.Runs {
		if slices.ContainsFunc(s.Cases, func(c record.Case) bool { return c.Name == r.Case && c.Workload == workload }) {
			rounds = max(rounds, r.Round)
		}
	}
	if rounds == 1 {
		return "One round"
	}
	return fmt.Sprintf("Medians of %d rounds", rounds)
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
	return fmt.Sprintf("Right before each run a fixed computation took %s ms, and a write to the disk %s ms.",
		withSpread(processor), withSpread(disk))
}

func peersTable(s *record.Results) Table {
	t := Table{Title: "Peers", Header: []string{"name", "version", "settings"}, Texts: 3}
	for _, p := range s.Peers {
		if p.Missing != "" {
			t.Notes = append(t.Notes, fmt.Sprintf("Missing: %s. %s", p.Name, brief(p.Missing)))
		} else if slices.ContainsFunc(s.Runs, func(r record.Run) bool { return r.Peer == p.Name }) {
			t.Rows = append(t.Rows, []string{p.Name, p.Version, p.Settings})
		}
	}
	return t
}

func describeSettings(s *record.Results) string {
	var list []string
	for _, name := range slices.Sorted(maps.Keys(s.Settings)) {
		list = append(list, name+" = "+cmp.Or(s.Settings[name], `""`))
	}
	return "Settings: " + strings.Join(list, "; ") + "."
}

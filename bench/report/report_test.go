package report

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/bench/record"
	"github.com/coppicehq/coppice/bench/wire"
)

func measured(name, peer string, values map[string]float64) record.Run {
	return record.Run{Case: name, Peer: peer, Round: 1, Figures: &wire.Figures{Values: values}}
}

// sample has two rounds of a case, in which one peer fails once and one is missing.
func sample() *record.Results {
	s := &record.Results{
		Rounds: 2, Machine: record.Machine{Cores: 2},
		Peers: []record.Peer{
			{Name: Coppice, Version: "1", Settings: "defaults"},
			{Name: "river-bench", Version: "2", Settings: "its own"},
			{Name: "pgboss", Missing: "npm is not installed\nlook here"},
		},
		Cases: []record.Case{
			{Name: "flat", Workload: "flat", Title: "Jobs that do nothing", Value: wire.Rate},
			{Name: "growth/none", Workload: "growth", Title: "new tables", Value: wire.Rate, Joint: true},
			{Name: "growth/history", Workload: "growth", Title: "old jobs", Value: wire.Rate, Joint: true, Base: "growth/none"},
			{Name: "trees/100", Workload: "trees", Title: "never run", Value: wire.Rate},
		},
	}
	add := func(round int, on, peer string, rate float64) {
		s.Runs = append(s.Runs, record.Run{
			Case: on, Peer: peer, Round: round, Cost: record.Cost{ClientCPU: 1, ServerCPU: 2, WALBytes: 5_000_000},
			Figures: &wire.Figures{Jobs: 10_000, Seconds: 3, Values: map[string]float64{wire.Rate: rate}},
		})
	}
	add(1, "flat", Coppice, 30_000)
	add(1, "flat", "river-bench", 10_000)
	add(2, "flat", Coppice, 34_000)
	s.Runs = append(s.Runs, record.Run{Case: "flat", Peer: "river-bench", Round: 2, Error: "it fell over\nhere"})
	add(1, "growth/none", Coppice, 20_000)
	add(1, "growth/history", Coppice, 10_000)
	s.Of("growth/history", Coppice)[0].Figures.Values[wire.Paired] = 0.6
	s.Of("growth/none", Coppice)[0].Figures.Values[wire.Paired] = 1.02
	return s
}

func TestTablesShowFailuresAndCosts(t *testing.T) {
	t.Parallel()
	sections := Sections(sample())
	require.Len(t, sections, 2, "a case that did not run has no section")
	flat := sections[0].Tables[0]
	require.Equal(t,
		[]string{"peer", "jobs/s", "jobs", "coppice ÷ this", "CPU busy", "client µs/job", "server µs/job", "WAL bytes/job"}, flat.Header)
	require.Equal(t, [][]string{
		{Coppice, "32,000 (30,000–34,000)", "10,000", "", "50%", "100", "200", "500"},
		{"river-bench", "10,000", "10,000", "3.20", "50%", "100", "200", "500"},
	}, flat.Rows)
	require.Equal(t, []string{"river-bench failed at flat in round 2: it fell over here"}, flat.Notes)
	require.Equal(t, []string{"old jobs", Coppice, "10,000", "10,000", "0.50"}, sections[1].Tables[0].Rows[1][:5])
}

func TestMisleadingCostsPerJobAreHidden(t *testing.T) {
	t.Parallel()
	s := sample()
	for i := range s.Runs {
		s.Runs[i].Cost.ClientCPU, s.Runs[i].Cost.ServerCPU = 0.04, 0.05
	}
	c := s.Cases[0]
	require.Equal(t, []string{"server µs/job", "WAL bytes/job"}, tableOf(s, c).Header[5:])
	c.Workload = "outage"
	require.Empty(t, tableOf(s, c).Header[5:])
}

func TestGrowthHasPairedAndUnpairedRatios(t *testing.T) {
	t.Parallel()
	s := sample()
	s.Runs = append(s.Runs, measured("growth/history", "river-bench", map[string]float64{wire.Rate: 1}))
	table := Sections(s)[1].Tables[0]
	require.Equal(t, []string{"÷ first", "÷ empty, paired"}, table.Header[4:6])
	for i, want := range [][]string{{"", "1.02"}, {"0.50", "0.60"}, {"", ""}} {
		require.Equal(t, want, table.Rows[i][4:6])
	}
}

func TestGrowthPlotHasPairedRatiosOfMeasuredSizes(t *testing.T) {
	t.Parallel()
	chart := charts(sample(), "growth")[0]
	require.InDelta(t, 0.6, chart.Lines[0].Points[1].Y, 1e-9)
	var svg strings.Builder
	require.NoError(t, chart.SVG(&svg))
	require.Contains(t, svg.String(), "1 million")
	require.NotContains(t, svg.String(), "10 million")
}

func TestOutageControlHasNoCostPerJob(t *testing.T) {
	t.Parallel()
	s := &record.Results{
		Peers: []record.Peer{{Name: Coppice}},
		Cases: []record.Case{{Name: "outage/control", Workload: "outage", Value: wire.P99}},
		Runs:  []record.Run{measured("outage/control", Coppice, map[string]float64{wire.P99: 8, wire.BeforeP99: 4, wire.Rise: 2})},
	}
	s.Runs[0].Cost.ServerCPU = 1.5
	require.Equal(t, [][]string{{Coppice, "8.0", "4.0", "2.00"}}, Sections(s)[0].Tables[0].Rows)
}

func TestEachSectionStatesItsOwnRounds(t *testing.T) {
	t.Parallel()
	page := Page(sample(), "plots")
	require.Contains(t, page, "## Flat drain\n\nMedians of 2 rounds.")
	require.Contains(t, page, "## Large tables\n\nOne round.")
}

func TestPartialAndShortRunsAreNotPublished(t *testing.T) {
	t.Parallel()
	s := sample()
	const partial = "lacks the case trees/100"
	for size, want := range map[string]string{"full": partial, record.Costs: partial, "short": "--short"} {
		s.Size = size
		require.ErrorContains(t, Write(s, s.Cases, t.TempDir()), want)
	}
}

func TestFillReplacesTheTextBetweenTheMarkers(t *testing.T) {
	t.Parallel()
	name := filepath.Join(t.TempDir(), "page.md")
	require.NoError(t, os.WriteFile(name, []byte("before\n"+beginMarker+"\nold\n"+endMarker+"\nafter\n"), 0o600))
	for range 2 {
		require.NoError(t, fill(name, beginMarker, Page(sample(), "plots")))
		text, err := os.ReadFile(name)
		require.NoError(t, err)
		require.True(t, strings.HasPrefix(string(text), "before\n"+beginMarker+"\n"))
		require.True(t, strings.HasSuffix(string(text), endMarker+"\nafter\n"))
		require.NotContains(t, string(text), "old\n")
		require.Contains(t, string(text), "Missing: pgboss. npm is not installed")
		require.Equal(t, 1, strings.Count(string(text), "## Flat drain"))
	}
	require.NoError(t, os.WriteFile(name, []byte("no marks"), 0o600))
	require.ErrorIs(t, fill(name, beginMarker, "new"), ErrNoMarkers)
}

// TestWriteUpdatesThePagesOfTheRepository works on copies of the real pages, so it fails if one loses its markers.
func TestWriteUpdatesThePagesOfTheRepository(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	read := func(root, name string) string {
		text, err := os.ReadFile(filepath.Join(root, name))
		require.NoError(t, err)
		return string(text)
	}
	pages := map[string]string{
		"README.md":                     "| Independent jobs | pg-boss | 2 | 0.75 (0.50–1.12) |",
		"docs/reference/performance.md": "| `flat` | 3,000 (2,000–4,500) | 1,000 (1,000–1,000) | pgboss: 4,000 (4,000–4,000) | 0.75 (0.50–1.12) |",
		"bench/RESULTS.md":              "![Drain rate as the history grows](plots/growth.svg)",
	}
	for name := range pages {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(root, name)), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(root, name), []byte(read("../..", name)), 0o600))
	}

	long := sample()
	long.Size = "long"
	require.NoError(t, Write(long, long.Cases, root))
	require.Contains(t, read(root, "bench/RESULTS-long.md"), "(plots-long/growth.svg)")
	require.FileExists(t, filepath.Join(root, "bench/plots-long/growth.svg"))
	for name := range pages {
		require.Equal(t, read("../..", name), read(root, name), "long runs leave %s alone", name)
	}

	require.NoError(t, Write(sample(), sample().Cases[:3], root))
	require.FileExists(t, filepath.Join(root, "bench/plots/growth.svg"))
	require.Equal(t, read("../..", "README.md"), read(root, "README.md"), "it has too few rounds")
	require.NotContains(t, read(root, "bench/RESULTS.md"), "Jobs that do nothing", "the README's cases have a page of their own")
	saved, err := record.Read(filepath.Join(root, "bench/results/others.json"))
	require.NoError(t, err)
	require.Len(t, saved.Runs, len(sample().Runs))

	require.ErrorContains(t, Write(headlineRun(2_000, 3_000), sample().Cases, root), "3 rounds of the README's cases")
	require.NoError(t, Write(headlineRun(2_000, 4_500, 3_000), sample().Cases, root))
	for name, want := range pages {
		require.Contains(t, read(root, name), want)
	}

	require.NoError(t, Write(handlersRun(100, 150, 120), sample().Cases, root))
	require.Contains(t, read(root, "README.md"), "| Handlers of 50 ms in 20 slots | 0.60 (0.50–0.75) |")
}

// handlersRun has a pair of the README's cases with real handlers for each CPU time of Coppice.
func handlersRun(times ...float64) *record.Results {
	s := &record.Results{Rounds: len(times), Size: record.Costs}
	for i, ours := range times {
		for _, row := range handlerRows() {
			for side, cpu := range map[string]float64{wire.With: ours, wire.Without: 200} {
				run := measured(row.name, side, nil)
				run.Round, run.Cost.CPUPerJob = i+1, cpu
				s.Runs = append(s.Runs, run)
			}
		}
	}
	return s
}

// headlineRun has a round of the README's cases for each rate of Coppice.
func headlineRun(rates ...float64) *record.Results {
	s := &record.Results{Rounds: len(rates), Peers: []record.Peer{{Name: Coppice}, {Name: "river-bench"}, {Name: "pgboss"}, {Name: Baseline}}}
	for i, ours := range rates {
		for _, row := range headlineRows() {
			for peer, rate := range map[string]float64{Coppice: ours, "river-bench": 1_000, "pgboss": 4_000, Baseline: 9_000} {
				run := measured(row.name, peer, map[string]float64{wire.Rate: rate})
				run.Round = i + 1
				s.Runs = append(s.Runs, run)
			}
		}
	}
	return s
}

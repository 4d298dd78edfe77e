package cause_test

import (
	"encoding/csv"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/util/cause"
	"github.com/coppicehq/coppice/tree"
)

// Grouping accuracy is the share of lines whose cause has exactly the lines of their labelled event. As in the
// dead-letter queue, only the last line with each fingerprint is clustered.
func TestGroupingAccuracyOnLoghub(t *testing.T) {
	t.Parallel()
	dir := os.Getenv("COPPICE_TEST_LOGHUB")
	if dir == "" {
		t.Skip("COPPICE_TEST_LOGHUB does not name a folder with the 16 files *_2k.log_structured.csv of github.com/logpai/loghub")
	}
	files, err := filepath.Glob(filepath.Join(dir, "*_2k.log_structured.csv"))
	require.NoError(t, err)
	require.Len(t, files, 16)
	var mean, meanOfFingerprints float64
	for _, file := range files {
		lines, events := readLoghub(t, file)
		fingerprints := make([]string, len(lines))
		for i, line := range lines {
			fingerprints[i] = tree.Fingerprint(line)
		}
		got, before := accuracy(causesOf(lines), events), accuracy(fingerprints, events)
		name, _, _ := strings.Cut(filepath.Base(file), "_")
		t.Logf("%-12s causes %.3f, fingerprints %.3f", name, got, before)
		mean, meanOfFingerprints = mean+got/16, meanOfFingerprints+before/16
	}
	t.Logf("%-12s causes %.3f, fingerprints %.3f", "mean", mean, meanOfFingerprints)
	require.GreaterOrEqual(t, mean, 0.85)
}

func readLoghub(t *testing.T, file string) (lines, events []string) {
	t.Helper()
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	rows, err := csv.NewReader(strings.NewReader(string(text))).ReadAll()
	require.NoError(t, err)
	content, event := slices.Index(rows[0], "Content"), slices.Index(rows[0], "EventId")
	for _, row := range rows[1:] {
		lines, events = append(lines, row[content]), append(events, row[event])
	}
	return lines, events
}

// causesOf returns the id of each line's cause.
func causesOf(lines []string) []string {
	var samples []string
	sampleOf := map[string]int{}
	for _, line := range slices.Backward(lines) {
		if _, seen := sampleOf[tree.Fingerprint(line)]; !seen {
			sampleOf[tree.Fingerprint(line)], samples = len(samples), append(samples, line)
		}
	}
	clusterOf := map[int]*cause.Cluster{}
	for _, c := range cause.Group(samples) {
		for _, i := range c.Members {
			clusterOf[i] = c
		}
	}
	ids := make([]string, len(lines))
	for i, line := range lines {
		c := clusterOf[sampleOf[tree.Fingerprint(line)]]
		if ids[i] = c.ID; cause.Status(line) != "" && c.HasStatus(samples) {
			ids[i] = cause.JoinID(c.ID, cause.Status(line))
		}
	}
	return ids
}

func accuracy(groups, events []string) float64 {
	inGroup, inEvent, inBoth := map[string]int{}, map[string]int{}, map[[2]string]int{}
	for i := range groups {
		inGroup[groups[i]]++
		inEvent[events[i]]++
		inBoth[[2]string{groups[i], events[i]}]++
	}
	right := 0
	for pair, n := range inBoth {
		if n == inGroup[pair[0]] && n == inEvent[pair[1]] {
			right += n
		}
	}
	return float64(right) / float64(len(groups))
}

package cli

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// TestReadmePipelineIsRightAfterARetry runs the example of README.md's "Without Go" on the first rows of its file.
// "make readme-check" runs it on all of them.
func TestReadmePipelineIsRightAfterARetry(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("python3 is not installed")
	}
	f := newFixture(t)
	const rows, script = "../../examples/timezones/zones.csv", "../../examples/timezones/zones.py"
	csv, err := os.ReadFile(rows)
	require.NoError(t, err)
	totalOf := func(csv string) string {
		return fmt.Sprintf(`{"zones":%d,"north":%d,"south":%d}`, strings.Count(csv, "\n")-1, strings.Count(csv, ",+"), strings.Count(csv, ",-"))
	}
	f.stdin = strings.Join(strings.SplitAfter(string(csv), "\n")[:16], "")
	id := strings.TrimSpace(f.run("tree", "insert", "--each", "-", "--kind", "zone", "--parent-kind", "total").ok())
	work := []string{"--kind", "zone", "--kind", "total", "--until-idle", "--", "python3", "-S", script}
	got := f.run(append([]string{"work", "--env", "FAIL=Antarctica"}, work...)...)
	got.fails(exitFailed, "no data for Antarctica/")
	assert.Contains(t, got.out, "stalled by a dead child")
	f.run("dlq", "retry", "--kind", "zone", "--yes").ok()
	f.run(append([]string{"work"}, work...)...).ok()

	assert.JSONEq(t, totalOf(f.stdin), f.run("tree", "wait", id).ok())
	readme, err := os.ReadFile("../../README.md")
	require.NoError(t, err)
	assert.Contains(t, string(readme), totalOf(string(csv)))
}

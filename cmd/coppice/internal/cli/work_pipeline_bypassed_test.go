//go:build unix

package cli

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRetryWarnsOfTheStepsThatRanWithoutAnOptionalOne(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, unscheduledOptionalPipeline())
	d.edit("  last:", "  ok: {wait_for: ok}\n  last:")
	d.write("broken", "extra")
	root := d.insertRun()
	d.serveFile()
	d.ran("extra first last")
	const warning = "1 optional step is retried without the later steps"
	require.Contains(t, d.run("dlq", "retry", "--all", "--dry-run").ok(), warning)
	d.run("signal", "send", root, "ok").ok()
	d.serveFile()

	d.write("broken", "")
	out := d.run("dlq", "retry", d.deadIn(root)).ok()
	require.Contains(t, out, warning)
	d.serveFile().ok()
	d.ran("extra")
	d.run(strings.Fields(regexp.MustCompile(`tree rerun \d+ --from \d+`).FindString(out) + " --yes")...).ok()
	d.serveFile().ok()
	require.Contains(t, d.read("ran"), "last")
}

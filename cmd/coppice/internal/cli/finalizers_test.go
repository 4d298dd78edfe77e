package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestDeletingARejectedApprovalCancelsWhatItGuards(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.stdin = `{"kind": "pay", "children": [{"kind": "coppice.signal", "wait_for": {"name": "approve"}}]}`
	pay := readJSON[view.Insert](f.run("tree", "insert", "-", "--json")).ID.String()
	f.run("signal", "reject", pay, "approve").ok()
	require.Contains(t, f.run("dlq", "delete", "--reason", "rejected", "--dry-run").ok(), "1 other job cannot run without them")
	require.Contains(t, f.run("dlq", "delete", "--reason", "rejected", "--yes").ok(), "1 job cancelled")
	require.Regexp(t, `cancelled.*cannot run without job \d+ \(coppice.signal\), which died \(rejected\)`, f.run("job", "explain", pay).ok())
}

func TestACancellationNamesTheFinalizersThatWouldRunAndLeavesAnIncompleteTree(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.stdin = `{"kind": "report", "children": [{"kind": "wipe", "on_missing": "cancel", "children": [{"kind": "backup"}]}]}`
	report := readJSON[view.Insert](f.run("tree", "insert", "-", "--json")).ID
	const preview = `1 .*finalizer would run without them.*\(report\); 1 other job .* would be cancelled: job \d+ \(wipe\)`
	require.Regexp(t, preview, f.run("job", "cancel", "--kind", "backup", "--dry-run").ok())
	require.Regexp(t, preview, f.run("job", "cancel", (report+2).String(), "--dry-run").ok())
	require.NotContains(t, f.run("job", "cancel", "--all", "--below", "--dry-run").ok(), "finalizer")

	f.run("job", "cancel", (report + 2).String(), "--yes").ok()
	f.run("work", "--kind", "report", "--until-idle", "--", "true").ok()
	require.Contains(t, f.run("status").ok(), "1 completed without some children")
	require.Contains(t, f.run("tree", "list", "--incomplete").ok(), "report")
}

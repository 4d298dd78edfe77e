package cli

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// newRefusalsFixture has a tree with n dead children, from job 2 on. Jobs 2 (kept) to 4 have a closed account.
func newRefusalsFixture(t *testing.T, n int) *fixture {
	t.Helper()
	const text = `{"code":"refused","detail":"bank_offline"}`
	f := newFixture(t)
	f.insert("jobs", row{"id": 1, "state": "waiting", "round": 1, "dead": n})
	f.exec(fmt.Sprintf(`INSERT INTO {s}.dead_jobs (id, root_id, parent_id, state, queue, kind, args, reason, kept, fingerprint, error)
		SELECT id, 1, 1, 'dead', 'pay', 'k', '{}', 'fatal', id = 2, '%s', replace('%s', CASE WHEN id < 5 THEN 'bank_offline' ELSE '' END,
			'account_closed') FROM generate_series(2, %d) AS id`, tree.Fingerprint(text), text, n+1))
	return f
}

func TestThePlanNamesWhatElseReturnsUntilItIsDismissed(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newRefusalsFixture(t, 50)
	plan := f.run("dlq", "retry", "--text", "offline", "--dry-run").ok()
	require.Regexp(t, `3 dead letters that are not selected return with their trees \(use --only\)\n  3: .*account_closed`, plan)
	require.Contains(t, plan, "1 of them is kept as evidence (use --only)\n  job 2\n")
	require.NotContains(t, f.run("dlq", "retry", "--text", "offline", "--only", "--dry-run").ok(), "not selected")
	f.terminal, f.stdin = true, "n\n"
	f.run("dlq", "retry", "9").fails(1, "aborted")
	f.terminal = false

	variant := readJSON[view.Retry](f.run("dlq", "retry", "--text", "offline", "--dry-run", "--json")).Unselected.Causes[0].ID
	require.Contains(t, f.run("dlq", "dismiss", "--cause", variant, "--why", "they left", "--yes").ok(), "3 dead letters dismissed")
	require.Nil(t, readJSON[view.Retry](f.run("dlq", "retry", "--text", "offline", "--dry-run", "--json")).Unselected)
	require.Regexp(t, `they left .*account_closed`, f.run("dlq", "list", "--dismissed").ok())
	require.Regexp(t, `(?s)account_closed.*dismissed +they left`, f.run("dlq", "show", "2").ok())
	f.run("queue", "hide", "pay").ok()
	require.NotContains(t, f.run("dlq", "list", "--dismissed", "--json").ok()+f.run("dlq", "show", "2").ok(), "account_closed")
	require.NotContains(t, f.run("dlq", "retry", "9", "--dry-run").ok(), "bank_offline")
}

func TestLargeAndQuickPlansCountOnlyWhatIsNotSelected(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	quick := newRefusalsFixture(t, 1_500).callAPI("/dead-letters/plan", `{"filter": {"text": "offline"}, "quick": true}`)
	require.Subset(t, quick["unselected"], map[string]any{"count": 3.0, "kept": 1.0})
	f := newRefusalsFixture(t, 11_000)
	require.Equal(t, 3, readJSON[view.Retry](f.run("dlq", "retry", "--text", "offline", "--dry-run", "--json")).Unselected.Count)
	sampled := readJSON[view.Retry](f.run("dlq", "retry", "--text", "closed", "--dry-run", "--json")).Unselected.Causes[0]
	require.EqualValues(t, 10_997, sampled.Count)
	require.True(t, sampled.Estimated)
}

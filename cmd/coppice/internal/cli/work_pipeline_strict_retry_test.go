//go:build unix

package cli

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/tree"
)

func TestRowsThatReturnWithoutTheirOptionalDependencyHaveAFinding(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, `name: p
steps:
  extra: {optional: true, command: [sh, do, extra]}
  rows: {after: extra, each: [a, b], command: [sh, do, "{}"]}
`)
	d.write("broken", "extra\nb\n")
	root := d.insertRun()
	d.serveFile()
	row := d.deadIn(root + " AND parent_id <> root_id")
	const warning = "can run before its optional dependency extra"
	require.NotContains(t, d.runWords("dlq retry --all --only --dry-run").err, warning)
	require.Contains(t, d.runWords("dlq retry --all --only --rate 1 --dry-run").err, warning)
	d.run("dlq", "retry", row, "--only", "--strict").fails(exitFailed, warning)
	d.run("dlq", "edit", row, "--priority", "3", "--retry", "--only", "--strict").fails(exitFailed, warning)
	refused := d.run("dlq", "retry", row, "4711", "--strict")
	require.Empty(t, refused.out)
	require.Regexp(t, `^finding: 1 optional.*\nfinding: .* not selected .* \(use --only\)\nfinding: 1 refused.*\ncoppice: .* 3 findings`, refused.err)

	d.run("dlq", "retry", d.deadStep(root, "extra"), "--only").ok()
	got := readJSON[view.Retry](d.run("dlq", "retry", row, "--json"))
	require.Equal(t, 1, got.Jobs)
	require.Len(t, got.Findings, 1)
	require.Equal(t, tree.FindingAbsentInput, got.Findings[0].Code)
}

func TestASignalThatReleasesStepsOnOutdatedWorkHasAFinding(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, yearlyPeriodsHeader+`  share: {needs: [previous], command: [sh, do, share]}
  ok: {after: share, wait_for: ok}
  pay: {after: ok, command: [sh, do, pay]}
`)
	d.edit(`"0 0 1 1 *"`, `{cron: "0 0 1 1 *", overlap: allow}`)
	do := func(command string) {
		t.Helper()
		d.runWords(command).ok()
		d.serveFile()
	}
	d.serveFile()
	do("schedule trigger p --param day=2024-01-01")
	do("signal send --signal ok --strict --yes")
	do("schedule trigger p --param day=2025-01-01")
	step := d.column("SELECT id FROM {s}.jobs WHERE child_key = 'ok'")
	do("schedule trigger p --param day=2024-01-01")

	const warning = "p:pay for 2025-01-01 would run on outdated work"
	d.runWords("signal send --signal ok --strict --yes").fails(exitFailed, warning)
	d.run("signal", "send", step, "--strict").fails(exitFailed, warning)
	require.Equal(t, "2", d.column("SELECT count(*) FROM {s}.jobs WHERE child_key = 'ok'"))
	got := d.run("signal", "send", step)
	got.ok()
	require.Equal(t, 1, strings.Count(got.err, "on outdated work"), got.err)
	require.Contains(t, d.runWords(regexp.MustCompile(`schedule backfill .* --downstream`).FindString(got.err)+" --dry-run").ok(), "share")
}

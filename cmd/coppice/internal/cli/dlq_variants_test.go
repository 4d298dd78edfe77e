package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestRelatedCausesShareARowThatShowsTheirMinority(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	const offline, closed = `{"code":"refused","detail":"bank_offline"}`, `{"code":"refused","detail":"account_closed"}`
	for i, text := range []string{"timeout", offline, offline, offline, offline, offline, closed} {
		f.insert("dead_jobs", row{
			"id": i + 1, "error": text, "fingerprint": tree.Fingerprint(text), "reason": "attempts_spent", "attempt": 2,
			"failed_at": fmt.Sprint("2026-01-0", 1+i/6),
		})
	}
	f.exec(`INSERT INTO {s}.job_errors (job_id, root_id, attempt, round, outcome, error) VALUES (1, 1, 1, 0, 'error', '` + offline + `')`)
	list := readJSON[view.DeadCauses](f.run("dlq", "causes", "--json"))
	rare := list.Causes[0].Varies[0].Variants[1].ID

	table := f.run("dlq", "causes").out
	require.Regexp(t, `(?m)^2 related +7 .* █······▂ `, table)
	require.Contains(t, table, "--cause "+list.Causes[0].ID+","+list.Causes[1].ID)
	require.Contains(t, table, rare+"  1  account_closed")
	require.NotContains(t, table, "timeout")
	require.Regexp(t, `(?m)^`+list.Causes[1].ID+` +1 .* timeout$`, f.run("dlq", "causes", "--expand").ok())

	frontEndCase{
		command: "dlq retry --dry-run --exclude-cause " + rare, want: `{"matched": 6}`,
		path: "/dead-letters/plan", body: `{"filter": {"exclude_cause": "` + rare + `"}}`,
	}.run(t, f, f)
}

func TestListsShowTheEndOfALongTraceback(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addAlbumTree()
	trace := "Traceback (most recent call last):\n" + strings.Repeat("  File \"/app/a.py\", line 7, in f\n    f(x)\n", 30) + "KeyError: 9"
	f.exec(`UPDATE {s}.dead_jobs SET error = '` + trace + `'`)
	for _, command := range []string{"dlq list", "dlq causes", "dlq causes --by-fingerprint", "tree show 1", "job explain 4", "job search --state dead"} {
		out := f.run(strings.Fields(command)...).out
		require.Contains(t, out, "KeyError: ", command)
		require.NotContains(t, out, "Traceback", command)
	}
}

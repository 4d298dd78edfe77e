//go:build unix

package cli

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// stderrOf returns what a successful command prints to standard error.
func (f *fixture) stderrOf(line string) string {
	f.t.Helper()
	got := f.runWords(line)
	got.ok()
	return got.err
}

func TestARetiredScheduleThatAScriptResumedIsRepairedInThreeCommands(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	for _, name := range []string{"old", "new"} {
		f.runWords("schedule create --cron @yearly --kind k " + name).ok()
	}
	f.runWords("schedule pause old --actor ann --why retired").ok()
	f.exec(`UPDATE {s}.schedules SET paused_at = paused_at - interval '2400 hours'; UPDATE {s}.audit SET at = at - interval '2400 hours'`)
	purged, err := retention.PurgeAudit(t.Context(), pgdb.Of(f.store), 24*time.Hour)
	require.NoError(t, err)
	require.Equal(t, 2, purged, "the pause stays")
	for _, name := range []string{"old", "new"} {
		f.runWords("schedule pause --actor script --why deploy " + name).ok()
		said := f.stderrOf("schedule resume --actor script " + name)
		require.Contains(t, said, "this lifts the pause by script")
		require.Equal(t, name == "old", strings.Contains(said, "by ann since"), said)
		f.runWords("schedule trigger " + name).ok()
	}

	require.Regexp(t, `script .*schedule old, lifted the pause by ann since .*: "retired"`, f.runWords("audit --action resume").ok())
	f.runWords("schedule pause old --why retired").ok()
	f.runWords("job cancel --where schedule=old --below --yes").ok()

	require.EqualValues(t, 1, f.callAPI("/jobs/hold", `{"filter": {"all": true}, "dry_run": true}`)["matched"])
	require.Contains(t, fmt.Sprint(f.callAPI("/schedules/old/resume", `{"dry_run": true}`)["lifts"]), "retired")
}

func TestResumingAQueueOrABulkOperationNamesThePause(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.insert("jobs", row{"id": 1})
	bulk := f.selectWith("job hold --all --no-wait").Bulk.ID
	for noun, name := range map[string]string{"queue": "q", "bulk": fmt.Sprint(bulk)} {
		f.runWords(noun + " pause --actor ann --why storm " + name).ok()
		require.Contains(t, fmt.Sprint(f.callAPI("/"+noun+"s/"+name+"/resume", `{"dry_run": true}`)["lifts"]), "storm")
		const pause = `the pause by ann since .*: "storm"`
		require.Regexp(t, pause, f.stderrOf(noun+" resume "+name))
		require.NotContains(t, f.stderrOf(noun+" resume "+name), "lifts")
		require.Regexp(t, pause, f.runWords("audit --action "+noun+"_resume").ok())
	}
}

func TestAReleaseNamesTheHoldsThatItLifts(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	k := &storetest.Fixture{Store: f.store, T: t, DB: f.DB}
	one := k.MustInsert(storetest.Tree(storetest.Tasks(2)...))[0].String()
	k.Kill(k.Worker(), tree.DefaultQueue, 1)
	k.MustInsert(storetest.Tree(storetest.Tasks(2)...))
	for _, line := range []string{
		"tree hold --actor earlier " + one, "job release --below " + one,
		"job hold --actor ann --why legal " + one, "tree hold --all --actor bob --why deploy",
	} {
		f.runWords(line).ok()
	}
	for _, c := range [][2]string{
		{"job release --dry-run " + one, "1 job"},
		{"tree release --dry-run " + one, "2 jobs"},
		{"tree release --held --dry-run", "5 jobs"},
		{"job release --all --below --dry-run", "5 jobs"},
		{"dlq retry --all --release --dry-run", "2 jobs"},
		{"dlq retry --all --release --yes", "2 jobs"},
	} {
		got := f.runWords(c[0])
		said := got.ok() + got.err
		require.Regexp(t, `hold on 1 job by ann since .*"legal"\nthis lifts the hold on `+c[1]+` by bob since .*"deploy"`, said, c[0])
		require.Equal(t, 2, strings.Count(said, "this lifts"), said)
	}
	f.exec(`DELETE FROM {s}.audit`)
	require.Contains(t, f.stderrOf("tree release --all"), "a hold on 3 jobs that is not in the audit log")
}

func TestCancellingAllTreesNamesTheStandaloneJobs(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for i, kind := range []string{"mail", "export", "export"} {
		f.insert("jobs", row{"id": i + 1, "kind": kind})
	}
	said := f.stderrOf("tree cancel --all --yes")
	require.Contains(t, said, "2 standalone jobs of kind export: 2, 3\n  1 standalone job of kind mail: 1\n")
	_, flags, _ := strings.Cut(said, "repeat the command with")
	f.runWords("tree cancel --all --yes" + flags).ok()
	require.Contains(t, f.runWords("job cancel --all --dry-run").ok(), "no live jobs match")
}

//go:build unix

package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// suggestedRerun returns the arguments of the rerun that ends a line of text.
func suggestedRerun(t *testing.T, text string) string {
	t.Helper()
	found := regexp.MustCompile(`coppice (tree rerun .*)`).FindStringSubmatch(text)
	require.NotNil(t, found, text)
	return found[1]
}

func TestAStalledKeyIsReportedOnceItHasRefusedAnInsert(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	published := filepath.Join(t.TempDir(), "published")
	work := func(data, publish string) {
		f.workUntilIdle(fmt.Sprintf(`case $COPPICE_KIND$COPPICE_ROUND in
			sync0) echo '{"kind": "publish", "args": "%s", "max_attempts": 1}' > "$COPPICE_FAN_OUT_FILE";;
			publish0) %s;; esac`, data, publish), "--kind", "sync", "--kind", "publish")
	}
	const sync = `{"kind": "sync", "dedup_key": "sync:shop7"}`
	root := f.insertDocument(sync)
	work("old", "false")
	require.NotContains(t, f.runWords("status").ok(), "dedup key")
	require.Equal(t, root, f.insertDocument(sync))

	fact := "stalled tree " + root + " has refused inserts of its dedup key sync:shop7 since"
	for _, line := range []string{"job explain " + root, "tree explain " + root, "dlq retry --all --dry-run", "status"} {
		out := f.runWords(line).ok()
		require.Contains(t, out, fact, line)
		require.NotContains(t, out, "--replace", line)
	}
	require.Contains(t, fmt.Sprint(f.callAPI("/dead-letters/plan", `{"filter": {"all": true}, "quick": true}`)["warnings"]), fact)

	f.run(append(app.Without(f.problemsOf("stalled_key")[0].Command, "--dry-run"), "--yes")...).ok()
	work("new", "cat > "+published)
	got, err := os.ReadFile(published)
	require.NoError(t, err)
	require.Contains(t, string(got), "old")
	f.runWords("status --strict").ok()
	require.NotEqual(t, root, f.insertDocument(sync))
}

func TestTheRerunThatAReopeningSuggestsRepeatsTheLaterRound(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	published := filepath.Join(t.TempDir(), "published")
	work := func(item string, sum int) {
		f.workUntilIdle(fmt.Sprintf(`case $COPPICE_KIND$COPPICE_ROUND in item0) %s;;
			sum1) echo '{"kind": "publish", "args": %d}' > "$COPPICE_FAN_OUT_FILE";;
			publish0) cat > %s;; esac`, item, sum, published), "--kind", "sum", "--kind", "item", "--kind", "publish")
	}
	root := f.insertDocument(`{"kind": "sum", "on_dead": "proceed", "children": [{"kind": "item", "max_attempts": 1}]}`)
	work("false", 1)
	f.requireStop("dlq retry --all --reopen --yes", "later_rounds")
	preview := f.runWords("dlq retry --all --reopen --dry-run")
	plan := strings.ReplaceAll(preview.ok()+preview.err, `"`, "\n") // which ends the command
	require.Contains(t, plan, "round 2 of job "+root+" is not repeated")
	f.runWords("dlq retry --all --reopen --yes --allow later_rounds").ok()
	work("true", 2)
	rerun := suggestedRerun(t, plan)
	f.runWords(rerun).ok()
	f.runWords(strings.TrimSuffix(rerun, " --dry-run")).ok()
	work("true", 3)
	got, err := os.ReadFile(published)
	require.NoError(t, err)
	require.JSONEq(t, "3", string(got))
}

func TestPlansAndCausesShowWhatIsKept(t *testing.T) {
	t.Parallel()
	f := newRefusalsFixture(t, 3)
	require.Contains(t, f.runWords("dlq retry 3 --dry-run").ok(), "kept as evidence")
	require.NotContains(t, f.runWords("dlq retry 2 --dry-run").ok(), "kept")
	require.NotContains(t, f.runWords("dlq retry 3 --only --dry-run").ok(), "kept")
	require.Contains(t, f.runWords("status").ok(), ", 1 kept")
	flags := regexp.MustCompile(`1 kept: (.*)`).FindStringSubmatch(f.runWords("dlq causes").ok())
	require.NotNil(t, flags)
	kept := readJSON[view.DeadCauses](f.runWords("dlq causes --json " + flags[1])).Causes[0]
	require.Equal(t, []int64{1, 1}, []int64{kept.Count, kept.Kept})
}

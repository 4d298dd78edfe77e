package cli

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/democmd"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// outageFolder creates a folder in which the demo simulates an outage. It has ten folders of twenty files, each with a
// subfolder of three files and one of a single file. Of its 271 jobs, the 24 of pkg005 fail.
func outageFolder(t testing.TB) string {
	t.Helper()
	root := t.TempDir()
	for i := range 10 {
		folder := fmt.Sprintf("pkg%03d", i)
		for below, files := range map[string]int{".": 20, "sub": 3, "tiny": 1} {
			require.NoError(t, os.MkdirAll(filepath.Join(root, folder, below), 0o755))
			for k := range files {
				text := fmt.Sprintf("// File %d of %s.\npackage pkg\n", k, folder)
				require.NoError(t, os.WriteFile(filepath.Join(root, folder, below, fmt.Sprintf("f%02d.go", k)), []byte(text), 0o644))
			}
		}
	}
	return root
}

func TestDemoShowsTheTreeThenThePlainRetryThenTheSpecialCase(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	out := f.run("demo", "--path", outageFolder(t)).ok()
	rest := out
	for _, words := range []string{
		"├─ pkg000/  finalizer with 22 children\n│  ├─ f00.go  job\n",
		"pkg005/ unreadable, and 24 jobs failed",
		"$ coppice tree show 1 ", "stalled",
		"$ coppice dlq causes --tree 1 ", "CAUSE", "the disk is away",
		"$ coppice dlq retry ", "\n23 jobs ",
		"A special case", "$ coppice dlq retry ", "refused",
		"$ coppice dlq retry ", " --reopen ",
		"271 completed (including 31 finalizers), 0 dead",
		"24 jobs failed, 24 restored, 1 finalizer reopened",
	} {
		var found bool
		_, rest, found = strings.Cut(rest, words)
		require.True(t, found, "%q is missing or out of order in:\n%s", words, out)
	}
	plain, _, _ := strings.Cut(out, "A special case")
	require.NotContains(t, plain, "refused")
	require.True(t, strings.HasSuffix(strings.TrimSpace(out), "verified"))
	require.Contains(t, f.run("audit", "--tree", "1").ok(), "coppice demo")
	for line := range strings.Lines(out) {
		if strings.Contains(line, "coppice ") {
			require.Regexp(t, `^[$ ] coppice .* --database-url `, line, "every command names the database")
		}
	}
}

func TestDemoWithAnOutagePrintsOneJSONObject(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	path := outageFolder(t)
	done := f.run("demo", "--path", path, "--json")
	require.NotContains(t, done.err, "dlq")
	got := readJSON[democmd.Result](done)
	require.True(t, got.Verified)
	require.EqualValues(t, 271, got.Completed)
	require.EqualValues(t, 24, got.Dead)
	require.EqualValues(t, 24, got.Restored)
	require.Equal(t, 1, got.StalledTrees)
	require.Equal(t, 1, got.Reopened)
	require.Positive(t, got.OutageSeconds)

	got = readJSON[democmd.Result](f.run("demo", "--path", path, "--no-outage", "--json"))
	require.True(t, got.Verified)
	require.EqualValues(t, 271, got.Completed)
	require.Zero(t, got.Dead)
	require.Zero(t, got.Restored)
	require.Zero(t, got.OutageSeconds)
}

func TestDemoDrawsItsBarAgainAfterTheOutage(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.terminal, f.columns = true, 100
	got := f.run("demo", "--path", outageFolder(t))
	got.ok()
	require.Contains(t, got.err, "jobs done [271 of 271 in ")
}

// interruptDemo runs a demo and interrupts it once its stdout contains the text.
func interruptDemo(t *testing.T, f *fixture, path, words string) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	out := &interrupter{words: words, interrupt: cancel}
	var stderr strings.Builder
	a := f.app(out, &stderr)
	require.Equal(t, exitInterrupted, a.Run(ctx, []string{"demo", "--path", path}), "%s", stderr.String())
	require.Contains(t, stderr.String(), "coppice demo --resume 1 ")
}

func TestADemoThatIsInterruptedInItsOutageIsResumed(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const last = "The disk is back" // the root may have completed by then
	for _, words := range []string{"disk failure", "dlq causes", last} {
		t.Run(words, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			path := outageFolder(t)
			interruptDemo(t, f, path, words)
			hint := "1 earlier demo is unfinished. To continue it:\n  coppice demo --resume 1 "
			if other := f.run("demo", "--path", path, "--no-outage"); words != last {
				require.Contains(t, other.err, hint)
			}
			got := readJSON[democmd.Result](f.run("demo", "--resume", "1", "--json"))
			require.True(t, got.Verified)
			require.EqualValues(t, 271, got.Completed)
			require.EqualValues(t, 31, got.Finalizers)
			require.Contains(t, f.run("dlq", "list", "--tree", "1").err, "no dead letters found")
		})
	}
}

func TestAResumedDemoReopensTheRootThatCompletedWithoutAnOrphan(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	interruptDemo(t, f, outageFolder(t), "disk failure")
	f.run("dlq", "retry", "--tree", "1", "--only", "--yes").ok()
	got := readJSON[democmd.Result](f.run("demo", "--resume", "1", "--json"))
	require.True(t, got.Verified)
	require.EqualValues(t, 1, got.Dead)
	require.EqualValues(t, 1, got.Restored)
	require.Equal(t, 3, got.Reopened, "the folder, its parent, and the root")
	require.EqualValues(t, 271, got.Completed)
}

func TestADemoIsResumedBesideAnUnfinishedBulkRetry(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	interruptDemo(t, f, outageFolder(t), "disk failure")
	f.run("dlq", "retry", "--tree", "1", "--only", "--rate", "500", "--canary", "1", "--no-wait", "--yes", "--actor", "coppice demo").ok()
	got := readJSON[democmd.Result](f.run("demo", "--resume", "1", "--json"))
	require.True(t, got.Verified)
	require.EqualValues(t, 271, got.Completed)
}

func TestADemoThatIsKilledInItsOutageIsResumed(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	killed := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestDemoProcess$")
	killed.Env = append(os.Environ(), demoProcess+"="+outageFolder(t), app.DatabaseEnv+"="+f.URL, app.SchemaEnv+"="+f.Schema)
	unblock := f.block(`DELETE ON {s}.dead_jobs FOR EACH ROW`) // blocks the retry
	require.NoError(t, killed.Start())
	require.Eventually(t, func() bool {
		var n int
		err := f.Pool.QueryRow(t.Context(), "SELECT count(*) FROM "+f.Schema+".dead_jobs").Scan(&n)
		return err == nil && n > 0
	}, 2*time.Minute, 20*time.Millisecond)
	require.NoError(t, killed.Process.Kill())
	require.Error(t, killed.Wait())
	unblock()
	var root tree.ID
	require.NoError(t, f.Pool.QueryRow(t.Context(), "SELECT min(root_id) FROM "+f.Schema+".dead_jobs").Scan(&root))
	f.exec(`UPDATE {s}.workers SET expires_at = '-infinity'`)
	got := readJSON[democmd.Result](f.run("demo", "--resume", root.String(), "--json"))
	require.True(t, got.Verified)
	require.EqualValues(t, 271, got.Completed)
}

func TestDemoReportsAMissingFileDuringAnOutage(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	path := outageFolder(t)
	f.exec(`CREATE FUNCTION {s}.vanish() RETURNS trigger LANGUAGE plpgsql AS
		$$ BEGIN NEW.args := replace(NEW.args::text, 'pkg001/f07.go"', 'pkg001/f07.gone"')::json; RETURN NEW; END $$`)
	f.exec(`CREATE TRIGGER vanish BEFORE INSERT ON {s}.jobs FOR EACH ROW EXECUTE FUNCTION {s}.vanish()`)
	got := f.run("demo", "--path", path, "--json")
	got.fails(exitFailed, "died: open "+filepath.Join(path, "pkg001", "f07.gone")+": no such file")
	output := parseJSON[democmd.Result](t, got.out)
	require.False(t, output.Verified)
	require.EqualValues(t, 25, output.Restored, "the retry restores the whole tree, and the missing file fails again")
}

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

	"github.com/coppicehq/coppice/tree"
)

// grove makes a folder whose later half has an outage: ten folders of twenty files, each with one of three below it, and one
// of one, which does not wait for it. Of its 271 jobs 24 die, those of pkg005.
func grove(t testing.TB) string {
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

func TestDemoMendsAnOutageAndShowsHow(t *testing.T) {
	t.Parallel()
	w := checked(t, newWorld(t))
	got := w.run("demo", "--path", grove(t))
	out := got.ok()
	for _, words := range []string{
		"the disk with pkg005 was away: 24 jobs died, and 3 finalizers wait above them",
		"what died: coppice dlq groups --tree 1",
		"open #: the disk is away",
		`what a retry would do: coppice dlq retry --tree 1 --text "the disk is away" --only --dry-run`,
		"23 jobs of 1 tree would come back, 1 dead letter of these trees stays\nrefused: 1\n  dead letter ",
		"is an orphan: its ancestor ",
		"0 jobs of 0 trees came back\nrefused: 1\n",
		"1 job of 1 tree came back, 1 reopened from the history, 23 dead letters of these trees stay",
		`the rest, as a bulk retry: coppice dlq retry --tree 1 --text "the disk is away" --only --rate 50 --canary 1` +
			"\n23 dead letters, one of them as a canary, then 50 a second\nbulk 1 done: 23 dead letters came back\n",
		"271 completed, 0 dead; 31 were finalizers",
		"24 jobs died, 24 came back, and 1 finalizer was reopened",
	} {
		require.Contains(t, out, words)
	}
	require.True(t, strings.HasSuffix(strings.TrimSpace(out), "verified"))
	require.Contains(t, w.run("audit", "--tree", "1").ok(), "coppice demo")
	// Each of the commands that it shows is one, and finds nothing to do any more.
	require.Contains(t, w.run("dlq", "groups", "--tree", "1").err, "there are no such dead letters")
	w.run("dlq", "retry", "--tree", "1", "--text", "the disk is away", "--only", "--dry-run").ok()
	w.run("dlq", "retry", "--tree", "1", "--text", "the disk is away", "--only", "--rate", "50", "--canary", "1").ok()
	require.Contains(t, w.run("dlq", "bulk", "watch", "1").ok(), "bulk 1 done")
}

func TestDemoWithAnOutageAnswersInOneJSONObject(t *testing.T) {
	t.Parallel()
	w := checked(t, newWorld(t))
	path := grove(t)
	done := w.run("demo", "--path", path, "--json")
	require.NotContains(t, done.err, "dlq")
	got := readJSON[demoJSON](done)
	require.True(t, got.Verified)
	require.EqualValues(t, 271, got.Completed)
	require.EqualValues(t, 24, got.Dead)
	require.EqualValues(t, 24, got.Restored)
	require.Equal(t, 1, got.StalledTrees)
	require.Equal(t, 1, got.Reopened)
	require.Positive(t, got.OutageSeconds)

	got = readJSON[demoJSON](w.run("demo", "--path", path, "--no-outage", "--json"))
	require.True(t, got.Verified)
	require.EqualValues(t, 271, got.Completed)
	require.Zero(t, got.Dead)
	require.Zero(t, got.Restored)
	require.Zero(t, got.OutageSeconds)
}

func TestDemoDrawsABarOfTheBulkRetryOnATerminal(t *testing.T) {
	t.Parallel()
	w := checked(t, newWorld(t))
	w.terminal, w.columns = true, 100
	got := w.run("demo", "--path", grove(t))
	got.ok()
	require.Contains(t, got.err, " done [23 of 23 in ")
	require.Contains(t, got.err, "jobs done [271 of 271 in ")
}

// stopDemo runs a demo until its stdout has the words, and stops it there.
func stopDemo(t *testing.T, w *world, path, words string) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	out := &interrupter{words: words, interrupt: cancel}
	var stderr strings.Builder
	app := &App{In: strings.NewReader(""), Out: out, Err: &stderr, Env: func(name string) string { return w.env[name] }}
	require.Equal(t, exitInterrupted, app.Run(ctx, []string{"demo", "--path", path}), "%s", stderr.String())
	require.Contains(t, stderr.String(), "coppice demo --resume 1 ")
}

func TestADemoThatIsInterruptedInItsOutageIsResumed(t *testing.T) {
	t.Parallel()
	const last = "bulk 1 done" // the root may have completed by then
	for _, words := range []string{
		"the disk with", "would come back", "refused: 1", "0 jobs of 0 trees", "reopened from the history", "as a canary", last,
	} {
		t.Run(words, func(t *testing.T) {
			t.Parallel()
			w := checked(t, newWorld(t))
			path := grove(t)
			stopDemo(t, w, path, words)
			hint := "1 earlier demo was left unfinished, which this one did not touch: coppice demo --resume 1\n"
			if other := w.run("demo", "--path", path, "--no-outage"); words != last {
				require.Contains(t, other.err, hint)
			}
			got := readJSON[demoJSON](w.run("demo", "--resume", "1", "--json"))
			require.True(t, got.Verified)
			require.EqualValues(t, 271, got.Completed)
			require.EqualValues(t, 31, got.Finalizers)
			require.Contains(t, w.run("dlq", "list", "--tree", "1").err, "there are no such dead letters")
		})
	}
}

func TestAResumedDemoReopensTheRootThatCompletedWithoutAnOrphan(t *testing.T) {
	t.Parallel()
	w := checked(t, newWorld(t))
	stopDemo(t, w, grove(t), "the disk with")
	require.Contains(t, w.run("dlq", "retry", "--tree", "1", "--only", "--yes").ok(), "23 dead letters came back")
	got := readJSON[demoJSON](w.run("demo", "--resume", "1", "--json"))
	require.True(t, got.Verified)
	require.EqualValues(t, 1, got.Dead)
	require.EqualValues(t, 1, got.Restored)
	require.Equal(t, 3, got.Reopened, "the folder, its parent, and the root")
	require.EqualValues(t, 271, got.Completed)
}

func TestADemoThatIsKilledInItsOutageIsResumed(t *testing.T) {
	t.Parallel()
	w := checked(t, newWorld(t))
	killed := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestDemoProcess$")
	killed.Env = append(os.Environ(), demoProcess+"="+grove(t), databaseEnv+"="+w.URL, schemaEnv+"="+w.Schema)
	letGo := w.holdUp(`DELETE ON {s}.dead_jobs FOR EACH ROW`) // the way back
	require.NoError(t, killed.Start())
	require.Eventually(t, func() bool {
		var n int
		err := w.Pool.QueryRow(t.Context(), "SELECT count(*) FROM "+w.Schema+".dead_jobs").Scan(&n)
		return err == nil && n > 0
	}, 2*time.Minute, 20*time.Millisecond)
	require.NoError(t, killed.Process.Kill())
	require.Error(t, killed.Wait())
	letGo()
	var root tree.ID
	require.NoError(t, w.Pool.QueryRow(t.Context(), "SELECT min(root_id) FROM "+w.Schema+".dead_jobs").Scan(&root))
	w.exec(`UPDATE {s}.workers SET expires_at = '-infinity'`)
	got := readJSON[demoJSON](w.run("demo", "--resume", root.String(), "--json"))
	require.True(t, got.Verified)
	require.EqualValues(t, 271, got.Completed)
}

func TestDemoNamesAFileThatIsGoneBesideTheOutage(t *testing.T) {
	t.Parallel()
	w := checked(t, newWorld(t))
	path := grove(t)
	w.exec(`CREATE FUNCTION {s}.vanish() RETURNS trigger LANGUAGE plpgsql AS
		$$ BEGIN NEW.args := replace(NEW.args::text, 'pkg001/f07.go', 'pkg001/f07.gone')::json; RETURN NEW; END $$`)
	w.exec(`CREATE TRIGGER vanish BEFORE INSERT ON {s}.jobs FOR EACH ROW EXECUTE FUNCTION {s}.vanish()`)
	got := w.run("demo", "--path", path, "--json")
	got.fails(exitFailed, "died: open "+filepath.Join(path, "pkg001", "f07.gone")+": no such file")
	said := parseJSON[demoJSON](t, got.out)
	require.False(t, said.Verified)
	require.EqualValues(t, 24, said.Restored, "those of the outage are mended all the same")
}

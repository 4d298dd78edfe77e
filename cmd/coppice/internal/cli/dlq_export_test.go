package cli

import (
	"bytes"
	"encoding/csv"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// addEvidence adds n expired dead letters, each with an error and a log, to the queue q, which requires archiving.
func (f *fixture) addEvidence(n int) {
	f.run("queue", "retention", "q", "--dead", "1h", "--archive", "required").ok()
	f.exec(fmt.Sprintf(`INSERT INTO {s}.dead_jobs (id, root_id, queue, kind, args, state, reason, error, failed_at)
		SELECT i, i, 'q', 'k', '{"secret": 1}', 'dead', 'fatal', '=secret()', now() - interval '1 day' FROM generate_series(1, %d) i;
		INSERT INTO {s}.job_errors (job_id, root_id, attempt, round, outcome, error, stack)
		SELECT id, id, 1, 0, 'panic', 'secret error', 'secret stack' FROM {s}.dead_jobs;
		INSERT INTO {s}.job_logs SELECT id, 1, 1, 1, now(), 1, 0, false, 'failed', kind, '{"text":"secret log"}' FROM {s}.dead_jobs`, n))
}

func readArchive(t *testing.T, dir string) (all string) {
	t.Helper()
	files, err := filepath.Glob(dir + "/*/*")
	require.NoError(t, err)
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		all += string(text)
	}
	return all
}

func TestExportWritesEachSelectedEntryOnce(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.addEvidence(10_003)
	f.run("dlq", "dismiss", "2", "--why", "account closed", "--yes").ok()
	require.Regexp(t, `^\{"id":2,.*secret stack.*secret log.*"dismissed_why":"account closed",.*}\n$`, f.run("dlq", "export", "--dismissed").ok())
	f.run("dlq", "export", "1", "2").fails(exitFailed, "only 1 of the 2")
	f.run("dlq", "export", "--format", "xml").fails(exitUsage, "jsonl or csv")
	f.run("dlq", "move", "1", "--to-queue", "other", "--yes").fails(exitFailed, "requires archiving")
	require.Empty(t, f.run("dlq", "export", "--kind", "other").ok())
	path := t.TempDir() + "/all.csv"
	f.run("dlq", "export", "--output", path).ok()

	f.exec(`UPDATE {s}.dead_jobs SET args = '["coppice.encrypted",1,"lost","AAAA"]' WHERE id = 500`)
	f.run("dlq", "export", "--output", path).fails(exitFailed, "job 500")
	require.True(t, strings.HasSuffix(f.run("dlq", "export").out, "}\n\"ERROR: this export is incomplete\n"))
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	rows, err := csv.NewReader(bytes.NewReader(text)).ReadAll()
	require.NoError(t, err)
	require.Len(t, rows, 10_003)
	require.Subset(t, rows[10_002], []string{"10003", "'=secret()", `{"secret":1}`})
}

func TestArchiveHasHiddenDataAndStaysEncrypted(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f, dir := newFixture(t), t.TempDir()
	f.addEvidence(1)
	f.exec(`UPDATE {s}.dead_jobs SET checkpoint = '"secret"', steps = '{"pay":"secret"}'`)
	plain := f.run("dlq", "export").ok()
	require.Equal(t, 7, strings.Count(plain, "secret"))
	f.env[app.KeysEnv] = "k:MDEyMzQ1Njc4OWFiY2RlZmdoaWprbG1ub3BxcnN0dXY="
	f.run("encryption", "reencrypt", "--yes").ok()
	f.run("queue", "hide", "q").ok()
	f.run("dlq", "export").fails(exitFailed, "--reveal")
	require.Equal(t, plain, f.run("dlq", "export", "--reveal").ok())
	stored := f.run("dlq", "export", "--reveal", "--encrypted").ok()
	require.Equal(t, 4, strings.Count(stored, "coppice.encrypted"))

	f.run("reaper", "run").fails(exitOK, "not purged without --archive-dir: q")
	f.run("reaper", "run", "--archive-dir", dir+"/none").fails(exitUsage, "not a directory")
	require.Contains(t, f.run("queue", "retention", "q", "--archive", "none", "--dry-run").err, "permanently deleted")
	f.env[app.ArchiveEnv] = dir
	f.run("reaper", "run").ok()
	require.Empty(t, f.run("dlq", "export").ok())
	f.stdin = asExported(readArchive(t, dir))
	require.Equal(t, stored, f.stdin)
	require.Equal(t, plain, f.run("encryption", "decrypt-export").ok())
	f.stdin += "{}"
	f.run("encryption", "decrypt-export").fails(exitFailed, "line 2: not an exported dead letter")
}

// asExported removes the time of the purge, in which alone an archive's records differ from an export's.
func asExported(records string) string {
	return regexp.MustCompile(`"purged_at":"[^"]+"`).ReplaceAllString(records, `"purged_at":null`)
}

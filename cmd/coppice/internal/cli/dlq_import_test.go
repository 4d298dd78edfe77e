package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestImportPreviewsAndCanBeRepeated(t *testing.T) {
	t.Parallel()
	f, dir := newFixture(t), t.TempDir()
	f.addEvidence(3)
	f.exec(`SELECT setval('{s}.job_ids', 3)`)
	f.run("dlq", "import", dir).fails(exitUsage, "has no .jsonl file")
	f.run("dlq", "import", dir+"/none").fails(exitUsage, "no such file")
	f.run("reaper", "run", "--archive-dir", dir).ok()
	require.Equal(t, "3 dead letters would be imported from 3 records; no changes made\n", f.run("dlq", "import", dir, "--dry-run").ok())
	f.run("dlq", "import", dir).fails(exitUsage, "pass --yes")
	f.run("dlq", "import", "-").fails(exitUsage, "read only once")

	first, _, _ := strings.Cut(readArchive(t, dir), "\n")
	saved, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(first + "\r\n\r\n{\r\n")
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), "saved.json")
	require.NoError(t, os.WriteFile(path, []byte(saved), 0o600))
	f.run("dlq", "import", path, "--dry-run").fails(exitFailed, "saved.json: line 3: the input ends in the middle of this record; no changes made")
	partly := f.run("dlq", "import", path, "--yes")
	partly.fails(exitFailed, "safe to repeat")
	require.Equal(t, "1 dead letter imported from 1 record\n", partly.out)

	f.stdin = readArchive(t, dir)
	require.Equal(t, "2 dead letters imported from 3 records\n  1 skipped: already stored\n", f.run("dlq", "import", "-", "--yes", "--why", "too early").ok())
	require.Contains(t, f.do("audit --action import"), "too early")
	f.run("reaper", "run", "--archive-dir", dir).ok()
	require.Regexp(t, `(?s)secret error.*secret log`, f.do("dlq show 1")+f.do("job logs 1"))
	require.Contains(t, f.do("dlq retry --all --yes"), "3 dead letters restored")
}

func TestImportKeepsValuesEncrypted(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f, dir := newFixture(t), t.TempDir()
	f.addEvidence(3)
	f.exec(`SELECT setval('{s}.job_ids', 3); UPDATE {s}.dead_jobs SET checkpoint = '"secret"', steps = '{"pay":"secret"}', kept = id = 3`)
	const keys = "k:MDEyMzQ1Njc4OWFiY2RlZmdoaWprbG1ub3BxcnN0dXY="
	f.env[app.KeysEnv] = keys
	f.do("encryption reencrypt --yes")
	decrypted := f.run("dlq", "export", "2").ok()
	f.do("dlq delete 2 --yes")
	f.run("reaper", "run", "--archive-dir", dir).ok()

	delete(f.env, app.KeysEnv)
	f.run("dlq", "import", dir, "--yes").ok()
	f.stdin = decrypted
	f.run("dlq", "import", "-", "--yes").fails(exitFailed, "would store plaintext")
	f.env[app.KeysEnv] = keys
	require.Contains(t, f.run("dlq", "import", "-", "--yes").ok(), "1 undecided")
	require.Equal(t, 12, strings.Count(f.do("dlq export --encrypted"), "coppice.encrypted"))
	require.Equal(t, 21, strings.Count(f.do("dlq export"), "secret"))
}

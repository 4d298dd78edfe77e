package upgrade_test

import (
	"cmp"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testdb"
)

// TestRecordDumps adds the dumps of a release: see the package comment.
func TestRecordDumps(t *testing.T) {
	t.Parallel()
	version := os.Getenv("COPPICE_RECORD")
	if version == "" {
		t.Skip("set COPPICE_RECORD to the version to record")
	}
	require.NoFileExists(t, filepath.Join("testdata", version+".sql"), "a release is recorded once")
	bin := buildRelease(t, cmp.Or(os.Getenv("COPPICE_RECORD_COMMIT"), "HEAD"), "reports", "pipeline/cmd", "digest")
	newSite := func() site {
		s := site{t, testdb.NewWith(t, testdb.Empty{}), bin, plain}
		s.coppice("migrate up")
		s.coppice("reaper run")
		return s
	}
	periods := newSite()
	days, err := json.MarshalIndent(seedPeriods(periods, newPeriodsFolder(t)), "", "  ")
	require.NoError(t, err)
	requireEveryPeriod(t, periods.db.Pool)
	pipelines := newSite()
	runs, err := json.MarshalIndent(seedPipelines(pipelines, newPipelineFolder(t)), "", "  ")
	require.NoError(t, err)
	requireEveryPipeline(t, pipelines.db.Pool)
	recovery := newSite()
	roots, err := json.MarshalIndent(seedRecovery(recovery, t.TempDir()), "", "  ")
	require.NoError(t, err)
	requireEveryRecovery(t, recovery.db.Pool)
	jobs, features := newSite(), newSite()
	jobs.output("", bin.pipeline, "seed")
	requireEveryState(t, jobs.db.Pool)
	known, err := json.MarshalIndent(seedFeatures(features), "", "  ")
	require.NoError(t, err)
	requireEveryFeature(t, features.db.Pool)
	require.False(t, t.Failed())
	for name, text := range map[string]string{
		version + ".sql": jobs.dump(), "features/" + version + ".sql": features.dump(), "features/" + version + ".json": string(known) + "\n",
		"recovery/" + version + ".sql": recovery.dump(), "recovery/" + version + ".json": string(roots) + "\n",
		"pipelines/" + version + ".sql": pipelines.dump(), "pipelines/" + version + ".json": string(runs) + "\n",
		"periods/" + version + ".sql": periods.dump(), "periods/" + version + ".json": string(days) + "\n",
	} {
		require.NoError(t, os.WriteFile(filepath.Join("testdata", name), []byte(text), 0o644))
	}
}

// dump returns the schema as SQL, without the names and paths of this machine.
func (s site) dump() string {
	s.t.Helper()
	host, err := os.Hostname()
	require.NoError(s.t, err)
	sql := succeed(s.t, exec.Command("pg_dump", "--schema", "coppice", "--inserts", "--no-owner", "--no-privileges", s.db.URL))
	sql = regexp.MustCompile(`(?m)^(\\(un)?restrict|SET transaction_timeout).*\n`).ReplaceAllString(sql, "") // only for psql, or for new servers
	sql = regexp.MustCompile(`(['"@]|\(on )`+regexp.QuoteMeta(host)+`\b`).ReplaceAllString(sql, "${1}app-1")
	sql = strings.ReplaceAll(sql, s.bin.source+"/", "")
	return regexp.MustCompile(regexp.QuoteMeta(filepath.Dir(s.bin.source))+`/\d+`).ReplaceAllString(sql, "/app") // the test's other folders
}

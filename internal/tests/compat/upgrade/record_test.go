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

// TestRecordDumps adds the dumps of a release: see docs/internals/releasing.md.
func TestRecordDumps(t *testing.T) { //nolint:tparallel // in parallel, the seeds would use up the connections of the server
	t.Parallel()
	version := os.Getenv("COPPICE_RECORD")
	if version == "" {
		t.Skip("set COPPICE_RECORD to the version to record")
	}
	bin := buildRelease(t, cmp.Or(os.Getenv("COPPICE_RECORD_COMMIT"), "HEAD"), append(applications(), "pipeline/cmd")...)
	jobs := subject{folder: ".", requireAll: requireEveryState, seed: func(s site) any {
		s.output("", bin.pipeline)
		return nil
	}}
	for _, subject := range append(subjects(), jobs) {
		t.Run(subject.folder, func(t *testing.T) {
			name := filepath.Join("testdata", subject.folder, version)
			if _, err := os.Stat(name + ".sql"); err == nil {
				t.Skip("a release is recorded once")
			}
			s := site{t, testdb.NewWith(t, testdb.Empty{}), bin, plain}
			s.coppice("migrate up")
			s.coppice("reaper run")
			known := subject.seed(s)
			subject.requireAll(t, s.db.Pool)
			require.False(t, t.Failed())
			require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o755))
			require.NoError(t, os.WriteFile(name+".sql", []byte(s.dump()), 0o644))
			if known != nil {
				text, err := json.MarshalIndent(known, "", "  ")
				require.NoError(t, err)
				require.NoError(t, os.WriteFile(name+".json", append(text, '\n'), 0o644))
			}
		})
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
	return regexp.MustCompile(regexp.QuoteMeta(filepath.Dir(s.t.TempDir()))+`/\d+`).ReplaceAllString(sql, "/app") // the seed's folders
}

//go:build unix

package cli

import (
	"encoding/hex"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// leakyPipeline sends its secrets along every path out of a program. Each secret begins and ends with zqzq, so that a search also
// finds one that was cut.
const leakyPipeline = `name: p
defaults: {secrets: [TOKEN]}
kinds:
  child: {script: 'echo "$SHOP_URL" | cut -d: -f3 | sed s/%2F/\\// >&2; exit 1', secrets: [SHOP_URL]}
steps:
  logs: {script: 'set -x; test "$TOKEN"; printf "%q\n" "$TOKEN" >&2'}
  fails: {script: 'echo "out $TOKEN"; echo "refused $TOKEN" >&2; exit 1'}
  long: {script: 'yes "$TOKEN" | head -n 20000 | tr -d "\n" | tee /dev/stderr; exit 1'}
  killed: {script: 'printf %.9s "$TOKEN" >&2; kill -9 $$'}
  result: {script: 'echo "got $TOKEN"', max_attempts: 3}
  skips: {script: 'echo "skip $TOKEN" > "$COPPICE_OUTCOME_FILE"'}
  outcome: {script: 'echo "$TOKEN" > "$COPPICE_OUTCOME_FILE"'}
  checkpoint: {script: 'echo "{\"checkpoint\":\"$TOKEN\"}" > "$COPPICE_PROGRESS_FILE"; exit 1'}
  args: {script: 'echo "{\"kind\":\"child\",\"args\":\"$TOKEN\"}" > "$COPPICE_FAN_OUT_FILE"'}
  invalid: {script: 'echo "$TOKEN" > "$COPPICE_FAN_OUT_FILE"'}
  parent: {script: 'echo "{\"kind\":\"child\"}" > "$COPPICE_FAN_OUT_FILE"'}
  writes: {script: 'printf "name\n%s\n" "$TOKEN" > rows.csv'}
  reads: {after: writes, each: rows.csv, command: [test, "{name}"]}
  rows: {each: [a], script: 'echo "$1 $TOKEN" >&2', finalizer: [printenv, TOKEN]}
on_failure: {script: 'echo "alert $TOKEN" >&2; exit 1'}
`

func newLeakyDir(t *testing.T, pipeline string) *pipelineDir {
	t.Helper()
	d := newServedDir(t, pipeline)
	d.env["TOKEN"] = "zqzq it's&ä/zqzq"
	d.env["SHOP_URL"] = "postgres://app:zqzq%2Fzqzq@db.invalid/shop"
	return d
}

// dumpData returns what pg_dump prints of the rows, with binary columns decoded.
func (d *pipelineDir) dumpData() string {
	t := d.t
	t.Helper()
	admin, err := pgx.Connect(t.Context(), d.Admin)
	require.NoError(t, err)
	var bin string
	require.NoError(t, admin.QueryRow(t.Context(), `SELECT setting FROM pg_config WHERE name = 'BINDIR'`).Scan(&bin))
	require.NoError(t, admin.Close(t.Context()))
	path, err := exec.LookPath(filepath.Join(bin, "pg_dump"))
	if err != nil {
		t.Skipf("the server has no pg_dump: %v", err)
	}
	dump, err := exec.Command(path, "--data-only", "--schema", d.Schema, d.URL).CombinedOutput()
	require.NoError(t, err, "%s", dump)
	return regexp.MustCompile(`\\\\x[0-9a-f]+`).ReplaceAllStringFunc(string(dump), func(column string) string {
		data, _ := hex.DecodeString(column[len(`\\x`):])
		return string(data)
	})
}

func leaksIn(text string) []string { return regexp.MustCompile(`zqzq.{0,80}`).FindAllString(text, 5) }

func TestSecretsReachNeitherTheDatabaseNorTheOutput(t *testing.T) {
	t.Parallel()
	d := newLeakyDir(t, leakyPipeline)
	id := d.insertRun()
	for _, got := range []result{d.serveFile("--show-stderr"), d.start("--show-stderr", "--env", "TOKEN=zqzq-flag-zqzq")} {
		assert.Empty(t, leaksIn(got.out+got.err))
		for _, want := range []string{"refused [redacted]", "alert [redacted]", "[redacted]@db.invalid", "checkpoint: it contains the secret TOKEN"} {
			assert.Contains(t, got.err, want)
		}
	}
	assert.Equal(t, "args:bad_fan_out:1 invalid:bad_fan_out:1 reads:attempts_spent:1 result:bad_result:1 rows:bad_result:1", d.column(
		`SELECT concat_ws(':', child_key, reason, attempt) FROM {s}.dead_jobs j WHERE j::text LIKE '%the secret TOKEN%' AND root_id = `+id))
	dump := d.dumpData()
	assert.Empty(t, leaksIn(dump))
	assert.Contains(t, dump, "out [redacted]", "the search sees the logs")

	d.env["PHRASE"] = d.env["TOKEN"] // a name that gives nothing away
	d.write("p.yaml", strings.NewReplacer("secrets:", "pass_env:", "TOKEN", "PHRASE").Replace(leakyPipeline))
	d.insertRun()
	assert.NotEmpty(t, leaksIn(d.serveFile().err))
	assert.Contains(t, d.dumpData(), "out zqzq")
}

func TestSecretsOfOneFileAreMaskedInTheKindsOfAnother(t *testing.T) {
	t.Parallel()
	d := newLeakyDir(t, "name: p\nsteps: {s: {script: 'true'}}\nsecrets: TOKEN")
	token := d.env["TOKEN"]
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch outcome := r.URL.Path[1:]; outcome {
		case "error":
			http.Error(w, "zqzq/zqzq"+strings.Repeat(".", 1005)+token, http.StatusBadRequest)
		default:
			w.Header().Set("Coppice-Outcome", outcome)
			fmt.Fprintf(w, `[{"kind": "other", "args": %q}]`, token)
		}
	}))
	defer server.Close()
	d.env["SIGNING"] = "whsec_" + strings.Repeat("A", 32)
	kinds := "kinds:\n  other: {script: 'echo $TOKEN >&2; exit 65', pass_env: TOKEN}\n"
	d.insertDocument(`{"kind": "other"}`)
	for _, kind := range []string{"error", "complete", "fan_out", "cancel"} {
		kinds += fmt.Sprintf("  %s: {webhook: {url: '%s/%[1]s', secret: {env: SIGNING}}, secrets: SHOP_URL}\n", kind, server.URL)
		d.insertDocument(`{"kind": "` + kind + `"}`)
	}
	d.write("kinds.yaml", kinds)
	got := d.serveFile("--config", d.path("kinds.yaml"))
	assert.Equal(t, "complete:bad_result error:fatal fan_out:bad_fan_out other:fatal", d.column("SELECT kind || ':' || reason FROM {s}.dead_jobs"))
	assert.Empty(t, leaksIn(got.out+got.err+d.dumpData()))
}

func TestRunContinuesWithARotatedSecret(t *testing.T) {
	t.Parallel()
	d := newLeakyDir(t, "secrets: TOKEN\nsteps: {a: {command: [sh, do, a]}, b: {after: a, script: 'test \"$TOKEN\" = zqzq-new'}}")
	d.start().fails(exitFailed, "b failed")
	d.env["TOKEN"] = "zqzq-new"
	got := d.start()
	assert.Contains(t, got.err, "another value of TOKEN")
	assert.Empty(t, leaksIn(got.ok()+got.err))
	d.ran("a")

	d.write("rows.csv", "name\nzqzq-new\n")
	d.write("p.yaml", "secrets: TOKEN\nsteps: {a: {each: rows.csv, command: [echo, '{name}']}}")
	d.start("--dry-run").fails(exitUsage, "line 2 of the rows: it contains the secret TOKEN")
}

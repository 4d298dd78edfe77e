package cli

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// carelessPipeline declares only FEED. API_TOKEN and CACHE are inherited, and each other secret comes by another way.
const carelessPipeline = `name: p
defaults: {pass_env: SHOP_URL}
secrets: FEED
steps:
  token: {script: 'echo "out $API_TOKEN"; echo "refused $API_TOKEN" >&2; exit 1'}
  url: {script: 'echo "connect $SHOP_URL $CACHE" >&2; echo "$SHOP_URL" | cut -d: -f3 | sed s/%2F/\\// >&2; exit 1'}
  query: {script: 'echo "query ${FEED#*\?}" >&2; echo "${FEED##*=}" | sed s/%2B/+/ >&2; exit 1'}
  flag: {script: 'echo "flag $FLAG_PASSWORD" >&2; exit 1'}
  own: {script: 'echo "own $OWN_SECRET" >&2; exit 1', env: {OWN_SECRET: zqzq-own-zqzq}}
  logs: {script: 'set -x; test "$API_TOKEN"'}
  skips: {script: 'echo "skip $API_TOKEN" > "$COPPICE_OUTCOME_FILE"'}
  outcome: {script: 'echo "$API_TOKEN" > "$COPPICE_OUTCOME_FILE"'}
  progress: {script: 'echo "$API_TOKEN" > "$COPPICE_PROGRESS_FILE"'}
  invalid: {script: 'echo "{\"kind\":\"k\",\"$OWN_SECRET\":1}" > "$COPPICE_FAN_OUT_FILE"', env: {OWN_SECRET: zqzq-own-zqzq}}
  ordinary: {script: 'echo "read $MAX_TOKENS from $TOKEN_FILE as $DB_PASSWORD" >&2; exit 1'}
on_failure: {script: 'echo "alert $API_TOKEN" >&2; exit 1'}
`

// output runs the command as a process, so that programs inherit the fixture's variables. It returns what it printed.
func (d *pipelineDir) output(args ...string) string {
	d.t.Helper()
	cmd := &exec.Cmd{
		Path: "/proc/self/exe", Args: append([]string{workerProcessName}, args...), Dir: d.dir,
		Env: []string{"PATH=" + os.Getenv("PATH"), "TMPDIR=" + d.t.TempDir()},
	}
	for name, value := range d.env {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	text, _ := cmd.CombinedOutput() // steps fail on purpose
	return string(text)
}

func TestUndeclaredSecretsReachNeitherTheDatabaseNorTheOutput(t *testing.T) {
	t.Parallel()
	d := newLeakyDir(t, carelessPipeline)
	delete(d.env, "TOKEN")
	for name, value := range map[string]string{
		"API_TOKEN": "zqzq-token-zqzq", "CACHE": "redis://:zqzq7zqzq@cache.invalid", "FEED": "https://feed.invalid/a?v=2&appid=zqzq%2B4zqzq",
		"MAX_TOKENS": "4096", "TOKEN_FILE": "/run/secrets/shop", "DB_PASSWORD": "example",
	} {
		d.env[name] = value
	}
	d.insertRun()
	for _, command := range []string{"work --until-idle --config p.yaml", "run p.yaml"} {
		got := d.output(append(strings.Fields(command), "--show-stderr", "--env", "FLAG_PASSWORD=zqzq-flag-zqzq")...)
		assert.Empty(t, leaksIn(got), command)
		for _, want := range []string{
			"refused [redacted]", "connect postgres://app:[redacted]@db.invalid/shop redis://:[redacted]@cache.invalid", "query [redacted]",
			"flag [redacted]", "own [redacted]", "alert [redacted]", "read 4096 from /run/secrets/shop as example",
		} {
			assert.Contains(t, got, want, command)
		}
	}
	dump := d.dumpData()
	assert.Empty(t, leaksIn(dump))
	assert.Contains(t, dump, "out [redacted]", "the search sees the logs")
}

// A step that cancels ends the others, so it has a pipeline of its own.
func TestTheReasonOfACancellationMasksAnUndeclaredSecret(t *testing.T) {
	t.Parallel()
	d := newLeakyDir(t, `steps: {cancels: {script: 'echo "cancel refused $API_TOKEN" > "$COPPICE_OUTCOME_FILE"'}}`)
	d.env["API_TOKEN"] = "zqzq-token-zqzq"
	assert.Empty(t, leaksIn(d.output("run", "p.yaml")))
	dump := d.dumpData()
	assert.Empty(t, leaksIn(dump))
	assert.Contains(t, dump, "refused [redacted]")
}

func TestAGuessedSecretFailsNoJobAndChangesNoResult(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, `steps:
  a: {script: 'echo "{\"checkpoint\":\"$PAGE_TOKEN\"}" > "$COPPICE_PROGRESS_FILE"; echo "$PAGE_TOKEN"'}
  b: {each: a, script: 'echo "$1" >> ran'}
`)
	d.env["PAGE_TOKEN"] = "page-4711-of-9000"
	got := d.output("run", "p.yaml")
	assert.Contains(t, got, "completed in")
	assert.NotContains(t, got, "secret")
	ran, err := os.ReadFile(d.path("ran"))
	require.NoError(t, err, got)
	assert.Equal(t, "page-4711-of-9000\n", string(ran))
}

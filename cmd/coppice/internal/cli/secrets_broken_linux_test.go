package cli

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestErrorsOfAFileMaskItsSecrets(t *testing.T) {
	t.Parallel()
	d := newLeakyDir(t, "")
	d.env["TOKEN"] = "zqzq-zqzq"
	file := d.path("p.yaml")
	for _, text := range []string{
		"steps: {s: {script: 'true', timeout: zqzq-zqzq}}\nsecrets: TOKEN",
		"steps: {s: {script: 'true', timeout: zqzq-zqzq, secrets: [$A, TOKEN]}}",
		"steps: {s: {script: *zqzq-zqzq}}\nsecrets: &all\n  - A # the first\n  - 'TOKEN'",
	} {
		d.write("p.yaml", "name: p\n"+text)
		for _, got := range []result{d.start(), d.run("work", "--config", file), d.run("work", "--config", file, "--dry-run", "--json")} {
			assert.Empty(t, leaksIn(got.out+got.err), text)
			assert.Contains(t, got.err, "line 2", text)
		}
	}
}

func TestSecretsOfAFailedReloadAreKeptOutOfFanOutsRowsAndCheckpoints(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	w := startReloading(t, newFixture(t))
	w.deploy("a", `kinds: {child: {script: 'true'}}
steps:
  fan:
    script: |
      test -z "$COPPICE_RESULTS_FILE" || exit 0
      echo "{\"kind\": \"child\", \"args\": {\"word\": \"$WORD\"}}" > "$COPPICE_FAN_OUT_FILE"
  save:
    script: |
      echo "{\"checkpoint\": \"$WORD\"}" >> "$COPPICE_PROGRESS_FILE"
      exit 1
  write: {script: 'printf "name\n%s\n" "$WORD" > rows.csv'}
  read: {after: write, each: rows.csv, script: 'true'}
`)
	w.put("b", "secrets: [WORD]\nsteps: {")
	assert.Contains(t, w.reload(), "reload failed")
	w.trigger("a")
	w.awaitColumn("a:fan a:read", `SELECT kind FROM {s}.dead_jobs WHERE error LIKE '%the secret WORD of a refused file%' AND kind <> 'a:save'`)
	w.awaitColumn("true", `SELECT (checkpoint IS NULL)::text FROM {s}.dead_jobs WHERE kind = 'a:save'`)
}

func TestSecretsOfAFailedReloadFailOnlyTheStepsThatReturnThem(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	w := startReloading(t, newFixture(t), "--show-stderr")
	w.deploy("a", `steps:
  s: {script: 'echo $WORD | tee word'}
  t: {after: s, script: 'echo got $s >&2'}
  logs: {script: 'echo logs $WORD >&2; echo 1'}
`)
	w.put("b", "secrets: [WORD]\nsteps: {")
	assert.Contains(t, w.reload(), "reload failed")
	w.trigger("a")
	w.awaitColumn("bad_result", `SELECT reason FROM {s}.dead_jobs WHERE kind = 'a:s' AND error LIKE '%the secret WORD of a refused file%'`)
	w.awaitColumn("1", `SELECT result::text FROM {s}.history WHERE kind = 'a:logs'`)
	w.awaitText("log", "logs [redacted]", 1)
	assert.NotContains(t, w.read("log"), "got ")

	w.put("b", "steps: {s: {script: 'true'}}\ntimeout: "+w.read("p/word"))
	assert.Contains(t, w.reload(), `invalid duration "[redacted]"`)
}

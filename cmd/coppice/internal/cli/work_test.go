//go:build unix

package cli

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// insertDocument inserts a job and returns its ID.
func (f *fixture) insertDocument(document string) string {
	f.t.Helper()
	c := *f.console
	c.stdin = document
	return strings.TrimSpace(c.run("tree", "insert", "-").ok())
}

// workUntilIdle runs a shell script as the program, and returns the summary.
func (f *fixture) workUntilIdle(script string, flags ...string) view.WorkSummary {
	f.t.Helper()
	got := f.run(append(append([]string{"work", "--until-idle", "--json"}, flags...), "--", "sh", "-uc", script)...)
	require.NotEmpty(f.t, got.out, got.err)
	summary := parseJSON[view.WorkSummary](f.t, got.out)
	require.Equal(f.t, map[bool]int{false: exitOK, true: exitFailed}[summary.Dead > 0], got.code, got.err)
	return summary
}

func oneLineJSON(t *testing.T, v any) string {
	t.Helper()
	text, err := json.Marshal(v)
	require.NoError(t, err)
	return string(text)
}

func TestWorkTurnsWhatAProgramDoesIntoAnOutcome(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	const spent, outcome, children = tree.ReasonAttemptsSpent, ` > "$COPPICE_OUTCOME_FILE"`, ` > "$COPPICE_FAN_OUT_FILE"`
	cases := []struct {
		script, options string
		result          string
		reason          tree.Reason
		error           string // a pattern
	}{
		{script: `cat`, options: `"args": {"n": 12345678901234567890.10},`, result: `{"n":12345678901234567890.10}`},
		{script: `grep -c 'a&b<c'`, options: `"args": "a&b<c",`, result: `1`},
		{script: `echo 1`, options: `"args": "` + strings.Repeat("x", 500_000) + `",`, result: `1`},
		{script: `printf '007\nb\r\n'`, result: `"007\nb"`},
		{script: `printf '\357\273\277[1]'`, result: `[1]`},
		{script: `echo`, result: `null`},
		{
			script:  `echo "$COPPICE_KIND $COPPICE_QUEUE $COPPICE_ATTEMPT/$COPPICE_MAX_ATTEMPTS $COPPICE_TAGS ($COPPICE_FINALIZER)"`,
			options: `"queue": "other", "tags": ["a"],`, result: `"k other 1/2 [\"a\"] ()"`,
		},
		{script: `printf '\377'`, reason: tree.ReasonBadResult, error: `not valid UTF-8`},
		{script: `printf 'a\0b'`, reason: tree.ReasonBadResult, error: `NUL`},
		{script: `yes`, reason: tree.ReasonBadResult, error: `output is larger than`},
		{script: `yes | head -c 300000`, reason: tree.ReasonBadResult, error: `more than 262144`},
		{script: `echo no >&2; exit 65`, reason: tree.ReasonFatal, error: `^exit status 65: no$`},
		{script: `yes | head -n 500000 >&2; echo cause >&2; exit 1`, reason: spent, error: `^exit status 1: cause\n\n\[\.\.\.\]\n(y\n)+cause$`},
		{script: `kill -KILL $$`, reason: spent, error: `^killed by SIGKILL$`},
		{script: `[ $COPPICE_ATTEMPT = 2 ] || exit 75; echo again`, result: `"again"`},
		{script: `trap 'exit 0' TERM; sleep 600`, options: `"timeout": "100ms",`, reason: spent, error: `^the program timed out`},
		{script: `trap '' TERM; sleep 600`, options: `"timeout": "100ms",`, reason: spent, error: `^the program timed out`},
		{script: `trap '' TERM; sleep 600 & echo left`, result: `"left"`},
		{script: `echo fatal no such user` + outcome, reason: tree.ReasonFatal, error: `^no such user$`},
		{script: `echo 1; echo complete` + outcome + `; exit 65`, result: `1`},
		{script: `printf %s '"\u0000"'`, reason: tree.ReasonBadResult, error: `stored: its values hold a NUL`},
		{script: `echo retry 0` + outcome, reason: spent, error: `^the program wrote the outcome retry$`},
		{script: `echo not_done fatal` + outcome, reason: tree.ReasonFatal, error: `^the program wrote the outcome fatal$`},
		{script: `echo fatal` + outcome + `; exit 3`, reason: tree.ReasonFatal, error: `^exit status 3$`},
		{script: `echo snooze soon` + outcome, reason: tree.ReasonFatal, error: `COPPICE_OUTCOME_FILE: invalid duration`},
		{
			script: `[ "$COPPICE_CHECKPOINT" ] && echo "[$COPPICE_CHECKPOINT, $COPPICE_ATTEMPT]" && exit
				printf '{"checkpoint": 7}\n1/2\n' > "$COPPICE_PROGRESS_FILE"; echo snooze 10ms` + outcome,
			result: `[7,1]`,
		},
		{script: `[ "$COPPICE_FINALIZER" ] && echo $COPPICE_ROUND; :` + children, result: `1`},
		{script: `echo '{"kind": "never"}'` + children + `; exit 65`, reason: tree.ReasonFatal, error: `65`},
		{script: `printf '{"kind": "never"}\n{"queu": 1}'` + children, reason: tree.ReasonBadFanOut, error: `line 2: queu: unknown`},
	}
	dir, ids := t.TempDir(), make([]string, len(cases))
	for i, c := range cases {
		ids[i] = f.insertDocument(`{` + c.options + `"kind": "k", "max_attempts": 2, "backoff": {"base": "1ms"}}`)
		require.NoError(t, os.WriteFile(filepath.Join(dir, ids[i]), []byte(c.script), 0o600))
	}
	cancelled := f.insertDocument(`{"kind": "k"}`)
	require.NoError(t, os.WriteFile(filepath.Join(dir, cancelled), []byte(`echo cancel`+outcome), 0o600))

	summary := f.workUntilIdle(`. "$DIR/$COPPICE_JOB_ID"`, "--kind", "k", "--env", "DIR="+dir, "--kill-after", "50ms", "--concurrency", "4")
	assert.Empty(t, summary.Left, "a failed attempt inserts no children")
	assert.Equal(t, tree.Cancelled, f.shownJob(cancelled).State)
	var dead int64
	for i, c := range cases {
		job := f.shownJob(ids[i])
		assert.Equal(t, c.reason, job.Reason, "%s: %s", c.script, job.Error)
		if c.reason == "" {
			assert.Equal(t, tree.Completed, job.State, c.script)
			assert.Equal(t, c.result, oneLineJSON(t, job.Result), c.script)
		} else {
			assert.Regexp(t, c.error, job.Error, c.script)
			dead++
		}
	}
	assert.Equal(t, []int64{int64(len(cases)) - dead, dead, 1}, []int64{summary.Completed, summary.Dead, summary.Cancelled})
}

func TestResultIncludesWhatDescendantsWriteAfterTheProgramHasEnded(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	// The filter is slower than the supervisor's first report. The other process does not hold up the job.
	id := f.insertDocument(`{"kind": "filter"}`)
	f.workUntilIdle(`sleep 600 > /dev/null & (sleep 0.6; echo "$COPPICE_SCHEMA") &`, "--kind", "filter", "--kill-after", "10m")
	assert.Equal(t, `"coppice"`, string(f.shownJob(id).Result))

	id = f.insertDocument(`{"kind": "slow", "timeout": "500ms", "max_attempts": 1}`)
	f.workUntilIdle(`echo part; (sleep 600; echo rest) &`, "--kind", "slow", "--kill-after", "10m")
	assert.Contains(t, f.shownJob(id).Error, "timed out")

	f.insertDocument(`{"kind": "left"}`)
	got := f.run("work", "--kind", "left", "--until-idle", "--kill-after", "0s", "--", "sh", "-c", "sleep 600 &")
	got.ok()
	assert.Contains(t, got.err, "stopped a background process")
}

func TestCommandInAProgramDoesNotFallBackToThePrivateServer(t *testing.T) {
	t.Parallel()
	s := newConsole(t)
	s.env = map[string]string{"COPPICE_JOB_ID": "1", app.CacheEnv: os.DevNull}
	s.run("job", "insert", "--kind", "k").fails(exitDatabase, "--env "+app.DatabaseEnv)
}

func TestWorkRunsAnEncryptedTreeFromAConfigFile(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.env[app.KeysEnv] = strings.TrimSpace(f.run("encryption", "keygen", "one").ok())
	dir := t.TempDir()
	for name, text := range map[string]string{
		"coppice.yaml": "kinds:\n  split:\n    command: [./split.sh]\n    finalizer: [sh, sum.sh]\n" +
			"  part:\n    command: [sh, -c, 'read n; [ $n != $BAD ] || exit 3; echo $n$COPPICE_KEY']\n    env: {BAD: 2}\n    fatal_codes: 3\n",
		"split.sh": "#!/bin/sh\nfor n in 1 2 3; do echo \"{\\\"kind\\\": \\\"part\\\", \\\"key\\\": \\\"0$n\\\", \\\"args\\\": $n, " +
			"\\\"queue\\\": \\\"new\\\"}\"; done > \"$COPPICE_FAN_OUT_FILE\"\n",
		"sum.sh": `{ echo "$COPPICE_CHILDREN"; cat "$COPPICE_RESULTS_FILE" "$COPPICE_DEAD_FILE"; } > seen`,
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700))
	}
	f.insertDocument(`{"kind": "split", "on_dead": "proceed"}`)
	got := f.run("work", "--config", filepath.Join(dir, "coppice.yaml"), "--until-idle")
	got.fails(exitFailed, "coppice dlq list")
	assert.Regexp(t, `^idle after .*: 3 jobs completed, 1 dead\n$`, got.out)
	seen, err := os.ReadFile(filepath.Join(dir, "seen"))
	require.NoError(t, err)
	assert.Equal(t, `{"total":3,"completed":2,"dead":1,"cancelled":0,"removed":0}
{"id":2,"key":"01","kind":"part","result":101}
{"id":4,"key":"03","kind":"part","result":303}
{"id":3,"key":"02","kind":"part","reason":"fatal","error":"exit status 3"}
`, string(seen))
	assert.NotEqual(t, "101", string(f.shownJob("2").Result))
}

func TestFinalizerDoesNotStartOnPartOfTheResults(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.env[app.KeysEnv] = strings.TrimSpace(f.run("encryption", "keygen", "lost").ok())
	f.insertDocument(`{"kind": "sum", "children": [{"kind": "plain"}, {"kind": "secret"}]}`)
	left := f.workUntilIdle(`echo 1`, "--kind", "secret").Left
	assert.Equal(t, []view.WorkLeft{{Reason: "no_worker", Kind: "plain", Queue: "default", Jobs: 1, First: 2}}, left)
	f.exec(`UPDATE {s}.jobs SET args = '{}'`)
	delete(f.env, app.KeysEnv)
	started := filepath.Join(t.TempDir(), "started")
	f.workUntilIdle(`[ -z "$COPPICE_FINALIZER" ] || touch "$F"; echo 1`, "--kind", "plain", "--kind", "sum", "--env", "F="+started)
	assert.Equal(t, tree.ReasonUndecodable, f.shownJob("1").Reason)
	assert.NoFileExists(t, started)
}

func TestUntilIdleReportsWhatItDoesNotWaitFor(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.run("queue", "pause", "paused", "--yes").ok()
	for _, document := range []string{
		`{"kind": "k", "children": [{"kind": "k", "args": 65}]}`,
		`{"kind": "unhandled_parent", "children": [{"kind": "k", "args": 0, "delay": "200ms"}]}`,
		`{"kind": "k", "delay": "1h", "group": "g"}`, `{"kind": "k", "group": "g"}`, `{"kind": "k", "queue": "paused"}`,
		`{"kind": "unrelated", "open": "1h"}`,
		`{"kind": "k", "children": [{"kind": "coppice.signal", "wait_for": {"name": "go", "timeout": "1h"}}]}`,
	} {
		f.insertDocument(document)
	}
	f.run("job", "hold", f.insertDocument(`{"kind": "k"}`), "--yes").ok()
	summary := f.workUntilIdle(`read code; exit $code`, "--kind", "k")
	var left []string
	for _, l := range summary.Left {
		left = append(left, fmt.Sprint(l.Reason, " ", l.Kind, " ", l.Jobs))
	}
	want := []string{"stalled k 1", "no_worker unhandled_parent 1", "scheduled k 1", "waiting k 2", "paused k 1", "held k 1"}
	assert.ElementsMatch(t, want, left)
	assert.Equal(t, []int64{1, 1}, []int64{summary.Completed, summary.Dead})
}

func TestWorkRefusesInvalidCommandLinesBeforeConnecting(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for name, text := range map[string]string{"crlf": "#!/bin/sh\r\n", "bare": "echo\n", "lost": "#!/nonexistent\n"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700))
	}
	require.NoError(t, os.WriteFile(filepath.Join(dir, "plain"), nil, 0o600))
	for line, want := range map[string]string{
		"":                                      "missing program",
		"-- true":                               "missing --kind",
		"--kind k -- no-such-program":           "not found in PATH",
		"--kind k -- DIR/missing":               "there is no file",
		"--kind k -- DIR/plain":                 "not executable",
		"--kind k -- DIR":                       "is a directory",
		"--kind k -- DIR/crlf":                  "Windows line endings",
		"--kind k -- DIR/bare":                  "#!/bin/sh",
		"--kind k -- DIR/lost":                  "/nonexistent, does not exist",
		"--kind k true --until-idle":            "follows the program",
		"--kind k --json -- true":               "requires --until-idle",
		"--kind k --timeout 0 -- true":          "invalid timeout",
		"--kind k --concurrency 0 -- true":      "expected 1 to 10000",
		"--kind k --grace -1s -- true":          "invalid --grace",
		"--kind k --fatal-code 0 -- true":       "expected 1 to 255",
		"--kind k --env UNSET_ANYWHERE -- true": "is not set",
		"--config DIR/plain -- true":            "not both",
		"--config DIR/plain":                    "the file is empty",
	} {
		newConsole(t).run(strings.Fields("work "+strings.ReplaceAll(line, "DIR", dir))...).fails(exitUsage, want)
	}
}

func TestExamplesOfTheProgramsPageRun(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	page, err := os.ReadFile("../../../../docs/reference/programs.md")
	require.NoError(t, err)
	block := func(language string) string {
		_, text, _ := strings.Cut(string(page), "```"+language+"\n")
		text, _, _ = strings.Cut(text, "```")
		return text
	}
	f := newFixture(t)
	id := f.insertDocument(`{"kind": "sum", "args": 10}`)
	f.workUntilIdle(block("sh"), "--kind", "sum", "--kind", "square")
	assert.Equal(t, "385", string(f.shownJob(id).Result))

	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "images"), 0o700))
	config := strings.Replace(block("yaml"), "python3", "sh", 1)
	for name, text := range map[string]string{
		"c.yaml": config, "summary.sh": "#!/bin/sh\n", "resize.sh": "#!/bin/sh\necho $2 $FORMAT ${PWD##*/}",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700))
	}
	f.env["PGHOST"] = "unused"
	f.env["PGPASSWORD"] = "unused"
	id = f.insertDocument(`{"kind": "resize", "queue": "images"}`)
	f.run("work", "--config", filepath.Join(dir, "c.yaml"), "--until-idle").ok()
	assert.Equal(t, `"80 webp images"`, string(f.shownJob(id).Result))
}

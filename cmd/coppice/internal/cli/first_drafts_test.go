//go:build unix

package cli

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/tree"
)

func TestAStrictCheckFailsOnWarningsAndShowsNeeds(t *testing.T) {
	t.Parallel()
	const report = "name: p\nschedule: 0 4 * * *\nparams: {day: {date: -1d}}\ndefaults: {queue: web}\nsteps:\n  sum:\n    script: x\n    needs: "
	d := newServedDir(t, report+"sync:load")
	d.write("sync.yaml", "name: sync\nschedule: 0 2 * * *\nsteps: {load: {script: x}}")
	check := func(flags ...string) result {
		return d.run(append([]string{"work", "--config", d.path(""), "--dry-run"}, flags...)...)
	}
	check().fails(2, "not for the newer run")

	d.write("p.yaml", report+"{step: sync:load, latest: true}")
	assert.Regexp(t, `p:sum for \S+ starts (\w+ \S+) 04:00 UTC, and waits for sync:load of \w+ \S+ 02:00 UTC`, check("--strict", "--show-needs").ok())
	check("--strict", "--queue", "web").fails(1, "add --queue p")
	check("--strict", "--queue", "web", "--queue", "p").ok()

	require.NoError(t, os.Mkdir(d.path("finance"), 0o700))
	d.write("finance/tax.yaml", "name: tax\nsteps: {s: {script: x}}")
	check("--strict").fails(1, "tax.yaml is a pipeline, but does not run")
	check("--strict", "--config", d.path("finance")).ok()
	d.run("work", "--config", d.path(""), "--strict").fails(2, "requires --dry-run")
}

func TestAStepFailsIfItsResultCanBeReadInTwoWays(t *testing.T) {
	t.Parallel()
	var steps strings.Builder
	add := func(use string, scripts map[string]string) {
		for name, script := range scripts {
			fmt.Fprintf(&steps, "  %s: {script: %q}\n  %[1]s_user: {%[3]s: %[1]s, script: cat}\n", name, script, use)
		}
	}
	add("if", map[string]string{
		"psql": "echo f", "word": "echo No", "switch": "echo off", "plain": "echo false", "one": "echo 1", "text": "echo false; echo done",
		"count": "echo 0", "chatty": "echo checking; echo false", "table": "echo bool; echo ' f'; echo '(1 row)'",
	})
	add("each", map[string]string{
		"regions": `echo '["eu",null,"us"]'`, "objects": `echo '{"id":7}'`, "quoted": `echo '"rome"'`, "quotes": `echo '"rome"'; echo '"oslo"'`,
		"arrays": `echo '["eu",7]'; echo '["us",8]'`, "single": `echo '["eu",7]'`, "large": "head -c 300000 /dev/zero | tr '\\0' x",
	})
	d := newServedDir(t, "name: p\nsteps:\n"+steps.String())
	d.insertRun()
	d.run("work", "--config", d.path("p.yaml"), "--until-idle").fails(1, "")

	keys := func(from string) string {
		return d.column(`SELECT string_agg(child_key, ' ' ORDER BY child_key) FROM {s}.` + from)
	}
	assert.Equal(t, "arrays chatty count large single table", keys(`dead_jobs`))
	assert.Equal(t, "plain_user psql_user switch_user word_user", keys(`history WHERE skipped`))
	assert.Equal(t, "objects_user one_user quoted_user quotes_user regions_user text_user", keys(`history WHERE child_key ~ '_user' AND NOT skipped`))
	assert.Contains(t, d.column(`SELECT error FROM {s}.dead_jobs WHERE child_key = 'count'`), "print only the word true or false")
	assert.Equal(t, "oslo rome rome", d.column(`SELECT string_agg(args ->> 'line', ' ' ORDER BY args ->> 'line') FROM {s}.history WHERE kind ~ 'p:quote'`))
}

func TestTheResultOfAStepOrARowHasTheStatedLimit(t *testing.T) {
	t.Parallel()
	printing := func(size int) string { return fmt.Sprintf(`"head -c %d /dev/zero | tr '\\0' x"`, size) }
	const longest = tree.MaxResultBytes - len(`""`)
	d := newServedDir(t, fmt.Sprintf(`name: p
steps:
  step: {script: %[1]s}
  rows: {each: [a], script: %[1]s}
  one_more: {script: %[2]s}
  longest: {script: %[3]s}
  longest_rows: {each: [a, b], script: %[3]s}
`, printing(1000<<10), printing(longest+1), printing(longest)))
	d.insertRun()
	d.run("work", "--config", d.path("p.yaml"), "--until-idle").fails(1, "")
	assert.Equal(t, "p:one_more p:rows p:step", d.column(`SELECT string_agg(kind, ' ' ORDER BY kind) FROM {s}.dead_jobs
		WHERE reason = 'bad_result' AND error LIKE '%write the data to a file%'`))
	assert.Equal(t, "longest longest_rows", d.column(`SELECT string_agg(child_key, ' ' ORDER BY child_key) FROM {s}.history
		WHERE parent_id = root_id AND state = 'completed'`))
}

func TestWhoeverCanCorrectAMistakeIsRefused(t *testing.T) {
	t.Parallel()
	const text = "name: p\nparams: {day: {date: -1d}}\nsteps:\n  s: {script: echo $dya}\n"
	d := newServedDir(t, text)
	file := d.path("p.yaml")
	for _, command := range [][]string{
		{"work", "--config", file, "--dry-run"},
		{"work", "--config", file, "--until-idle"},
		{"run", file, "--yes"},
		{"run", file, "--dry-run"},
		{"tree", "insert", file, "--yes"},
		{"schedule", "create", "copy", "--cron", "@daily", "--job", "@" + file},
	} {
		got := d.run(command...)
		assert.NotZero(t, got.code, command)
		assert.Contains(t, got.err, "p.yaml: line 4: steps.s: $dya is empty; did you mean $day?", command)
	}
	assert.Equal(t, "0", d.column(`SELECT (SELECT count(*) FROM {s}.jobs) + (SELECT count(*) FROM {s}.schedules)`))
	d.run("run", file, "--env", "dya=1").ok()
	d.write("p.yaml", strings.Replace(text, "$dya", "$day", 1))
	d.run("run", file, "--new").ok()
}

func TestAnEarlySignalOutdatesNothing(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, `name: p
params: {day: {date: -1d}}
steps:
  pre: {script: echo 1}
  go: {wait_for: go, after: pre}
  post: {script: echo 2, after: go}
`)
	d.serveFile()
	d.do("queue pause p")
	d.do("schedule trigger p")
	d.serveFile()
	d.do("signal send %s --yes", d.column(`SELECT id FROM {s}.jobs WHERE child_key = 'go'`))
	d.do("queue resume p")
	d.serveFile()
	assert.Equal(t, "completed", d.column(`SELECT state FROM {s}.periods`))
	assert.NotContains(t, d.run("status", "--strict").ok(), "outdated")
}

func TestADateSelectsAllItsHoursHoweverItIsWritten(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "name: p\nschedule: {cron: '@hourly', end: 2026-04-01}\nparams: {hour: {time: -1h}}\nsteps: {s: {script: x}}")
	d.serveFile()
	assert.Contains(t, d.run("schedule", "backfill", "p", "--period", "2026-03-05 14:00-16:00", "--dry-run").err, "write a range as FIRST..LAST")
	for period, want := range map[string]string{"2026-03-05 14:00..2026-03-05 16:00": "3 ticks", "2026-3-5": "24 ticks", "2026-03-05": "24 ticks", "2026-03-05T15": "1 tick "} {
		got := d.run("schedule", "backfill", "p", "--period", period, "--dry-run")
		assert.Contains(t, got.ok()+got.err, want, period)
	}
}

func TestTheFirstRunOfALatestNeedIsAdvisedToBackfillIt(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "name: p\nschedule: '@yearly'\nsteps: {s: {script: 'true', needs: {step: sync:load, latest: true}}}")
	d.write("sync.yaml", "name: sync\nschedule: '@yearly'\nsteps: {load: {script: 'true'}}")
	serve := func() { d.serveFile("--config", d.path("sync.yaml")) }
	serve()
	d.do("schedule trigger p")
	serve()
	advice := regexp.MustCompile(`(?m)^ +coppice (schedule .*)$`).FindStringSubmatch(d.run("status").out)
	require.NotNil(t, advice)
	require.Contains(t, advice[1], "schedule backfill sync")
	d.do("%s --yes", advice[1])
	serve()
	assert.Equal(t, "completed", d.column(`SELECT state FROM {s}.history WHERE kind = 'p:s'`))
}

func TestRunsThatPileUpBehindALaterPeriodAreAProblem(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "name: p\nschedule: '@hourly'\nparams: {at: {time: -1h}}\nsteps: {s: {script: x, needs: yearly}}")
	d.write("yearly.yaml", "name: yearly\nschedule: '@yearly'\nparams: {year: {time: -12mo}}\nsteps: {s: {script: x}}")
	d.serveFile("--config", d.path("yearly.yaml"))
	assert.Contains(t, d.run("schedule", "show", "p").ok(), "so its runs pile up")
	for range 2 {
		d.exec(`UPDATE {s}.schedules SET clock_offset_us = clock_offset_us + 3600e6, due_at = due_at - interval '1 hour'`)
		d.serveFile("--config", d.path("yearly.yaml"))
	}
	require.Equal(t, "true", d.column("SELECT count(*) > 1 FROM {s}.need_steps WHERE waiting_since IS NOT NULL"))
	status := d.run("status", "--strict")
	assert.Equal(t, 1, status.code)
	assert.Contains(t, status.out, `add "latest: true" to the need`)
}

func TestAFileWithTooManyColumnsIsNotReadAsOne(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "")
	insert := func(columns int) result {
		names := make([]string, columns)
		for i := range names {
			names[i] = fmt.Sprint("c", i)
		}
		d.write("wide.csv", strings.Join(names, ",")+"\n"+strings.Repeat("1,", columns-1)+"1\n")
		return d.run("run", "--each", d.path("wide.csv"), "--dry-run", "--", "cat")
	}
	insert(16_384).ok()
	got := insert(16_385)
	assert.NotZero(t, got.code)
	assert.Contains(t, got.err, "more than 16,384 cells")
}

//go:build unix

package cli

import (
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAStrictCheckFailsOnWarningsAndShowsNeeds(t *testing.T) {
	t.Parallel()
	const report = "name: p\nschedule: 0 4 * * *\nparams: {day: {date: -1d}}\ndefaults: {queue: web}\nsteps:\n  sum:\n    script: x\n    needs: "
	d := newServedDir(t, report+"sync:load")
	d.write("sync.yaml", "name: sync\nschedule: 0 2 * * *\nsteps: {load: {script: x}}")
	check := func(flags ...string) result {
		return d.run(append([]string{"work", "--config", d.path(""), "--dry-run"}, flags...)...)
	}
	check().ok()
	check("--strict").fails(1, "not for the newer run")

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

func TestARunWarnsOfResultsThatAreReadOtherwiseThanMeant(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, `name: p
steps:
  psql: {script: echo f}
  chatty: {script: echo checking; echo false}
  plain: {script: echo false}
  list: {script: "echo '[\"eu\",7]'; echo '[\"us\",8]'"}
  single: {script: "echo '[\"eu\",7]'"}
  regions: {script: "echo '[\"eu\",null,\"us\"]'"}
  objects: {script: "echo '{\"region\":\"eu\",\"id\":7}'"}
  a: {if: psql, script: ":"}
  b: {if: chatty, script: ":"}
  c: {if: plain, script: ":"}
  d: {each: list, script: ":"}
  e: {each: single, script: ":"}
  f: {each: regions, script: ":"}
  g: {each: objects, script: ":"}
`)
	root := d.insertRun()
	d.serveFile()
	shown := d.run("tree", "show", root)
	text := shown.ok() + shown.err
	assert.Contains(t, text, "line 3: steps.psql: the result looks false")
	assert.Contains(t, text, "steps.chatty: the result looks false")
	assert.Contains(t, text, "steps.list: each line is an array")
	assert.Contains(t, text, "line 7: steps.single: the result is one array of different types")
	assert.NotRegexp(t, `steps\.(plain|regions|objects)`, text)
	assert.Equal(t, "1", d.column(`SELECT count(*) FROM {s}.history WHERE kind = 'p:g' AND args ->> 'region' = 'eu'`), "the remedy gives one row")
}

func TestADateSelectsAllItsHoursHoweverItIsWritten(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "name: p\nschedule: {cron: '@hourly', end: 2026-04-01}\nparams: {hour: {time: -1h}}\nsteps: {s: {script: x}}")
	d.serveFile()
	for period, want := range map[string]string{"2026-3-5": "24 ticks", "2026-03-05": "24 ticks", "2026-03-05T15": "1 tick "} {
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

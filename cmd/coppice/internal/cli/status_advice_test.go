//go:build unix

package cli

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/advice"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// nextCommands returns the commands that end the lines of a status.
func nextCommands(status string) []string { return submatches(`(?m)  coppice ([^"\n]+)$`, status) }

// quotedCommands returns the commands within the sentences of a text.
func quotedCommands(text string) []string { return submatches(`"coppice ([^"\n]+)"`, text) }

func submatches(pattern, text string) []string {
	return view.List(regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1), func(match []string) string { return match[1] })
}

// addSingleDeadLetters adds single jobs to queue q.
func (f *fixture) addSingleDeadLetters(n int) {
	f.exec(fmt.Sprintf(`INSERT INTO {s}.dead_jobs (id, root_id, kind, queue, args, state, reason)
		SELECT id, id, 'k', 'q', '{}', 'dead', 'fatal' FROM (SELECT nextval('{s}.job_ids') AS id FROM generate_series(1, %d)) i`, n))
}

func TestALargeDLQGetsOnlyTheAdviceThatWasPlanned(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFeeders(t)
	f.define("orders", "load")
	f.define("report", "total orders:load")
	load := f.start("orders", 1) + 1
	f.jobs.Kill(f.worker, "orders", 1)
	f.start("report", 1)
	f.addSingleDeadLetters(999)
	assert.Contains(t, nextCommands(f.runWords("status").ok()), "dlq retry --dry-run --all")

	f.addSingleDeadLetters(1)
	status := f.runWords("status").ok()
	assert.Contains(t, status, `no command is suggested, because there is too much to plan here; your choices: "coppice dlq retry --dry-run --all" to see`)
	assert.NotContains(t, strings.Join(nextCommands(status), "\n"), "retry --dry-run")
	assert.Contains(t, nextCommands(f.runWords("status --queue q").ok()), "dlq retry --dry-run --queue q", "that queue is small enough")
	for _, command := range quotedCommands(status) {
		f.runWords(command).ok()
	}
	require.Equal(t, "1001", f.text(`SELECT count(*)::text FROM {s}.dead_jobs`))

	require.Contains(t, nextCommands(status), "dlq retry "+load.String(), "its tree is small")
	for _, command := range nextCommands(status) {
		f.runWords(command).ok()
	}
	assert.Equal(t, "1000", f.text(`SELECT count(*)::text FROM {s}.dead_jobs`))

	f.addSingleDeadLetters(1)
	assert.Contains(t, f.runWords("status --queue q").ok(), "too much to plan")
}

func TestACommandWithoutAPlanIsOnlyAChoice(t *testing.T) {
	t.Parallel()
	f := newFeeders(t)
	f.define("orders", "load")
	root := f.start("orders", 1).String()
	f.drain("orders")
	checker := advice.Checker{DB: pgdb.Of(f.store)}
	check := func(command string, size int64) advice.Verdict {
		return checker.Check(t.Context(), strings.Fields(command), size)
	}
	for _, command := range []string{
		"tree rerun " + root + " --downstream", "schedule backfill orders --missing", "schedule backfill orders --period 2025-03-02..2025-03-03",
	} {
		assert.False(t, check(command, 1000).Changed, command)
		verdict := check(command, 1001)
		assert.Nil(t, verdict.Command, command)
		require.Equal(t, []string{command + " --dry-run"}, quotedCommands(verdict.Choices))
		f.runWords(command + " --dry-run").ok()
	}
	assert.False(t, check("schedule backfill orders --period 2025-03-02", 1001).Changed, "one period is quickly planned, whatever it blocks")

	failed := check("schedule backfill removed --missing", 1)
	assert.Nil(t, failed.Command)
	assert.Contains(t, failed.Choices, `its plan has failed; your choices: "coppice schedule backfill removed --missing --dry-run"`)

	f.schedule("backfill orders --period 2025-03-02 --yes").ok()
	assert.Nil(t, check("schedule backfill orders --period 2025-03-03 --downstream", 1).Command, "a backfill is in progress")
}

func TestTheRetryOfAClusterIsPlannedOnEveryNode(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	c := newClusterAdmin(t)
	c.nodes[0].addSingleDeadLetters(600)
	c.nodes[2].addSingleDeadLetters(600)
	assert.Contains(t, nextCommands(c.run("status").ok()), "dlq retry --dry-run --all")

	c.nodes[2].addSingleDeadLetters(401)
	status := c.run("status").ok()
	assert.NotContains(t, strings.Join(nextCommands(status), "\n"), "retry")
	require.Contains(t, quotedCommands(status), "dlq retry --dry-run --all")
	c.run("dlq", "retry", "--dry-run", "--all").ok()
}

func TestTheRemedyOfAStopIsAPlan(t *testing.T) {
	t.Parallel()
	f, mail := newOutdatedMails(t)
	f.start("orders", 1)
	f.drain("orders")
	f.requireStop("dlq retry --dry-run --strict "+mail.String(), tree.FindingOutdatedInput)
	remedies := quotedCommands(f.runWords("dlq retry --yes " + mail.String()).err)
	require.Len(t, remedies, 1)
	assert.True(t, strings.HasSuffix(remedies[0], " --dry-run"), remedies[0])
	assert.Contains(t, f.runWords(remedies[0]).ok(), "total")
}

func TestAQuotedChoiceKeepsTheSchemaOfTheStatus(t *testing.T) {
	t.Parallel()
	f := newFeeders(t)
	f.define("up", "load")
	f.define("down", "total up:load")
	f.start("down", 3)
	choices := quotedCommands(f.run("status", "--schema", f.Schema).ok())
	require.NotEmpty(t, choices)
	for _, command := range choices {
		assert.Contains(t, command, "--schema "+f.Schema)
	}
}

func TestAScheduleThatHasPausedItselfIsReportedUntilItIsResumed(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "name: p\nschedule: {cron: '0 0 1 1 *', pause_on_failure: true}\nsteps: {load: {command: [sh, do, load]}}")
	d.serveFile()
	d.write("broken", "load")
	d.runWords("schedule trigger p").ok()
	d.serveFile()
	d.runWords("schedule run --once").ok()
	d.write("broken", "")
	d.runWords("dlq retry --all --yes").ok()
	d.serveFile().ok()

	status := d.runWords("status --strict")
	assert.NotZero(t, status.code)
	assert.Contains(t, status.out, "schedule p has paused itself (the run of ")
	require.Contains(t, nextCommands(status.out), "schedule resume p")
	d.runWords("schedule resume p").ok()
	d.runWords("schedule pause p").ok()
	assert.NotContains(t, d.runWords("status").ok(), "paused itself", "an operator has chosen this pause")
}

func TestAFailedRepeatIsRetriedBeforeWhatItHasOutdated(t *testing.T) {
	t.Parallel()
	d := newLinkedPipelines(t, "  load: {command: [sh, do, load]}\n", map[string]string{"q": `  sum: {needs: ["p:load"], command: [sh, do, sum]}`}, "2025-01-01")
	d.write("broken", "load")
	d.do("schedule backfill p --yes --rerun --period 2025-01-01")
	const repair = "schedule backfill p --period 2025-01-01 --downstream"
	advised := nextCommands(d.runWords("status").ok())
	require.NotContains(t, advised, repair)
	require.Regexp(t, `dlq retry --tree \d+ --dry-run`, strings.Join(advised, "\n"))

	d.write("broken", "")
	d.do("dlq retry --all --yes")
	require.Contains(t, nextCommands(d.runWords("status").ok()), repair)
	d.write("ran", "")
	d.do(repair + " --yes")
	d.ran("sum")
}

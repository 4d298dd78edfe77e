//go:build unix

package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// ending is how a job gets into a state: by a script, and then an operator's command.
type ending struct{ script, command string }

func endings() map[endstate.State]ending {
	return map[endstate.State]ending{
		endstate.Completed:           {"true", ""},
		endstate.Skipped:             {`echo skip > "$COPPICE_OUTCOME_FILE"`, ""},
		endstate.Dead:                {"exit 65", ""},
		endstate.Kept:                {"exit 65", "dlq keep ID"},
		endstate.CompletedByOperator: {"exit 65", "dlq complete ID --result 7"},
		endstate.Dismissed:           {"exit 65", "dlq dismiss ID --why never"},
		endstate.Cancelled:           {"exit 65", "dlq retry ID; job cancel ID"},
		endstate.Purged:              {"exit 65", "dlq delete ID"},
	}
}

// operate runs commands, which semicolons separate, on a job.
func (f *fixture) operate(commands string, id tree.ID) {
	f.t.Helper()
	for command := range strings.SplitSeq(strings.ReplaceAll(commands, "ID", id.String()), ";") {
		if command != "" {
			f.run(strings.Fields(command + " --yes")...).ok()
		}
	}
}

func (f *fixture) endState(id tree.ID) endstate.State {
	db := pgdb.Of(f.store)
	state, err := endstate.OfJob(f.t.Context(), db, db.Autocommit(), id)
	require.NoError(f.t, err)
	return state
}

func TestRunFollowsTheTableOfEndStates(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	shared := newFixture(t)
	for state, end := range endings() {
		for _, how := range []string{"same file", "added step", "new"} {
			t.Run(fmt.Sprint(state, ", ", how), func(t *testing.T) {
				t.Parallel()
				d := &pipelineDir{&fixture{shared.DB, newConsole(t).on(shared.DB), shared.store}, t.TempDir()}
				d.write("p.yaml", "steps:\n  a: {command: [sh, script]}\n  b: {after: a, command: [cat, fixed]}")
				if how == "added step" {
					d.edit("a: {", "a: {each: [row], ")
				}
				d.write("script", "echo $COPPICE_JOB_ID > id; "+end.script)
				d.start().fails(exitFailed, "failed")
				id := parseJSON[tree.ID](t, d.read("id"))
				d.operate(end.command, id)
				require.Equal(t, state, d.endState(id))
				d.write("script", "echo a >> ran")
				d.write("fixed", "")
				if how == "new" {
					d.start("--new").ok()
					d.ran("a")
					assert.Equal(t, endstate.Decide(state, endstate.StartOver).Allows(), d.endState(id) != state, "deleted")
					return
				}
				if how == "added step" {
					d.addStep("more")
				}
				got, verdict := d.start(), endstate.Decide(state, endstate.Continue)
				assert.Equal(t, verdict == endstate.No, got.code != exitOK, got.err)
				assert.Equal(t, verdict.Allows(), d.read("ran") != "", "ran again")
			})
		}
	}
}

func TestRunRemembersADismissalAcrossTrees(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := failInRow(t)
	d.operate("dlq dismiss ID --why never", 4)
	d.write("broken", "z\n")
	d.edit("y]", "z]")
	d.start().fails(exitFailed, "rows failed")
	d.ran("z")
	d.edit("z]", "y]")
	d.start().fails(exitFailed, "is dismissed")

	d.each("a\nz\n").fails(exitFailed, "sh failed")
	d.operate("dlq dismiss --kind run:sh --why never", 0)
	d.expireHistory()
	d.each("a\nz\n").fails(exitFailed, "is dismissed")
	d.ran("a z")
}

func TestRunDoesNotFanOutToADismissedChildAgain(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := newPipelineDir(t, `steps:
  a: {command: [sh, -c, 'cat children > "$COPPICE_FAN_OUT_FILE"'], finalizer: ["true"]}
kinds: {part: {command: [sh, do, part]}}`)
	d.write("children", `{"kind": "part"}`)
	d.write("broken", "part\n")
	d.start().fails(exitFailed, "a failed")
	d.operate("dlq dismiss ID --why never", 3)
	d.addStep("more")
	d.start().fails(exitFailed, "job 3 (part) is dismissed")
	d.ran("part")
}

func TestAnEditDoesNotRepeatAStepThatAnOperatorCompleted(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := newPipelineDir(t, "steps:\n  a: {command: [echo, 1]}\n  pay: {after: a, command: [sh, do, pay]}\n  b: {after: pay, command: ['false']}")
	d.write("broken", "pay\n")
	d.start().fails(exitFailed, "pay failed")
	d.operate("dlq complete ID --result 7", 3)
	for _, name := range []string{"more", "most"} {
		d.addStep(name)
		d.edit("do, pay", "do, pay, "+name)
		d.start().fails(exitFailed, "b failed")
	}
	d.edit("echo, 1", "echo, 2")
	d.start().fails(exitFailed, "add --from pay")
	d.ran("pay")
	d.start("--from", "pay").fails(exitFailed, "pay failed")
	d.ran("pay")
}

// runJobs runs the jobs of one of the import's kinds with a script.
func (c *importCase) runJobs(kind, script string) {
	c.run("work", "--kind", kind, "--queue", c.name, "--until-idle", "--", "sh", "-c", script)
}

func TestImportFollowsTheTableOfEndStates(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	shared := newFixture(t)
	for state, end := range endings() {
		c := newImportCase(t, shared, string(state), numberedRows(1))
		root := c.insertRows().ID
		c.operate("job cancel ID", root+1)
		c.runJobs(c.name+".all", end.script)
		c.operate(end.command, root)
		require.Equal(t, state, c.endState(root))
		got := c.run(c.args()...)
		assert.Equal(t, endstate.Decide(state, endstate.Import).Allows(), c.parent() != "", "%s: %s", state, got.err)
	}
}

func TestImportRespectsDecisionsInACancelledTree(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	shared := newFixture(t)
	for _, state := range []endstate.State{endstate.Dismissed, endstate.CompletedByOperator, endstate.Superseded, endstate.Kept} {
		c := newImportCase(t, shared, string(state), numberedRows(1))
		root := c.insertRows().ID
		c.runJobs(c.name, "exit 65")
		c.operate(endings()[state].command, root+1)
		c.operate("tree cancel ID", root)
		switch state {
		case endstate.Kept: // that preserves the evidence, and does not forbid the work
			assert.Equal(t, "inserted", c.insertRows().Status)
			assert.Contains(t, c.run("dlq", "retry", "--queue", c.name, "--detach", "--yes").out, "0 jobs in 0 trees restored")
			assert.Equal(t, state, c.endState(root+1))
			continue
		case endstate.Superseded:
			c.operate("tree rerun ID", root)
			c.runJobs(c.name, "true")
			c.runJobs(c.name+".all", "echo repaired")
			assert.Contains(t, c.run(c.args("--wait")...).ok(), "repaired")
		}
		for range 2 {
			assert.Equal(t, "unchanged", c.insertRows().Status, state)
			c.expireHistory()
			c.exec(`UPDATE {s}.idempotency_keys SET expires_at = expires_at - interval '20 days'`)
		}
		assert.Equal(t, "unchanged", c.insertRows().Status, state)
		assert.Equal(t, "inserted", c.insertRows("--new").Status, state)
	}
}

func TestImportRepeatsOnceOnlyStepsOnlyIfAnOperatorCancelledIt(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	c := newImportCase(t, newFixture(t), "pay", numberedRows(2))
	insertAndPay := func(flags ...string) tree.ID {
		got := c.insertRows(append(flags, "--on-missing", "cancel")...)
		require.Equal(t, "inserted", got.Status)
		c.exec(`UPDATE {s}.jobs SET steps = '{"pay": 1}' WHERE child_key = '1'`)
		return got.ID
	}
	c.operate("tree cancel ID", insertAndPay())
	c.operate("job cancel ID", insertAndPay()+2)
	c.run(c.args("--on-missing", "cancel")...).fails(exitFailed, "would repeat its once-only effects")
	c.expireHistory()
	c.run(c.args("--on-missing", "cancel")...)
	assert.Empty(t, c.parent())
	insertAndPay("--new")
}

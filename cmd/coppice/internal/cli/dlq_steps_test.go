package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// An operator goes from the dead letter to a retry that does not charge twice.
func TestInterruptedStepIsConfirmedOrMarkedDoneBeforeARetry(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.addDeadTrees()
	f.exec(`UPDATE {s}.dead_jobs SET effect = 'charge card', reason = 'effect_in_flight', steps = '{"reserve" : 7}' WHERE id = 12`)
	f.exec(storetest.RecountDeadSQL)
	shown := f.run("dlq", "show", "12").ok()
	require.Regexp(t, `(?m)^current step +charge card$`, shown)
	require.Contains(t, shown, "coppice dlq edit 12 --step-done 'charge card'\n")
	require.Regexp(t, `(?m)^steps done +\{"reserve" : 7\}$`, shown)
	require.Equal(t, "charge card", readJSON[view.Job](f.run("dlq", "show", "12", "--json")).StepInFlight)

	require.Contains(t, f.run("dlq", "retry", "11", "--dry-run").ok(), "1 dead letter remains in these trees")
	plan := readJSON[view.Retry](f.run("dlq", "retry", "11", "12", "--dry-run", "--json"))
	require.Equal(t, 1, plan.InFlight)
	require.Equal(t, []dlqtype.InterruptedStep{{ID: 12, Step: "charge card"}}, plan.HalfDone)
	require.Contains(t, f.run("dlq", "retry", "12", "--dry-run").ok(),
		`if the step completed, run: coppice dlq edit 12 --step-done 'charge card'`)
	refused := f.run("dlq", "retry", "12")
	refused.fails(exitUsage, "stdin is not a terminal")
	require.Contains(t, refused.err, "1 job would repeat once-only work that may have happened\n  job 12 would repeat the interrupted step \"charge card\"")

	f.run("dlq", "edit", "12", "--step-done", "ship").fails(exitFailed, "the job did not die in the middle of that step")
	f.run("dlq", "edit", "12", "--step-done", "charge card", "--step-result", "{").fails(exitUsage, "invalid JSON")
	f.exec(`UPDATE {s}.dead_jobs SET effect = 'charge card, ship' WHERE id = 12`)
	f.run("dlq", "edit", "12", "--step-done", "charge card, ship").fails(exitUsage, "name one step at a time")
	plain := f.run("dlq", "retry", "12", "--dry-run").ok()
	require.Contains(t, plain, `if the step completed, run: coppice dlq edit 12 --step-done 'charge card'`+"\n")
	require.Contains(t, plain, `if the step completed, run: coppice dlq edit 12 --step-done ship`+"\n")
	for _, edit := range [][]string{{"--priority", "1"}, {"--step-done", "ship"}} {
		prompted := f.run(append([]string{"dlq", "edit", "12", "--retry"}, edit...)...)
		prompted.fails(exitUsage, "stdin is not a terminal")
		require.Contains(t, prompted.err, `dead letter 12 was interrupted in "charge card, ship", which must not run twice`)
	}
	require.Equal(t, tree.Dead, readJSON[view.Job](f.run("job", "show", "12", "--json")).State)
	f.exec(`UPDATE {s}.dead_jobs SET effect = 'charge card' WHERE id = 12`)
	marked := f.run("dlq", "edit", "12", "--step-done", "charge card", "--step-result", `"ch_81"`, "--retry").ok()
	require.NotContains(t, marked, "repeat once-only work")
	job := readJSON[view.Job](f.run("job", "show", "12", "--json"))
	require.Equal(t, tree.Ready, job.State)
	require.JSONEq(t, `{"reserve": 7, "charge card": "ch_81"}`, string(job.Steps))
	require.Empty(t, job.StepInFlight)
}

// If the last value won, the retry would repeat a step that the operator marked as done.
func TestEditRejectsARepeatedStepDone(t *testing.T) {
	t.Parallel()
	s := newConsole(t)
	s.env = map[string]string{app.SchemaEnv: "pg_unusable"} // so that no database is opened
	s.run("dlq", "edit", "1", "--step-done", "charge", "--step-done", "mail", "--retry",
		"--yes").fails(exitUsage, "--step-done: given more than once")
}

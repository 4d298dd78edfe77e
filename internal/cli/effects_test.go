package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// TestAPersonDecidesAboutAStepThatADeadLetterWasInTheMiddleOf goes the way from the list to a retry that does not charge twice.
func TestAPersonDecidesAboutAStepThatADeadLetterWasInTheMiddleOf(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	w := newWorld(t)
	w.deadWood()
	w.exec(`UPDATE {s}.dead_jobs SET effect = 'charge card', reason = 'effect_in_flight', steps = '{"reserve" : 7}' WHERE id = 12`)
	shown := w.run("dlq", "show", "12").ok()
	require.Regexp(t, `(?m)^current step +charge card$`, shown)
	require.Contains(t, shown, "coppice dlq edit 12 --step-done 'charge card'\n")
	require.Regexp(t, `(?m)^steps done +\{"reserve" : 7\}$`, shown)
	require.Equal(t, "charge card", readJSON[view.Job](w.run("dlq", "show", "12", "--json")).StepInFlight)

	require.Contains(t, w.run("dlq", "retry", "11").out, "dead letter 11 would also restore 12, which died in the middle of a step")
	plan := readJSON[view.Retry](w.run("dlq", "retry", "11", "12", "--dry-run", "--json"))
	require.Equal(t, 1, plan.InFlight)
	require.Equal(t, []store.HalfDone{{ID: 12, Step: "charge card"}}, plan.HalfDone)
	require.Contains(t, w.run("dlq", "retry", "12", "--dry-run").ok(), `if the step completed, run: coppice dlq edit 12 --step-done 'charge card'`)
	refused := w.run("dlq", "retry", "12")
	refused.fails(exitUsage, "stdin is not a terminal")
	require.Contains(t, refused.err, `1 would repeat an interrupted step that must not run twice ("charge card" of 12)`)

	w.run("dlq", "edit", "12", "--step-done", "ship").fails(exitFailed, "the job did not die in the middle of that step")
	w.run("dlq", "edit", "12", "--step-done", "charge card", "--step-result", "{").fails(exitUsage, "invalid JSON")
	w.exec(`UPDATE {s}.dead_jobs SET effect = 'charge card, ship' WHERE id = 12`)
	w.run("dlq", "edit", "12", "--step-done", "charge card, ship").fails(exitUsage, "name one step at a time")
	plain := w.run("dlq", "retry", "12", "--dry-run").ok()
	require.Contains(t, plain, `if the step completed, run: coppice dlq edit 12 --step-done 'charge card'`+"\n")
	require.Contains(t, plain, `if the step completed, run: coppice dlq edit 12 --step-done ship`+"\n")
	for _, edit := range [][]string{{"--priority", "1"}, {"--step-done", "ship"}} {
		asked := w.run(append([]string{"dlq", "edit", "12", "--retry"}, edit...)...)
		asked.fails(exitUsage, "stdin is not a terminal")
		require.Contains(t, asked.err, `dead letter 12 was interrupted in "charge card, ship", which must not run twice`)
	}
	require.Equal(t, tree.Dead, readJSON[view.Job](w.run("job", "show", "12", "--json")).State)
	w.exec(`UPDATE {s}.dead_jobs SET effect = 'charge card' WHERE id = 12`)
	w.run("dlq", "edit", "12", "--step-done", "charge card", "--step-result", `"ch_81"`, "--retry").ok()
	job := readJSON[view.Job](w.run("job", "show", "12", "--json"))
	require.Equal(t, tree.Ready, job.State)
	require.JSONEq(t, `{"reserve": 7, "charge card": "ch_81"}`, string(job.Steps))
	require.Empty(t, job.StepInFlight)
}

func TestOpenCircuitsAreShownWithTheirQueuesAndJobs(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.exec(`INSERT INTO {s}.workers (id, expires_at, pid, name, host, queues, kinds, circuits) VALUES
		(1, now() + interval '1 hour', 1, 'w', 'h', '{mail}', '{k}', '[{"name": "k", "state": "open", "for_ms": 7200000, "queues": ["mail"], "error": "refused"}]'),
		(2, now() + interval '1 hour', 1, 'w', 'h', '{mail}', '{k}',
			'[{"name": "k", "state": "half_open", "for_ms": 0, "queues": ["mail", "post"], "error": "refused"}, {"name": "k/eu", "state": "open", "for_ms": 0, "queues": ["mail"], "error": "x"}]'),
		(3, now() - interval '1 hour', 1, 'w', 'h', '{mail}', '{k}', '[{"name": "gone", "state": "open", "for_ms": 1, "queues": ["mail"], "error": "x"}]')`)
	w.put("jobs", row{"id": 5, "queue": "mail", "state": "scheduled", "run_at": "2100-01-01", "circuit": "k", "attempt": 2})
	w.put("jobs", row{"id": 6, "queue": "mail", "state": "scheduled", "run_at": "2100-01-01", "circuit": "closed", "attempt": 2})
	got := w.run("queue", "list").ok()
	require.Regexp(t, `(?m)^circuit k of queue mail is open, trial jobs allowed in 1h59m \(2 workers\): refused$`, got)
	require.Regexp(t, `(?m)^circuit k/eu of queue mail is open, trial jobs allowed now \(1 worker\): x$`, got)
	require.NotContains(t, got, "gone")
	queues := readJSON[[]view.Queue](w.run("queue", "list", "--json"))
	require.Len(t, queues[0].Circuits, 2)
	require.Equal(t, store.CircuitOpen, queues[0].Circuits[0].State)
	require.Regexp(t, `circuit k is open on 2 workers; the job is deferred for another \S+: refused`, w.run("job", "explain", "5").ok())
	require.Contains(t, w.run("job", "explain", "6").ok(), "no worker reports the circuit open now (each reports at most 100)")
	require.Contains(t, w.run("tree", "explain", "5").ok(), "deferred by circuit k, the first due in ")
	require.Equal(t, "k", readJSON[view.Job](w.run("job", "show", "5", "--json")).Circuit)
}

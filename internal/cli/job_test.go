package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestJobShowTellsTheStoryOfAJob(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.album()
	running := w.run("job", "show", "6").ok()
	require.Regexp(t, `(?m)^state +running for \S+$`, running)
	require.Regexp(t, `(?m)^attempts +2 of 10$`, running)
	require.Regexp(t, `(?m)^key +6.png$`, running)
	require.Regexp(t, `(?m)^attempt 1, \S+ ago: panic, worker 9\n  panic: nil map\n  \(use --stacks to show the stack trace\)$`, running)
	require.Contains(t, w.run("job", "show", "6", "--stacks").ok(), "goroutine 1\n      main.go:3")
	require.NotContains(t, w.run("job", "show", "6", "--failures", "0").ok(), "panic")

	dead := w.run("job", "show", "4").ok()
	require.Regexp(t, `(?m)^reason +attempts_spent$`, dead)
	require.NotContains(t, dead, "\x1b", "an error cannot repaint the terminal")
	require.Regexp(t, `(?m)^state +waiting, stalled for `, w.run("job", "show", "7").ok())
	require.Regexp(t, `(?m)^children +4 of 7 settled, 1 dead$`, w.run("job", "show", "1").ok())
	w.run("job", "show", "999").fails(exitFailed, "job 999 not found: the ID is wrong, or it finished")
}

func TestJobShowAnswersInJSON(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.album()
	job := readJSON[view.Job](w.run("job", "show", "6", "--json"))
	require.Equal(t, tree.Running, job.State)
	require.Equal(t, "panic: nil map", job.Failures[0].Error)
	require.JSONEq(t, `{"album":7}`, string(readJSON[view.Job](w.run("job", "show", "1", "--json")).Args))
	require.Contains(t, w.run("job", "show", "2", "--json").ok(), `"failures": []`)
}

func TestJobsAreListedWhereverTheyAre(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	require.Contains(t, w.run("job", "list").err, "no live jobs found")
	w.album()
	w.put("jobs", row{"id": 20, "queue": "mail", "kind": "letter"})
	require.Len(t, lines(w.run("job", "list").ok()), 6, "a heading, four of the tree and one that is alone")
	require.Regexp(t, `(?m)^ +20 +ready +mail +letter +20 +0/\d+ `, w.run("job", "list", "--queue", "mail").ok())
	require.Regexp(t, `^ *JOB .*\n +6 +running +media +resize +1 +2/\d+ .* panic: nil map\n$`, w.run("job", "list", "--state", "running").ok())
	w.put("jobs", row{"id": 21, "queue": "mail", "held": true, "tags": "{album:7,summer}"})
	w.put("jobs", row{"id": 22, "queue": "mail", "tags": "{album:7}"})
	require.Len(t, lines(w.run("job", "list", "--tag", "album:7").ok()), 3)
	for _, by := range [][]string{{"--held"}, {"--tag", "summer", "--tag", "album:7"}} {
		require.Regexp(t, `^ *JOB .*\n +21 +ready, held +mail .*\n$`, w.run(append([]string{"job", "list"}, by...)...).ok())
	}
	first := w.run("job", "list", "--limit", "2")
	require.Contains(t, first.err, "next page: --after 5")
	got := readJSON[view.Jobs](w.run("job", "list", "--after", "5", "--kind", "resize", "--json"))
	require.Len(t, got.Jobs, 1)
	require.Equal(t, tree.ID(1), got.Jobs[0].Tree)
	w.run("job", "list", "--state", "dead").fails(exitUsage, "expected one of scheduled, ready, running, waiting")
}

func TestAttemptsAreCountedInWords(t *testing.T) {
	t.Parallel()
	require.Equal(t, "2 of 10, lost 1 time, snoozed 3 times", attempts(&store.JobRow{Attempt: 2, MaxAttempts: 10, Lost: 1, Snoozes: 3}))
}

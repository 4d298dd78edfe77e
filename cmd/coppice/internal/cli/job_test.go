package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/tree"
)

func TestJobShowPrintsStateAndFailures(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addAlbumTree()
	running := f.run("job", "show", "6").ok()
	require.Regexp(t, `(?m)^state +running for \S+$`, running)
	require.Regexp(t, `(?m)^attempts +2 of 10$`, running)
	require.Regexp(t, `(?m)^key +6.png$`, running)
	require.Regexp(t, `(?m)^attempt 1, \S+ ago: panic, worker 9\n  panic: nil map\n  \(use --stacks to show the stack trace\)$`, running)
	require.Contains(t, f.run("job", "show", "6", "--stacks").ok(), "goroutine 1\n      main.go:3")
	require.NotContains(t, f.run("job", "show", "6", "--failures", "0").ok(), "panic")

	dead := f.run("job", "show", "4").ok()
	require.Regexp(t, `(?m)^reason +attempts_spent$`, dead)
	require.NotContains(t, dead, "\x1b", "an error cannot repaint the terminal")
	require.Regexp(t, `(?m)^state +waiting, stalled for `, f.run("job", "show", "7").ok())
	require.Regexp(t, `(?m)^children +4 of 7 settled, 1 dead$`, f.run("job", "show", "1").ok())
	f.run("job", "show", "999").fails(exitFailed, "job 999 not found: the ID is wrong, or it finished")
}

func TestJobShowPrintsJSON(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addAlbumTree()
	job := readJSON[view.Job](f.run("job", "show", "6", "--json"))
	require.Equal(t, tree.Running, job.State)
	require.Equal(t, "panic: nil map", job.Failures[0].Error)
	require.JSONEq(t, `{"album":7}`, string(readJSON[view.Job](f.run("job", "show", "1", "--json")).Args))
	require.Contains(t, f.run("job", "show", "2", "--json").ok(), `"failures": []`)
}

func TestJobListFiltersAndPagesLiveJobs(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	require.Contains(t, f.run("job", "list").err, "no live jobs found")
	f.addAlbumTree()
	f.insert("jobs", row{"id": 20, "queue": "mail", "kind": "letter"})
	require.Len(t, lines(f.run("job", "list").ok()), 6, "a heading, four of the tree and one standalone job")
	require.Regexp(t, `(?m)^ +20 +ready +mail +letter +20 +0/\d+ `, f.run("job", "list", "--queue", "mail").ok())
	require.Regexp(t, `^ *JOB .*\n +6 +running +media +resize +1 +2/\d+ .* panic: nil map\n$`,
		f.run("job", "list", "--state", "running").ok())
	f.insert("jobs", row{"id": 21, "queue": "mail", "held": true, "tags": "{album:7,summer}"})
	f.insert("jobs", row{"id": 22, "queue": "mail", "tags": "{album:7}"})
	require.Len(t, lines(f.run("job", "list", "--tag", "album:7").ok()), 3)
	for _, by := range [][]string{{"--held"}, {"--tag", "summer", "--tag", "album:7"}} {
		require.Regexp(t, `^ *JOB .*\n +21 +ready, held +mail .*\n$`, f.run(append([]string{"job", "list"}, by...)...).ok())
	}
	first := f.run("job", "list", "--limit", "2")
	require.Contains(t, first.err, "next page: --after 5")
	got := readJSON[view.Jobs](f.run("job", "list", "--after", "5", "--kind", "resize", "--json"))
	require.Len(t, got.Jobs, 1)
	require.Equal(t, tree.ID(1), got.Jobs[0].Tree)
	f.run("job", "list", "--state", "dead").fails(exitUsage, "coppice dlq list")
	f.run("job", "list", "--state", "completed").fails(exitUsage, "coppice job search --state completed")
	f.run("tree", "list", "--state", "cancelled").fails(exitUsage, "coppice tree list --finished")
}

// addJobThatFailedTwice adds dead letter 1, with one error from before a retry and one from after it.
func (f *fixture) addJobThatFailedTwice() {
	const fail = `INSERT INTO {s}.job_errors (job_id, root_id, attempt, round, outcome, error) VALUES (1, 1, 1, 0, 'error', 'no such file')`
	f.insert("dead_jobs", row{"id": 1, "attempt": 1})
	f.exec(fail)
	f.run("dlq", "retry", "1").ok()
	f.exec(fail)
	f.run("job", "dead-letter", "1", "--yes").ok()
}

func TestFailuresShowTheirRestoreNumberInJSON(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addJobThatFailedTwice()
	for _, command := range []string{"job", "dlq"} {
		var restores []any
		for _, f := range readJSON[map[string]any](f.run(command, "show", "1", "--json"))["failures"].([]any) {
			restores = append(restores, f.(map[string]any)["restore"])
		}
		require.Equal(t, []any{1.0, 0.0}, restores)
	}
}

func TestFailuresShowTheirRestoreNumberInText(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addJobThatFailedTwice()
	for _, command := range []string{"job", "dlq"} {
		require.Regexp(t, `(?s)\nattempt 1 after restore 1, \S+ ago: .*\nattempt 1, \S+ ago: `, f.run(command, "show", "1").ok())
	}
}

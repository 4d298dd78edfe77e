package cli

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// addDeadLetters adds dead letters 1 to 5 with one error, 6 with another, and tree 10 with the dead child 11.
func (f *fixture) addDeadLetters() {
	for id := 1; id <= 5; id++ {
		text := fmt.Sprintf("dial tcp 10.0.0.%d:25: connect: connection refused", id)
		f.insert("dead_jobs", row{
			"id": id, "queue": "mail", "kind": "mail.send", "error": text,
			"fingerprint": tree.Fingerprint(text), "attempt": id, "max_attempts": 5,
			"reason": "attempts_spent", "args": fmt.Sprintf(`{"user": {"id": %d}, "big": true}`, id), "tags": []string{"eu"},
			"failed_at": time.Now().Add(-time.Duration(id) * time.Hour),
		})
	}
	f.insert("dead_jobs", row{
		"id": 6, "queue": "mail", "kind": "mail.send", "error": "no such mailbox \x1b[2J",
		"fingerprint": tree.Fingerprint("no such mailbox"), "kept": true,
	})
	f.insert("jobs", row{"id": 10, "round": 1, "dead": 1, "state": "waiting", "stalled_at": "now"})
	f.insert("dead_jobs",
		row{"id": 11, "root_id": 10, "parent_id": 10, "error": "x", "fingerprint": tree.Fingerprint("x"), "dropped_key": "d"})
	f.exec(`INSERT INTO {s}.job_errors (job_id, root_id, worker_id, attempt, round, outcome, error, stack)
		VALUES (1, 1, 9, 1, 0, 'panic', 'panic: nil map', E'goroutine 1\n\tmain.go:3')`)
}

func TestDeadLettersAreListed(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.run("dlq", "list").ok()
	require.Contains(t, f.run("dlq", "list").err, `no dead letters found; for failed jobs that will be retried, see "coppice job list"`)
	f.addDeadLetters()
	list := f.run("dlq", "list").ok()
	require.Regexp(t, `(?m)^JOB +DIED +QUEUE +KIND +REASON +ATTEMPTS +TREE +ERROR +ARGS$`, list)
	require.Regexp(t, `(?m)^ *2 +2h +mail +mail.send +attempts_spent +2/5 +dial tcp 10.0.0.2:25: connect`, list)
	require.Regexp(t, `(?m)^ *11 .* 10 +x$`, list)
	require.Contains(t, list, "fatal, kept")
	require.NotContains(t, list, "\x1b", "an error cannot repaint the terminal")

	page := f.run("dlq", "list", "--limit", "2", "--queue", "mail", "--oldest")
	require.Regexp(t, `(?s)5 .*\n *4 `, page.ok())
	require.Regexp(t, `^next page: --cursor \S+\n$`, page.err)
	var cursor string
	_, err := fmt.Sscanf(page.err, "next page: --cursor %s", &cursor)
	require.NoError(t, err)
	require.Regexp(t, `(?s)3 .*\n *2 `, f.run("dlq", "list", "--limit", "2", "--queue", "mail", "--oldest", "--cursor", cursor).ok())
	f.run("dlq", "list", "--cursor", cursor).fails(exitUsage, "--cursor: bad cursor: ")
}

func TestEveryDeadLetterFilterHasAFlag(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.addDeadLetters()
	fingerprint := tree.Fingerprint("dial tcp 10.9.9.9:25: connect: connection refused")
	for _, c := range []struct {
		want  []tree.ID
		flags []string
	}{
		{[]tree.ID{11}, []string{"--queue", "q"}},
		{[]tree.ID{11}, []string{"--kind", "k"}},
		{[]tree.ID{1, 2, 3, 4, 5}, []string{"--reason", "attempts_spent"}},
		{[]tree.ID{11}, []string{"--tree", "10"}},
		{[]tree.ID{11}, []string{"--tree", "11"}}, // by any job of it, as in "tree show"
		{[]tree.ID{11}, []string{"--where", "parent=10"}},
		{[]tree.ID{6, 1}, []string{"--limit", "2", "--where", "parent=null"}},
		{[]tree.ID{1, 2, 3, 4, 5}, []string{"--fingerprint", fingerprint}},
		{[]tree.ID{6}, []string{"--text", "MAILBOX"}},
		{[]tree.ID{4}, []string{"--args", `{"user": {"id": 4}}`}},
		{[]tree.ID{1, 2, 3, 4, 5}, []string{"--tag", "eu"}},
		{nil, []string{"--tag", "eu", "--tag", "us"}},
		{[]tree.ID{11, 6, 1, 2}, []string{"--since", "150m"}},
		{[]tree.ID{3, 4, 5}, []string{"--until", "150m"}},
		{nil, []string{"--until", "2020-01-31"}},
		{nil, []string{"--until", "2020-12-22 16:08:13 UTC"}}, // as "dlq show" prints it
		{nil, []string{"--since", "2999-01-31T15:04:05+01:00"}},
		{[]tree.ID{2, 3}, []string{"--where", "attempts>=2", "--where", "attempts<=3"}},
		{[]tree.ID{6}, []string{"--kept"}},
		{[]tree.ID{11}, []string{"--kept=false", "--queue", "q"}},
		{[]tree.ID{6, 2}, []string{"--id", "2,6", "--id", "999"}},
	} {
		got := readJSON[view.DeadLetters](f.run(append([]string{"dlq", "list", "--json"}, c.flags...)...))
		var ids []tree.ID
		for _, l := range got.Letters {
			ids = append(ids, l.ID)
		}
		require.ElementsMatch(t, c.want, ids, c.flags)
		groups := readJSON[view.DeadGroups](f.run(append([]string{"dlq", "causes", "--by-fingerprint", "--json"}, c.flags...)...))
		var count int64
		for _, g := range groups.Groups {
			count += g.Count
		}
		if c.flags[0] != "--limit" { // which counts groups here
			require.EqualValues(t, len(ids), count, c.flags)
		}
	}
}

func TestDeadLettersAreGroupedByError(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	require.Contains(t, f.run("dlq", "causes", "--by-fingerprint").err, "no dead letters found")
	f.addDeadLetters()
	output := f.run("dlq", "causes", "--by-fingerprint").ok()
	require.Regexp(t, `(?m)^COUNT +QUEUE +KIND +REASON +FINGERPRINT +LAST +FIRST +SAMPLE +ERROR$`, output)
	require.Regexp(t,
		`(?m)^ *5 +mail +mail.send +attempts_spent +[0-9a-f]{16} +1h +5h +1 +dial tcp #:#: connect: connection refused$`, output)
	few := f.run("dlq", "causes", "--by-fingerprint", "--limit", "1")
	require.NotContains(t, few.ok(), "mailbox")
	require.Contains(t, few.err, "more groups exist: raise --limit (up to 1,000)")
	got := readJSON[view.DeadGroups](f.run("dlq", "causes", "--by-fingerprint", "--json"))
	require.Len(t, got.Groups, 3)
	require.Equal(t, "dial tcp #:#: connect: connection refused", got.Groups[0].Folded)
}

func TestDLQShowPrintsEveryDetail(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addDeadLetters()
	output := f.run("dlq", "show", "1").ok()
	require.Regexp(t, `(?m)^fingerprint +[0-9a-f]{16}$`, output)
	require.Regexp(t, `(?m)^args +\{"user": \{"id": 1\}, "big": true\}$`, output)
	require.Contains(t, output, "panic: nil map")
	require.NotContains(t, f.run("dlq", "show", "1", "--failures", "0").ok(), "nil map")
	require.Contains(t, f.run("dlq", "show", "1", "--stacks").ok(), "main.go:3")
	require.Regexp(t, `(?m)^kept +exempt from retention$`, f.run("dlq", "show", "6").ok())
	require.Regexp(t, `it has been a dead letter since .*; restore it with "coppice dlq retry"\n`, f.run("job", "explain", "1").ok())
	require.Regexp(t, `(?m)^dropped key +d$`, f.run("dlq", "show", "11").ok())
	require.True(t, readJSON[view.Job](f.run("dlq", "show", "6", "--json")).Kept)
	f.run("dlq", "show", "10").fails(exitFailed, "job 10: not in the dead-letter queue: it is waiting (see coppice job show 10)")
	f.run("dlq", "show", "999").fails(exitFailed, "job 999 not found: the ID is wrong")
}

package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
)

// secret appears in every value that a hidden queue redacts.
const secret = "4111-1111"

// addSecretJobs adds jobs of queue vault to every table, with the secret in their args, results and errors, and one job
// of an open queue.
func (f *fixture) addSecretJobs() {
	args := `{"card": "` + secret + `"}`
	f.insert("jobs", row{
		"id": 1, "queue": "vault", "round": 1, "state": "waiting", "pending": 2,
		"dead": 1, "stalled_at": "now", "args": args, "checkpoint": args,
	})
	f.insert("dead_jobs", row{
		"id": 2, "root_id": 1, "parent_id": 1, "queue": "vault", "error": "refused " + secret,
		"fingerprint": "f", "args": args, "steps": args, "attempt": 1,
	})
	f.insert("jobs", row{
		"id": 3, "root_id": 1, "parent_id": 1, "queue": "vault", "state": "scheduled",
		"run_at": "tomorrow", "attempt": 1, "started_at": "yesterday", "args": args,
	})
	f.insert("jobs", row{
		"id": 4, "root_id": 1, "parent_id": 1, "queue": "vault",
		"state": "scheduled", "run_at": "tomorrow", "circuit": "k", "args": args,
	})
	f.insert("history", row{"id": 5, "queue": "vault", "round": 1, "cancelled": 1, "args": args, "result": args})
	f.insert("history",
		row{"id": 6, "root_id": 5, "parent_id": 5, "queue": "vault", "state": "cancelled", "error": "refused " + secret, "args": args})
	f.insert("dead_jobs", row{"id": 7, "queue": "open", "error": "the disk is full", "args": `{"path": "a.png"}`})
	f.run("schedule", "create", "billing", "--cron", "@daily", "--kind", "k", "--queue", "vault", "--args", args).ok()
	f.exec(`UPDATE {s}.schedules SET error = 'refused ` + secret + `', error_at = now()`)
	f.exec(`INSERT INTO {s}.job_errors (job_id, root_id, attempt, round, outcome, error, stack)
			SELECT i, 1, 1, 0, 'panic', 'refused ` + secret + `', 'main.pay(` + secret + `)' FROM generate_series(2, 3) i;
		INSERT INTO {s}.audit (root_id, job_id, queue, action, actor, detail) SELECT 1, 2, 'vault', a, 'ann', '{"before": "` +
		secret + `"}' FROM unnest('{edit,reopen}'::text[]) a;
		INSERT INTO {s}.workers (id, expires_at, pid, name, host, queues, kinds, circuits)
		VALUES (9, now() + interval '1 hour', 1, 'w', 'h', '{vault,open}', '{}',
			'[{"name": "k", "state": "open", "for_ms": 60000, "queues": ["open", "vault"], "error": "refused ` + secret + `"}]')`)
}

// The test discovers the read-only commands, so it covers new ones too.
func TestHiddenQueueIsRedactedByEveryCommandUnlessRevealed(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.addSecretJobs()
	// These commands make changes, or run as long as a job is live.
	actions := strings.Fields(`bench cluster db migrate demo version run cancel rescue seal hold release priority run-now
		dead-letter delete edit keep unkeep pause resume retention limit hide unhide set watch bulk retry create revoke reencrypt preview
		update trigger backfill give-up waive send reject insert wait rerun move dismiss undismiss complete fair import`)
	queries := [][]string{
		{"dlq", "retry", "--queue", "vault", "--dry-run"},
		{"dlq", "show", "2", "--stacks"},
		{"job", "show", "3", "--stacks"},
		{"tree", "watch", "5"},
		{"tree", "wait", "5"},
		{"tree", "wait", "6"},
		{"tree", "show", "1", "--all"},
	}
	for _, cmd := range commands(newRoot()) {
		words := strings.Fields(cmd.CommandPath())[1:]
		if cmd.Flags().Lookup("json") == nil || cmd.Name() == "work" ||
			slices.ContainsFunc(words, func(word string) bool { return slices.Contains(actions, word) }) {
			continue
		}
		if strings.Contains(cmd.Use, "SUBJECT") {
			words = append(words, "user:1")
		}
		if strings.Contains(cmd.Use, " QUEUE") {
			words = append(words, "vault")
		}
		if strings.Contains(cmd.Use, "NAME") {
			words = append(words, "billing")
		}
		if !strings.Contains(cmd.Use, "ID") || strings.Contains(cmd.Use, "[") {
			queries = append(queries, words)
			continue
		}
		for _, id := range []string{"1", "2", "3", "4", "5", "6"} {
			queries = append(queries, append(slices.Clone(words), id))
		}
	}
	require.Greater(t, len(queries), 40)
	output := func(flags ...string) (all string) {
		t.Helper()
		for _, query := range queries {
			for _, as := range [][]string{nil, {"--json"}} {
				got := f.run(slices.Concat(query, as, flags)...)
				require.NotContains(t, []int{exitUsage, exitDatabase}, got.code, "%v: %s", query, got.err)
				if len(flags) == 0 && strings.Contains(got.out+got.err, secret) {
					all += strings.Join(slices.Concat(query, as), " ") + "\n"
				}
				if len(flags) > 0 {
					all += got.out
				}
			}
		}
		return all
	}
	require.Greater(t, strings.Count(output(), "\n"), 30, "nothing is hidden yet")
	open := output("--reveal")
	require.Contains(t, f.run("queue", "hide", "vault", "--why", "card numbers").ok(), "job data of queue vault is hidden\n")
	require.Contains(t, f.run("queue", "hide", "vault").ok(), "was already hidden")
	require.Empty(t, output(), "these commands leak the secret")
	require.Equal(t, strings.Count(open, secret), strings.Count(output("--reveal"), secret))
	require.Contains(t, f.run("dlq", "show", "2").ok(), store.Hidden)
	require.Contains(t, f.run("dlq", "list").ok(), "the disk is full", "other queues are not redacted")
	require.Contains(t, f.run("job", "show", "7").ok(), "a.png")
	require.Contains(t, f.run("queue", "list").ok(), "vault (hidden)")
	require.Contains(t, f.run("dlq", "list", "--text", secret).ok(), store.Hidden, "filters find it")
	args := f.run("dlq", "show", "2", "--args")
	args.fails(exitUsage, "queue vault is hidden; pass --reveal to show the args")
	require.Empty(t, args.out)
	require.Contains(t, f.run("dlq", "show", "2", "--args", "--reveal").ok(), secret)
	f.run("dlq", "edit", "2", "--args", `"`+store.Hidden+`"`).fails(exitUsage, "placeholder for a redacted value")
	require.Contains(t, f.run("queue", "unhide", "vault").ok(), "no longer hidden")
	require.Contains(t, f.run("dlq", "show", "2").ok(), secret)
}

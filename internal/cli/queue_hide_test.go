package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/store"
)

// secret is in everything that a hidden queue hides.
const secret = "4111-1111"

// vault puts jobs of queue vault, in every table, whose args, results and errors have the secret, and one of an open queue.
func (w *world) vault() {
	args := `{"card": "` + secret + `"}`
	w.put("jobs", row{"id": 1, "queue": "vault", "round": 1, "state": "waiting", "pending": 2, "dead": 1, "stalled_at": "now", "args": args, "checkpoint": args})
	w.put("dead_jobs", row{
		"id": 2, "root_id": 1, "parent_id": 1, "queue": "vault", "error": "refused " + secret, "fingerprint": "f", "args": args, "steps": args, "attempt": 1,
	})
	w.put("jobs", row{
		"id": 3, "root_id": 1, "parent_id": 1, "queue": "vault", "state": "scheduled", "run_at": "tomorrow", "attempt": 1, "started_at": "yesterday", "args": args,
	})
	w.put("jobs", row{"id": 4, "root_id": 1, "parent_id": 1, "queue": "vault", "state": "scheduled", "run_at": "tomorrow", "circuit": "k", "args": args})
	w.put("history", row{"id": 5, "queue": "vault", "round": 1, "cancelled": 1, "args": args, "result": args})
	w.put("history", row{"id": 6, "root_id": 5, "parent_id": 5, "queue": "vault", "state": "cancelled", "error": "refused " + secret, "args": args})
	w.put("dead_jobs", row{"id": 7, "queue": "open", "error": "the disk is full", "args": `{"path": "a.png"}`})
	w.exec(`INSERT INTO {s}.job_errors (job_id, root_id, attempt, round, outcome, error, stack)
			SELECT i, 1, 1, 0, 'panic', 'refused ` + secret + `', 'main.pay(` + secret + `)' FROM generate_series(2, 3) i;
		INSERT INTO {s}.audit (root_id, job_id, queue, action, actor, detail) SELECT 1, 2, 'vault', a, 'ann', '{"before": "` + secret + `"}' FROM unnest('{edit,reopen}'::text[]) a;
		INSERT INTO {s}.workers (id, expires_at, pid, name, host, queues, kinds, circuits) VALUES (9, now() + interval '1 hour', 1, 'w', 'h', '{vault,open}', '{}',
			'[{"name": "k", "state": "open", "for_ms": 60000, "queues": ["open", "vault"], "error": "refused ` + secret + `"}]')`)
}

// TestWhatAQueueHidesIsShownByNoCommandUnlessAsked runs everything that answers questions, also commands that nobody has thought of yet.
func TestWhatAQueueHidesIsShownByNoCommandUnlessAsked(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	w := newWorld(t)
	w.vault()
	// They change something, or have no end as long as something lives.
	acts := strings.Fields(`bench db migrate demo version run cancel rescue seal hold release priority run-now dead-letter delete edit keep unkeep
		pause resume retention limit hide unhide set watch bulk retry`)
	asks := [][]string{
		{"dlq", "retry", "--queue", "vault", "--dry-run"}, {"dlq", "show", "2", "--stacks"}, {"job", "show", "3", "--stacks"}, {"tree", "watch", "5"}, {"tree", "show", "1", "--all"},
	}
	for _, cmd := range commands((&App{}).root()) {
		words := strings.Fields(cmd.CommandPath())[1:]
		if cmd.Flags().Lookup("json") == nil || slices.ContainsFunc(words, func(word string) bool { return slices.Contains(acts, word) }) {
			continue
		}
		if !strings.Contains(cmd.Use, "ID") || strings.Contains(cmd.Use, "[") {
			asks = append(asks, words)
			continue
		}
		for _, id := range []string{"1", "2", "3", "4", "5", "6"} {
			asks = append(asks, append(slices.Clone(words), id))
		}
	}
	require.Greater(t, len(asks), 40)
	said := func(flags ...string) (all string) {
		t.Helper()
		for _, ask := range asks {
			for _, as := range [][]string{nil, {"--json"}} {
				got := w.run(slices.Concat(ask, as, flags)...)
				require.NotContains(t, []int{exitUsage, exitDatabase}, got.code, "%v: %s", ask, got.err)
				if len(flags) == 0 && strings.Contains(got.out+got.err, secret) {
					all += strings.Join(slices.Concat(ask, as), " ") + "\n"
				}
				if len(flags) > 0 {
					all += got.out
				}
			}
		}
		return all
	}
	require.Greater(t, strings.Count(said(), "\n"), 30, "nothing is hidden yet")
	open := said("--reveal")
	require.Contains(t, w.run("queue", "hide", "vault", "--why", "card numbers").ok(), "job data of queue vault is hidden\n")
	require.Contains(t, w.run("queue", "hide", "vault").ok(), "was already hidden")
	require.Empty(t, said(), "these show it")
	require.Equal(t, strings.Count(open, secret), strings.Count(said("--reveal"), secret))
	require.Contains(t, w.run("dlq", "show", "2").ok(), store.Hidden)
	require.Contains(t, w.run("dlq", "list").ok(), "the disk is full", "of another queue")
	require.Contains(t, w.run("job", "show", "7").ok(), "a.png")
	require.Contains(t, w.run("queue", "list").ok(), "vault (hidden)")
	require.Contains(t, w.run("dlq", "list", "--text", secret).ok(), store.Hidden, "filters find it")
	args := w.run("dlq", "show", "2", "--args")
	args.fails(exitUsage, "queue vault is hidden; pass --reveal to show the args")
	require.Empty(t, args.out)
	require.Contains(t, w.run("dlq", "show", "2", "--args", "--reveal").ok(), secret)
	w.run("dlq", "edit", "2", "--args", `"`+store.Hidden+`"`).fails(exitUsage, "placeholder for a redacted value")
	require.Contains(t, w.run("queue", "unhide", "vault").ok(), "no longer hidden")
	require.Contains(t, w.run("dlq", "show", "2").ok(), secret)
}

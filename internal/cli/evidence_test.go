package cli

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
)

// stalledChain adds root 1, its child 2, 2's child 3 and, below 3, the dead leaves 4 and 5 and the completed leaf 6.
func (w *world) stalledChain() {
	w.put("jobs", row{"id": 1, "state": "waiting", "round": 1, "pending": 1})
	w.put("jobs", row{"id": 2, "root_id": 1, "parent_id": 1, "state": "waiting", "round": 1, "pending": 1})
	w.put("jobs", row{"id": 3, "root_id": 1, "parent_id": 2, "state": "waiting", "round": 1, "dead": 2, "completed": 1, "stalled_at": "now"})
	w.put("dead_jobs", row{"id": 4, "root_id": 1, "parent_id": 3, "kind": "leaf", "error": "no such file"})
	w.put("dead_jobs", row{"id": 5, "root_id": 1, "parent_id": 3, "kind": "leaf"})
	w.put("history", row{"id": 6, "root_id": 1, "parent_id": 3, "kind": "leaf"})
}

func TestExplainNamesTheDeadLeafBelowEveryAncestor(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.stalledChain()
	for _, id := range []string{"1", "2", "3"} {
		first := readJSON[[]view.Explanation](w.run("job", "explain", id, "--json"))[0].Reasons[0]
		require.Equal(t, store.BecauseStalled, first.Because, id)
		require.Equal(t, 2, first.Count)
		require.Regexp(t, `^it has been stalled since .* in the dead-letter queue: 4 leaf \(dead\), 5 leaf \(dead\); job 4 failed, fatal: no such file$`, first.Text)
	}
	require.Contains(t, w.run("tree", "explain", "1").ok(), "\n  stalled by dead letters: 3 (1, 2, 3)\n")
}

func TestTreeListCountsTheWholeTree(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.stalledChain()
	require.Regexp(t, `(?m)^ *1 +k +q +stalled +3/6 +2 `, w.run("tree", "list", "--stalled").ok())
	listed := readJSON[map[string]any](w.run("tree", "list", "--json"))["trees"].([]any)[0].(map[string]any)
	require.Equal(t, map[string]any{"live": 3.0, "completed": 1.0, "dead": 2.0, "cancelled": 0.0, "at_least": false}, listed["jobs"])
	require.Equal(t, map[string]any{"pending": 1.0, "completed": 0.0, "dead": 0.0, "cancelled": 0.0, "removed": 0.0}, listed["children"])
}

// diesTwice adds the dead letter 1, with one error from before a retry and one from after it.
func (w *world) diesTwice() {
	const fail = `INSERT INTO {s}.job_errors (job_id, root_id, attempt, round, outcome, error) VALUES (1, 1, 1, 0, 'error', 'no such file')`
	w.put("dead_jobs", row{"id": 1, "attempt": 1})
	w.exec(fail)
	w.run("dlq", "retry", "1").ok()
	w.exec(fail)
	w.run("job", "dead-letter", "1", "--yes").ok()
}

func TestTheCommandsSuggestedForStepsSurviveAShell(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	steps := []string{"charge $5 to $(echo RAN)", "it's `echo RAN` \\", "--all", "tab\tand \u202e"}
	w.put("dead_jobs", row{"id": 1, "reason": "effect_in_flight", "effect": strings.Join(steps, ", ")})
	commands := regexp.MustCompile(`coppice dlq edit .*`).FindAllString(w.run("dlq", "show", "1").ok(), -1)
	require.Len(t, commands, len(steps))
	for i, command := range commands {
		sh := exec.CommandContext(t.Context(), "sh")
		sh.Stdin = strings.NewReader(`coppice() { printf '%s\n' "$@"; }; ` + command)
		out, err := sh.Output()
		require.NoError(t, err)
		args := strings.Split(strings.TrimSuffix(string(out), "\n"), "\n")
		require.Equal(t, []string{"dlq", "edit", "1", "--step-done", steps[i]}, args)
		w.run(args...).ok()
	}
}

func TestEachFailureInJSONHasItsRestore(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.diesTwice()
	for _, command := range []string{"job", "dlq"} {
		var restores []any
		for _, f := range readJSON[map[string]any](w.run(command, "show", "1", "--json"))["failures"].([]any) {
			restores = append(restores, f.(map[string]any)["restore"])
		}
		require.Equal(t, []any{1.0, 0.0}, restores)
	}
}

//go:build unix

package cli

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAJobsWarningIsShownWithoutTheErrorsOfAHiddenQueue(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.do("job insert --kind mail")
	f.exec(`INSERT INTO {s}.audit (root_id, job_id, action, queue, actor, reason, detail)
		VALUES (1, 1, 'warning', 'default', 'coppice', 'an error was ignored', '{"round": 2, "error": "card 4242"}')`)
	require.Contains(t, f.do("job show 1"), "in round 2, an error was ignored: card 4242")
	f.do("queue hide default")
	for _, command := range []string{"job show 1", "job show 1 --json", "tree show 1", "audit --job 1 --json"} {
		out := f.do("%s", command)
		require.Contains(t, out, "an error was ignored", command)
		require.NotContains(t, out, "card 4242", command)
	}
}

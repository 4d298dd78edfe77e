package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/store"
)

func TestEachFailureInTextHasItsRestore(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.diesTwice()
	for _, command := range []string{"job", "dlq"} {
		require.Regexp(t, `(?s)\nattempt 1 after restore 1, \S+ ago: .*\nattempt 1, \S+ ago: `, w.run(command, "show", "1").ok())
	}
}

func TestShowNamesTheDeadLeafAboveIt(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.stalledChain()
	require.Equal(t, []string{
		"1 stalled k, 0 of 1 settled, blocked by dead letter 4",
		"╰─ 2 stalled k, 0 of 1 settled, blocked by dead letter 4",
	}, lines(w.run("tree", "show", "1", "--depth", "1").ok())[1:3])
	require.Contains(t, w.run("tree", "show", "2", "--json").ok(), `"stalled_by": 4`)
	require.Regexp(t, `(?m)^stalled by +dead letter 4$`, w.run("job", "show", "1").ok())
	require.Contains(t, w.run("job", "show", "1", "--json").ok(), `"stalled_by": 4`)
}

func TestALetterThatDiedAfterTheReadBeganHasNoNegativeAge(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.put("dead_jobs", row{"id": 1})
	w.exec(`UPDATE {s}.dead_jobs SET failed_at = now() + '1h'`)
	st, err := store.New(w.Pool, w.Schema)
	require.NoError(t, err)
	letter, err := dlq.New(st).Get(t.Context(), 1)
	require.NoError(t, err)
	require.Zero(t, letter.DeadFor)
}

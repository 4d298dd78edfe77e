//go:build unix

package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestTheCustomerWhoFillsAQueueIsFoundAndCancelledInTwoCommands(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	f := newFixture(t)
	for _, customer := range []int{17, 4, 17, 170, 17} {
		f.insertDocument(fmt.Sprintf(`{"kind": "export", "queue": "exports", "args": {"customer": %d}}`, customer))
	}
	first := strings.Split(f.do("job list --queue exports --count-by args.customer"), "\n")[1]
	f.do("job cancel --queue exports --yes --where %s", strings.Split(first, "'")[1])
	require.Equal(t, "4 170", f.text(`SELECT string_agg(args ->> 'customer', ' ' ORDER BY id) FROM {s}.jobs`))
}

func TestALogThatWasNotKeptNeverSelectsItsJob(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	f := newFixture(t)
	order := func(queue, says string) string {
		return f.insertDocument(fmt.Sprintf(`{"kind": "k", "queue": %q, "args": %q, "max_attempts": 1}`, queue, says))
	}
	f.do("queue logs quiet none")
	moved, old, silent, oldWithLog := order("quiet", "accepted"), order("q", "silent"), order("q", "silent"), order("q", "sending")
	order("quiet", "accepted")
	f.workUntilIdle(`grep -v silent >&2; exit 1`, "--kind", "k", "--queue", "q", "--queue", "quiet")
	f.exec(`UPDATE {s}.job_errors SET logs_kept = NULL WHERE job_id IN (` + old + `, ` + oldWithLog + `)`) // as in rows from before logs were kept
	f.do("dlq move %s --to-queue q --yes", moved)

	started := f.run("dlq", "retry", "--where", "log!~accepted", "--yes", "--no-wait")
	require.Contains(t, started.err, "left out 3 dead letters")
	f.do("queue logs quiet all")
	f.exec(`DELETE FROM {s}.audit WHERE action = 'queue_logs'`) // as its retention does
	f.do("bulk watch 1")
	require.Equal(t, silent+" "+oldWithLog, f.text(`SELECT string_agg(id::text, ' ' ORDER BY id) FROM {s}.jobs`))
}

func TestConditionsOnTheJobsBelowARoot(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	f := newFixture(t)
	var root string
	for _, site := range []int{6, 7} {
		root = f.insertDocument(fmt.Sprintf(`{"kind": "k", "args": {"site": %d}, "children": [
			{"kind": "k", "key": "small", "args": {"n": 1}}, {"kind": "k", "key": "large", "args": {"n": 9}}]}`, site))
	}
	require.Regexp(t, `^JOB .*\n.* large .*\n$`, f.do("tree show %s --where args.n>5", root))
	f.run("tree", "show", root, "--where", "arg.n>5").fails(exitUsage, "did you mean args.n")
	f.do("tree cancel --all --yes")
	require.Regexp(t, `^JOB .*\n.* small .*\n$`, f.do("tree show %s --all --where args.n<5", root))

	// The children have no site, so they select the tree that the condition was meant to leave out.
	const warning = "only through a job below the root"
	require.Contains(t, f.do("tree rerun --where args.site!=7 --dry-run"), warning+", such as tree "+root)
	for _, condition := range []string{"root.args.site!=7", "args.n=9"} {
		require.NotContains(t, f.do("tree rerun --where %s --dry-run", condition), warning)
	}

	f.do("queue hide default")
	hidden := f.run("tree", "show", root, "--where", "args.n!=5")
	require.Empty(t, hidden.out)
	require.Contains(t, hidden.err, "left out 2 jobs")
}

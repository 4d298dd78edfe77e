//go:build unix

package cli

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
)

const tolerantPipeline = `name: p
steps:
  rows: {each: [a, b, c], tolerate: 2, command: [sh, do, "{}"]}
  last: {after: rows, command: [sh, do, last]}
`

// suggestion returns the arguments of the command that ends a line of a plan.
func suggestion(t *testing.T, plan string) []string {
	t.Helper()
	found := regexp.MustCompile(`run: coppice ([^(\n]*)`).FindStringSubmatch(plan)
	require.NotNil(t, found, plan)
	return strings.Fields(found[1])
}

func TestRetryOfAToleratedRowSuggestsTheRerunThatWorks(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, tolerantPipeline)
	d.write("broken", "a\nb\n")
	root := d.insertRun()
	d.serveFile()
	d.ran("a b c last")
	d.write("broken", "")
	row := strings.Fields(d.deadIn(root))[0]
	for _, command := range []string{"retry --all --yes", "retry --all --dry-run --json", "retry --reopen " + row, "edit --set line=a --retry " + row} {
		got := d.run(strings.Fields("dlq " + command)...)
		require.Contains(t, got.out+got.err, "coppice tree rerun "+root, command)
		require.NotRegexp(t, `(reopen|detach)\b|be detached`, got.out+got.err, command)
	}
	require.NotContains(t, d.do("dlq show %s", row), "--detach")
	require.Contains(t, d.do("dlq retry --all --detach --yes"), "2 refused: a detached job would lack")
	require.Len(t, strings.Fields(d.deadIn(root)), 2, "they stay in their run, from which a rerun takes them")

	d.run(append(suggestion(t, d.run("dlq", "retry", row).out), "--yes")...).ok()
	d.serveFile().ok()
	d.ran("a b last")
	require.Contains(t, d.run("dlq", "retry", row).out, "has been rerun as tree")
}

func TestRetryOfAToleratedRowOfALocalRunSuggestsItsCommand(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, tolerantPipeline)
	d.write("broken", "a\n")
	d.run("run", d.path("p.yaml"))
	d.ran("a b c last")
	d.write("broken", "")
	d.run(suggestion(t, d.do("dlq retry --all --dry-run"))...).ok()
	d.ran("a b c last")
}

func TestARunGoesOnWhenAToleratedRowLeaves(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, tolerantPipeline)
	// stall returns a live run whose row a is dead, and whose other rows have yet to run.
	stall := func() (root, a string) {
		d.write("broken", "a\nb\nc\n")
		root = d.insertRun()
		d.serveFile()
		d.ran("a b c")
		d.write("broken", "")
		d.do("dlq retry --only --yes --where key!=1 --tree %s", root)
		return root, d.deadIn(root)
	}
	for _, leave := range []func(string){
		func(a string) {
			require.Zero(t, readJSON[view.Decision](d.run("dlq", "dismiss", a, "--why", "test", "--yes", "--json")).Cancelled)
			require.Contains(t, d.run("dlq", "undismiss", a, "--yes").out, "stays dismissed")
		},
		func(a string) {
			require.Zero(t, readJSON[view.Delete](d.run("dlq", "delete", a, "--yes", "--json")).Requiring)
		},
		func(string) {
			d.exec("UPDATE {s}.dead_jobs SET failed_at = now() - interval '9 days'")
			d.do("queue retention p --dead 7d --yes")
			d.do("reaper run --drain")
		},
	} {
		root, a := stall()
		leave(a)
		require.Empty(t, d.deadIn(root))
		d.serveFile().ok()
		d.ran("b c last")
		d.do("tree rerun --yes %s --from %s", root, d.column("SELECT id FROM {s}.history WHERE child_key = '2' AND root_id = "+root))
		d.serveFile().ok()
		d.ran("b last")
	}

	root, a := stall()
	d.do("dlq dismiss --why test --yes %s", a)
	d.write("broken", "b\nc\n")
	d.serveFile()
	d.ran("b c") // three rows have failed, which is one too many
	require.Equal(t, 3, readJSON[view.Decision](d.run("dlq", "dismiss", "--tree", root, "--why", "test", "--yes", "--json")).Cancelled)
	require.Equal(t, "cancelled", d.column("SELECT state FROM {s}.history WHERE id = "+root))
}

func TestSuggestedRerunNamesTheRetriedFailureJobThatMustEndFirst(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, tolerantPipeline+"on_failure: {command: [sh, do, clean]}\n")
	d.write("broken", "last\nclean\n")
	root := d.insertRun()
	d.serveFile()
	d.do("tree cancel --yes %s", root)
	d.write("broken", "")
	cleanup := d.column("SELECT id FROM {s}.dead_jobs WHERE kind = 'p:on_failure'")

	plan := d.do("dlq retry --all --yes")
	require.Contains(t, plan, "first let tree "+cleanup+" end")
	d.serveFile()
	d.run(append(suggestion(t, plan), "--yes")...).ok()
}

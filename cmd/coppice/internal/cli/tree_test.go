package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// lines splits text, without white space at the ends of lines.
func lines(text string) []string {
	out := strings.Split(strings.TrimRight(text, "\n"), "\n")
	for i := range out {
		out[i] = strings.TrimRight(out[i], " ")
	}
	return out
}

func TestTreeListShowsTreesAndPages(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	require.Contains(t, f.run("tree", "list").err, "no trees found")
	require.JSONEq(t, `{"trees": [], "next": 0}`, f.run("tree", "list", "--json").ok())
	f.addAlbumTree()
	f.insert("jobs", row{"id": 20, "state": "waiting", "round": 1, "sealed": false})
	f.insert("history", row{"id": 30, "round": 1})
	f.insert("jobs", row{"id": 40})

	got := lines(f.run("tree", "list").ok())
	require.Len(t, got, 3)
	require.Regexp(t, `^TREE +KIND +QUEUE +STATE +JOBS +DEAD +AGE +NOTE +ARGS$`, got[0])
	require.Regexp(t, `^ +20 +k +q +waiting +0/1 +0 +\S+ +not sealed$`, got[1])
	require.Regexp(t, `^ +1 +album +media +stalled +4/8 +2 +\S+ +for \S+ by dead letter 8: fatal +\w+=.+$`, got[2])
	require.Len(t, lines(f.run("tree", "list", "--finished").ok()), 4)
	require.Len(t, lines(f.run("tree", "list", "--queue", "media").ok()), 2)

	page := f.run("tree", "list", "--limit", "1")
	require.Contains(t, page.err, "--after 20")
	first := readJSON[view.Trees](f.run("tree", "list", "--limit", "1", "--json"))
	second := readJSON[view.Trees](f.run("tree", "list", "--limit", "1", "--json", "--after", fmt.Sprint(first.Next)))
	require.Equal(t, tree.ID(1), second.Trees[0].ID)
	require.NotNil(t, second.Trees[0].StalledAt)
	require.Zero(t, second.Next)
}

func TestTreeListFindsStalledTrees(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addAlbumTree()
	f.insert("jobs", row{"id": 20, "state": "waiting", "round": 1, "sealed": false})
	got := lines(f.run("tree", "list", "--stalled").ok())
	require.Len(t, got, 2)
	require.Contains(t, got[1], "album")
}

func TestTreeShowDrawsNotableJobsFirst(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addAlbumTree()
	require.Equal(t, []string{
		`tree 1: 8 jobs: 2 dead, 1 running, 2 waiting, 1 ready, 2 completed`,
		`1 stalled album, 4 of 7 settled, 1 dead, blocked by dead letter 8`,
		`├─ 4 dead resize "4.png", attempt 3 of 3, attempts_spent: no such file ` + "\ufffd" + `[2J`,
		`├─ 7 stalled chapter "7.png", 1 of 1 settled, 1 dead`,
		`│  ╰─ 8 dead resize, fatal`,
		`├─ 6 running resize "6.png", attempt 2 of 10: panic: nil map`,
		`├─ 5 ready resize "5.png"`,
		`├─ 2 completed resize "2.png"`,
		`├─ 3 completed resize "3.png"`,
		`╰─ … 1 child finished and not kept in the history`,
	}, lines(f.run("tree", "show", "1").ok()))

	require.Equal(t, []string{
		`1 stalled album, 4 of 7 settled, 1 dead, blocked by dead letter 8`,
		`├─ 4 dead resize "4.png", attempt 3 of 3, attempts_spent: no such file ` + "\ufffd" + `[2J`,
		`├─ 7 stalled chapter "7.png", 1 of 1 settled, 1 dead`,
		`│  ╰─ … 1 child: coppice tree show 7`,
		`╰─ … 5 more: 1 running, 1 ready, 3 completed (coppice tree show 1 --all)`,
	}, lines(f.run("tree", "show", "1", "--depth", "1", "--children", "2").ok())[1:])

	below := lines(f.run("tree", "show", "7").ok())
	require.Equal(t, []string{`7 stalled chapter "7.png", 1 of 1 settled, 1 dead`, `╰─ 8 dead resize, fatal`}, below[1:])
	f.run("tree", "show", "999").fails(exitFailed, "coppice: job 999 not found: ")
}

func TestTreeShowListsOrphans(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.insert("jobs", row{"id": 1, "state": "waiting", "round": 1, "pending": 1})
	f.insert("jobs", row{"id": 5, "root_id": 1, "parent_id": 1})
	for _, id := range []int{3, 4} {
		f.insert("dead_jobs", row{"id": id, "root_id": 1, "parent_id": 2})
	}
	out := f.run("tree", "show", "1").ok()
	require.Contains(t, out, "4 jobs: 2 dead")
	require.Contains(t, out, "\n… 2 dead letters below removed job 2: coppice dlq list --where parent=2\n")
	require.Equal(t, []browse.Orphans{{ParentID: 2, Dead: 2}}, readJSON[view.TreeDetail](f.run("tree", "show", "1", "--json")).Orphans)
	require.Len(t, lines(f.run("dlq", "list", "--where", "parent=2").ok()), 3, "a heading and both orphans")
	require.NotContains(t, f.run("tree", "show", "5").ok(), "removed job")
}

func TestTreeShowPrintsJSON(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addAlbumTree()
	got := readJSON[view.TreeDetail](f.run("tree", "show", "1", "--json", "--children", "2", "--depth", "1"))
	require.Equal(t, int64(2), got.States[tree.Dead])
	require.Equal(t, storetype.PlaceLive, got.Job.Place)
	require.Equal(t, tree.ID(4), got.Job.Children[0].ID)
	require.Equal(t, "no such file\n\x1b[2J", got.Job.Children[0].LastError)
	require.True(t, got.Job.Children[1].Stalled)
	require.True(t, got.Job.Children[1].Closed)
	require.Equal(t, map[tree.State]int64{tree.Running: 1, tree.Ready: 1, tree.Completed: 3}, got.Job.Hidden)
}

func TestTreeShowListsAllChildrenAsATable(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addAlbumTree()
	got := lines(f.run("tree", "show", "1", "--all").ok())
	require.Len(t, got, 7)
	require.Regexp(t, `^JOB +STATE +KIND +KEY +CHILDREN +ATTEMPTS +ERROR$`, got[0])
	require.Regexp(t, `^ +4 +dead +resize +4.png +- +3/3 +attempts_spent: no such file`, got[3])
	require.Len(t, lines(f.run("tree", "show", "1", "--all", "--after", "5").ok()), 3)
	require.Contains(t, f.run("tree", "show", "1", "--all", "--after", "50").err, "no children found")
	f.run("tree", "show", "1", "--all", "--depth", "5").fails(exitUsage, "--depth and --children cannot be used with --all")
	last := lines(f.run("tree", "show", "1", "--all", "--json").ok())
	require.Len(t, last, 6)
	require.Equal(t, tree.ID(7), parseJSON[view.Child](t, last[5]).ID)
}

func TestTreeShowSummarizesManyChildren(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.insert("jobs", row{"id": 1, "state": "waiting", "round": 1, "pending": 5_000, "dead": 1})
	f.exec(`INSERT INTO {s}.jobs (id, root_id, parent_id, state, queue, kind, args)
		SELECT i, 1, 1, 'ready', 'q', 'k', '{}' FROM generate_series(2, 5001) i`)
	f.insert("dead_jobs", row{"id": 9_000, "root_id": 1, "parent_id": 1})
	got := lines(f.run("tree", "show", "1").ok())
	require.Len(t, got, 13)
	require.Contains(t, got[2], "9000 dead")
	require.Equal(t, "╰─ … 4,991 more: 4,991 ready (coppice tree show 1 --all)", got[12])
	require.Len(t, lines(f.run("tree", "show", "1", "--all").ok()), 5_002, "every page, and headings once")
}

func TestColorsAreForTerminalsOnly(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addAlbumTree()
	require.NotContains(t, f.run("tree", "show", "1").ok(), "\x1b")
	f.terminal, f.columns = true, 40
	painted := f.run("tree", "show", "1").ok()
	require.Contains(t, painted, "\x1b[31mdead\x1b[0m")
	require.NotContains(t, painted, "[2J", "a line is cut to the terminal's width")
	f.env["NO_COLOR"] = "1"
	require.NotContains(t, f.run("tree", "show", "1").ok(), "\x1b")
}

// addStalledChain adds root 1, its child 2, 2's child 3 and, below 3, the dead leaves 4 and 5 and the completed leaf 6.
func (f *fixture) addStalledChain() {
	f.insert("jobs", row{"id": 1, "state": "waiting", "round": 1, "pending": 1})
	f.insert("jobs", row{"id": 2, "root_id": 1, "parent_id": 1, "state": "waiting", "round": 1, "pending": 1})
	f.insert("jobs",
		row{"id": 3, "root_id": 1, "parent_id": 2, "state": "waiting", "round": 1, "dead": 2, "completed": 1, "stalled_at": "now"})
	f.insert("dead_jobs", row{"id": 4, "root_id": 1, "parent_id": 3, "kind": "leaf", "error": "no such file"})
	f.insert("dead_jobs", row{"id": 5, "root_id": 1, "parent_id": 3, "kind": "leaf"})
	f.insert("history", row{"id": 6, "root_id": 1, "parent_id": 3, "kind": "leaf"})
}

func TestTreeListCountsTheWholeTree(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addStalledChain()
	require.Regexp(t, `(?m)^ *1 +k +q +stalled +3/6 +2 `, f.run("tree", "list", "--stalled").ok())
	listed := readJSON[map[string]any](f.run("tree", "list", "--json"))["trees"].([]any)[0].(map[string]any)
	require.Equal(t, map[string]any{"live": 3.0, "completed": 1.0, "dead": 2.0, "cancelled": 0.0, "at_least": false}, listed["jobs"])
	require.Equal(t, map[string]any{"pending": 1.0, "completed": 0.0, "dead": 0.0, "cancelled": 0.0, "removed": 0.0}, listed["children"])
}

func TestShowNamesTheDeadLeafThatBlocksAnAncestor(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addStalledChain()
	require.Equal(t, []string{
		"1 stalled k, 0 of 1 settled, blocked by dead letter 4",
		"╰─ 2 stalled k, 0 of 1 settled, blocked by dead letter 4",
	}, lines(f.run("tree", "show", "1", "--depth", "1").ok())[1:3])
	require.Contains(t, f.run("tree", "show", "2", "--json").ok(), `"stalled_by": 4`)
	require.Regexp(t, `(?m)^stalled by +dead letter 4$`, f.run("job", "show", "1").ok())
	require.Contains(t, f.run("job", "show", "1", "--json").ok(), `"stalled_by": 4`)
}

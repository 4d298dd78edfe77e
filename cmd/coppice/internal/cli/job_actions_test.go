package cli

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

type testJob struct{}

func (testJob) Kind() string { return "chore" }

// addSmallTree inserts a tree and returns its IDs: the root (0), a finalizer (1) with two children (2, and 3, which is
// due later), and a leaf (4).
func (f *fixture) addSmallTree() []tree.ID {
	f.t.Helper()
	node := func(options ...tree.Option) *tree.Node { return tree.New(testJob{}, options...) }
	plan, err := tree.NewPlan(node().Add(node().Add(node(), node(tree.Delay(time.Hour))), node()))
	require.NoError(f.t, err)
	rows, err := f.store.Insert(f.t.Context(), plan)
	require.NoError(f.t, err)
	ids := make([]tree.ID, len(rows))
	for i, r := range rows {
		ids[i] = r.ID
	}
	return ids
}

func TestNegativeArgumentGetsAHint(t *testing.T) {
	t.Parallel()
	newConsole(t).run("job", "priority", "1", "-10").fails(exitUsage, `a negative number needs "--" before it, as in -- -10`)
}

func TestJobActionsOnADeadLetterSuggestDLQShow(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.insert("dead_jobs", row{"id": 7})
	for _, command := range []string{"run-now", "cancel", "hold"} {
		f.run("job", command, "7").fails(exitFailed, "job 7 is in the dead-letter queue, not live; see coppice dlq show 7\n")
	}
}

func TestCancelShowsACountAndAsksFirst(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	ids := f.addSmallTree()
	id := ids[0].String()
	dry := f.run("tree", "cancel", ids[2].String(), "--dry-run")
	require.Equal(t, "cancel tree "+id+": 5 live jobs: 0 running, 2 ready, 1 scheduled, 2 waiting; 0 of them held; no changes made\n",
		dry.ok())
	f.run("tree", "cancel", id).fails(2, "stdin is not a terminal; pass --yes to confirm")
	f.terminal, f.stdin = true, "n\n"
	f.run("tree", "cancel", id).fails(1, "aborted: no changes made")
	f.terminal = false

	f.run("job", "cancel", ids[1].String(), "--yes").fails(2, "has 2 live children; to cancel its descendants too, pass --below")
	refused := f.run("job", "dead-letter", ids[1].String(), "--dry-run")
	refused.fails(2, "has 2 live children; to dead-letter its descendants too, pass --below")
	require.NotContains(t, refused.err, "1 live job", "a refused action is not counted")
	got := readJSON[view.JobAction](f.run("job", "cancel", ids[1].String(),
		"--below", "--yes", "--json", "--actor", "ann", "--why", "storm"))
	require.Equal(t, view.JobAction{
		Action: "cancel", Job: ids[1], Tree: ids[0], Scope: store.ScopeBranch,
		Reached: view.Reach{Jobs: 3, Ready: 1, Scheduled: 1, Waiting: 1}, Changed: 3,
		Above: control.FinalizersAbove{Run: 1, First: []control.FinalizerAbove{{ID: ids[0], Kind: "chore"}}},
	}, got)
	shown := f.run("job", "show", ids[1].String()).ok()
	require.Regexp(t, `(?m)^actor +ann$`, shown)
	require.Regexp(t, `(?m)^error +storm$`, shown)
	require.Equal(t, "2 of 2 jobs cancelled\n", f.run("tree", "cancel", id, "--yes").ok())
	f.run("tree", "cancel", id, "--yes").fails(1, "no job of tree "+id+" is live")
	f.run("job", "cancel", id, "--yes").fails(1, "has already finished: it is cancelled")
	require.NotContains(t, f.run("tree", "list", "--finished").ok(), "closing")
	f.run("job", "cancel", "0", "--yes").fails(2, "IDs start at 1")
	f.run("job", "cancel", "999999", "--yes").fails(1, "there is no job 999999")
}

func TestActionsReportAJobThatIsAlreadyTerminating(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.addAlbumTree()
	require.Equal(t, "0 of 1 job cancelled, 1 running job asked to stop\n", f.run("job", "cancel", "6", "--yes").ok())
	require.Equal(t, "0 of 1 job in the dead-letter queue; it is already being closed: see \"coppice job explain 6\"\n",
		f.run("job", "dead-letter", "6", "--yes").ok())
	require.True(t, readJSON[view.JobAction](f.run("job", "cancel", "6", "--yes", "--json")).Already)
	require.Regexp(t, `(?m) 6 running resize .*, closing as cancelled, attempt 2`, f.run("tree", "show", "1").ok())
}

func TestRescueTakesARunningJobFromItsWorker(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addAlbumTree()
	f.run("job", "rescue", "6").fails(2, "--yes")
	require.Equal(t, "1 of 1 job rescued\n", f.run("job", "rescue", "6", "--yes", "--why", "it hangs").ok())
	f.run("job", "rescue", "1", "--yes").fails(1, "job 1 is not running: it is waiting")
	require.Contains(t, f.run("audit", "--tree", "1").ok(), "it hangs")
}

func TestSealLetsAJobRunWhoseProducerIsGone(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	plan, err := tree.NewPlan(tree.New(testJob{}, tree.Open(time.Hour)))
	require.NoError(t, err)
	rows, err := f.store.Insert(t.Context(), plan)
	require.NoError(t, err)
	id := rows[0].ID.String()
	require.Contains(t, f.run("job", "explain", id).ok(), `unless it is sealed, it fails in 59m`)
	require.Contains(t, f.run("job", "explain", id, "--json").ok(), `; see \"coppice job seal\"`)
	f.run("job", "seal", id).fails(exitUsage, "pass --yes")
	require.Equal(t, "1 of 1 job sealed\n", f.run("job", "seal", id, "--yes", "--why", "the import died").ok())
	require.Contains(t, f.run("job", "show", id).ok(), "ready")
	require.Regexp(t, `seal .*the import died`, f.run("audit", "--job", id).ok())
	require.Equal(t, "0 of 1 job sealed\n", f.run("job", "seal", id, "--yes").ok(), "it is already sealed")
	require.Len(t, lines(f.run("audit", "--job", id).ok()), 2, "a heading and one action")
	f.run("job", "seal", "999999", "--yes").fails(exitFailed, "there is no job 999999")
}

// No worker or reaper runs, so the command itself must finish the cascade.
func TestSealFailsAJobWithTooManyDeadChildren(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.insert("jobs", row{
		"id": 1, "state": "waiting", "round": 1, "sealed": false, "seal_by": "tomorrow",
		"on_dead": "fail", "tolerate_ratio": 0.1, "pending": 1, "dead": 1,
	})
	f.insert("dead_jobs", row{"id": 2, "root_id": 1, "parent_id": 1})
	f.insert("jobs", row{"id": 3, "root_id": 1, "parent_id": 1})
	require.Equal(t, "1 of 1 job sealed; it fails because too many of its children are dead\n", f.run("job", "seal", "1", "--yes").ok())
	require.Contains(t, f.run("dlq", "show", "1").ok(), "1 of 2 children of job 1 had died when it was sealed")
	f.run("dlq", "show", "3").ok()
}

func TestATreeThatIsBeingCancelledIsNotStalled(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.addAlbumTree() // stalled at 7, a finalizer with no live child
	f.exec(`UPDATE {s}.jobs SET stalled_at = now() WHERE id = 1`)
	require.Regexp(t, `(?m)^ +1 +album +media +stalled `, f.run("tree", "list", "--stalled").ok())
	f.run("tree", "cancel", "1", "--yes").ok()
	require.Contains(t, f.run("tree", "list", "--stalled").err, "no trees found")
	require.Contains(t, f.run("tree", "list").ok(), "closing as cancelled")
	for _, command := range []string{"tree show", "job show", "tree explain"} {
		require.NotRegexp(t, `1 stalled|waiting, stalled|blocking their parents`,
			f.run(append(strings.Fields(command), "1")...).ok(), command)
	}
}

func TestManualDeadLetterCountsCascadedFailures(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	ids := f.addSmallTree()
	f.exec(`UPDATE {s}.jobs SET on_dead = 'fail'`)
	require.Equal(t, "5 jobs in the dead-letter queue, 4 more than selected\n", f.run("job", "dead-letter", ids[2].String(), "--yes").ok())
}

func TestEveryActionCountsAndPromptsUnlessYesIsSet(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	id := f.addSmallTree()[0].String()
	actions := [][]string{
		{"tree", "hold", id},
		{"tree", "release", id},
		{"tree", "run-now", id},
		{"tree", "priority", id, "3"},
		{"job", "hold", id},
		{"job", "release", id},
		{"job", "run-now", id},
		{"job", "priority", id, "4"},
		{"queue", "limit", "default", "--max", "3"},
		{"queue", "pause", "default"},
		{"queue", "resume", "default"},
		{"tree", "cancel", id},
	}
	audits := func() (n int) {
		require.NoError(t, f.Pool.QueryRow(t.Context(), `SELECT count(*) FROM `+f.Schema+`.audit`).Scan(&n))
		return n
	}
	f.terminal, f.stdin = true, "n\n"
	for _, command := range actions {
		f.run(command...).fails(1, "Continue? [y/N]")
		require.Regexp(t, `(^|\n)(set the )?`+command[1]+` .*[0-9] ready`, f.run(command...).err, "%v", command)
	}
	require.Zero(t, audits(), "aborted: no changes made")
	for _, command := range actions {
		got := f.run(append(command, "--yes", "--json", "--actor", "ann", "--why", "storm")...)
		got.ok()
		require.NotContains(t, got.err, "Continue?")
		require.Regexp(t, `[0-9] ready`, got.err, "%v", command)
	}
	require.Positive(t, audits())
}

func TestInvalidActorOrReasonIsAUsageError(t *testing.T) {
	t.Parallel()
	f := newConsole(t) // there is no database, so the check must come first
	long := strings.Repeat("x", store.MaxReasonBytes+1)
	for _, command := range []string{
		"tree cancel 1", "job hold 1 --dry-run", "queue pause q", "queue retention q --dead 1h",
		"limit set k --max 1", "dlq retry 1", "dlq delete 1", "dlq keep 1",
		"dlq edit 1 --priority 1", "bulk pause 1", "doctor --repair",
	} {
		f.run(append(strings.Fields(command), "--actor", "")...).fails(exitUsage, "the audit needs an actor")
		f.run(append(strings.Fields(command), "--why", long)...).fails(exitUsage, "the reason is longer than 2048 bytes")
	}
}

func TestHoldReleaseRunNowAndPriorityUpdateJobs(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	ids := f.addSmallTree()
	id := ids[0].String()
	require.Equal(t, "5 of 5 jobs held\n", f.run("tree", "hold", id, "--why", "look first").ok())
	require.Equal(t, "0 of 5 jobs held\n", f.run("tree", "hold", id).ok())
	require.Contains(t, f.run("job", "show", id).ok(), "held by an operator")
	require.Regexp(t, `(?m) `+ids[4].String()+` ready chore, held$`, f.run("tree", "show", id).ok())
	require.Equal(t, "1 of 1 job released\n", f.run("job", "release", ids[4].String()).ok())
	require.Equal(t, "3 of 3 jobs released\n", f.run("job", "release", ids[1].String(), "--below").ok())
	require.Equal(t, "1 of 5 jobs due now\n", f.run("tree", "run-now", id).ok())
	require.Equal(t, "5 of 5 jobs reprioritized\n", f.run("tree", "priority", id, "--", "-10").ok())
	got := readJSON[view.JobAction](f.run("job", "priority", ids[2].String(), "7", "--json"))
	require.Equal(t, 1, got.Changed)
	require.Equal(t, store.ScopeJob, got.Scope)
	require.Contains(t, f.run("job", "priority", ids[2].String(), "8", "--dry-run").ok(), "set the priority of job "+ids[2].String()+" to 8: ")
	require.Contains(t, f.run("job", "priority", "--help").ok(), "coppice job priority 4711 5 --dry-run --json\n", "the ID comes first")
	f.run("job", "priority", ids[2].String(), "high").fails(2, `PRIORITY: invalid number "high"`)
	f.run("job", "priority", ids[2].String(), "40000").fails(exitUsage, "invalid PRIORITY 40000: expected")
	f.run("job", "priority", ids[2].String()).fails(2, "PRIORITY")
	var n int
	require.NoError(t, f.Pool.QueryRow(t.Context(), fmt.Sprintf(
		`SELECT count(*) FROM %s.audit WHERE action IN ('hold', 'release', 'run_now', 'priority')`, f.Schema)).Scan(&n))
	require.Equal(t, 6, n, "one row per action that changed something")

	f.run("tree", "hold", id).ok()
	f.run("tree", "dead-letter", id, "--yes").ok()
	require.NotContains(t, f.run("tree", "show", id).ok(), "held", "dead letters are held against retention")
	require.NotContains(t, f.run("job", "show", id).ok(), "held")
}

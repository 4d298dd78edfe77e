package cli

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testcheck"
	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

type chore struct{}

func (chore) Kind() string { return "chore" }

// plant inserts a tree: 0 root, 1 a branch with 2 and 3, of which 3 is due later, 4 a leaf.
func (w *world) plant() []tree.ID {
	w.t.Helper()
	st, err := store.New(w.Pool, w.Schema)
	require.NoError(w.t, err)
	w.t.Cleanup(func() { testcheck.AssertInvariants(w.t, st) })
	chores := func(options ...tree.Option) *tree.Node { return tree.New(chore{}, options...) }
	plan, err := tree.NewPlan(chores().Add(chores().Add(chores(), chores(tree.Delay(time.Hour))), chores()))
	require.NoError(w.t, err)
	rows, err := st.Insert(w.t.Context(), plan)
	require.NoError(w.t, err)
	ids := make([]tree.ID, len(rows))
	for i, r := range rows {
		ids[i] = r.ID
	}
	return ids
}

func TestANegativeNumberIsNoFlag(t *testing.T) {
	t.Parallel()
	newShell(t).run("job", "priority", "1", "-10").fails(exitUsage, `a negative number needs "--" before it, as in -- -10`)
}

func TestAnUnknownActionOfTheAuditIsRefused(t *testing.T) {
	t.Parallel()
	newShell(t).run("audit", "--action", "restored").fails(exitUsage, `invalid action "restored": expected one of cancel, deadline,`)
}

func TestADeadLetterIsSteeredElsewhere(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.put("dead_jobs", row{"id": 7})
	for _, act := range []string{"run-now", "cancel", "hold"} {
		w.run("job", act, "7").fails(exitFailed, "job 7 is in the dead-letter queue, not live; see coppice dlq show 7\n")
	}
}

func TestCancelShowsACountAndAsksFirst(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	ids := w.plant()
	id := ids[0].String()
	dry := w.run("tree", "cancel", ids[2].String(), "--dry-run")
	require.Equal(t, "cancel tree "+id+": 5 jobs live: 0 running, 2 ready, 1 scheduled, 2 waiting; 0 of them held; no changes made\n", dry.ok())
	w.run("tree", "cancel", id).fails(2, "stdin is not a terminal; pass --yes to confirm")
	w.terminal, w.answer = true, "n\n"
	w.run("tree", "cancel", id).fails(1, "aborted: no changes made")
	w.terminal = false

	w.run("job", "cancel", ids[1].String(), "--yes").fails(2, "has 2 live children; to cancel its descendants too, pass --below")
	refused := w.run("job", "dead-letter", ids[1].String(), "--dry-run")
	refused.fails(2, "has 2 live children; to dead-letter its descendants too, pass --below")
	require.NotContains(t, refused.err, "1 job live", "nobody is asked about what is refused")
	got := readJSON[view.Steer](w.run("job", "cancel", ids[1].String(), "--below", "--yes", "--json", "--actor", "ann", "--why", "storm"))
	require.Equal(t, view.Steer{
		Action: "cancel", Job: ids[1], Tree: ids[0], Scope: store.ScopeBranch,
		Reached: view.Reach{Jobs: 3, Ready: 1, Scheduled: 1, Waiting: 1}, Changed: 3,
	}, got)
	shown := w.run("job", "show", ids[1].String()).ok()
	require.Regexp(t, `(?m)^by +ann$`, shown)
	require.Regexp(t, `(?m)^error +storm$`, shown)
	require.Equal(t, "2 of 2 jobs cancelled\n", w.run("tree", "cancel", id, "--yes").ok())
	w.run("tree", "cancel", id, "--yes").fails(1, "no job of tree "+id+" is live")
	w.run("job", "cancel", id, "--yes").fails(1, "has already finished: it is cancelled")
	require.NotContains(t, w.run("tree", "list", "--finished").ok(), "closing")
	w.run("job", "cancel", "0", "--yes").fails(2, "ids start at 1")
	w.run("job", "cancel", "999999", "--yes").fails(1, "there is no job 999999")
}

func TestWhatIsBeingClosedAlreadyIsSaid(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.album()
	require.Equal(t, "0 of 1 job cancelled, 1 running asked to stop\n", w.run("job", "cancel", "6", "--yes").ok())
	require.Equal(t, "0 of 1 job in the dead-letter queue; it is already being closed: see \"coppice job explain 6\"\n",
		w.run("job", "dead-letter", "6", "--yes").ok())
	require.True(t, readJSON[view.Steer](w.run("job", "cancel", "6", "--yes", "--json")).Already)
	require.Regexp(t, `(?m) 6 running resize .*, closing as cancelled, attempt 2`, w.run("tree", "show", "1").ok())
}

func TestRescueTakesARunningJobFromItsWorker(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.album()
	w.run("job", "rescue", "6").fails(2, "--yes")
	require.Equal(t, "1 of 1 job rescued\n", w.run("job", "rescue", "6", "--yes", "--why", "it hangs").ok())
	w.run("job", "rescue", "1", "--yes").fails(1, "job 1 is not running: it is waiting")
	require.Contains(t, w.run("audit", "--tree", "1").ok(), "it hangs")
}

func TestSealLetsAJobRunWhoseProducerIsGone(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	st, err := store.New(w.Pool, w.Schema)
	require.NoError(t, err)
	t.Cleanup(func() { testcheck.AssertInvariants(t, st) })
	plan, err := tree.NewPlan(tree.New(chore{}, tree.Open(time.Hour)))
	require.NoError(t, err)
	rows, err := st.Insert(t.Context(), plan)
	require.NoError(t, err)
	id := rows[0].ID.String()
	require.Contains(t, w.run("job", "explain", id).ok(), `unless it is sealed (see "coppice job seal"), it fails in 59m`)
	w.run("job", "seal", id).fails(exitUsage, "pass --yes")
	require.Equal(t, "1 of 1 job sealed\n", w.run("job", "seal", id, "--yes", "--why", "the import died").ok())
	require.Contains(t, w.run("job", "show", id).ok(), "ready")
	require.Regexp(t, `seal .*the import died`, w.run("audit", "--job", id).ok())
	require.Equal(t, "0 of 1 job sealed\n", w.run("job", "seal", id, "--yes").ok(), "it was before")
	require.Len(t, lines(w.run("audit", "--job", id).ok()), 2, "a heading and one act")
	w.run("job", "seal", "999999", "--yes").fails(exitFailed, "there is no job 999999")
}

// TestASealThatHasAJobGiveUpSaysSoAndEndsIt has nobody else who would: no worker and no reaper runs.
func TestASealThatHasAJobGiveUpSaysSoAndEndsIt(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	st, err := store.New(w.Pool, w.Schema)
	require.NoError(t, err)
	t.Cleanup(func() { testcheck.AssertInvariants(t, st) })
	w.put("jobs", row{
		"id": 1, "state": "waiting", "round": 1, "sealed": false, "seal_by": "tomorrow", "on_dead": "fail", "tolerate_ratio": 0.1, "pending": 1, "dead": 1,
	})
	w.put("dead_jobs", row{"id": 2, "root_id": 1, "parent_id": 1})
	w.put("jobs", row{"id": 3, "root_id": 1, "parent_id": 1})
	require.Equal(t, "1 of 1 job sealed; it fails because too many of its children are dead\n", w.run("job", "seal", "1", "--yes").ok())
	require.Contains(t, w.run("dlq", "show", "1").ok(), "1 of 2 children of job 1 had died when it was sealed")
	w.run("dlq", "show", "3").ok()
}

func TestATreeThatIsBeingCancelledIsNotStalled(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.album() // stalled at 7, a finalizer with no live child
	w.exec(`UPDATE {s}.jobs SET stalled_at = now() WHERE id = 1`)
	require.Regexp(t, `(?m)^ +1 +album +media +stalled `, w.run("tree", "list", "--stalled").ok())
	w.run("tree", "cancel", "1", "--yes").ok()
	require.Contains(t, w.run("tree", "list", "--stalled").err, "no trees found")
	require.Contains(t, w.run("tree", "list").ok(), "closing as cancelled")
	for _, look := range []string{"tree show", "job show", "tree explain"} {
		require.NotRegexp(t, `1 stalled|waiting, stalled|blocking their parents`, w.run(append(strings.Fields(look), "1")...).ok(), look)
	}
}

func TestADeadLetterByHandCountsWhatFailsWithIt(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	ids := w.plant()
	w.exec(`UPDATE {s}.jobs SET on_dead = 'fail'`)
	require.Equal(t, "5 jobs in the dead-letter queue, 4 more than selected\n", w.run("job", "dead-letter", ids[2].String(), "--yes").ok())
}

// TestEveryActCountsFirstAndAsksAPersonUnlessToldNotTo goes through all verbs, for a tree, a job and a queue.
func TestEveryActCountsFirstAndAsksAPersonUnlessToldNotTo(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	w := newWorld(t)
	id := w.plant()[0].String()
	acts := [][]string{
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
		require.NoError(t, w.Pool.QueryRow(t.Context(), `SELECT count(*) FROM `+w.Schema+`.audit`).Scan(&n))
		return n
	}
	w.terminal, w.answer = true, "n\n"
	for _, act := range acts {
		w.run(act...).fails(1, "Continue? [y/N]")
		require.Regexp(t, `(^|\n)`+act[1]+` .*[0-9] ready`, w.run(act...).err, "%v", act)
	}
	require.Zero(t, audits(), "aborted: no changes made")
	for _, act := range acts {
		got := w.run(append(act, "--yes", "--json", "--actor", "ann", "--why", "storm")...)
		got.ok()
		require.NotContains(t, got.err, "Continue?")
		require.Regexp(t, `[0-9] ready`, got.err, "%v", act)
	}
	require.Positive(t, audits())
}

func TestWhatTheAuditCannotTakeIsAWrongCommandLine(t *testing.T) {
	t.Parallel()
	w := newShell(t) // nothing is counted or asked first: no database is there
	long := strings.Repeat("x", store.MaxReasonBytes+1)
	for _, act := range []string{
		"tree cancel 1", "job hold 1 --dry-run", "queue pause q", "queue retention q --dead 1h", "limit set k --max 1", "dlq retry 1", "dlq delete 1", "dlq keep 1",
		"dlq edit 1 --priority 1", "dlq bulk pause 1", "doctor --repair",
	} {
		w.run(append(strings.Fields(act), "--actor", "")...).fails(exitUsage, "the audit needs an actor")
		w.run(append(strings.Fields(act), "--why", long)...).fails(exitUsage, "the reason is longer than 2048 bytes")
	}
}

func TestHoldsPrioritiesAndRunNowFromTheCommandLine(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	w := newWorld(t)
	ids := w.plant()
	id := ids[0].String()
	require.Equal(t, "5 of 5 jobs held\n", w.run("tree", "hold", id, "--why", "look first").ok())
	require.Equal(t, "0 of 5 jobs held\n", w.run("tree", "hold", id).ok())
	require.Contains(t, w.run("job", "show", id).ok(), "held by an operator")
	require.Regexp(t, `(?m) `+ids[4].String()+` ready chore, held$`, w.run("tree", "show", id).ok())
	require.Equal(t, "1 of 1 job released\n", w.run("job", "release", ids[4].String()).ok())
	require.Equal(t, "3 of 3 jobs released\n", w.run("job", "release", ids[1].String(), "--below").ok())
	require.Equal(t, "1 of 5 jobs due now\n", w.run("tree", "run-now", id).ok())
	require.Equal(t, "5 of 5 jobs reprioritized\n", w.run("tree", "priority", id, "--", "-10").ok())
	got := readJSON[view.Steer](w.run("job", "priority", ids[2].String(), "7", "--json"))
	require.Equal(t, 1, got.Changed)
	require.Equal(t, store.ScopeJob, got.Scope)
	require.Contains(t, w.run("job", "priority", "--help").ok(), "coppice job priority 4711 5 --dry-run --json\n", "the ID comes first")
	w.run("job", "priority", ids[2].String(), "high").fails(2, `PRIORITY: invalid number "high"`)
	w.run("job", "priority", ids[2].String(), "40000").fails(exitUsage, "invalid PRIORITY 40000: expected")
	w.run("job", "priority", ids[2].String()).fails(2, "PRIORITY")
	var n int
	require.NoError(t, w.Pool.QueryRow(t.Context(), fmt.Sprintf(
		`SELECT count(*) FROM %s.audit WHERE action IN ('hold', 'release', 'run_now', 'priority')`, w.Schema)).Scan(&n))
	require.Equal(t, 6, n, "one row an act that changed something")

	w.run("tree", "hold", id).ok()
	w.run("tree", "dead-letter", id, "--yes").ok()
	require.NotContains(t, w.run("tree", "show", id).ok(), "held", "dead letters are held against retention")
	require.NotContains(t, w.run("job", "show", id).ok(), "held")
}

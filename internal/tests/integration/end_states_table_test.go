package integration_test

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// tableCase is a scheduled run whose step "job" is in the state under test. Its independent step "other" has completed.
type tableCase struct {
	*endings
	scheduler *schedule.Scheduler
	root, job tree.ID
	orphan    tree.ID // the dead letter whose retry would reopen the job
	ofTree    bool    // the state is that of the tree, and the job is dead
}

func (c *tableCase) backfill() int { return c.backfillPeriods("") }

func (c *tableCase) backfillPeriods(periods string) int {
	tick := time.Date(2024, time.February, 29, 0, 0, 0, 0, time.UTC)
	o := schedule.BackfillOptions{From: tick, To: tick, Rerun: true, Periods: periods, Allow: "decided,pending"} // the hazards have the stops
	plan, err := c.scheduler.Backfill(c.T.Context(), "s", o, storetest.Actor())
	require.NoError(c.T, err)
	started, err := c.scheduler.RunDue(c.T.Context())
	require.NoError(c.T, err)
	require.Equal(c.T, plan.GivenUp == "", plan.Ticks+plan.Withheld == 1)
	return started
}

// start inserts the tree. With a child, the step has a dead child, which it tolerates.
func (c *tableCase) start(child bool, options ...tree.Option) {
	job := keyed("job")
	if child {
		job = job.With(tree.OnDead(tree.Proceed)).Add(keyed("child"))
	}
	root := storetest.Tree(job, keyed("other")).With(tree.OnDead(tree.Fail)).With(options...)
	c.Exec(storetest.DeleteSchedulesSQL)
	definition := schedule.Definition{Name: "s", Cron: "0 0 29 2 *", Overlap: schedule.OverlapAllow, Job: root}
	c.must(c.scheduler.Create(c.T.Context(), definition, storetest.Actor()))
	c.backfill()
	c.root = c.MustJob(c.run("other")).RootID
	c.job, c.orphan = c.root+1, c.root+1
	if child {
		c.orphan = c.run("!child")
	}
}

// reach builds a tree in a state.
func (c *tableCase) reach(state endstate.State) {
	undo, cleanup := tree.UndoOnFailure(failureJob()), tree.OnFailure(failureJob())
	failed := func(then string, options ...tree.Option) { c.start(false, options...); c.run("!job " + then) }
	map[endstate.State]func(){
		endstate.Completed: func() { c.start(true); c.run("job default") },
		endstate.Skipped: func() {
			c.start(true)
			outcome := storetest.Completed(&c.MustClaim(c.w, "job", 1)[0])
			outcome.Error = "nothing to do"
			c.MustSettle(c.w, outcome)
			c.run("default")
		},
		endstate.CompletedByOperator: func() { failed(""); c.complete(c.job) },
		endstate.Dead:                func() { failed("") },
		endstate.Kept:                func() { failed(""); c.must(c.letters.Keep(c.T.Context(), storetest.Actor(), c.job)) },
		endstate.Dismissed:           func() { c.start(true); c.dismiss(c.run("!job")) },
		endstate.Cancelled:           func() { c.start(true); c.MustCancel(c.root, store.ScopeTree) },
		endstate.Purged:              func() { c.start(true); c.MustDeleteDead(c.run("!job")) },
		endstate.Undoing:             func() { failed("", undo) },
		endstate.Undone:              func() { failed("failure", undo) },
		endstate.UndoFailed:          func() { failed("!failure", undo); c.purge("failure") },
		endstate.FailureJobLive:      func() { failed("", cleanup) },
		endstate.FailureJobRetried:   func() { failed("", cleanup); c.MustRestore(deadletter.RestoreOptions{}, c.run("!failure")) },
		endstate.Superseded:          func() { failed(""); c.backfill(); c.run("job other default") },
		endstate.GivenUp:             func() { failed(""); c.giveUp(c.root) },
		endstate.RelatedRunLive: func() {
			failed("", tree.UndoOnFailure(failureJob(), tree.FailureCancelled))
			first := c.root
			c.root = c.rerun(first, store.RerunOptions{}).Tree
			c.job = c.run("other !job")
			c.orphan = c.job
			c.MustRestore(deadletter.RestoreOptions{}, first)
		},
	}[state]()

	ofTree, err := endstate.OfTree(c.T.Context(), c.db, c.db.Autocommit(), c.root)
	require.NoError(c.T, err)
	if c.ofTree = ofTree.Find(state) != nil; !c.ofTree {
		require.Equal(c.T, state, c.state())
	}
}

func (c *tableCase) state() endstate.State {
	state, err := endstate.OfJob(c.T.Context(), c.db, c.db.Autocommit(), c.job)
	require.NoError(c.T, err)
	return state
}

// snapshot returns a function that puts back the rows that the operations change. It bypasses no trigger, so it restores the tables
// that triggers write last.
func (c *tableCase) snapshot() (restore func()) {
	var script strings.Builder
	for table := range strings.FieldsSeq(`history dismissed_jobs dismissed_results results dead_jobs jobs audit failures failure_jobs reruns
		schedules schedule_runs periods period_runs period_steps period_changes`) {
		rows := c.QueryText(`SELECT quote_literal(ARRAY(SELECT t FROM coppice.` + table + ` t))`)
		fmt.Fprintf(&script, `DELETE FROM coppice.%s; INSERT INTO coppice.%[1]s OVERRIDING SYSTEM VALUE
			SELECT * FROM unnest(%s::coppice.%[1]s[]);`, table, rows)
	}
	return func() { c.Exec(`DELETE FROM coppice.jobs;` + script.String()) }
}

func verdictOf(done, warned bool) endstate.Verdict {
	switch {
	case !done:
		return endstate.No
	case warned:
		return endstate.Warn
	}
	return endstate.Yes
}

func (c *tableCase) retried(r *dlq.Retried, err error) endstate.Verdict {
	require.NoError(c.T, err)
	return verdictOf(c.state() == endstate.Live, r.AlreadyRerun+r.GivenUp+r.BesideFailureJob > 0)
}

func (c *tableCase) decided(d *dlq.Decided, err error) endstate.Verdict {
	require.NoError(c.T, err)
	return verdictOf(d.Changed == 1, false)
}

func (c *tableCase) repeated(o store.RerunOptions) endstate.Verdict {
	r, err := c.RerunTree(c.T.Context(), c.root, o, storetest.Actor())
	if err != nil {
		require.ErrorIs(c.T, err, store.ErrRerunRefused)
		return endstate.No
	}
	copied := c.States(r.Tree + 1)[0]
	if copied == tree.Completed {
		return endstate.Reuse
	}
	return verdictOf(copied.Live(), slices.ContainsFunc(r.Warnings, regexp.MustCompile("superseded by|given up|in progress").MatchString))
}

// try applies an operation to the job, and reports what became of it. If insist is set, the operator asks for exactly that.
func (c *tableCase) try(ctx context.Context, op endstate.Operation, insist bool) endstate.Verdict {
	by, o, before := storetest.Actor(), dlq.Options{AllowUndone: insist, Allow: tree.Allow{tree.FindingDoneElsewhere}}, c.state()
	switch op {
	case endstate.RetryByID:
		return c.retried(c.letters.Retry(ctx, by, o, c.job))
	case endstate.RetryByFilter:
		return c.retried(c.letters.RetryMatching(ctx, by, o, dlq.Filter{RootID: c.root}, nil))
	case endstate.Reopen:
		o.Reopen = true
		return c.retried(c.letters.Retry(ctx, by, o, c.orphan))
	case endstate.Detach:
		o.Detach = true
		c.must(c.letters.Delete(ctx, by, c.root))
		return c.retried(c.letters.Retry(ctx, by, o, c.job))
	case endstate.Skip:
		o.SkipSuperseded = true
		c.Exec(`UPDATE coppice.dead_jobs SET dropped_key = 'k' WHERE id = $1`, c.job)
		c.MustInsert(storetest.Deduped("k"))
		r, err := c.letters.Retry(ctx, by, o, c.job)
		require.NoError(c.T, err)
		return verdictOf(c.state() != before, r.AlreadyRerun+r.GivenUp+r.BesideFailureJob > 0)
	case endstate.Rerun:
		if insist && !c.ofTree {
			return c.repeated(store.RerunOptions{From: c.job, Allow: tree.Allow{tree.FindingDecided, tree.FindingPending}})
		}
		return c.repeated(store.RerunOptions{AllowUndone: insist})
	case endstate.RerunFrom:
		return c.repeated(store.RerunOptions{FromKey: "other", AllowUndone: insist})
	case endstate.Backfill:
		if insist && c.QueryInt(`SELECT count(given_up_at) FROM coppice.periods`) > 0 {
			return verdictOf(c.backfillPeriods("2024-02-29T00:00:00Z") == 1, false)
		}
		return verdictOf(!insist && c.backfill() == 1, false)
	case endstate.Complete:
		return c.decided(c.letters.Complete(ctx, by, decisionOn(c.job), []byte(`1`)))
	case endstate.Dismiss:
		return c.decided(c.letters.Dismiss(ctx, by, decisionOn(c.job)))
	case endstate.Undismiss:
		if c.ofTree {
			c.dismiss(c.job)
		}
		return c.decided(c.letters.Undismiss(ctx, by, decisionOn(c.job)))
	case endstate.Delete:
		if insist {
			return c.decided(c.letters.DeleteDismissed(ctx, by, decisionOn(c.job)))
		}
		c.must(c.letters.Delete(ctx, by, c.job))
	case endstate.Purge:
		for _, queue := range []string{"child", "job", "default"} {
			c.purge(queue)
		}
		c.Exec(`DELETE FROM coppice.history_parts; UPDATE coppice.history SET finished_at = finished_at - interval '400 days'`)
		c.MustPurgeHistory()
	default:
		c.T.Fatalf("no test applies %q", op)
	}
	return verdictOf(c.state() != before, false)
}

// The columns of imports and of coppice run are tested with those commands.
func TestOperationsFollowTheTableOfEndStates(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	c := &tableCase{endings: newEndings(t)}
	client, err := engine.NewClient(c.Pool(), engine.ClientConfig{})
	require.NoError(t, err)
	c.scheduler, err = schedule.New(client, schedule.Config{})
	require.NoError(t, err)
	for _, state := range endstate.States() {
		c.next(string(state))
		c.Exec(`DELETE FROM coppice.audit; DELETE FROM coppice.failures`)
		c.reach(state)
		restore := c.snapshot()
		for _, op := range endstate.Operations() {
			if op == endstate.Import || op == endstate.Continue || op == endstate.StartOver {
				continue
			}
			got, want := c.try(t.Context(), op, false), endstate.Decide(state, op)
			if !got.Allows() && c.try(t.Context(), op, true).Allows() {
				got = endstate.Ask
			}
			if want == endstate.Wait { // the state that follows has a row of its own
				want = endstate.No
			}
			assert.Equal(t, want, got, "%s, %s", state, op)
			if got != endstate.No || op == endstate.Detach || op == endstate.Rerun || op == endstate.RerunFrom { // which may change other jobs
				restore()
			}
		}
	}
}

func TestTableOfEndStatesIsCurrent(t *testing.T) {
	t.Parallel()
	const path, header = "../../../docs/reference/end-states.md", "| State and operation |"
	var table strings.Builder
	table.WriteString(header)
	for _, op := range endstate.Operations() {
		fmt.Fprintf(&table, " %s |", op)
	}
	table.WriteString("\n|" + strings.Repeat(" --- |", 1+len(endstate.Operations())))
	for _, state := range endstate.States() {
		fmt.Fprintf(&table, "\n| `%s` |", state)
		for _, op := range endstate.Operations() {
			fmt.Fprintf(&table, " %s |", endstate.Decide(state, op))
		}
	}
	page, err := os.ReadFile(path)
	require.NoError(t, err)
	before, rest, _ := strings.Cut(string(page), header)
	_, after, _ := strings.Cut(rest, "\n\n")
	want := before + table.String() + "\n\n" + after
	if os.Getenv("UPDATE_DOCS") != "" {
		page = []byte(want)
		require.NoError(t, os.WriteFile(path, page, 0o600))
	}
	require.Equal(t, want, string(page), "run make generate")
}

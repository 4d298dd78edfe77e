package enginetest_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// night has a schedule with one period, which it triggers.
type night struct {
	*enginetest.Env
	t       *testing.T
	db      *pgdb.DB
	store   *store.Store
	letters *dlq.Letters
	by      engine.By
	errs    map[string]error // what the jobs with these names return
}

func (n *night) must(_ any, err error) {
	n.t.Helper()
	require.NoError(n.t, err)
}

// start triggers a tree in which the named jobs die.
func (n *night) start(job *tree.Node, dying ...string) tree.ID {
	for _, name := range dying {
		n.errs[name] = engine.Fatal(errDown)
	}
	def := schedule.Definition{Name: "s", Cron: "@manual", Job: job, Params: []schedule.Param{{Name: "day", Date: "-1d"}}, ContinueOnFailure: true}
	n.must(n.Scheduler().Create(n.t.Context(), def, n.by))
	return n.trigger()
}

func (n *night) trigger() tree.ID {
	o := schedule.TriggerOptions{Params: map[string]string{"day": "2025-03-02"}, Allow: tree.Allow{tree.FindingPending}}
	run, err := n.Scheduler().TriggerWith(n.t.Context(), "s", o, n.by)
	require.NoError(n.t, err)
	return run.JobID
}

func (n *night) record() (period.Record, []period.Step) {
	n.t.Helper()
	records, err := period.List(n.t.Context(), n.db, n.db.Autocommit(), period.Query{Schedule: "s"})
	require.NoError(n.t, err)
	require.Len(n.t, records, 1)
	steps, err := period.Steps(n.t.Context(), n.db, n.db.Autocommit(), []tree.ID{records[0].Root})
	require.NoError(n.t, err)
	return records[0], steps
}

// is compares the record, as the state and its marks, followed by those of the steps.
func (n *night) is(want string) {
	n.t.Helper()
	mark := func(on bool, name string) string { return map[bool]string{true: "," + name}[on] }
	r, steps := n.record()
	got := []string{string(r.State) + mark(r.Missing, "missing") + mark(r.Partial, "partial") + mark(r.Withheld, "withheld")}
	for _, s := range steps {
		got = append(got, fmt.Sprintf("%s=%s%s%s", s.Name, s.State, mark(s.ByOperator, "operator"), mark(s.Reused, "reused")))
		require.Equal(n.t, s.State == period.Pending || s.State == period.Stalled, s.EndedAt.IsZero(), s.Name)
	}
	require.Equal(n.t, want, strings.Join(got, " "))
}

func (n *night) runsTo(want string) {
	n.t.Helper()
	n.RunUntilBlocked(n.t)
	n.is(want)
}

func (n *night) retry(o dlq.Options) {
	clear(n.errs)
	n.must(n.letters.RetryMatching(n.t.Context(), n.by, o, dlq.Filter{All: true}, nil))
}

func twoSteps(options ...tree.Option) *tree.Node {
	return tree.New(stamped{}, options...).Add(stamp("a"), stamp("b", "a"))
}

func about(id tree.ID) dlq.Decision { return dlq.Decision{Filter: dlq.Filter{IDs: []tree.ID{id}}} }

// nights runs cases on one database.
func nights(t *testing.T, history time.Duration, cases map[string]func(*night)) {
	t.Helper()
	n := &night{by: engine.By{Actor: "ada", Reason: "outage"}, errs: map[string]error{}}
	reg := engine.NewRegistry()
	engine.MustWork(reg, func(_ context.Context, job *engine.Job[stamped]) (string, error) { return "ok", n.errs[job.Args.Name] })
	engine.MustFinalize(reg, func(context.Context, *engine.Job[stamped], *engine.Children) (string, error) { return "ok", nil })
	n.Env = enginetest.New(t, reg, enginetest.Config{Client: engine.ClientConfig{Logger: slog.New(slog.DiscardHandler)}})
	n.store = n.Client().Store()
	n.db = pgdb.Of(n.store)
	n.letters = dlq.New(n.store)
	for name, test := range cases {
		t.Run(fmt.Sprint(name, ", history ", history), func(t *testing.T) {
			n.t = t
			n.Reset(t)
			clear(n.errs)
			n.must(n.store.SetHistoryRetention(t.Context(), tree.DefaultQueue, &history, n.by))
			test(n)
			testcheck.AssertInvariants(t, n.store)
		})
	}
}

func TestThePeriodFollowsItsTree(t *testing.T) { //nolint:tparallel // the cases share one database
	testspeed.Slow(t)
	t.Parallel()
	cases := map[string]func(*night){
		"each step is recorded as it completes": func(n *night) {
			n.start(twoSteps())
			n.is("running a=pending b=pending")
			n.Step(n.t)
			n.is("running a=completed b=pending")
			n.runsTo("completed a=completed b=completed")
		},
		"a fan-out adds no steps": func(n *night) {
			n.errs["root"] = engine.FanOut(stamp("x"), stamp("y"))
			n.start(tree.New(stamped{"root"}), "y")
			n.runsTo("stalled,missing")
			n.retry(dlq.Options{})
			n.runsTo("completed")
		},
		"a row dies and is retried": func(n *night) {
			n.errs["a"] = engine.FanOut(stamp("row"))
			n.start(twoSteps(), "row")
			n.runsTo("stalled,missing a=stalled b=pending")
			n.retry(dlq.Options{})
			n.is("running,missing a=pending b=pending")
			n.runsTo("completed a=completed b=completed")
		},
		"the root dies, and is retried in bulk": func(n *night) {
			n.start(twoSteps(tree.OnDead(tree.Fail)), "a")
			n.runsTo("dead,missing a=dead b=dead")
			clear(n.errs)
			b, err := n.letters.Start(n.t.Context(), n.by, dlq.BulkSpec{Kind: dlq.BulkRetry, Filter: dlq.Filter{All: true}})
			require.NoError(n.t, err)
			n.must(bulk.Run(n.t.Context(), pgdb.Of(n.store), b.ID, nil))
			n.is("running,missing a=pending b=pending")
		},
		"a deadline passes": func(n *night) {
			n.start(twoSteps(tree.Deadline(time.Hour)))
			n.Step(n.t)
			n.Advance(n.t, 2*time.Hour)
			n.is("cancelled,missing a=completed b=cancelled")
		},
		"the handler cancels the root": func(n *night) {
			n.errs["root"] = engine.Cancel(errDown)
			n.start(tree.New(stamped{"root"}))
			n.runsTo("cancelled,missing")
		},
		"a step skips itself": func(n *night) {
			n.errs["b"] = engine.Skip("nothing to do")
			n.start(twoSteps())
			n.runsTo("completed a=completed b=skipped")
		},
		"a dismissal outlasts its evidence": func(n *night) {
			root := n.start(twoSteps(), "b")
			n.RunUntilBlocked(n.t)
			n.must(n.letters.Dismiss(n.t.Context(), n.by, about(root+2)))
			n.runsTo("completed,partial,withheld a=completed b=dismissed")
			n.must(n.Pool().Exec(n.t.Context(), n.db.SQL(`DELETE FROM {s}.history; DELETE FROM {s}.dismissed_jobs`)))
			n.is("completed,partial,withheld a=completed b=dismissed")
		},
		"a dismissal is undone, and one is deleted": func(n *night) {
			root := n.start(tree.New(stamped{"root"}), "root")
			n.RunUntilBlocked(n.t)
			n.must(n.letters.Dismiss(n.t.Context(), n.by, about(root)))
			n.is("cancelled,missing,withheld")
			n.must(n.letters.Undismiss(n.t.Context(), n.by, about(root)))
			n.is("dead,missing")
			n.must(n.letters.Dismiss(n.t.Context(), n.by, about(root)))
			n.must(n.letters.DeleteDismissed(n.t.Context(), n.by, about(root)))
			n.is("cancelled,missing")
		},
		"an operator completes a step": func(n *night) {
			root := n.start(twoSteps(), "a")
			n.RunUntilBlocked(n.t)
			n.must(n.letters.Complete(n.t.Context(), n.by, about(root+1), []byte(`"ok"`)))
			n.runsTo("completed,withheld a=completed,operator b=completed")
		},
		"an operator completes a row": func(n *night) {
			root := n.start(stamps(stamp("a").Add(stamp("row"))), "row")
			n.RunUntilBlocked(n.t)
			n.must(n.letters.Complete(n.t.Context(), n.by, about(root+2), []byte(`"ok"`)))
			n.runsTo("completed,withheld a=completed")
		},
		"an approval is no operator's completion": func(n *night) {
			root := n.start(stamps(tree.WaitFor("approval", time.Hour, tree.Key("a"))))
			n.must(n.Client().SendSignal(n.t.Context(), root, engine.Delivery{Name: "approval", Actor: "ada"}))
			n.runsTo("completed a=completed")
		},
		"the dead letters are deleted": func(n *night) {
			n.start(twoSteps(tree.OnDead(tree.Fail)), "b")
			n.RunUntilBlocked(n.t)
			n.must(n.letters.DeleteMatching(n.t.Context(), n.by, dlq.Filter{All: true}, nil))
			n.is("dead,missing a=completed b=dead")
		},
		"an undo fails, and is retried": func(n *night) {
			n.start(twoSteps(tree.UndoOnFailure(tree.New(stamped{"undo"}))), "b", "undo")
			n.runsTo("dead,missing,withheld a=completed b=dead")
			n.retry(dlq.Options{})
			n.runsTo("dead,missing a=completed b=dead")
		},
		"a completion ends the giving up": func(n *night) {
			root := n.start(tree.New(stamped{"root"}), "root")
			n.RunUntilBlocked(n.t)
			r, _ := n.record()
			n.must(period.GiveUp(n.t.Context(), n.db, n.db.Autocommit(), "s", []period.Key{r.Key}, n.by))
			n.is("dead")
			clear(n.errs)
			n.must(n.letters.Retry(n.t.Context(), n.by, dlq.Options{}, root))
			n.runsTo("completed")
			n.errs["root"] = engine.Fatal(errDown)
			n.trigger()
			n.runsTo("dead,missing")
		},
		"the end of an earlier tree changes nothing": func(n *night) {
			first := n.start(twoSteps(), "a")
			n.RunUntilBlocked(n.t)
			clear(n.errs)
			n.trigger()
			n.RunUntilBlocked(n.t)
			n.must(n.letters.Dismiss(n.t.Context(), n.by, about(first+1)))
			n.runsTo("completed a=completed b=completed")
		},
	}
	nights(t, 0, cases)

	cases["a rerun keeps the times of what it reuses, and the old tree can take over again"] = func(n *night) {
		root := n.start(twoSteps(tree.OnDead(tree.Fail)), "b")
		n.RunUntilBlocked(n.t)
		_, before := n.record()
		n.must(n.store.RerunTree(n.t.Context(), root, store.RerunOptions{FromKey: "b"}, n.by))
		n.is("running,missing a=completed,reused b=pending")
		r, after := n.record()
		require.Equal(n.t, before[0].EndedAt, after[0].EndedAt)
		runs, err := period.OfTrees(n.t.Context(), n.db, n.db.Autocommit(), []tree.ID{root})
		require.NoError(n.t, err)
		require.Equal(n.t, r.Root, runs[root].Current)
		n.RunUntilBlocked(n.t)
		n.must(n.letters.Retry(n.t.Context(), n.by, dlq.Options{}, root))
		n.is("running,missing a=completed b=pending")
	}
	cases["completed parents are reopened"] = func(n *night) {
		n.start(stamps(stamp("a").Add(stamp("group").With(tree.Tolerate(1)).Add(stamp("row")))), "row")
		n.runsTo("completed,partial a=completed")
		n.retry(dlq.Options{Reopen: true})
		n.is("running a=pending")
		n.runsTo("completed a=completed")
	}
	nights(t, 7*oneDay, cases)
}

func TestPeriodsAreRecordedInATestsTransaction(t *testing.T) {
	t.Parallel()
	reg := engine.NewRegistry()
	engine.MustWork(reg, func(context.Context, *engine.Job[stamped]) (string, error) { return "ok", nil })
	tx := beginTx(t, enginetest.New(t, reg, enginetest.Config{}).Pool())
	n := &night{Env: enginetest.New(t, reg, enginetest.Config{Tx: tx}), t: t, by: engine.By{Actor: "ada"}}
	n.db = pgdb.Of(n.Client().Store())
	n.start(tree.New(stamped{}))
	n.runsTo("completed")
}

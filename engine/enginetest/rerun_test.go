package enginetest_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/encryption"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/engine/pipeline"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// stamped is a step whose result has its name, the number of the run that produced it, and its inputs.
type stamped struct{ Name string }

func (stamped) Kind() string { return "stamped" }

func stamp(key string, after ...string) *tree.Node {
	return tree.New(stamped{key}, tree.Key(key), tree.After(after...))
}

func stamps(steps ...*tree.Node) *tree.Node { return tree.New(stamped{}).Add(steps...) }

// reruns runs stamped steps, with encryption.
type reruns struct {
	*enginetest.Env
	t        *testing.T
	store    *store.Store
	registry *engine.Registry
	by       engine.By
	run      int    // 1 after an insert, and one more with each rerun
	fails    string // the step that dies
	charges  int    // by the step "order"
	recharge bool   // its finalizer has an effect of the same name
}

func newReruns(t *testing.T) *reruns {
	t.Helper()

	keys, err := encryption.NewKeyring(encryption.Key{ID: "k", Secret: []byte("0123456789abcdefghijklmnopqrstuv")})
	require.NoError(t, err)
	r := &reruns{t: t, registry: engine.NewRegistry(), by: engine.By{Actor: "ada"}, run: 1}
	engine.MustWork(r.registry, r.work)
	engine.MustFinalize(r.registry, r.finalize)
	r.Env = enginetest.New(t, r.registry, enginetest.Config{Client: engine.ClientConfig{Codec: keys}})
	r.store = r.Client().Store()
	return r
}

func (r *reruns) work(ctx context.Context, job *engine.Job[stamped]) (string, error) {
	out := fmt.Sprint(job.Args.Name, r.run)
	switch job.Args.Name {
	case r.fails:
		return "", engine.Fatal(errCorrupt)
	case "skip":
		return "", engine.Skip("nothing to do")
	case "pay":
		return engine.Effect(ctx, engine.Once, "charge", func(context.Context) (string, error) { return out, nil })
	case "order":
		if err := job.Effect(ctx, engine.Once, "charge", func(context.Context) error { r.charges++; return nil }); err != nil {
			return "", err
		}
		return "", engine.FanOut(stamp("x"))
	case "cursor":
		if err := job.SetProgress(ctx, 0, 1); err != nil {
			return "", err
		}
		fallthrough
	case "fan", "pages":
		return "", engine.FanOut(stamp("x"), stamp(out+"."))
	}
	inputs, err := job.Inputs(ctx)
	var values []string
	for key := range inputs {
		value, _ := engine.Input[string](ctx, key) // the result shows a missing one
		values = append(values, value)
	}
	slices.Sort(values)
	return strings.TrimSuffix(out+"("+strings.TrimSpace(strings.Join(values, " "))+")", "()"), err
}

func (r *reruns) finalize(ctx context.Context, job *engine.Job[stamped], kids *engine.Children) (string, error) {
	if job.Meta()["coppice.fanned_out"] != "" {
		r.t.Error("a fan-out changed the metadata that the handler sees")
	}
	if name := job.Args.Name; job.Round == 1 && (name == "pages" || name == "cursor") {
		return "", engine.FanOut(stamp("later"))
	}
	if r.recharge {
		if err := job.Effect(ctx, engine.Once, "charge", func(context.Context) error { r.charges++; return nil }); err != nil {
			return "", err
		}
	}
	var values []string
	for result, err := range engine.Results[string](ctx, kids) {
		if err != nil {
			return "", err
		}
		values = append(values, result.Value)
	}
	return fmt.Sprint(values), nil
}

func (r *reruns) start(node *tree.Node) tree.ID {
	r.run = 1
	id := r.Insert(r.t, node)
	r.RunUntilBlocked(r.t, id)
	return id
}

// rerun also checks that the dry run agrees, and the invariants of the new tree before it runs.
func (r *reruns) rerun(id tree.ID, from string) store.Rerun {
	r.t.Helper()
	plan, err := r.store.RerunTree(r.t.Context(), id, store.RerunOptions{FromKey: from, RepeatOnceOnly: true, DryRun: true}, engine.By{})
	require.NoError(r.t, err)
	done, err := r.store.RerunTree(r.t.Context(), id, store.RerunOptions{FromKey: from, RepeatOnceOnly: true}, r.by)
	require.NoError(r.t, err)
	plan.Tree = done.Tree
	require.Equal(r.t, plan, done)
	report, err := r.store.Check(r.t.Context(), store.CheckOptions{History: true})
	require.NoError(r.t, err)
	require.True(r.t, report.OK(), "%+v", report)
	r.run++
	return done
}

func (r *reruns) finish(id tree.ID, want string) tree.ID {
	r.t.Helper()
	r.Drain(r.t, id)
	require.Equal(r.t, want, enginetest.Result[string](r.t, r.Tree(r.t, id)))
	return id
}

func (r *reruns) again(id tree.ID, from, want string) tree.ID {
	r.t.Helper()
	return r.finish(r.rerun(id, from).Tree, want)
}

func (r *reruns) refused(id tree.ID, from, why string) {
	r.t.Helper()
	_, err := r.store.RerunTree(r.t.Context(), id, store.RerunOptions{FromKey: from}, r.by)
	require.ErrorIs(r.t, err, store.ErrRerunRefused)
	require.ErrorContains(r.t, err, why)
}

func (r *reruns) job(root tree.ID, key string) *enginetest.Job {
	return r.Tree(r.t, root).Children.RequireOne(r.t, enginetest.Like(stamped{key}))
}

func (r *reruns) must(_ any, err error) {
	r.t.Helper()
	require.NoError(r.t, err)
}

func (r *reruns) exec(sql string, args ...any) {
	r.must(r.Pool().Exec(r.t.Context(), strings.ReplaceAll(sql, "{s}", r.Schema()), args...))
}

func (r *reruns) cancel(id tree.ID) {
	r.must(r.Client().Cancel(r.t.Context(), id, engine.ScopeBranch, r.by))
}

func (r *reruns) approve(id tree.ID) {
	r.must(r.Client().SendSignal(r.t.Context(), id, engine.Delivery{Name: "ok", Payload: fmt.Sprint("yes", r.run), Actor: "ada"}))
}

func TestRerunRepeatsAStepAndWhatDependsOnIt(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	r := newReruns(t)
	first := r.start(stamps(stamp("d", "b", "c"), stamp("a"), stamp("b", "a"), stamp("c", "a")))
	second := r.again(first, "b", "[d2(b2(a1) c1(a1)) a1 b2(a1) c1(a1)]")
	r.finish(first, "[d1(b1(a1) c1(a1)) a1 b1(a1) c1(a1)]")
	r.exec(`DELETE FROM {s}.history WHERE root_id = $1`, first)
	third := r.again(second, "c", "[d3(b2(a1) c3(a1)) a1 b2(a1) c3(a1)]")
	r.again(third, "", "[d4(b4(a4) c4(a4)) a4 b4(a4) c4(a4)]")
}

func TestRerunOfEachShape(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	r := newReruns(t)
	nested := stamps(stamp("a"), stamp("p", "a").Add(stamp("x"), stamp("y")), stamp("z", "p"))
	group := tree.NewGroup(tree.Key("g"), tree.After("a"))
	for _, c := range []struct {
		node   *tree.Node
		reruns []string // pairs of a key and the result; each rerun is of the one before
	}{
		{tree.New(stamped{"a"}), []string{"", "a2"}},
		{stamps(stamp("a"), stamp("fan")), []string{"x", "[a1 [x2 fan1.1]]", "a", "[a3 [x2 fan1.1]]", "fan", "[a3 [x4 fan4.4]]"}},
		{stamps(stamp("a"), stamp("fan", "a")), []string{"x", "[a1 [x2 fan1.1]]", "a", "[a3 [x3 fan3.3]]"}},
		{nested, []string{"x", "[a1 [x2(a1) y1(a1)] z2([x2(a1) y1(a1)])]", "a", "[a3 [x3(a3) y3(a3)] z3([x3(a3) y3(a3)])]"}},
		{stamps(stamp("a"), group, stamp("b", "g")), []string{"b", "[a1 b2]", "a", "[a3 b3]"}},
		{stamps(stamp("a"), stamp("skip"), stamp("b", "a", "skip")), []string{"a", "[a2 b2(a2)]", "skip", "[a2 b3(a2)]"}},
		{tree.New(stamped{"pages"}), []string{"later", "[x1 pages1.1 later2]", "x", "[x3 pages1.1 later3]", "", "[x4 pages4.4 later4]"}},
		{tree.New(stamped{"pages"}).Add(stamp("a")), []string{"", "[a2 later2]"}},
		{tree.New(stamped{"cursor"}), []string{"later", "[x1 cursor1.1 later2]"}},
	} {
		id := r.start(c.node)
		for pair := range slices.Chunk(c.reruns, 2) {
			id = r.again(id, pair[0], pair[1])
		}
	}
}

func TestASingleRerunRepeatsAnEffectOnlyOnRequest(t *testing.T) {
	t.Parallel()
	r := newReruns(t)
	id := r.start(stamps(stamp("a"), stamp("pay")))
	for _, o := range []store.RerunOptions{{}, {DryRun: true}, {FromKey: "pay"}} {
		_, err := r.store.RerunTree(t.Context(), id, o, r.by)
		require.ErrorIs(t, err, store.ErrRerunRefused)
		require.Regexp(t, `charge in job \d+ \(pay\); the option repeat-once-only`, err.Error())
	}
	beside, err := r.store.RerunTree(t.Context(), id, store.RerunOptions{FromKey: "a"}, r.by)
	require.NoError(t, err, "it reuses the payment")
	r.run++
	r.finish(beside.Tree, "[a2 pay1]")
	r.again(beside.Tree, "pay", "[a2 pay3]")
}

func TestARerunSeesAnEffectFromBeforeAFanOut(t *testing.T) {
	t.Parallel()
	r := newReruns(t)
	id := r.start(tree.New(stamped{"order"}))
	for range 3 { // the later trees have not run the handler themselves
		_, err := r.store.RerunTree(t.Context(), id, store.RerunOptions{}, r.by)
		require.ErrorIs(t, err, store.ErrRerunRefused)
		require.ErrorContains(t, err, "an effect before the fan-out in job ")

		fromChild, err := r.store.RerunTree(t.Context(), id, store.RerunOptions{FromKey: "x"}, r.by)
		require.NoError(t, err, "it repeats only the finalizer")
		r.run++
		id = fromChild.Tree
		r.finish(id, fmt.Sprintf("[x%d]", r.run))
	}
	require.Equal(t, 1, r.charges)

	r.recharge = true
	r.again(id, "", "[x5]")
	require.Equal(t, 3, r.charges, "on request, and once in each round")
}

func TestABackfillRepeatsAnEffectOnlyOnRequest(t *testing.T) {
	t.Parallel()
	r := newReruns(t)
	r.must(r.Scheduler().Create(t.Context(), schedule.Definition{Name: "s", Cron: "0 0 29 2 *", Job: stamps(stamp("a"), stamp("pay", "a"))}, r.by))
	backfill := func(o schedule.BackfillOptions) error {
		o.From = time.Date(2024, time.February, 29, 0, 0, 0, 0, time.UTC)
		o.To, o.Rerun = o.From, true
		_, err := r.Scheduler().Backfill(t.Context(), "s", o, r.by)
		r.RunFor(t, time.Minute)
		return err
	}
	require.NoError(t, backfill(schedule.BackfillOptions{}), "the period has never run")
	require.Regexp(t, `charge in job \d+ \(pay\).*repeat-once-only`, backfill(schedule.BackfillOptions{}))
	require.Error(t, backfill(schedule.BackfillOptions{DryRun: true}))
	require.NoError(t, backfill(schedule.BackfillOptions{Skip: "pay"}))
	require.Error(t, backfill(schedule.BackfillOptions{}), "the run before the last has the effect")
	require.NoError(t, backfill(schedule.BackfillOptions{RepeatOnceOnly: true}))
}

func TestRerunAsksForALaterApprovalAgain(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	r := newReruns(t)
	id := r.Insert(t, stamps(stamp("a"), tree.WaitFor("ok", time.Hour, tree.Key("ok"), tree.After("a")), stamp("b", "ok"), stamp("pay", "b")))
	r.approve(id)
	r.finish(id, "[a1 yes1 b1(a1 yes1) pay1]")
	next := r.rerun(r.again(id, "b", "[a1 yes1 b2(a1 yes1) pay2]"), "a")
	require.Equal(t, 1, next.OnceOnly)
	require.Regexp(t, `charge in job \d+ \(pay\) signals must be sent again`, next.Warnings)
	require.Len(t, r.RunFor(t, 50*time.Minute), 1)
	r.approve(next.Tree)
	r.finish(next.Tree, "[a3 yes3 b3(a3 yes3) pay3]")

	id = r.Insert(t, stamps(stamp("a"), tree.WaitFor("ok", time.Hour)))
	r.approve(id)
	id = r.rerun(r.again(r.finish(id, "[a3 yes3]"), "a", "[a4 yes3]"), "").Tree
	r.RunFor(t, 59*time.Minute)
	require.Equal(t, tree.Waiting, r.Tree(t, id).Children[1].State)
	r.RunFor(t, 2*time.Minute)
	require.Equal(t, tree.ReasonSignalTimeout, r.Tree(t, id).Children[1].Reason)
}

func TestRerunOfFailedTreesAndTheirRetries(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	r := newReruns(t)
	letters := dlq.New(r.store)
	r.fails = "x"
	id := r.start(stamps(stamp("a"), stamp("fan"), stamp("b", "fan")).With(tree.OnMissing(tree.MissingCancel)))
	r.refused(id, "a", "has not ended")
	r.cancel(id)
	id = r.rerun(id, "a").Tree
	r.RunUntilBlocked(t, id)
	r.fails = ""
	r.must(letters.Retry(t.Context(), r.by, dlq.Options{}, r.job(id, "x").ID))
	r.finish(id, "[a2 [x2 fan1.1] b2([x2 fan1.1])]")

	r.fails = "b"
	dead := r.start(stamps(stamp("a"), stamp("b", "a"), stamp("c", "b")).With(tree.OnDead(tree.Fail)))
	tolerant := r.start(stamps(stamp("a"), stamp("p").With(tree.OnDead(tree.Proceed)).Add(stamp("b"), stamp("c"))))
	without, failedAgain := r.again(tolerant, "a", "[a2 [c1]]"), r.again(tolerant, "b", "[a1 [c1]]")
	r.fails = ""
	r.again(without, "b", "[a2 [b4 c1]]")
	for _, id := range []tree.ID{tolerant, failedAgain} {
		r.must(letters.Retry(t.Context(), r.by, dlq.Options{Reopen: true}, r.job(id, "b").ID))
		r.finish(id, "[a1 [b4 c1]]")
	}
	r.again(dead, "b", "[a1 b5(a1) c5(b5(a1))]")
	r.must(letters.Retry(t.Context(), r.by, dlq.Options{}, dead))
	r.finish(dead, "[a1 b5(a1) c5(b5(a1))]")

	id = r.Insert(t, stamps(stamp("a"), stamp("b"), stamp("c", "b")))
	r.cancel(r.job(id, "b").ID)
	r.again(r.again(r.finish(id, "[a5]"), "a", "[a6]"), "c", "[a6 b7 c7(b7)]")
}

func TestRerunOfOpenParents(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	r := newReruns(t)
	fill := func(id tree.ID) tree.ID {
		r.must(r.Client().AddChildren(t.Context(), id, stamp("x"), stamp("y")))
		require.NoError(t, r.Client().Seal(t.Context(), id))
		return id
	}
	open := stamps().With(tree.Open(time.Hour))
	r.again(r.again(r.finish(fill(r.Insert(t, open)), "[x1 y1]"), "y", "[x1 y2]"), "", "[x3 y3]")

	id := r.Insert(t, stamps(stamp("a"), stamp("p", "a").With(tree.Open(time.Hour))))
	r.Step(t, id)
	fill(r.job(id, "p").ID)
	r.again(r.finish(id, "[a3 [x3 y3]]"), "a", "[a4 [x4(a4) y4(a4)]]")

	id = r.Insert(t, open)
	r.cancel(id)
	r.refused(id, "", "never sealed")
}

func TestRerunRefusesWhatItCannotRepeat(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	r := newReruns(t)
	r.refused(r.start(tree.New(stamped{"cursor"})), "x", "only the checkpoint of round 2")
	id := r.start(stamps(stamp("a"), stamp("p").Add(stamp("x"), stamp("y").With(tree.KeepFor(0))), stamp("fan")))
	r.refused(id, "", "lacks 1 of its 2 children")
	r.refused(id, "x", "several jobs")
	r.refused(id, "typo", `no job "typo"`)
	r.refused(r.job(id, "a").ID, "", "not the root")
	r.refused(r.again(id, "a", "[a2 [x1 y1] [x1 fan1.1]]"), "p", "lacks 1 of its 2 children")

	r.exec(`UPDATE {s}.history SET meta = NULL`) // as 0.2.0 stores a fan-out
	r.refused(id, "fan", "stamped=true or stamped=false")
	for fansOut, want := range map[bool]string{true: "[a1 [x1 y1] [x2 fan2.2]]", false: "[a1 [x1 y1] [x2 fan1.2]]"} {
		done, err := r.store.RerunTree(t.Context(), id, store.RerunOptions{FromKey: "fan", FansOut: map[string]bool{"stamped": fansOut}}, r.by)
		require.NoError(t, err)
		r.finish(done.Tree, want)
	}
}

func TestRerunKeepsLimitsAndRestartsDeadlines(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	r := newReruns(t)
	node := stamps(stamp("a").With(tree.Group("g")), stamp("b")).With(tree.Deadline(time.Hour), tree.Dedup("d"))
	id := r.Insert(t, node)
	r.Step(t, id)
	r.must(r.store.LimitTree(t.Context(), id, 1, r.by))
	r.Drain(t, id)
	r.Advance(t, 3*time.Hour)
	r.Insert(t, node) // holds the dedup key
	id = r.rerun(id, "").Tree
	var limited int
	require.NoError(t, r.Pool().QueryRow(t.Context(), `SELECT count(limit_key) FROM `+r.Schema()+`.jobs WHERE tree_limit = 1`).Scan(&limited))
	require.Equal(t, []any{3, "g"}, []any{limited, r.job(id, "a").Options.GroupKey})
	r.Advance(t, 59*time.Minute)
	require.Equal(t, tree.Waiting, r.Tree(t, id).State)
	r.Advance(t, 2*time.Minute)
	require.Equal(t, tree.Cancelled, r.Tree(t, id).State)
	r.again(id, "", "[a3 b3]")
}

func TestRerunOfAScheduledRunWaitsForItsTurn(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	r := newReruns(t)
	definition := schedule.Definition{Name: "s", Cron: "0 0 29 2 *", Overlap: schedule.OverlapSkip, Job: stamps(stamp("a"), stamp("b", "a"))}
	r.must(r.Scheduler().Create(t.Context(), definition, r.by))
	first, err := r.Scheduler().Trigger(t.Context(), "s", "", r.by)
	require.NoError(t, err)
	r.Drain(t, first.JobID)
	second, err := r.Scheduler().Trigger(t.Context(), "s", "", r.by)
	require.NoError(t, err)
	id := r.rerun(first.JobID, "b").Tree
	root, err := r.store.Job(t.Context(), id)
	require.NoError(t, err)
	require.True(t, root.Held)
	require.Contains(t, string(root.Meta), r.Tree(t, first.JobID).Options.Meta[schedule.MetaTime])
	r.Drain(t, second.JobID)
	r.Advance(t, time.Minute)
	r.must(r.Scheduler().RunDue(t.Context()))
	r.finish(id, "[a1 b2(a1)]")
}

type stampedRun struct{}

func (stampedRun) Kind() string { return "stages" }

func TestRerunOfAPipelineFromEachStage(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	r := newReruns(t)
	type job = *engine.Job[stampedRun]
	first := pipeline.Then(pipeline.New[stampedRun](), "first", func(context.Context, job, engine.None) (string, error) {
		return fmt.Sprint("f", r.run), nil
	})
	listed := pipeline.Stream(first, "list", func(_ context.Context, _ job, in string, emit func(string, string) error) error {
		return emit("item", fmt.Sprint(in, " l", r.run))
	})
	each := pipeline.Each(listed, "each", func(_ context.Context, _ job, in string) (string, error) { return fmt.Sprint(in, " e", r.run), nil })
	merged := pipeline.Merge(each, "merge", func(ctx context.Context, _ job, in *pipeline.Results[string]) (out string, _ error) {
		for result, err := range in.All(ctx) {
			if err != nil {
				return "", err
			}
			out += result.Value
		}
		return out, nil
	})
	p := pipeline.Then(pipeline.Await[string](merged, "ok", time.Hour), "last",
		func(_ context.Context, _ job, in pipeline.Signal[string, string]) (string, error) {
			return fmt.Sprint(in.Input, " ", in.Payload, " ", r.run), nil
		})
	p.MustRegister(r.registry)
	for _, policy := range []tree.DeadPolicy{tree.Wait, tree.Proceed} { // the latter has a round for each stage, as in 0.2.0
		r.run = 1
		id := r.Insert(t, p.Node(stampedRun{}, tree.OnDead(policy)))
		r.approve(id)
		id = r.again(r.finish(id, "f1 l1 e1 yes1 1"), "last", "f1 l1 e1 yes1 2")
		for _, c := range [][2]string{
			{"ok", "f1 l1 e1 yes3 3"}, {"item", "f1 l1 e4 yes4 4"}, {"merge", "f1 l5 e5 yes5 5"}, {"first", "f6 l6 e6 yes6 6"}, {"", "f7 l7 e7 yes7 7"},
		} {
			id = r.rerun(id, c[0]).Tree
			r.approve(id)
			r.finish(id, c[1])
		}
	}
}

func TestRerunReusesNothingThatWasUndone(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	r := newReruns(t)
	steps, failureJob := stamps(stamp("a"), stamp("b", "a")), tree.New(stamped{"undo"})
	first := r.start(steps.With(tree.UndoOnFailure(failureJob)))
	r.fails = "b"
	asked, err := r.store.RerunTree(t.Context(), first, store.RerunOptions{FromKey: "b", UndoReused: true}, r.by)
	require.NoError(t, err)
	second := asked.Tree
	r.Step(t, second)
	r.refused(second, "", "has not finished undoing")
	r.RunUntilBlocked(t)
	r.refused(second, "b", "has undone")
	r.refused(first, "b", "has undone")

	notified := r.start(stamps(stamp("a"), stamp("b", "a")).With(tree.OnDead(tree.Fail), tree.OnFailure(failureJob)))
	r.fails = ""
	r.again(notified, "b", "[a1 b2(a1)]")
	r.again(r.again(second, "", "[a3 b3(a3)]"), "b", "[a3 b4(a3)]")
}

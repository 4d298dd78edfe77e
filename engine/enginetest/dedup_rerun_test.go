package enginetest_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// campaign fans out a group with one weeklyDigest.
type campaign struct {
	User      string
	Skips     bool // skip a duplicate
	NoHistory bool
}

func (campaign) Kind() string { return "campaign" }

func TestKeptKeysStandForWorkThatIsDone(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	var sent []string
	var fails string
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, func(_ context.Context, job *engine.Job[weeklyDigest]) (string, error) {
		if job.Args.User == "bad" {
			return "", engine.Fatal(errCorrupt)
		}
		sent = append(sent, job.Args.User)
		return "", nil
	})
	engine.MustWork(handlers, func(_ context.Context, job *engine.Job[campaign]) (string, error) {
		var options []tree.Option
		if job.Args.NoHistory {
			options = append(options, tree.KeepFor(0))
		}
		digest := tree.New(weeklyDigest{job.Args.User}, options...)
		if job.Args.Skips {
			digest = digest.With(tree.OnDuplicate(tree.Skip))
		}
		return "", engine.FanOut(tree.NewGroup(options...).Add(digest))
	})
	engine.MustFinalize(handlers, func(_ context.Context, job *engine.Job[campaign], _ *engine.Children) (string, error) {
		if job.Args.User == fails {
			return "", engine.Fatal(errCorrupt)
		}
		return "", nil
	})
	midnight := time.Date(2026, time.March, 10, 0, 0, 0, 0, time.UTC)
	env := enginetest.New(t, handlers, enginetest.Config{SchedulesFrom: midnight.Add(-time.Minute), Schedules: []schedule.Definition{
		{Name: "stored", Cron: "@daily", Job: tree.New(campaign{"stored", true, false})},
		{Name: "forgotten", Cron: "@daily", Job: tree.New(campaign{"forgotten", true, true}, tree.KeepFor(0))},
	}})
	r := &reruns{Env: env, t: t, store: env.Client().Store(), by: engine.By{Actor: "ada"}}
	ctx := t.Context()
	sends := func(want ...string) {
		t.Helper()
		env.RunUntilBlocked(t)
		require.ElementsMatch(t, want, sent)
		sent = nil
	}
	isKept := func(user string) bool {
		t.Helper()
		tx, err := env.Pool().Begin(ctx)
		require.NoError(t, err)
		receipt, err := env.Client().InTx(tx).Insert(ctx, tree.New(weeklyDigest{user}))
		require.NoError(t, tx.Rollback(ctx))
		require.NoError(t, err)
		return receipt.Duplicate
	}

	// A backfill repeats a tick, with or without history.
	env.RunFor(t, 2*time.Minute)
	sends("stored", "forgotten")
	for _, name := range []string{"stored", "forgotten", "forgotten"} {
		r.must(env.Scheduler().Backfill(ctx, name, schedule.BackfillOptions{From: midnight.Add(-time.Hour), To: midnight, Rerun: true}, r.by))
		env.RunFor(t, time.Minute)
		sends(name)
	}

	for name, noHistory := range map[string]bool{"history": false, "none": true} {
		a := name + " a"
		b := name + " b"
		first := r.start(tree.NewGroup().Add(
			tree.New(campaign{a, true, noHistory}, tree.Key("a")), tree.New(campaign{b, false, noHistory}, tree.Key("b")),
			tree.New(campaign{"stored", true, noHistory}), tree.New(weeklyDigest{name})))
		sends(a, b, name)
		r.must(r.store.RerunTree(ctx, first, store.RerunOptions{DryRun: true}, r.by))
		require.True(t, isKept(a), "after a dry run")
		latest := first
		for range 2 {
			latest = r.rerun(latest, "b").Tree
			sends(b)
			require.True(t, isKept(a), "reused")
		}
		r.rerun(latest, "a") // an earlier run has the key
		sends(a)
		require.True(t, isKept(b), "reused")
		r.rerun(first, "") // later runs have the keys
		sends(a, b, name)
		require.True(t, isKept(name), "its copy has no key to keep")
	}
	r.rerunAll(store.RerunBulkSpec{Where: []string{"key=a"}, RerunOptions: store.RerunOptions{FromKey: "a", Again: true}})
	sends("history a", "none a")

	// A retried parent does not fan out again.
	fails = "retried"
	parent := r.start(tree.New(campaign{User: fails}))
	sends("retried")
	fails = ""
	r.must(dlq.New(r.store).Retry(ctx, dlq.By{Actor: "ada"}, dlq.Options{}, parent))
	sends()
	require.Equal(t, tree.Completed, env.Tree(t, parent).State)
	require.True(t, isKept("retried"))

	// Only a completed undo frees keys.
	fails = "undo"
	r.start(tree.NewGroup(tree.UndoOnFailure(tree.New(campaign{User: "undo"}))).Add(
		tree.New(weeklyDigest{"undone"}, tree.Key("a"), tree.KeepFor(0)), tree.New(weeklyDigest{"bad"}, tree.After("a"))))
	sends("undone", "undo")
	require.True(t, isKept("undone"))
	fails = ""
	undo := env.Jobs(t).RequireOne(t, enginetest.Like(campaign{User: "undo"}))
	r.must(dlq.New(r.store).Retry(ctx, dlq.By{Actor: "ada"}, dlq.Options{}, undo.ID))
	sends()
	require.False(t, isKept("undone"))
	require.True(t, isKept("retried"), "another tree")

	// A cancellation frees the keys of unfinished jobs only.
	cancelled := env.Insert(t, tree.NewGroup().Add(tree.New(weeklyDigest{"early"}), tree.New(weeklyDigest{"late"}, tree.Delay(time.Hour))))
	env.Step(t, cancelled)
	r.must(r.store.Cancel(ctx, cancelled, store.ScopeTree, r.by))
	sends("early")
	require.True(t, isKept("early"))
	require.False(t, isKept("late"))

	// Neither a kept key nor its duplicate occupies a limit.
	require.NoError(t, r.store.SetLimit(ctx, "one", store.Limit{MaxRunning: 1}, r.by))
	for _, user := range []string{"early", "x", "y"} {
		r.must(env.Client().Insert(ctx, tree.New(weeklyDigest{user}, tree.Limit("one"))))
	}
	sends("x", "y")
	require.True(t, isKept("y"))

	// The purge of a dead letter neither keeps its key nor frees that of a later job.
	r.must(deadletter.SetDeadRetention(ctx, pgdb.Of(r.store), "brief", new(time.Minute), r.by))
	dead := r.start(tree.New(weeklyDigest{"bad"}, tree.Queue("brief")))
	r.start(tree.New(weeklyDigest{"bad"}, tree.Queue("brief"), tree.DedupBy(weeklyDigest{"later"})))
	r.start(tree.New(weeklyDigest{"later"}))
	sends("later")
	env.Advance(t, 10*time.Minute)
	r.must(deadletter.PurgeDead(ctx, pgdb.Of(r.store), "brief", 10))
	_, err := r.store.Job(ctx, dead)
	require.ErrorIs(t, err, store.ErrNotFound)
	require.False(t, isKept("bad"))
	require.True(t, isKept("later"))
}

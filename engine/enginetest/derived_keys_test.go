package enginetest_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// renamedDigest is weeklyDigest after a rename.
type renamedDigest struct{ weeklyDigest }

func (renamedDigest) Kind() string { return "renamed_digest" }

func digestHandlers(options ...engine.HandlerOption) *engine.Registry {
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, engine.NoResult(func(context.Context, *engine.Job[renamedDigest]) error { return nil }), options...)
	return handlers
}

func newDigest(user string, options ...tree.Option) *tree.Node {
	return tree.New(renamedDigest{weeklyDigest{user}}, options...)
}

func TestDerivedKeysHoldAcrossARename(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	ctx := t.Context()
	handlers := digestHandlers(engine.Alias("weekly_digest"))
	engine.MustWork(handlers, engine.NoResult(func(context.Context, *engine.Job[stamped]) error {
		return engine.FanOut(newDigest("done", tree.OnDuplicate(tree.Skip)), newDigest("new"))
	}))
	engine.MustFinalize(handlers, func(_ context.Context, _ *engine.Job[stamped], kids *engine.Children) (int, error) {
		return kids.Completed, nil
	})
	env := enginetest.New(t, handlers, enginetest.Config{})
	done := env.Run(t, tree.New(weeklyDigest{"done"})).ID
	live := env.Insert(t, tree.New(weeklyDigest{"live"}))

	producer, err := engine.NewClient(env.Pool(), engine.ClientConfig{}) // it knows no handlers
	require.NoError(t, err)
	require.NoError(t, pgx.BeginFunc(ctx, env.Pool(), func(tx pgx.Tx) error {
		got, insertErr := producer.InTx(tx).InsertMany(ctx, newDigest("done"), newDigest("live", tree.OnDuplicate(tree.Replace)))
		require.NoError(t, insertErr)
		require.Equal(t, []tree.ID{done, live}, []tree.ID{got[0].ID, got[1].ID})
		require.True(t, got[0].Completed)
		require.True(t, got[1].Replaced)
		return nil
	}))
	require.NoError(t, producer.Close(ctx))
	require.Equal(t, live, env.Insert(t, newDigest("live")))
	require.JSONEq(t, "1", string(env.Run(t, tree.New(stamped{})).Result), "a fan-out skips the work that is done")
	first := env.Insert(t, newDigest("rolling"))
	require.Equal(t, first, env.Insert(t, tree.New(weeklyDigest{"rolling"})), "a program that still has the old name")

	env.Inject(t, enginetest.OfKind("weekly_digest"), enginetest.Fail(engine.Fatal(errors.New("down"))).Times(2))
	superseded := env.Insert(t, tree.New(weeklyDigest{"superseded"}))
	needed := env.Insert(t, tree.New(weeklyDigest{"needed"}))
	env.Drain(t)
	env.Run(t, newDigest("superseded"))
	_, err = dlq.New(producer.Store()).Retry(ctx, dlq.By{Actor: "ada"}, dlq.Options{SkipSuperseded: true}, superseded, needed)
	require.NoError(t, err)
	require.Equal(t, tree.Cancelled, env.Tree(t, superseded).State)
	require.Equal(t, tree.Ready, env.Tree(t, needed).State)

	worker, err := engine.NewWorker(producer, digestHandlers(), engine.WorkerConfig{Queues: map[string]engine.QueueConfig{"idle": {}}})
	require.NoError(t, err)
	require.NoError(t, worker.Start(ctx))
	require.NoError(t, worker.Stop(ctx))
	got, err := producer.Insert(ctx, newDigest("done"))
	require.NoError(t, err)
	require.False(t, got.Duplicate, "without the alias, the old name may mean other work")
	require.NoError(t, producer.Close(ctx))
}

func TestDerivedKeysDuringAnUpgrade(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	env := enginetest.New(t, digestHandlers(), enginetest.Config{})
	err := pgx.BeginFunc(t.Context(), env.Pool(), func(tx pgx.Tx) error {
		_, err := tx.Exec(t.Context(), `DROP FUNCTION `+pgx.Identifier{env.Schema(), "withdraw_duplicates"}.Sanitize())
		require.NoError(t, err)
		_, err = env.Client().InTx(tx).Insert(t.Context(), newDigest("bob"))
		return err
	})
	require.ErrorContains(t, err, "migrate it first")
}

func TestPagesOfDuplicatesCostNoAttemptsUnlessTheyRepeat(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	pages := []string{"a", "b", "c", "d"}
	handlers := digestHandlers()
	engine.MustFinalize(handlers, engine.NoResultFinalizer(func(_ context.Context, job *engine.Job[stamped], _ *engine.Children) error {
		if job.Round > len(pages) {
			return nil
		}
		var children []*tree.Node
		for _, user := range pages[job.Round-1] {
			children = append(children, newDigest(string(user), tree.OnDuplicate(tree.Skip)))
		}
		return engine.FanOut(children...)
	}))
	env := enginetest.New(t, handlers, enginetest.Config{})
	run := func() tree.State {
		id := env.Insert(t, tree.New(stamped{}, tree.MaxAttempts(2)).Add())
		env.RunUntilBlocked(t)
		return env.Tree(t, id).State
	}
	require.Equal(t, tree.Completed, run())
	require.Equal(t, tree.Completed, run(), "every key is kept")
	pages = []string{"ab", "ba", "ab"}
	require.Equal(t, tree.Dead, run(), "the same page again")
}

func TestFailureJobsIgnoreTheDefaultKeysOfTheirKinds(t *testing.T) {
	t.Parallel()
	plan := func(job *tree.Node) (*tree.Plan, error) { return tree.NewPlan(newDigest("root", tree.OnFailure(job))) }
	got, err := plan(newDigest("ada").Add(newDigest("ada")))
	require.NoError(t, err)
	require.Equal(t, time.Hour, got.Specs[0].DedupFor)
	for _, spec := range got.Specs[0].FailureJob().Plan.Specs {
		require.Empty(t, spec.DedupKey)
		require.Zero(t, spec.DedupFor)
	}
	for _, key := range []tree.Option{tree.Dedup("k"), tree.DedupByArgs()} {
		_, err = plan(newDigest("ada", key))
		require.ErrorContains(t, err, "cannot have dedup keys")
	}
}

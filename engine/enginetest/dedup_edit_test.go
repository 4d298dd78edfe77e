package enginetest_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestKeyFromArgsFollowsTheEditOfADeadLetter(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	var sent []string
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, engine.NoResult(func(_ context.Context, job *engine.Job[weeklyDigest]) error {
		if job.Args.User == "bad" {
			return engine.Fatal(errCorrupt)
		}
		sent = append(sent, job.Args.User)
		return nil
	}))
	env := enginetest.New(t, handlers, enginetest.Config{})
	letters := dlq.New(env.Client().Store())
	ctx := t.Context()
	by := dlq.By{Actor: "ada"}
	skip := dlq.Options{SkipSuperseded: true}
	edit := dlq.Edit{Patch: []byte(`{"user": "ann"}`)}
	run := func(user string, options ...tree.Option) tree.ID {
		id := env.Insert(t, tree.New(weeklyDigest{user}, options...))
		env.RunUntilBlocked(t)
		return id
	}
	editAndRetry := func(id tree.ID, sends int, why string) {
		t.Helper()
		require.NoError(t, letters.Edit(ctx, by, id, edit))
		_, err := letters.Retry(ctx, by, skip, id)
		require.NoError(t, err)
		env.RunUntilBlocked(t)
		require.Len(t, sent, sends, why)
		sent = nil
		env.RunFor(t, 2*time.Hour) // until the key is free
	}

	id := run("bad")
	run("bad")
	_, err := letters.EditAndRetry(ctx, by, id, edit, skip)
	require.ErrorIs(t, err, store.ErrEditRefused)
	_, err = letters.EditMany(ctx, by, dlq.EditSpec{Filter: dlq.Filter{All: true}, Edit: edit, Retry: &skip, DryRun: true})
	require.ErrorIs(t, err, store.ErrEditRefused)
	editAndRetry(id, 1, "a job with the old args does not supersede it")

	id = run("bad")
	run("ann")
	editAndRetry(id, 1, "a job with the new args does")

	id = run("bad")
	_, err = letters.EditAndRetry(ctx, by, run("bad"), edit, dlq.Options{})
	require.NoError(t, err)
	editAndRetry(id, 1, "so does a job that was retried with the same correction")

	id = run("bad", tree.Dedup("user:7"))
	run("bad", tree.Dedup("user:7"))
	editAndRetry(id, 0, "any other key stays")
}

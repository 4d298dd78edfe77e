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
	"github.com/coppicehq/coppice/tree"
)

func TestAPausedRetryLosesDeadLettersOnlyAfterSevenDaysAndSaysSo(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, engine.NoResult(func(context.Context, *engine.Job[weeklyDigest]) error { return engine.Fatal(errCorrupt) }))
	env := enginetest.New(t, handlers, enginetest.Config{})
	letters := dlq.New(env.Client().Store())
	ctx := t.Context()
	by := dlq.By{Actor: "ada"}
	env.Insert(t, tree.New(weeklyDigest{"ann"}, tree.Queue("brief")))
	env.Insert(t, tree.NewGroup().Add(tree.New(weeklyDigest{"bob"}), tree.New(weeklyDigest{"cy"})))
	_, err := letters.SetRetention(ctx, by, "brief", time.Hour)
	require.NoError(t, err)
	retryAfterPause := func(pause time.Duration) *dlq.Bulk {
		env.RunUntilBlocked(t)
		bulk, err := letters.Start(ctx, by, dlq.BulkSpec{Kind: dlq.BulkRetry, Filter: dlq.Filter{All: true}})
		require.NoError(t, err)
		_, err = letters.Pause(ctx, by, bulk.ID)
		require.NoError(t, err)
		env.Advance(t, pause)
		_, err = letters.Resume(ctx, by, bulk.ID)
		require.NoError(t, err)
		bulk, err = letters.Run(ctx, bulk.ID, nil)
		require.NoError(t, err)
		return bulk
	}
	require.Empty(t, retryAfterPause(6*24*time.Hour).Why)
	require.Contains(t, retryAfterPause(8*24*time.Hour).Why, "did not restore at least 1 of its dead letters")
	require.Empty(t, retryAfterPause(time.Hour).Why)
}

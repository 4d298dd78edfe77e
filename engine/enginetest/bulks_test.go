package enginetest_test

import (
	"context"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestRunForCarriesOutBulkOperations(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	var outcome atomic.Pointer[error]
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, engine.NoResult(func(context.Context, *engine.Job[weeklyDigest]) error { return *outcome.Load() }))
	env := enginetest.New(t, handlers, enginetest.Config{MaxSteps: 20})
	letters := dlq.New(env.Client().Store())
	by := dlq.By{Actor: "ada"}
	const everyTenMinutes = 1.0 / 600
	retry := func(canary int) dlqtype.BulkID {
		b, err := letters.Start(t.Context(), by, dlq.BulkSpec{
			Kind: dlq.BulkRetry, Filter: dlq.Filter{All: true}, Pace: everyTenMinutes, Canary: &dlq.Canary{Trees: canary},
		})
		require.NoError(t, err)
		return b.ID
	}
	after := func(id dlqtype.BulkID, d time.Duration) *dlq.Bulk {
		env.RunFor(t, d)
		b, err := letters.Bulk(t.Context(), id)
		require.NoError(t, err)
		return b
	}
	users := 0
	die := func(options ...tree.Option) tree.ID {
		outcome.Store(new(engine.Fatal(errCorrupt)))
		users++
		id := env.Insert(t, tree.New(weeklyDigest{strconv.Itoa(users)}, options...))
		env.RunUntilBlocked(t)
		return id
	}

	die()
	require.ErrorContains(t, after(retry(5), time.Hour).Err(), "canary failed", "also if the canary is the whole selection")

	// The failure job dies too, and the canary puts it off.
	_, err := letters.Delete(t.Context(), by, die(tree.OnFailure(tree.New(weeklyDigest{"alert"}))))
	require.NoError(t, err)
	die()
	die()
	outcome.Store(new(error))
	id := retry(2)
	require.EqualValues(t, 2, after(id, 15*time.Minute).Jobs)
	b := after(id, time.Hour)
	require.NoError(t, b.Err())
	require.True(t, b.CanaryPassed)
	require.Equal(t, dlq.BulkOutcomes{Completed: 4, Final: true, CountedAt: b.Outcomes.CountedAt}, *b.Outcomes)

	b, err = env.Client().Store().StartRerunBulk(t.Context(), store.RerunBulkSpec{
		Where: []string{"queue=default"}, Pace: everyTenMinutes, Canary: &dlq.Canary{Trees: 1},
	}, by)
	require.NoError(t, err)
	b = after(b.ID, time.Hour)
	require.Equal(t, dlq.BulkDone, b.State)
	require.EqualValues(t, 3, b.Rerun.Outcomes.Completed)

	die()
	outcome.Store(new(engine.Snooze(48 * time.Hour)))
	require.ErrorContains(t, after(retry(1), 24*time.Hour).Err(), "canary timed out")
}

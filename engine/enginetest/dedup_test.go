package enginetest_test

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/encryption"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/tree"
)

type weeklyDigest struct {
	User string `json:"user"`
}

func (weeklyDigest) Kind() string { return "weekly_digest" }

func (weeklyDigest) DefaultOptions() []tree.Option {
	return []tree.Option{tree.DedupByArgs(), tree.DedupFor(time.Hour)}
}

func TestEncryptedJobsAreUniqueByArgsForAPeriod(t *testing.T) {
	t.Parallel()
	var env *enginetest.Env
	handlers := engine.NewRegistry()
	require.NoError(t, engine.Work(handlers, func(ctx context.Context, job *engine.Job[weeklyDigest]) (string, error) {
		if job.Args.User == "in tx" {
			return "", pgx.BeginFunc(ctx, env.Pool(), func(tx pgx.Tx) error { return engine.CompleteTx(ctx, tx, "sent") })
		}
		return "sent", nil
	}))
	keyring, err := encryption.NewKeyring(encryption.Key{ID: "k", Secret: make([]byte, encryption.KeySize)})
	require.NoError(t, err)
	env = enginetest.New(t, handlers, enginetest.Config{Client: engine.ClientConfig{Codec: keyring}})
	nodes := []*tree.Node{
		tree.New(weeklyDigest{"ada"}), tree.New(weeklyDigest{"in tx"}), tree.New(weeklyDigest{"no history"}, tree.KeepFor(0)),
		tree.NewGroup(tree.DedupBy("all"), tree.DedupFor(time.Hour), tree.OnDuplicate(tree.Skip)).Add(tree.New(weeklyDigest{"child"})),
	}
	insert := func(duplicate, completed bool) []engine.Receipt {
		t.Helper()
		receipts, err := env.Client().InsertMany(t.Context(), nodes...)
		require.NoError(t, err)
		for i, r := range receipts {
			require.Equal(t, duplicate, r.Duplicate, "node %d", i)
			require.Equal(t, completed, r.Completed, "node %d", i)
		}
		return receipts
	}
	insert(false, false)
	insert(true, false)
	env.Jobs(t).RequireOne(t, enginetest.Like(weeklyDigest{"ada"}, tree.DedupByArgs(), tree.DedupFor(time.Hour)))
	env.Jobs(t).RequireOne(t, enginetest.OfKind("weekly_digest", tree.DedupBy(weeklyDigest{"child"})))

	env.Advance(t, 2*time.Hour) // the period has not begun
	env.Drain(t)
	env.Advance(t, 50*time.Minute)
	receipts := insert(true, true)
	result, err := engine.Wait[string](t.Context(), env.Client(), receipts[0].ID)
	require.NoError(t, err)
	require.Equal(t, "sent", result)
	_, err = engine.Wait[string](t.Context(), env.Client(), receipts[2].ID)
	require.ErrorIs(t, err, engine.ErrNotKept)

	env.Advance(t, 10*time.Minute)
	var kept int
	require.NoError(t, env.Pool().QueryRow(t.Context(), `SELECT count(*) FROM `+pgx.Identifier{env.Schema(), "kept_keys"}.Sanitize()).Scan(&kept))
	require.Zero(t, kept, "the reaper deletes expired keys")
	insert(false, false)
	env.Drain(t)

	// The params of a scheduled run are part of its args.
	by := schedule.By{Actor: "test"}
	_, err = env.Scheduler().Create(t.Context(), schedule.Definition{
		Name: "digest", Cron: "@yearly", Job: tree.New(weeklyDigest{}), Params: []schedule.Param{{Name: "user", Default: new("ada")}},
	}, by)
	require.NoError(t, err)
	for i, user := range []string{"bob", "eve", "bob", "ada"} {
		_, err := env.Scheduler().TriggerWith(t.Context(), "digest", schedule.TriggerOptions{Params: map[string]string{"user": user}}, by)
		require.NoError(t, err)
		require.Equal(t, i < 2, len(env.Drain(t)) == 1, "run %d", i)
	}
}

func TestKeptKeysDoNotSkipPastTicks(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, engine.NoResult(func(context.Context, *engine.Job[weeklyDigest]) error { return nil }))
	from := time.Date(2026, time.March, 10, 0, 10, 0, 0, time.UTC)
	env := enginetest.New(t, handlers, enginetest.Config{SchedulesFrom: from, Schedules: []schedule.Definition{{
		Name: "digest", Cron: "@daily", Missed: schedule.MissedAll, Window: 7 * day,
		Job: tree.NewGroup().Add(tree.New(weeklyDigest{}, tree.OnDuplicate(tree.Skip))),
	}}})

	// No scheduler has run for three days.
	_, err := env.Pool().Exec(t.Context(), `UPDATE `+env.Schema()+`.schedules SET cursor_at = $1, due_at = now()`, from.Add(-3*day))
	require.NoError(t, err)
	assert.Len(t, env.RunFor(t, time.Minute), 3, "missed ticks")
	receipt, err := env.Client().Insert(t.Context(), tree.New(weeklyDigest{}))
	require.NoError(t, err)
	require.True(t, receipt.Completed, "the last one keeps the key")

	earlier := schedule.BackfillOptions{From: from.Add(-7 * day), To: from.Add(-5 * day)}
	_, err = env.Scheduler().Backfill(t.Context(), "digest", earlier, schedule.By{Actor: "test"})
	require.NoError(t, err)
	require.Len(t, env.RunFor(t, time.Minute), 2, "backfill")
}

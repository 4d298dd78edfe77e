package encryption_test

import (
	"context"
	"encoding/json"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/encryption"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestReencryptTurnsEncryptionOnRotatesAndTurnsItOff(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f, ctx := newFixture(t), t.Context()
	handlers := payments(new(atomic.Int64))
	reading := f.client(encryption.DecryptOnly(ring(t, "a")))
	stop := f.work(reading, handlers)
	stalled, err := reading.Insert(ctx, tree.New(payment{Card: secret}).
		Add(tree.New(oldPayment{Card: secret}), tree.New(payment{secret, "die"})))
	require.NoError(t, err)
	_, err = wait[string](f, reading, stalled.IDs[1])
	require.NoError(t, err)
	f.dead(reading, stalled.IDs[2])
	stop()
	var later []*tree.Node
	for range 120 { // several batches
		later = append(later, tree.New(payment{Card: secret}, tree.Delay(time.Hour)))
	}
	_, err = reading.InsertMany(ctx, later...)
	require.NoError(t, err)

	const all = 3 + 4 + 121 + 1
	requireKey := func(key string) {
		t.Helper()
		uses, err := encryption.KeysInUse(ctx, f.client(nil).Store())
		require.NoError(t, err)
		require.Equal(t, []encryption.KeyUse{
			{KeyID: key, Table: "dead_jobs", Payloads: 3},
			{KeyID: key, Table: "history", Payloads: 4},
			{KeyID: key, Table: "jobs", Payloads: 121},
			{KeyID: key, Table: "results", Payloads: 1},
		}, uses)
	}
	reencrypt := func(codec engine.Codec) encryption.Reencrypted {
		t.Helper()
		got, err := encryption.Reencrypt(ctx, f.client(codec).Store(), by())
		require.NoError(t, err)
		return got
	}
	requireKey("")
	assert.Equal(t, encryption.Reencrypted{KeyID: "a", Rewritten: all}, reencrypt(ring(t, "a")))
	requireKey("a")
	f.assertNoLeaks()
	assert.Equal(t, encryption.Reencrypted{KeyID: "b", Undecryptable: all, Remaining: all}, reencrypt(ring(t, "b")))

	tx, err := f.db.Pool.Begin(ctx)
	require.NoError(t, err)
	defer tx.Rollback(ctx)
	_, err = tx.Exec(ctx, `SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE`, int64(stalled.ID))
	require.NoError(t, err)
	assert.Equal(t, encryption.Reencrypted{KeyID: "b", Rewritten: all - 1, Remaining: 1}, reencrypt(ring(t, "b", "a")))
	require.NoError(t, tx.Rollback(ctx))
	assert.Equal(t, encryption.Reencrypted{KeyID: "b", Rewritten: 1}, reencrypt(ring(t, "b", "a")))
	requireKey("b")

	assert.Equal(t, encryption.Reencrypted{Rewritten: all}, reencrypt(encryption.DecryptOnly(ring(t, "b"))))
	requireKey("")
	plain := f.client(nil)
	_, err = encryption.Reencrypt(ctx, plain.Store(), by())
	require.ErrorContains(t, err, "needs a store with a codec")
	_, err = dlq.New(plain.Store()).RetryMatching(ctx, by(), dlq.Options{}, dlq.Filter{All: true}, nil)
	require.NoError(t, err)
	f.work(plain, handlers)
	got, err := wait[string](f, plain, stalled.ID)
	require.NoError(t, err)
	assert.Equal(t, paid+" "+paid, got)
}

func TestARunningJobCompletesAfterItsRowIsReencrypted(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	c, rotated := f.client(ring(t, "a", "b")), f.client(ring(t, "b", "a"))
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, func(ctx context.Context, job *engine.Job[payment]) ([2]int64, error) {
		for { // the row is skipped while the worker records the job's start
			got, err := encryption.Reencrypt(ctx, rotated.Store(), by())
			if err != nil || got.Remaining == 0 {
				return [2]int64{got.Rewritten, int64(job.Attempt)}, err
			}
		}
	})
	f.work(c, handlers)
	got, err := wait[[2]int64](f, c, f.insert(c, tree.New(payment{Card: secret})))
	require.NoError(t, err)
	assert.Equal(t, [2]int64{1, 1}, got)
}

func TestEditsOfEncryptedJobs(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f, ctx := newFixture(t), t.Context()
	c, plain := f.client(ring(t, "a")), f.client(nil)
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, func(ctx context.Context, _ *engine.Job[payment]) (string, error) {
		return engine.Effect(ctx, engine.Once, "charge", func(context.Context) (string, error) { return "", errors.New("timeout") })
	})
	f.work(c, handlers)
	job := f.dead(c, f.insert(c, tree.New(payment{Card: secret})))
	other, err := c.Store().Job(ctx, f.insert(c, tree.New(oldPayment{}, tree.Delay(time.Hour))))
	require.NoError(t, err)
	value := json.RawMessage(`"` + secret + `"`)
	stepDone, patch := dlq.Edit{StepDone: "charge", StepResult: value}, dlq.Edit{Fields: []dlq.FieldEdit{{Path: "Card", Value: value}}}

	without, with := dlq.New(plain.Store()), dlq.New(c.Store())
	for _, edit := range []dlq.Edit{{Args: value}, patch, stepDone} {
		assert.ErrorIs(t, without.Edit(ctx, by(), job.ID, edit), dlq.ErrEncrypted)
		_, err := without.EditMany(ctx, by(), dlq.EditSpec{Filter: dlq.Filter{All: true}, Edit: edit, DryRun: true})
		assert.ErrorIs(t, err, dlq.ErrEncrypted)
	}
	assert.ErrorIs(t, dlq.New(f.client(ring(t, "b")).Store()).Edit(ctx, by(), job.ID, patch), engine.ErrDecrypt)
	assert.ErrorIs(t, with.Edit(ctx, by(), job.ID, dlq.Edit{Args: other.Args}), engine.ErrDecrypt, "the ciphertext of another kind")
	require.NoError(t, without.Edit(ctx, by(), job.ID, dlq.Edit{Args: job.Args, Priority: new(1)}))

	_, err = with.EditMany(ctx, by(), dlq.EditSpec{Edits: map[tree.ID]dlq.Edit{job.ID: stepDone}, Retry: &dlq.Options{}})
	require.NoError(t, err)
	got, err := wait[string](f, c, job.ID)
	require.NoError(t, err)
	assert.Equal(t, secret, got)

	// The audit log copies the args of a job from before encryption.
	old := f.dead(c, f.insert(plain, tree.New(payment{Card: secret})))
	require.NoError(t, with.Edit(ctx, by(), old.ID, dlq.Edit{Priority: new(1)}))
	f.assertNoLeaks()
}

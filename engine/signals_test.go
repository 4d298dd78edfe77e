package engine_test

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/encryption"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/signals"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// signalFixture has a worker whose finalizers return the sum of their children's results. A task adds the step "ok" by a
// fan-out, N levels down.
type signalFixture struct {
	*fixture
	dead sync.Map // the reasons that OnDeadLetter saw, by job
}

func newSignalFixture(k *fixture) *signalFixture {
	s := &signalFixture{fixture: k}
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) {
		for key := range job.Meta() {
			assert.NotContains(k.t, key, "early")
		}
		if job.Args.N > 0 {
			return nil, engine.FanOut(tree.New(task{job.Args.N - 1}))
		}
		return nil, engine.FanOut(tree.WaitFor("ok", time.Hour))
	})
	k.onRoll(func(ctx context.Context, _ *engine.Job[roll], kids *engine.Children) (any, error) {
		return sumOfResults(ctx, kids)
	})
	engine.MustFinalize(k.reg, func(ctx context.Context, _ *engine.Job[task], kids *engine.Children) (int, error) {
		kids.Round = 1
		return sumOfResults(ctx, kids)
	})
	k.AddHooks(engine.Hooks{OnDeadLetter: func(d engine.DeadLetter) { s.dead.Store(d.ID, d.Reason) }})
	k.work(engine.WorkerConfig{PollInterval: time.Minute}) // so that only wake-ups start jobs
	return s
}

func sumOfResults(ctx context.Context, kids *engine.Children) (total int, _ error) {
	for kid, err := range engine.Results[int](ctx, kids) {
		if err != nil {
			return 0, err
		}
		total += kid.Value
	}
	return total, nil
}

func signalOK(payload any) engine.Delivery {
	return engine.Delivery{Name: "ok", Payload: payload, Actor: "ada"}
}

func rejectionOfOK() engine.Delivery {
	return engine.Delivery{Name: "ok", Reject: true, Actor: "bob", Note: "wrong month"}
}

func (k *signalFixture) send(t *testing.T, to tree.ID, d engine.Delivery, want storetype.SignalStatus) storetype.SignalReceipt {
	t.Helper()
	r, err := k.SendSignal(t.Context(), to, d)
	require.NoError(t, err)
	require.Equal(t, want, r.Status)
	return r
}

func (k *signalFixture) refuses(t *testing.T, to tree.ID, d engine.Delivery, want error, text string) {
	t.Helper()
	_, err := k.SendSignal(t.Context(), to, d)
	require.ErrorIs(t, err, want)
	require.ErrorContains(t, err, text)
}

func (k *signalFixture) requireResult(t *testing.T, id tree.ID, want int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout/2)
	defer cancel()
	got, err := engine.Wait[int](ctx, k.Client, id)
	require.NoError(t, err)
	require.Equal(t, want, got)
}

// gated inserts a finalizer with the step "ok", and returns both ids.
func (k *signalFixture) gated(options ...tree.Option) (root, step tree.ID) {
	r := k.insert(tree.New(roll{}, options...).Add(tree.WaitFor("ok", time.Hour, tree.Prompt("Publish?"))))
	return r.ID, r.IDs[1]
}

// later inserts a job that expects "ok", and returns a function that lets it add the step.
func (k *signalFixture) later(levels int) (root tree.ID, start func()) {
	root = k.insert(tree.New(task{levels}, tree.Expect("ok"), tree.Delay(time.Hour))).ID
	return root, func() {
		_, err := k.RunNow(context.Background(), root, engine.ScopeJob, engine.By{Actor: "test"})
		assert.NoError(k.t, err)
	}
}

func (k *signalFixture) retry(t *testing.T, id tree.ID) {
	t.Helper()
	got, err := dlq.New(k.Store()).Retry(t.Context(), dlq.By{Actor: "test"}, dlq.Options{}, id)
	require.NoError(t, err)
	require.Empty(t, got.Refused)
}

func TestSignals(t *testing.T) { //nolint:tparallel // the subtests share a worker
	t.Parallel()
	k := newSignalFixture(newFixture(t))
	by := engine.By{Actor: "test"}

	t.Run("the payload is the step's result, once", func(t *testing.T) {
		root, step := k.gated()
		waiting, _, err := k.Store().WaitingSignals(t.Context(), store.SignalFilter{RootID: root})
		require.NoError(t, err)
		require.Len(t, waiting, 1)
		w := waiting[0]
		require.Equal(t, []any{step, root, "ok", "Publish?", "roll"}, []any{w.ID, w.ParentID, w.Name, w.Prompt, w.RootKind})
		require.WithinDuration(t, w.Since.Add(time.Hour), *w.TimeoutAt, time.Second)
		why, err := k.Store().Explain(t.Context(), step)
		require.NoError(t, err)
		require.Equal(t, []any{store.BecauseSignal, "ok"}, []any{why.Reasons[0].Because, why.Reasons[0].Key})

		planned, err := signals.Plan(t.Context(), pgdb.Of(k.Store()), root, rejectionOfOK())
		require.NoError(t, err)
		require.Equal(t, step, planned.JobID)
		first := k.send(t, root, signalOK(7), storetype.SignalDelivered)
		k.requireResult(t, root, 7)
		k.requireResult(t, step, 7)
		for _, to := range []tree.ID{root, step} {
			again := k.send(t, to, engine.Delivery{Name: "ok", Payload: 8, Actor: "eve"}, storetype.SignalRepeated)
			require.Equal(t, []any{step, "ada", true}, []any{again.JobID, again.Actor, again.SentAt.Equal(first.SentAt)})
		}
		k.refuses(t, root, rejectionOfOK(), store.ErrSignalRefused, `ada has already sent "ok"`)
		require.Equal(t, []string{"signal ada"},
			one[[]string](k.fixture, `SELECT array_agg(action || ' ' || actor) FROM coppice.audit WHERE root_id = $1`, root))
	})

	t.Run("a repeat is recognized without history", func(t *testing.T) {
		id := k.insert(tree.WaitFor("ok", 0, tree.KeepFor(0))).ID
		k.send(t, id, engine.Delivery{Actor: "ada"}, storetype.SignalDelivered)
		k.send(t, id, signalOK(nil), storetype.SignalRepeated)
	})

	t.Run("bad signals change nothing", func(t *testing.T) {
		root, step := k.gated(tree.Expect("paid"))
		k.refuses(t, root+1_000_000, signalOK(1), store.ErrNotFound, "not live")
		k.refuses(t, root, engine.Delivery{Name: "okay", Actor: "ada"}, store.ErrUnknownSignal, `its signals include "ok", "paid"`)
		k.refuses(t, step, engine.Delivery{Name: "paid", Actor: "ada"}, store.ErrUnknownSignal, `its signals include "ok"`)
		for text, d := range map[string]engine.Delivery{
			"a name is required": {Actor: "ada"},
			"needs an actor":     {Name: "ok"},
			"no payload":         {Name: "ok", Actor: "ada", Reject: true, Payload: 1},
			"65536":              signalOK(strings.Repeat("x", tree.MaxSignalPayloadBytes)),
			"NUL":                signalOK("\x00"),
			"does not encode":    signalOK(json.RawMessage("{")),
		} {
			k.refuses(t, root, d, store.ErrInvalidSignal, text)
		}
		require.ErrorContains(t, k.Seal(t.Context(), step), "it waits for a signal")
		_, err := k.AddChildren(t.Context(), step, tree.New(task{}))
		require.ErrorContains(t, err, "it waits for a signal")

		_, err = k.Cancel(t.Context(), root, engine.ScopeTree, by)
		require.NoError(t, err)
		k.refuses(t, root, signalOK(1), store.ErrSignalRefused, "is cancelled")
	})

	t.Run("steps with one name are told apart by their branches", func(t *testing.T) {
		branch := func() *tree.Node { return tree.New(roll{}).Add(tree.WaitFor("ok", 0)) }
		r := k.insert(tree.New(roll{}).Add(branch(), branch(), tree.New(task{}, tree.Expect("ok"), tree.Delay(time.Hour))))
		k.refuses(t, r.ID, signalOK(1), store.ErrSignalRefused, "several jobs wait for")
		k.send(t, r.IDs[1], signalOK(1), storetype.SignalDelivered)
		k.send(t, r.IDs[1], signalOK(1), storetype.SignalRepeated)
		k.send(t, r.IDs[5], signalOK(100), storetype.SignalKept)
		k.send(t, r.IDs[3], signalOK(10), storetype.SignalDelivered)
		_, err := k.RunNow(t.Context(), r.ID, engine.ScopeTree, by)
		require.NoError(t, err)
		k.requireResult(t, r.ID, 111)
	})

	t.Run("a signal is no repeat if another branch expects it", func(t *testing.T) {
		later := func() *tree.Node { return tree.New(task{}, tree.Expect("ok"), tree.Delay(time.Hour)) }
		r := k.insert(tree.New(roll{}).Add(later(), later()))
		k.send(t, r.IDs[1], signalOK(1), storetype.SignalKept)
		k.refuses(t, r.ID, signalOK(1), store.ErrSignalRefused, "expects it too")
		_, err := k.Cancel(t.Context(), r.IDs[2], engine.ScopeJob, by)
		require.NoError(t, err)
		k.send(t, r.ID, signalOK(1), storetype.SignalRepeated)
		_, err = k.Cancel(t.Context(), r.ID, engine.ScopeTree, by)
		require.NoError(t, err)
	})

	t.Run("after a rejection and a timeout, a retry waits again", func(t *testing.T) {
		root, step := k.gated(tree.OnDead(tree.Fail))
		k.send(t, root, rejectionOfOK(), storetype.SignalDelivered)
		require.Equal(t, tree.ReasonFailFast, k.await(root, tree.Dead).Reason)
		row := k.await(step, tree.Dead)
		require.Equal(t, []any{tree.ReasonRejected, "it was rejected by bob: wrong month", tree.Fingerprint("it was rejected")},
			[]any{row.Reason, row.Error, row.Fingerprint})
		k.eventually(func() bool { reason, _ := k.dead.Load(step); return reason == tree.ReasonRejected }, "the hook is not called")
		k.send(t, root, rejectionOfOK(), storetype.SignalRepeated)
		k.refuses(t, root, signalOK(1), store.ErrSignalRefused, "retry it, and it waits again")

		k.retry(t, step)
		k.exec(`UPDATE coppice.jobs SET seal_by = now() WHERE id = $1`, step)
		_, err := control.TerminateOverdue(t.Context(), pgdb.Of(k.Store()), 10)
		require.NoError(t, err)
		_, err = control.Cascade(t.Context(), pgdb.Of(k.Store()), root)
		require.NoError(t, err)
		row = k.await(step, tree.Dead)
		require.Equal(t, []any{tree.ReasonSignalTimeout, tree.Fingerprint(row.Error)}, []any{row.Reason, row.Fingerprint})

		k.retry(t, root)
		require.True(t, one[bool](k.fixture, `SELECT seal_by > now() FROM coppice.jobs WHERE id = $1`, step))
		k.send(t, root, signalOK(3), storetype.SignalDelivered)
		k.requireResult(t, root, 3)
	})

	t.Run("a parent may proceed without the signal", func(t *testing.T) {
		root, step := k.gated(tree.OnDead(tree.Proceed))
		k.send(t, step, rejectionOfOK(), storetype.SignalDelivered)
		k.requireResult(t, root, 0)
	})

	t.Run("an early signal is kept, also in the dead-letter queue", func(t *testing.T) {
		root, _ := k.later(2)
		require.Equal(t, root, k.send(t, root, signalOK(5), storetype.SignalKept).JobID)
		k.send(t, root, signalOK(6), storetype.SignalRepeated)
		_, err := k.DeadLetter(t.Context(), root, engine.ScopeJob, by)
		require.NoError(t, err)
		k.retry(t, root)
		k.requireResult(t, root, 5)
		require.NotContains(t, string(k.await(root, tree.Completed).Meta), "early")
	})

	t.Run("a job that is replaced drops its early signal, and keeps the next", func(t *testing.T) {
		node := tree.New(task{0}, tree.Expect("ok"), tree.Dedup("replaced"), tree.OnDuplicate(tree.Replace), tree.Delay(time.Hour))
		root := k.insert(node).ID
		k.send(t, root, rejectionOfOK(), storetype.SignalKept)
		require.Equal(t, root, k.insert(node).ID)
		require.Equal(t, "ada", k.send(t, root, signalOK(7), storetype.SignalKept).Actor)
		k.send(t, root, signalOK(8), storetype.SignalRepeated)
		_, err := k.RunNow(t.Context(), root, engine.ScopeJob, by)
		require.NoError(t, err)
		k.requireResult(t, root, 7)
	})

	t.Run("an early rejection applies once", func(t *testing.T) {
		root, start := k.later(0)
		k.send(t, root, rejectionOfOK(), storetype.SignalKept)
		start()
		k.eventually(func() bool { return k.await(root, tree.Waiting).Dead == 1 }, "the step is not rejected")
		k.retry(t, one[tree.ID](k.fixture, `SELECT id FROM coppice.dead_jobs WHERE root_id = $1`, root))
		k.send(t, root, signalOK(2), storetype.SignalDelivered)
		k.requireResult(t, root, 2)
	})

	t.Run("a fan-out waits for a signal that is being kept", func(t *testing.T) {
		root := k.insert(tree.New(roll{}, tree.Expect("ok")).Add(tree.New(task{}, tree.Delay(time.Hour)))).IDs
		require.NoError(t, pgx.BeginFunc(t.Context(), k.db.Pool, func(tx pgx.Tx) error {
			r, err := k.InTx(tx).SendSignal(t.Context(), root[0], signalOK(4))
			require.Equal(t, storetype.SignalKept, r.Status)
			_, runErr := k.RunNow(t.Context(), root[1], engine.ScopeJob, by)
			k.eventually(func() bool {
				return one[bool](k.fixture, `SELECT count(*) > 0 FROM pg_stat_activity
					WHERE datname = current_database() AND wait_event_type = 'Lock'`)
			}, "the fan-out does not wait")
			return errors.Join(err, runErr)
		}))
		k.requireResult(t, root[0], 4)
	})

	t.Run("a sender whose snapshot misses the step cannot keep the signal", func(t *testing.T) {
		ids := k.insert(tree.New(roll{}, tree.Expect("ok")).Add(tree.New(roll{}, tree.Open(0)))).IDs
		tx, err := k.db.Pool.BeginTx(t.Context(), pgx.TxOptions{IsoLevel: pgx.RepeatableRead})
		require.NoError(t, err)
		defer tx.Rollback(context.Background())
		_, err = tx.Exec(t.Context(), `SELECT 1`)
		require.NoError(t, err)
		_, err = k.AddChildren(t.Context(), ids[1], tree.WaitFor("ok", 0))
		require.NoError(t, err)
		_, err = k.InTx(tx).SendSignal(t.Context(), ids[0], signalOK(1))
		require.True(t, pgdb.HasCode(err, "40001"), "%v", err)
	})

	t.Run("racing senders deliver one signal", func(t *testing.T) {
		for n := range storetest.Rounds(t, 10) {
			root, start := k.later(n % 2)
			var sent sync.Map
			storetest.Concurrently(t, 4, func(i int) error {
				if i == 0 {
					start()
				}
				r, err := k.SendSignal(t.Context(), root, signalOK(i))
				if r.Status != storetype.SignalRepeated {
					_, twice := sent.LoadOrStore("payload", i)
					assert.False(t, twice)
				}
				return err
			})
			payload, _ := sent.Load("payload")
			k.requireResult(t, root, payload.(int))
		}
	})

	for _, driver := range []string{"pgx", "postgres"} {
		t.Run("in a database/sql transaction with "+driver, func(t *testing.T) {
			db, err := sql.Open(driver, k.db.URL)
			require.NoError(t, err)
			defer func() { require.NoError(t, db.Close()) }()
			root := k.insert(tree.New(roll{}, tree.Expect("early"), tree.Open(0)).Add(tree.WaitFor("ok", 0))).ID
			var woken []string
			send := func(d engine.Delivery, end error) error {
				return storetest.InSQLTx(t.Context(), db, func(tx *sql.Tx) error {
					in := k.InSQLTx(tx)
					_, err := in.SendSignal(t.Context(), root, engine.Delivery{Name: "unknown", Actor: "ada"})
					require.ErrorIs(t, err, store.ErrUnknownSignal)
					_, err = in.SendSignal(t.Context(), root, engine.Delivery{Name: "early", Actor: "ada", Payload: 10})
					require.NoError(t, err)
					_, err = in.AddChildren(t.Context(), root, tree.WaitFor("early", 0))
					require.NoError(t, errors.Join(err, in.Seal(t.Context(), root)))
					r, err := in.SendSignal(t.Context(), root, d)
					require.NoError(t, err)
					woken = r.Woken
					return end
				})
			}
			require.ErrorIs(t, send(rejectionOfOK(), pgdb.ErrRollback), pgdb.ErrRollback)
			require.NoError(t, send(signalOK(1), nil))
			k.Wake(woken...)
			k.requireResult(t, root, 11)
		})
	}

	t.Run("the list is paged, in small and large trees", func(t *testing.T) {
		for _, size := range []int{3, 2_100} {
			root := tree.New(roll{})
			for i := range size {
				root.Add(tree.WaitFor(fmt.Sprint("item ", i), 0, tree.Queue("other")))
			}
			ids := k.insert(root).IDs
			page, next, err := k.Store().WaitingSignals(t.Context(), store.SignalFilter{RootID: ids[0], After: ids[1], Limit: 1})
			require.NoError(t, err)
			require.Equal(t, []any{1, "item 1", ids[2], true}, []any{len(page), page[0].Name, next, page[0].TimeoutAt == nil})
		}
		all, _, err := k.Store().WaitingSignals(t.Context(), store.SignalFilter{Name: "item 2", Queues: []string{"other"}})
		require.NoError(t, err)
		require.Len(t, all, 2)
		status, err := dlq.New(k.Store()).Status(t.Context(), dlq.StatusFilter{Queues: []string{"other"}})
		require.NoError(t, err)
		require.EqualValues(t, 2_103, status.WaitingSignals.N)
	})
	require.Zero(t, one[int](k.fixture, `SELECT count(*) FROM coppice.results`))
}

func TestSignalPayloadIsEncrypted(t *testing.T) {
	t.Parallel()
	plain := newFixture(t)
	keys, err := encryption.NewKeyring(encryption.Key{ID: "k", Secret: make([]byte, encryption.KeySize)})
	require.NoError(t, err)
	plain.Client, err = engine.NewClient(plain.db.Pool, engine.ClientConfig{Codec: keys})
	require.NoError(t, err)
	k := newSignalFixture(plain)
	const secret = 987654321098
	const leaks = `SELECT count(*) FROM (SELECT j::text FROM coppice.jobs j UNION ALL SELECT a::text FROM coppice.audit a
		UNION ALL SELECT h::text FROM coppice.history h) r(text) WHERE text LIKE '%987654321098%'`
	root, start := k.later(0)
	k.send(t, root, signalOK(secret), storetype.SignalKept)
	require.Zero(t, one[int](k.fixture, leaks))
	start()
	k.requireResult(t, root, secret)
	require.Zero(t, one[int](k.fixture, leaks))
}

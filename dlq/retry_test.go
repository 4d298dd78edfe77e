package dlq_test

import (
	"encoding/json"
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// putTrees inserts n trees of a dead root with two dead children: ids 10i, 10i+1 and 10i+2, the children a second older.
func (f *fixture) putTrees(n int) {
	f.t.Helper()
	f.exec(`INSERT INTO coppice.dead_jobs (id, root_id, parent_id, state, kind, queue, reason, round, dead, args, error, failed_at)
		SELECT 10 * i + c, 10 * i, CASE WHEN c > 0 THEN 10 * i END, 'dead', 'k', 'q', 'fatal', (c = 0)::int,
		CASE WHEN c = 0 THEN 2 ELSE 0 END, '1',
			'disk ' || i || ' is full', now() - interval '1 hour' + (i - (c > 0)::int) * interval '1 second'
		FROM generate_series(1, $1::int) i, generate_series(0, 2) c`, n)
}

const (
	liveSQL = `SELECT count(*) FROM coppice.jobs`
	deadSQL = `SELECT count(*) FROM coppice.dead_jobs`
)

func TestNilTransactionIsRejected(t *testing.T) {
	t.Parallel()
	letters := dlq.New(new(store.Store))
	for _, in := range []dlq.Tx{{}, letters.InTx(nil), letters.InSQLTx(nil)} {
		_, err := in.Retry(t.Context(), testActor(), dlq.Options{}, 1)
		require.ErrorContains(t, err, "the transaction is nil")
		require.ErrorContains(t, in.Edit(t.Context(), testActor(), 1, dlq.Edit{}), "the transaction is nil")
	}
}

func TestARetryCountsEntriesTreesAndJobs(t *testing.T) {
	t.Parallel()
	for name, ids := range map[string][]tree.ID{
		"all of a tree":      {10, 11, 12},
		"from the last":      {12, 11, 10},
		"one, several times": {11, 11, 11},
	} {
		f := newFixture(t)
		f.putTrees(2)
		got, err := f.Retry(t.Context(), testActor(), dlq.Options{}, ids...)
		require.NoError(t, err)
		require.Equal(t, 1, got.Entries, name)
		require.Equal(t, 1, got.Trees, name)
		require.Equal(t, 3, got.Jobs, name)
		require.Empty(t, got.Refused, name)
		require.Equal(t, 3, f.queryInt(deadSQL), name)
	}
}

func TestPlanPredictsTheRetryAndWritesNothing(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putTrees(3)
	f.exec(`UPDATE coppice.dead_jobs SET dropped_key = 'a' WHERE id = 11; UPDATE coppice.dead_jobs SET dropped_key = 'b' WHERE id = 21`)
	f.exec(`INSERT INTO coppice.jobs (id, root_id, state, kind, queue, args, dedup_key) VALUES (99, 99, 'ready', 'k', 'q', '1', 'b')`)
	plan, matched, err := f.PlanMatching(t.Context(), dlq.Options{}, dlq.Filter{All: true})
	require.NoError(t, err)
	require.EqualValues(t, 9, matched)
	require.Equal(t, 9, f.queryInt(deadSQL))
	require.Zero(t, f.queryInt(`SELECT count(*) FROM coppice.audit`))
	require.Equal(t, []tree.ID{10, 11, 12, 20, 21, 22, 30, 31, 32}, plan.Sample)
	require.Equal(t, []dlqtype.HeldKey{{ID: 21, Key: "b", By: 99}}, plan.HeldKeys)
	require.Equal(t, 1, plan.KeysHeld)
	got, err := f.RetryMatching(t.Context(), testActor(), dlq.Options{}, dlq.Filter{All: true}, nil)
	require.NoError(t, err)
	actual := *got
	actual.Roots, actual.Woken, actual.Workers = plan.Roots, plan.Woken, plan.Workers
	require.Equal(t, plan.Retried, actual)
}

func TestRetryRollsBackWithTheCallersTransaction(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putTrees(1)
	changed := errors.New("the caller changed its mind")
	err := pgx.BeginFunc(t.Context(), f.db.Pool, func(tx pgx.Tx) error {
		got, err := f.InTx(tx).Retry(t.Context(), testActor(), dlq.Options{}, 10)
		require.NoError(t, err)
		require.Equal(t, 3, got.Jobs)
		return changed
	})
	require.ErrorIs(t, err, changed)
	require.Equal(t, 3, f.queryInt(deadSQL))
	require.Zero(t, f.queryInt(liveSQL))
	require.NoError(t, pgx.BeginFunc(t.Context(), f.db.Pool, func(tx pgx.Tx) error {
		_, err := f.InTx(tx).Retry(t.Context(), testActor(), dlq.Options{}, 10)
		return err
	}))
	require.Equal(t, 3, f.queryInt(liveSQL))
}

func TestEditAndRetryIsAtomic(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putTrees(1)
	f.put(row{"id": 21, "root_id": 20, "parent_id": 20})
	edit := dlq.Edit{Args: json.RawMessage(`{"path": "b"}`)}
	got, err := f.EditAndRetry(t.Context(), testActor(), 21, edit, dlq.Options{})
	require.NoError(t, err)
	require.Equal(t, dlq.RefusedGone, got.Refused[0].Because)
	letter, err := f.Get(t.Context(), 21)
	require.NoError(t, err)
	require.Equal(t, "{}", string(letter.Args), "the edit is undone")
	_, err = f.EditAndRetry(t.Context(), testActor(), 4711, edit, dlq.Options{})
	require.ErrorIs(t, err, dlq.ErrNotFound)
	_, err = f.EditAndRetry(t.Context(), testActor(), 11, dlq.Edit{Args: json.RawMessage(`{`)}, dlq.Options{})
	require.ErrorContains(t, err, "args")
	got, err = f.EditAndRetry(t.Context(), testActor(), 11, edit, dlq.Options{})
	require.NoError(t, err)
	require.Equal(t, 3, got.Jobs)
	require.Equal(t, 1, f.queryInt(`SELECT count(*) FROM coppice.jobs WHERE args::text = '{"path": "b"}'`))
	require.ErrorIs(t, f.Edit(t.Context(), testActor(), 11, edit), dlq.ErrNotFound, "the job is live")
}

func TestKeepMatchingAndDeleteMatching(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putTrees(5)
	n, err := f.KeepMatching(t.Context(), testActor(), true, dlq.Filter{RootID: 20}, nil)
	require.NoError(t, err)
	require.Equal(t, 3, n)
	require.Equal(t, []tree.ID{20, 21, 22}, f.matching(dlq.Filter{Kept: new(true)}))
	got, err := f.DeleteMatching(t.Context(), testActor(), dlq.Filter{Kept: new(false)}, nil)
	require.NoError(t, err)
	require.Equal(t, 12, got.Entries)
	require.Equal(t, 3, f.queryInt(deadSQL))
}

// The edit must not lock a child that the other retry needs, even if the edit and its retry are separate calls in the
// caller's transaction.
func TestEditAndRetryWaitsForAConcurrentRetryOfTheTree(t *testing.T) {
	t.Parallel()
	edit := dlq.Edit{Priority: new(1)}
	for name, act := range map[string]func(*fixture) error{
		"one call": func(f *fixture) error {
			_, err := f.EditAndRetry(t.Context(), testActor(), 33, edit, dlq.Options{})
			return err
		},
		"two calls": func(f *fixture) error {
			return pgx.BeginFunc(t.Context(), f.db.Pool, func(tx pgx.Tx) error {
				if err := f.InTx(tx).Edit(t.Context(), testActor(), 33, edit); err != nil {
					return err
				}
				_, err := f.InTx(tx).Retry(t.Context(), testActor(), dlq.Options{}, 33)
				return err
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.exec(`INSERT INTO coppice.jobs (id, root_id, state, kind, queue, args, round, dead, stalled_at)
				VALUES (30, 30, 'waiting', 'k', 'q', '1', 1, 3, now())`)
			for id := 31; id <= 33; id++ {
				f.put(row{"id": id, "root_id": 30, "parent_id": 30})
			}
			gate, err := f.db.Pool.Begin(t.Context())
			require.NoError(t, err)
			_, err = gate.Exec(t.Context(), `SELECT FROM coppice.dead_jobs WHERE id = 32 FOR UPDATE`)
			require.NoError(t, err)
			done := make(chan error, 2)
			blocked := func(n int) {
				t.Helper()
				require.Eventually(t, func() bool {
					return f.queryInt(`SELECT count(*) FROM pg_stat_activity
						WHERE datname = current_database() AND wait_event_type = 'Lock'`) == n
				}, time.Minute, 2*time.Millisecond)
			}
			go func() {
				_, err := f.Retry(t.Context(), testActor(), dlq.Options{}, 31)
				done <- err
			}()
			blocked(1)
			go func() {
				err := act(f)
				if errors.Is(err, dlq.ErrNotFound) { // the other retry restored it
					err = nil
				}
				done <- err
			}()
			blocked(2)
			require.NoError(t, gate.Rollback(t.Context()))
			require.NoError(t, <-done)
			require.NoError(t, <-done)
			require.Equal(t, 4, f.queryInt(liveSQL))
		})
	}
}

// A rejected edit leaves the transaction usable.
func TestEditAndRetryCommitWithTheCallersTransaction(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putTrees(1)
	for _, end := range []error{errors.New("no"), nil} {
		err := pgx.BeginFunc(t.Context(), f.db.Pool, func(tx pgx.Tx) error {
			in := f.InTx(tx)
			require.ErrorIs(t, in.Edit(t.Context(), testActor(), 4711, dlq.Edit{Priority: new(1)}), dlq.ErrNotFound)
			require.ErrorIs(t, in.Edit(t.Context(), testActor(), 11, dlq.Edit{StepDone: "none"}), dlq.ErrNotInStep)
			require.NoError(t, in.Edit(t.Context(), testActor(), 11, dlq.Edit{Priority: new(7)}))
			got, err := in.Retry(t.Context(), testActor(), dlq.Options{}, 11)
			require.NoError(t, err)
			require.Equal(t, 3, got.Jobs)
			return end
		})
		require.Equal(t, end, err)
		require.Equal(t, end == nil, f.queryInt(`SELECT count(*) FROM coppice.jobs WHERE id = 11 AND priority = 7`) == 1)
	}
}

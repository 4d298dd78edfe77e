package engine_test

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

// keyedAnswer is what an insert returns. Its fields are set once done is closed.
type keyedAnswer struct {
	engine.Receipt
	err  error
	done chan struct{}
}

func (k *fixture) startInsert(node *tree.Node) *keyedAnswer {
	a := &keyedAnswer{done: make(chan struct{})}
	go func() {
		defer close(a.done)
		ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
		defer cancel()
		a.Receipt, a.err = k.Insert(ctx, node)
	}()
	return a
}

// insertInOneBatch queues the nodes in order behind two inserts that are in flight, and then lets all of them go.
func (k *fixture) insertInOneBatch(nodes ...*tree.Node) (answers []*keyedAnswer) {
	k.t.Helper()
	k.SetInsertMaxWait(testTimeout)
	open := k.gate()
	first := []*keyedAnswer{k.startInsert(keyed(-1, "first")), k.startInsert(keyed(-1, "second"))}
	k.waiting(2)
	for i, node := range nodes {
		answers = append(answers, k.startInsert(node))
		k.awaitQueuedInserts(i + 1)
	}
	open()
	for _, a := range first {
		k.receipt(a)
	}
	return answers
}

func (k *fixture) receipt(a *keyedAnswer) engine.Receipt {
	k.t.Helper()
	<-a.done
	require.NoError(k.t, a.err)
	return a.Receipt
}

func keyed(n int, key string, more ...tree.Option) *tree.Node {
	return tree.New(task{N: n}, tree.Dedup(key)).With(more...)
}

func TestKeyedInsertsShareATransaction(t *testing.T) {
	t.Parallel()
	for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeCacheStatement, pgx.QueryExecModeExec} {
		t.Run(mode.String(), func(t *testing.T) {
			t.Parallel()
			k := newFixtureIn(t, environment{pool: func(c *pgxpool.Config) { c.ConnConfig.DefaultQueryExecMode = mode }})
			old := k.receipt(k.startInsert(keyed(-1, "old")))
			answers := k.insertInOneBatch(keyed(0, "z"), keyed(1, "b", tree.Tags("tag")), keyed(2, "a"),
				keyed(3, "b"), keyed(4, "old"), keyed(5, "z", tree.OnDuplicate(tree.Skip)))
			var last tree.ID
			for i, a := range answers[:3] {
				r := k.receipt(a)
				require.False(t, r.Duplicate)
				require.Greater(t, r.ID, last, "ids follow the order of arrival")
				last = r.ID
				row, err := k.Store().Job(t.Context(), r.ID)
				require.NoError(t, err)
				var args task
				require.NoError(t, json.Unmarshal(row.Args, &args))
				require.Equal(t, i, args.N)
				require.Equal(t, r.ID, row.RootID)
			}
			for i, holder := range map[int]tree.ID{3: answers[1].ID, 4: old.ID, 5: answers[0].ID} {
				r := k.receipt(answers[i])
				require.True(t, r.Duplicate)
				require.Equal(t, holder, r.ID)
			}
			require.Equal(t, k.receipt(k.startInsert(keyed(4, "old"))), answers[4].Receipt, "the same answer as alone")
			const batch = ` FROM coppice.jobs WHERE length(dedup_key) = 1`
			require.Equal(t, 1, one[int](k, `SELECT count(DISTINCT xmin::text)`+batch))
			require.Equal(t, "abz", one[string](k, `SELECT string_agg(dedup_key, '' ORDER BY ctid)`+batch), "keys are taken in order")
		})
	}
}

func TestLockedKeyBlocksNoOtherInsert(t *testing.T) {
	t.Parallel()
	for _, commit := range []bool{true, false} {
		t.Run(fmt.Sprint("commit=", commit), func(t *testing.T) {
			t.Parallel()
			k := newFixture(t)
			k.SetInsertMaxWait(testTimeout)
			// A table lock would wait for the open transaction, so a trigger holds the first two inserts.
			k.exec(`CREATE FUNCTION hold() RETURNS trigger LANGUAGE plpgsql SET lock_timeout = 0
					AS $$ BEGIN PERFORM pg_advisory_xact_lock_shared(1); RETURN NEW; END $$;
				CREATE TRIGGER hold BEFORE INSERT ON coppice.jobs FOR EACH ROW WHEN (NEW.priority = 7) EXECUTE FUNCTION hold()`)
			tx, err := k.db.Pool.Begin(t.Context())
			require.NoError(t, err)
			defer func() { _ = tx.Rollback(context.Background()) }()
			holder, err := k.InTx(tx).Insert(t.Context(), keyed(0, "m"))
			require.NoError(t, err)
			_, err = tx.Exec(t.Context(), `SELECT pg_advisory_lock(1)`)
			require.NoError(t, err)
			others := []*keyedAnswer{k.startInsert(keyed(1, "x", tree.Priority(7))), k.startInsert(keyed(1, "y", tree.Priority(7)))}
			k.waiting(2)
			blocked := []*keyedAnswer{k.startInsert(keyed(2, "m")), k.startInsert(keyed(2, "m"))}
			others = append(others, k.startInsert(keyed(3, "a")), k.startInsert(keyed(3, "z")))
			k.awaitQueuedInserts(4)
			_, err = tx.Exec(t.Context(), `SELECT pg_advisory_unlock(1)`)
			require.NoError(t, err)
			for _, a := range others {
				require.False(t, k.receipt(a).Duplicate)
			}
			k.waiting(2)
			blocked = append(blocked, k.startInsert(keyed(2, "m")))
			k.waiting(3)
			require.False(t, k.receipt(k.startInsert(keyed(4, "later"))).Duplicate)

			if commit {
				require.NoError(t, tx.Commit(t.Context()))
			} else {
				require.NoError(t, tx.Rollback(t.Context()))
			}
			inserted := 0
			for _, a := range blocked {
				r := k.receipt(a)
				require.Equal(t, one[int64](k, `SELECT id FROM coppice.jobs WHERE dedup_key = 'm'`), int64(r.ID))
				require.Equal(t, commit, r.ID == holder.ID)
				if !r.Duplicate {
					inserted++
				}
			}
			require.Equal(t, map[bool]int{true: 0, false: 1}[commit], inserted)
		})
	}
}

func TestRejectedKeyedInsertLeavesItsKeyToTheNextCaller(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.exec(`ALTER TABLE coppice.jobs ADD CONSTRAINT not_this_one CHECK (priority <> 7)`)
	answers := k.insertInOneBatch(keyed(0, "a", tree.Priority(7)), keyed(1, "a"), keyed(2, "b"))
	<-answers[0].done
	require.ErrorContains(t, answers[0].err, "not_this_one")
	require.False(t, k.receipt(answers[1]).Duplicate)
	require.False(t, k.receipt(answers[2]).Duplicate)
}

func TestConcurrentInsertsOfFewKeysInsertEachOnce(t *testing.T) {
	t.Parallel()
	for _, size := range []int32{1, 8} {
		t.Run(fmt.Sprint("connections=", size), func(t *testing.T) {
			t.Parallel()
			insertFewKeys(t, newFixtureIn(t, environment{pool: func(c *pgxpool.Config) { c.MaxConns = size }}))
		})
	}
}

func insertFewKeys(t *testing.T, k *fixture) {
	t.Helper()
	const callers, keys = 16, 20
	var receipts [keys][callers]engine.Receipt
	var done sync.WaitGroup
	for caller := range callers {
		done.Go(func() {
			policy := []tree.Option{tree.OnDuplicate(tree.Replace), tree.OnDuplicate(tree.Skip), tree.Priority(0)}[min(caller, 2)]
			for i := range keys {
				key := (i + caller%3) % keys
				var err error
				if receipts[key][caller], err = k.Insert(t.Context(), keyed(caller, fmt.Sprint(key), policy)); err != nil {
					t.Error(err)
				}
			}
		})
	}
	done.Wait()
	for key, all := range receipts {
		inserted := 0
		for caller, r := range all {
			require.Equal(t, all[0].ID, r.ID, "key %d", key)
			require.Equal(t, caller == 0 && r.Duplicate, r.Replaced)
			if !r.Duplicate {
				inserted++
			}
		}
		require.Equal(t, 1, inserted, "key %d", key)
	}
}

package enqueue_test

import (
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testroles"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// keeping returns a job that keeps its key for an hour, in a queue named after the key.
func keeping(key string, options ...tree.Option) *tree.Node {
	return tree.New(storetest.Task{}, tree.Dedup(key), tree.DedupFor(time.Hour), tree.Queue(key)).With(options...)
}

func TestKeptKeyHoldsAgainstEveryInsertUntilItExpires(t *testing.T) {
	t.Parallel()
	in := storetest.NewInserter(t)
	w := in.Worker()
	holder := in.MustInsert(keeping("a"))[0].ID
	in.CompleteNext(w, "a", 1)
	want := enqueue.Inserted{ID: holder, Duplicate: true, Completed: true}

	restricted := pgdb.Of(in.WithRole(testroles.InsertDedup))
	for _, node := range []*tree.Node{
		keeping("a"), storetest.Deduped("a"), keeping("a", tree.OnDuplicate(tree.Replace)),
		storetest.Deduped("a").With(tree.OnFailure(tree.New(storetest.Item{}))),
	} {
		require.Equal(t, []store.Inserted{store.Inserted(want), store.Inserted(want)}, in.MustInsert(node, node.With()))
		plan := storetest.PlanOf(t, node)
		in.InEachTx(func(name string, tx store.Tx, _ func(string) error) error {
			out, err := in.InsertTx(t.Context(), tx, plan)
			require.Equal(t, []store.Inserted{store.Inserted(want)}, out, "%s: %v", name, err)
			return err
		})
		if enqueue.IsOneKeyed(plan) {
			out, err := enqueue.Insert(t.Context(), restricted, plan)
			require.NoError(t, err)
			require.Equal(t, want, out[0])
		}
	}
	for _, call := range []string{
		`insert_job('k', dedup_key => 'a')`,
		`insert_job('k', dedup_key => 'a', on_duplicate => 'replace', options => '{"dedup_for": "1h"}')`,
		`insert_tree('{"kind": "k", "dedup_key": "a", "on_duplicate": "skip", "children": [{"kind": "k", "dedup_key": "b", "dedup_for": 60}]}')`,
	} {
		require.EqualValues(t, holder, in.QueryInt(`SELECT coppice.`+call))
	}
	_, err := in.DB.Pool.Exec(t.Context(), `SELECT coppice.insert_tree('{"kind": "k", "children": [{"kind": "k", "dedup_key": "a"}]}')`)
	require.ErrorContains(t, err, "held by completed job "+holder.String())
	_, err = enqueue.Insert(t.Context(), restricted, storetest.PlanOf(t, storetest.Tree(storetest.Deduped("a"))))
	require.ErrorContains(t, err, "held by completed job "+holder.String())
	require.Zero(t, in.JobCount())

	optional := storetest.Deduped("a").With(tree.OnDuplicate(tree.Skip))
	parent := in.MustInsert(storetest.OpenParent().Add(optional, keeping("b")))[0].ID
	in.MustAddChildren(parent, optional, keeping("c"))
	require.Equal(t, 3, in.JobCount())

	in.Exec(`UPDATE coppice.kept_keys SET expires_at = expires_at - interval '1 hour'`)
	next := in.MustInsert(keeping("a"))[0]
	require.False(t, next.Duplicate, "no reaper is needed")
	in.CompleteNext(w, "a", 1)
	require.Equal(t, next.ID, in.MustInsert(keeping("a"))[0].ID)
}

func TestOnlyACompletionKeepsAKey(t *testing.T) {
	t.Parallel()
	in := storetest.NewInserter(t)
	w := in.Worker()
	for _, history := range []time.Duration{0, time.Hour} {
		for name, end := range map[string]settle.Kind{
			"completed": settle.Completed, "cancels itself": settle.Cancelled, "stopped": settle.Stopped, "dead": settle.Completed,
			"retried": settle.Completed, "never ran": settle.Stopped,
		} {
			key := name + history.String()
			id := in.MustInsert(keeping(key, tree.KeepFor(history)))[0].ID
			switch name {
			case "never ran":
				in.MustCancel(id, store.ScopeTree)
			case "dead":
				in.Kill(w, key, 1)
			case "retried":
				in.Kill(w, key, 1)
				in.MustRestore(deadletter.RestoreOptions{}, id)
				in.CompleteNext(w, key, 1)
			default:
				outcome := storetest.Outcome(&in.MustClaim(w, key, 1)[0], end)
				outcome.Keep = history > 0
				if end == settle.Stopped {
					in.MustCancel(id, store.ScopeTree)
				}
				in.MustSettle(w, outcome)
			}
			got := in.MustInsert(keeping(key))[0]
			isKept := name == "completed" || name == "retried"
			require.Equal(t, []bool{isKept, isKept}, []bool{got.Duplicate, got.Completed}, key)
		}
	}
}

// The insert takes its snapshot while the holder is live, and gets past the unique index when the completion commits.
func TestInsertThatWaitsForACompletionIsADuplicate(t *testing.T) {
	t.Parallel()
	in := storetest.NewInserter(t)
	db := pgdb.Of(in.Store)
	w := in.Worker()
	for _, c := range []struct {
		path  string
		level pgx.TxIsoLevel
	}{
		{"pool", pgx.ReadCommitted},
		{"tx", pgx.ReadCommitted},
		{"tx", pgx.RepeatableRead},
		{"tx", pgx.Serializable},
		{"sql", pgx.ReadCommitted},
		{"sql", pgx.RepeatableRead},
	} {
		key := c.path + string(c.level)
		holder := in.MustInsert(keeping(key))[0].ID
		plan := storetest.PlanOf(t, keeping(key))
		out := make([]enqueue.Inserted, 1)
		insert := func() error {
			return in.InTx(pgx.TxOptions{IsoLevel: c.level}, func(tx pgx.Tx) (err error) {
				switch c.path {
				case "pool":
					out, err = enqueue.Insert(t.Context(), db, plan)
				case "tx":
					out, err = enqueue.InsertTx(t.Context(), db, store.PgxTx(tx), plan)
				default:
					err = tx.QueryRow(t.Context(), `SELECT coppice.insert_job('k', dedup_key => $1)`, key).Scan(&out[0].ID)
				}
				return err
			})
		}
		outcome := storetest.Completed(&in.MustClaim(w, key, 1)[0])
		done := make(chan error, 1)
		require.NoError(t, in.InTx(pgx.TxOptions{}, func(tx pgx.Tx) error {
			_, err := settle.WriteTx(t.Context(), db, tx, w, []*settle.Outcome{&outcome})
			go func() { done <- insert() }()
			in.WaitBlocked(1)
			return err
		}))
		err := <-done
		if c.level != pgx.ReadCommitted {
			require.True(t, pgdb.HasCode(err, "40001"), "%s: %v", key, err)
			err = insert()
		}
		require.NoError(t, err, key)
		require.Equal(t, holder, out[0].ID, key)
		require.Zero(t, in.JobCount(), key)
	}
}

func TestSerializableInsertsOfDifferentKeysDoNotConflict(t *testing.T) {
	t.Parallel()
	in := storetest.NewInserter(t)
	insert := func(tx pgx.Tx, key string) {
		_, err := in.InsertTx(t.Context(), store.PgxTx(tx), storetest.PlanOf(t, keeping(key)))
		require.NoError(t, err)
	}
	serializable := pgx.TxOptions{IsoLevel: pgx.Serializable}
	require.NoError(t, in.InTx(serializable, func(first pgx.Tx) error {
		return in.InTx(serializable, func(second pgx.Tx) error {
			insert(first, "a")
			insert(second, "b")
			insert(first, "c")
			return nil
		})
	}))
	require.Equal(t, 3, in.JobCount())
	require.Zero(t, in.QueryInt(`SELECT count(*) FROM coppice.kept_keys`))
}

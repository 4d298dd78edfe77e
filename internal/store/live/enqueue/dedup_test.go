package enqueue_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func TestDuplicateKeyReturnsLiveJob(t *testing.T) {
	t.Parallel()
	in := storetest.NewInserter(t)
	first := in.MustInsert(storetest.Deduped("a"))[0]
	require.False(t, first.Duplicate)
	require.Equal(t, []store.Inserted{{ID: first.ID, Duplicate: true}}, in.MustInsert(storetest.Deduped("a")))
	in.InEachTx(func(name string, tx store.Tx, _ func(string) error) error {
		out, err := in.InsertTx(t.Context(), tx, storetest.PlanOf(t, storetest.Deduped("a"), storetest.Deduped(name)))
		require.NoError(t, err, name)
		require.Equal(t, store.Inserted{ID: first.ID, Duplicate: true}, out[0], name)
		require.False(t, out[1].Duplicate)
		return nil
	})
	out := in.MustInsert(storetest.Deduped("a").Add())
	require.True(t, out[0].Duplicate, "a finalizer without children counts as a single job")
	in.Complete(first.ID)
	require.False(t, in.MustInsert(storetest.Deduped("a"))[0].Duplicate)
}

// This matters to a caller that cancels a job in order to insert it again.
func TestDuplicateReportsTerminatingHolder(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	again := func(p tree.DuplicatePolicy) store.Inserted {
		rows, err := k.Insert(t.Context(), storetest.PlanOf(t, tree.New(storetest.Task{}, tree.Dedup("a"), tree.OnDuplicate(p))))
		require.NoError(t, err)
		return rows[0]
	}
	first := again(tree.Ignore)
	claims := k.MustClaim(w, tree.DefaultQueue, 1)
	k.MustCancel(first.ID, store.ScopeJob)
	for _, p := range []tree.DuplicatePolicy{tree.Ignore, tree.Replace} {
		require.Equal(t, store.Inserted{ID: first.ID, Duplicate: true, Closing: true}, again(p))
	}
	skip := storetest.Tree(storetest.Tree()).With(tree.Dedup("a"), tree.OnDuplicate(tree.Skip))
	for at, node := range []*tree.Node{skip, storetest.Tree(skip)} {
		rows, err := k.Insert(t.Context(), storetest.PlanOf(t, node))
		require.NoError(t, err)
		require.Equal(t, store.Inserted{ID: first.ID, Duplicate: true, Closing: true, Skipped: true}, rows[at])
	}
	k.MustSettle(w, storetest.Outcome(&claims[0], settle.Stopped))
	require.False(t, again(tree.Ignore).Duplicate)
}

// A nightly job whose leaf has died keeps its key on the following nights.
func TestDuplicateReportsStalledHolder(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	again := func(nodes ...*tree.Node) []store.Inserted {
		rows, err := k.Insert(t.Context(), storetest.PlanOf(t, nodes...))
		require.NoError(t, err)
		return rows
	}
	nightly := tree.New(storetest.Task{}, tree.Dedup("nightly"))
	first := again(nightly)[0]
	claims := k.MustClaim(w, tree.DefaultQueue, 1)
	_, err := enqueue.FanOut(t.Context(), pgdb.Of(k), w, claims[0].Fence,
		storetest.FanOutOf(t, storetest.Tree(storetest.Tree()), tree.New(storetest.Task{}, tree.Dedup("leaf"), tree.Queue("slow"))))
	require.NoError(t, err)
	require.Equal(t, store.Inserted{ID: first.ID, Duplicate: true}, again(nightly)[0], "its children are still live")
	claims = k.MustClaim(w, tree.DefaultQueue, 1)
	k.MustSettle(w, storetest.Dead(&claims[0]))
	held := store.Inserted{ID: first.ID, Duplicate: true, Stalled: true}
	require.Equal(t, held, again(nightly)[0])
	held.Skipped = true
	require.Equal(t, held, again(storetest.Tree(nightly.With(tree.OnDuplicate(tree.Skip))))[1])
	require.False(t, again(tree.New(storetest.Task{}, tree.Dedup("leaf")))[0].Stalled, "the leaf is ready, not stalled")
}

func TestFirstJobWinsKeyWithinOneInsert(t *testing.T) {
	t.Parallel()
	in := storetest.NewInserter(t)
	out := in.MustInsert(storetest.Deduped("b"), storetest.Deduped("a"), tree.New(storetest.Item{}), storetest.Deduped("b"),
		tree.New(storetest.Item{}).Add(storetest.Deduped("c")), storetest.Deduped("c"))
	require.Equal(t, store.Inserted{ID: out[0].ID, Duplicate: true}, out[3])
	require.Equal(t, store.Inserted{ID: out[5].ID, Duplicate: true}, out[6])
	require.Equal(t, 5, in.JobCount())
}

func TestKeysAreComparedByteForByte(t *testing.T) {
	t.Parallel()
	in := storetest.NewInserter(t)
	out := in.MustInsert(storetest.Deduped("a"), storetest.Deduped("A"), storetest.Deduped("a "), storetest.Deduped("é"),
		storetest.Deduped("e\u0301"), storetest.Deduped(strings.Repeat("x", tree.MaxKeyBytes)))
	for _, one := range out {
		require.False(t, one.Duplicate)
	}
}

func TestTreeWithHeldKeyIsRefusedWhole(t *testing.T) {
	t.Parallel()
	in := storetest.NewInserter(t)
	holder := in.MustInsert(storetest.Deduped("a"), storetest.Deduped("b"))
	for _, n := range []int{2, 6_000} {
		root := tree.New(storetest.Item{})
		for i := range n {
			root.Add(storetest.Deduped(fmt.Sprint("fresh ", i)))
		}
		p := storetest.PlanOf(t, storetest.Deduped("single"), root.Add(storetest.Deduped("b"), storetest.Deduped("a")))
		_, err := in.Insert(t.Context(), p)
		require.Equal(t, &storetype.DuplicateError{Path: fmt.Sprintf("root[1]/%d", n), Key: "b", ID: holder[1].ID}, err)
		require.ErrorContains(t, err, fmt.Sprintf(`dedup key "b" of root[1]/%d is held by live job %d; wait for that job`, n, holder[1].ID))
		require.Equal(t, 2, in.JobCount(), "nothing is inserted, not even the single job")
	}
	_, err := in.Insert(t.Context(), storetest.PlanOf(t, storetest.Deduped("a").Add(tree.New(storetest.Item{}))))
	require.Equal(t, &storetype.DuplicateError{Path: "root", Key: "a", ID: holder[0].ID}, err)
}

// hookedTx is a transaction that calls a hook before each statement that contains the hook's key.
type hookedTx struct {
	pgx.Tx
	before map[string]func() // by SQL fragment
}

// Fragments that identify the statements in which an insert can race with other transactions.
const (
	holderLookupSQL = "SELECT dedup_key"        // finds the holders of the keys
	keyedInsertSQL  = "ON CONFLICT (dedup_key)" // inserts the jobs whose keys are free
	replaceLockSQL  = "FOR UPDATE) l ON true"   // locks the jobs to replace
)

func (m hookedTx) Begin(ctx context.Context) (pgx.Tx, error) {
	tx, err := m.Tx.Begin(ctx)
	return hookedTx{tx, m.before}, err
}

func (m hookedTx) Query(ctx context.Context, text string, args ...any) (pgx.Rows, error) {
	for part, do := range m.before {
		if strings.Contains(text, part) {
			do()
		}
	}
	return m.Tx.Query(ctx, text, args...)
}

// The holder completes between the conflicting insert and the lookup.
func TestInsertTakesKeyFreedDuringLookup(t *testing.T) {
	t.Parallel()
	in := storetest.NewInserter(t)
	for name, node := range map[string]*tree.Node{
		"a job": storetest.Deduped("a"), "a tree": tree.New(storetest.Item{}).Add(storetest.Deduped("a"), storetest.Deduped("b")),
	} {
		in.Exec(`DELETE FROM coppice.jobs`)
		holder := in.MustInsert(storetest.Deduped("a"))[0].ID
		err := in.InTx(pgx.TxOptions{}, func(tx pgx.Tx) error {
			lookups := 0
			hooks := map[string]func(){holderLookupSQL: func() { lookups++; in.Complete(holder) }}
			out, err := in.InsertTx(t.Context(), store.PgxTx(hookedTx{tx, hooks}), storetest.PlanOf(t, node))
			require.NoError(t, err, name)
			require.False(t, out[0].Duplicate)
			require.Equal(t, 2, lookups, "one lookup after the first insert, and one before the second")
			return nil
		})
		require.NoError(t, err)
	}
}

func TestInsertGivesUpWhenHolderKeepsChanging(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	in := storetest.NewInserter(t)
	holder := in.MustInsert(storetest.Deduped("a"))[0].ID
	err := in.InTx(pgx.TxOptions{}, func(tx pgx.Tx) error {
		hooks := map[string]func(){
			holderLookupSQL: func() { in.Complete(holder) },
			keyedInsertSQL:  func() { holder = in.MustInsert(storetest.Deduped("a"))[0].ID },
		}
		_, err := in.InsertTx(t.Context(), store.PgxTx(hookedTx{tx, hooks}), storetest.PlanOf(t, storetest.Deduped("a")))
		return err
	})
	require.ErrorContains(t, err, "taken and released during the insert; insert again")
}

// One holder completes after each conflict, as happens when busy workers process thousands of keys.
func TestInsertTakesTwoTriesWhileHoldersComplete(t *testing.T) {
	t.Parallel()
	in := storetest.NewInserter(t)
	skip := func(key string) *tree.Node {
		return tree.New(storetest.Item{}, tree.Dedup(key), tree.OnDuplicate(tree.Skip))
	}
	for name, nodes := range map[string][]*tree.Node{
		"jobs":   {storetest.Deduped("a"), storetest.Deduped("b"), storetest.Deduped("c")},
		"a tree": {tree.New(storetest.Item{}).Add(skip("a"), skip("b"), skip("c"))},
	} {
		in.Exec(`DELETE FROM coppice.jobs`)
		held := in.MustInsert(storetest.Deduped("a"), storetest.Deduped("b"), storetest.Deduped("c"))
		s := in.WithHooks(
			storetest.Hook{Before: holderLookupSQL, Do: func() { in.Complete(held[0].ID) }},
			storetest.Hook{Before: holderLookupSQL, Do: func() {}}, // before the second try inserts
			storetest.Hook{Before: holderLookupSQL, Do: func() { in.Complete(held[1].ID) }},
		)
		out, err := s.Insert(t.Context(), storetest.PlanOf(t, nodes...))
		require.NoError(t, err, name)
		out = out[len(out)-3:]
		require.False(t, out[0].Duplicate, "the key was free on the second try")
		for i, holder := range held[1:] {
			require.Equal(t, store.Inserted{ID: holder.ID, Duplicate: true, Skipped: name == "a tree"}, out[1+i], name)
		}
	}
}

func TestSingleKeyedInsertTakesOneStatement(t *testing.T) {
	t.Parallel()
	in := storetest.NewInserter(t)
	s, r := in.WithRecorder()
	first, err := s.Insert(t.Context(), storetest.PlanOf(t, storetest.Deduped("a")))
	require.NoError(t, err)
	require.Len(t, r.Sent, 1)
	again, err := s.Insert(t.Context(), storetest.PlanOf(t, storetest.Deduped("a")))
	require.NoError(t, err)
	require.Equal(t, []store.Inserted{{ID: first[0].ID, Duplicate: true}}, again)
	jobStatements := slices.DeleteFunc(r.Sent, func(st storetest.Statement) bool { return !strings.Contains(st.SQL, `"coppice".`) })
	require.Len(t, jobStatements, 3, "a duplicate adds one lookup of the holder")
}

// The caller's transaction begins before the holder is inserted.
func TestInsertFailsWhenSnapshotCannotSeeHolder(t *testing.T) {
	t.Parallel()
	in := storetest.NewInserter(t)
	for _, level := range []pgx.TxIsoLevel{pgx.RepeatableRead, pgx.Serializable} {
		key := string(level)
		err := in.InTx(pgx.TxOptions{IsoLevel: level}, func(tx pgx.Tx) error {
			var n int
			if err := tx.QueryRow(t.Context(), `SELECT count(*) FROM coppice.jobs`).Scan(&n); err != nil {
				return err
			}
			in.MustInsert(storetest.Deduped(key))
			_, err := in.InsertTx(t.Context(), store.PgxTx(tx), storetest.PlanOf(t, storetest.Deduped(key)))
			require.ErrorContains(t, err, "held by a job that this transaction cannot see")
			require.ErrorContains(t, err, "READ COMMITTED")
			require.True(t, store.IsRetryable(err), "callers that retry serialization failures retry this too")
			var pg *pgconn.PgError
			require.ErrorAs(t, err, &pg)
			_, err = in.InsertTx(t.Context(), store.PgxTx(tx),
				storetest.PlanOf(t, storetest.Deduped(key+" of its own"), storetest.Deduped(key+" of its own")))
			return err
		})
		require.NoError(t, err, "the transaction stays usable")
	}
	require.Equal(t, 4, in.JobCount())
}

func TestDuplicateBelowASkippedNodeReportsItsHolder(t *testing.T) {
	t.Parallel()
	in := storetest.NewInserter(t)
	held := in.MustInsert(storetest.Deduped("a"), storetest.Deduped("b"))
	out := in.MustInsert(optional("a").Add(optional("b")))
	require.Equal(t, store.Inserted{ID: held[1].ID, Duplicate: true, Skipped: true}, out[1])
}

func TestChildThatYieldsToADuplicateReportsTheRealHolder(t *testing.T) {
	t.Parallel()
	in := storetest.NewInserter(t)
	held := in.MustInsert(storetest.Deduped("a"))
	out := in.MustInsert(storetest.Deduped("a"), storetest.Deduped("b"), storetest.Deduped("b"),
		storetest.Deduped("parent").Add(optional("a"), optional("b")))
	require.Equal(t, store.Inserted{ID: held[0].ID, Duplicate: true, Skipped: true}, out[4])
	require.Equal(t, store.Inserted{ID: out[1].ID, Duplicate: true, Skipped: true}, out[5])
}

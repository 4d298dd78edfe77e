package enqueue_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Another transaction, like a fan-out, locks the job and then takes a key that the replacing insert also needs. In the opposite
// order the two would deadlock.
func TestReplaceLocksJobBeforeTakingOtherKeys(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	id := insertOne(k, storetest.Replacing("one")).ID
	a := func() *tree.Node { return tree.New(storetest.Task{}, tree.Dedup("a")) }
	tx, err := k.DB.Pool.Begin(t.Context())
	require.NoError(t, err)
	defer func() { _ = tx.Rollback(context.Background()) }()
	_, err = tx.Exec(t.Context(), `SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE`, int64(id))
	require.NoError(t, err)
	plan, err := tree.NewPlan(a(), storetest.Replacing("two"))
	require.NoError(t, err)
	got := make(chan []store.Inserted, 1)
	go func() {
		rows, err := k.Insert(t.Context(), plan)
		if err != nil {
			t.Error(err)
		}
		got <- rows
	}()
	k.WaitBlocked(1)
	first, err := tree.NewPlan(a())
	require.NoError(t, err)
	made, err := k.InsertTx(t.Context(), store.PgxTx(tx), first)
	require.NoError(t, err)
	require.False(t, made[0].Duplicate)
	require.NoError(t, tx.Commit(t.Context()))
	require.Equal(t, []store.Inserted{{ID: made[0].ID, Duplicate: true}, {ID: id, Duplicate: true, Replaced: true}}, <-got)
}

// A running job must stay unlocked, or its settle would wait for the caller's commit.
func TestReplaceInLongTransactionDoesNotBlockSettle(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	id := insertOne(k, storetest.Replacing("one")).ID
	claims := k.MustClaim(w, tree.DefaultQueue, 1)
	tx, err := k.DB.Pool.Begin(t.Context())
	require.NoError(t, err)
	defer func() { _ = tx.Rollback(context.Background()) }()
	plan, err := tree.NewPlan(storetest.Replacing("two"))
	require.NoError(t, err)
	rows, err := k.InsertTx(t.Context(), store.PgxTx(tx), plan)
	require.NoError(t, err)
	require.Equal(t, []store.Inserted{{ID: id, Duplicate: true}}, rows)
	ctx, cancel := context.WithTimeout(t.Context(), storetest.Timeout)
	defer cancel()
	settled, err := k.Settle(ctx, w, []settle.Outcome{storetest.Completed(&claims[0])})
	require.NoError(t, err)
	require.Empty(t, settled.Lost)
	require.NoError(t, tx.Commit(t.Context()))
}

// The claim commits first, so the job is running when the replacement gets its lock.
func TestReplaceKeepsNoLockOnJobClaimedMeanwhile(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	id := insertOne(k, storetest.Replacing("one", tree.MaxAttempts(1))).ID
	commit := k.Lock(`UPDATE coppice.jobs SET state = 'running', worker_id = $2, claim_seq = 1, attempt = 1 WHERE id = $1`,
		int64(id), int64(w))
	tx, err := k.DB.Pool.Begin(t.Context())
	require.NoError(t, err)
	defer func() { _ = tx.Rollback(context.Background()) }()
	inserted := make(chan []store.Inserted, 1)
	go func() {
		plan, err := tree.NewPlan(storetest.Replacing("two"))
		assert.NoError(t, err)
		rows, err := k.InsertTx(t.Context(), store.PgxTx(tx), plan)
		assert.NoError(t, err)
		inserted <- rows
	}()
	k.WaitBlocked(1)
	commit()
	require.Equal(t, []store.Inserted{{ID: id, Duplicate: true}}, <-inserted)
	require.Equal(t, 1, k.QueryInt(`SELECT count(*) FROM (SELECT FROM coppice.jobs FOR UPDATE SKIP LOCKED) AS free`),
		"its outcome would wait for the caller's commit")
}

// One job completes and another fails while the insert looks up the holders of its keys.
func TestReplaceTakesTwoTriesWhileHoldersSettle(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	one := func(key string) *tree.Node {
		return tree.New(storetest.Task{}, tree.Dedup(key), tree.OnDuplicate(tree.Replace))
	}
	ids := k.MustInsert(one("a"), one("b"), one("c"))
	a, b := k.MustClaim(w, tree.DefaultQueue, 1)[0], k.MustClaim(w, tree.DefaultQueue, 1)[0]
	require.Equal(t, []tree.ID{a.ID, b.ID}, ids[:2])
	s := k.WithHooks(
		storetest.Hook{Before: holderLookupSQL, Do: func() { k.MustSettle(w, storetest.Completed(&a)) }},
		storetest.Hook{Before: holderLookupSQL, Do: func() {}}, // before the second try inserts
		storetest.Hook{Before: holderLookupSQL, Do: func() { k.MustSettle(w, storetest.Failed(&b)) }},
	)
	rows, err := s.Insert(t.Context(), storetest.PlanOf(t, one("a"), one("b"), one("c")))
	require.NoError(t, err)
	require.Equal(t, []store.Inserted{
		{ID: rows[0].ID}, {ID: ids[1], Duplicate: true}, {ID: ids[2], Duplicate: true, Replaced: true},
	}, rows, "the second job was running during the insert")
	require.NotEqual(t, ids[0], rows[0].ID)
}

// Another job is claimed each time the insert locks the jobs to replace.
func TestReplaceSucceedsWhenJobsStartDuringEachTry(t *testing.T) {
	t.Parallel()
	in := storetest.NewInserter(t)
	w := in.Worker()
	var nodes []*tree.Node
	for i := range 20 {
		nodes = append(nodes, tree.New(storetest.Item{}, tree.Dedup(fmt.Sprint(i)), tree.OnDuplicate(tree.Replace)))
	}
	held := in.MustInsert(nodes...)
	claims := make(chan func()) // commits the pending claims
	go func() {
		for commit := range claims {
			in.WaitBlocked(1)
			commit()
		}
	}()
	begun := 0
	claim := func() {
		claims <- in.Lock(`UPDATE coppice.jobs SET state = 'running', worker_id = $2, claim_seq = 1, attempt = 1 WHERE id = $1`,
			int64(held[begun].ID), int64(w))
		begun++
	}
	err := in.InTx(pgx.TxOptions{}, func(tx pgx.Tx) error {
		rows, err := in.InsertTx(t.Context(), store.PgxTx(hookedTx{tx, map[string]func(){replaceLockSQL: claim}}),
			storetest.PlanOf(t, nodes...))
		for i, row := range rows {
			require.Equal(t, store.Inserted{ID: held[i].ID, Duplicate: true, Replaced: i >= begun}, row)
		}
		return err
	})
	close(claims)
	require.NoError(t, err)
	require.Equal(t, 2, begun, "tries")
}

func TestReplaceAndSkipWorkInCallersTransaction(t *testing.T) {
	t.Parallel()
	in := storetest.NewInserter(t)
	held := in.MustInsert(tree.New(storetest.Item{Name: "first"}, tree.Dedup("replace")), tree.New(storetest.Item{}, tree.Dedup("skip")))
	in.InEachTx(func(name string, tx store.Tx, _ func(string) error) error {
		rows, err := in.InsertTx(t.Context(), tx, storetest.PlanOf(t,
			tree.New(storetest.Item{Name: name}, tree.Dedup("replace"), tree.OnDuplicate(tree.Replace), tree.Tags("a b", `c"d`),
				tree.Meta("k", "v"), tree.MaxAge(time.Hour)),
			tree.New(storetest.Item{}).Add(tree.New(storetest.Item{}, tree.Dedup("skip"), tree.OnDuplicate(tree.Skip)).Add(
				tree.New(storetest.Item{}))),
		))
		if err != nil {
			return err
		}
		require.Equal(t, store.Inserted{ID: held[0].ID, Duplicate: true, Replaced: true}, rows[0], name)
		require.NotZero(t, rows[1].ID)
		require.Equal(t, []store.Inserted{{ID: held[1].ID, Duplicate: true, Skipped: true}, {Skipped: true}}, rows[2:], name)
		return nil
	})
	row := in.MustJob(held[0].ID)
	require.JSONEq(t, `{"name":"sql.Tx of postgres"}`, string(row.Args))
	require.Equal(t, []string{"a b", `c"d`}, row.Tags)
	require.Equal(t, int64(3), row.ClaimSeq)
	require.Equal(t, 2+3, in.JobCount())
	require.Equal(t, 3, in.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE state = 'ready' AND round = 1`),
		"roots with no children left to wait for")
}

// Children are added to a missing job through a pool of one connection.
func TestRefusalNeedsNoSecondConnection(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	s := k.WithPoolSize(1)
	ctx, cancel := context.WithTimeout(t.Context(), storetest.Timeout)
	defer cancel()
	for _, node := range []*tree.Node{storetest.Tree(), tree.New(storetest.Task{}, tree.Key("k"))} {
		_, err := enqueue.AddChildren(ctx, pgdb.Of(s), 4_711, k.MustFanOut(node))
		require.Equal(t, &storetype.NotOpenError{ID: 4_711}, asNotOpen(t, err))
	}
}

func asNotOpen(t *testing.T, err error) *storetype.NotOpenError {
	t.Helper()
	var notOpen *storetype.NotOpenError
	require.ErrorAs(t, err, &notOpen)
	return notOpen
}

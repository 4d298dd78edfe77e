package enqueue_test

import (
	"encoding/json"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func insertOne(k *storetest.Fixture, n *tree.Node) store.Inserted {
	k.T.Helper()
	plan, err := tree.NewPlan(n)
	require.NoError(k.T, err)
	rows, err := k.Insert(k.T.Context(), plan)
	require.NoError(k.T, err)
	require.Len(k.T, rows, 1)
	return rows[0]
}

func TestReplaceKeepsLiveJobsID(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	first := insertOne(k, storetest.Replacing("one", tree.Delay(time.Hour), tree.Tags("old"), tree.Group("g"), tree.MaxAttempts(3)))
	require.Equal(t, store.Inserted{ID: first.ID}, first)
	require.Equal(t, store.Inserted{ID: first.ID, Duplicate: true, Replaced: true},
		insertOne(k, storetest.Replacing("two", tree.Queue("q"), tree.Priority(-3))))
	row := k.MustJob(first.ID)
	require.JSONEq(t, `{"text":"two"}`, string(row.Args))
	require.Equal(t, [3]any{"q", -3, tree.Ready}, [3]any{row.Queue, row.Priority, row.State})
	require.Empty(t, row.Tags)
	require.Empty(t, row.GroupKey)
	require.Equal(t, tree.DefaultMaxAttempts, row.MaxAttempts)
	require.Equal(t, int64(1), row.ClaimSeq)
	require.NotNil(t, row.AgeFrom)

	claims := k.MustClaim(w, "q", 1)
	require.Equal(t, store.Inserted{ID: first.ID, Duplicate: true}, insertOne(k, storetest.Replacing("three")),
		"a running job is not replaced")
	require.JSONEq(t, `{"text":"two"}`, string(k.MustJob(first.ID).Args))
	k.MustSettle(w, storetest.Failed(&claims[0]))
	require.True(t, insertOne(k, storetest.Replacing("four")).Replaced, "a job waiting for a retry starts over")
	require.Zero(t, k.MustJob(first.ID).Attempt)
	require.Equal(t, store.Inserted{ID: first.ID, Duplicate: true},
		insertOne(k, tree.New(storetest.Note{Text: "five"}, tree.Dedup("k"))), "ignore is the default")
	claims = k.MustClaim(w, tree.DefaultQueue, 1)
	plan, err := tree.NewFanOut(storetest.Tree())
	require.NoError(t, err)
	_, err = enqueue.FanOut(t.Context(), pgdb.Of(k), w, claims[0].Fence, plan)
	require.NoError(t, err)
	require.False(t, insertOne(k, storetest.Replacing("six")).Replaced, "a parent is not replaced")
	_, err = tree.NewPlan(storetest.Tree(storetest.Replacing("seven")))
	require.ErrorContains(t, err, "is for jobs that stand alone")
	_, err = tree.NewPlan(storetest.Replacing("eight").Add())
	require.ErrorContains(t, err, "is for jobs that stand alone")
}

func TestParentIsNotReplacedByLaterJobOfSameInsert(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	plan, err := tree.NewPlan(tree.New(storetest.Note{Text: "parent"}, tree.Dedup("k")).Add(storetest.Tree()),
		storetest.Replacing("a"), tree.New(storetest.Note{Text: "leaf"}, tree.Dedup("l")),
		tree.New(storetest.Note{}, tree.Dedup("l")).Add(), tree.New(storetest.Note{Text: "new"}, tree.Dedup("l"),
			tree.OnDuplicate(tree.Replace)))
	require.NoError(t, err)
	rows, err := k.Insert(t.Context(), plan)
	require.NoError(t, err)
	require.Equal(t, store.Inserted{ID: rows[0].ID, Duplicate: true}, rows[2])
	require.Equal(t, tree.Waiting, k.MustJob(rows[0].ID).State)
	require.JSONEq(t, `{"text":"parent"}`, string(k.MustJob(rows[0].ID).Args))
	require.Equal(t, store.Inserted{ID: rows[3].ID, Duplicate: true}, rows[4])
	require.Equal(t, store.Inserted{ID: rows[3].ID, Duplicate: true, Replaced: true}, rows[5])
	require.JSONEq(t, `{"text":"new"}`, string(k.MustJob(rows[3].ID).Args))
}

func TestManyConcurrentReplacementsLeaveOneJob(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	s := k.WithPoolSize(10)
	var all sync.WaitGroup
	ids := make([]tree.ID, 50)
	for i := range ids {
		all.Go(func() {
			plan, err := tree.NewPlan(storetest.Replacing(fmt.Sprint(i)),
				tree.New(storetest.Note{}, tree.Dedup(fmt.Sprint(50-i)), tree.OnDuplicate(tree.Replace)))
			if err != nil {
				t.Error(err)
				return
			}
			rows, err := s.Insert(t.Context(), plan)
			if err != nil {
				t.Error(err)
				return
			}
			ids[i] = rows[0].ID
		})
	}
	all.Wait()
	require.Equal(t, 51, k.QueryInt(`SELECT count(*) FROM coppice.jobs`))
	for _, id := range ids {
		require.Equal(t, ids[0], id)
	}
	require.Equal(t, int64(49), k.MustJob(ids[0]).ClaimSeq)
	rows := k.MustInsert(storetest.Replacing("a"), storetest.Replacing("b"), storetest.Replacing("c"))
	require.Equal(t, []tree.ID{ids[0], ids[0], ids[0]}, rows)
	var got storetest.Note
	require.NoError(t, json.Unmarshal(k.MustJob(ids[0]).Args, &got))
	require.Equal(t, "c", got.Text)
}

func TestConcurrentInsertsOfOneKeyReturnSameID(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	s := k.WithPoolSize(25)
	var all sync.WaitGroup
	ids := make([]tree.ID, 50)
	for i := range ids {
		all.Go(func() {
			plan, _ := tree.NewPlan(tree.New(storetest.Note{}, tree.Dedup("k")))
			rows, err := s.Insert(t.Context(), plan)
			if err != nil {
				t.Error(err)
				return
			}
			ids[i] = rows[0].ID
		})
	}
	all.Wait()
	for _, id := range ids {
		require.Equal(t, ids[0], id)
	}
	require.Equal(t, 1, k.QueryInt(`SELECT count(*) FROM coppice.jobs`))
}

func TestReplaceSerializesWithClaimOrCompletion(t *testing.T) {
	t.Parallel()
	for _, ends := range []bool{false, true} {
		k := storetest.New(t)
		w := k.Worker()
		id := insertOne(k, storetest.Replacing("one")).ID
		// Another transaction claims the job, or ends it, while the replacement waits for its row.
		commit := k.Lock(`UPDATE coppice.jobs SET state = 'running', worker_id = $2, claim_seq = claim_seq + 1, attempt = 1
			WHERE id = $1`, int64(id), int64(w))
		if ends {
			commit()
			commit = k.Lock(`DELETE FROM coppice.jobs WHERE id = $1`, int64(id))
		}
		got := make(chan store.Inserted, 1)
		go func() { got <- insertOne(k, storetest.Replacing("two")) }()
		k.WaitBlocked(1)
		commit()
		in := <-got
		if ends {
			require.False(t, in.Duplicate)
			require.NotEqual(t, id, in.ID)
			continue
		}
		require.Equal(t, store.Inserted{ID: id, Duplicate: true}, in)
	}
}

func TestSkippedNodeIsDroppedWithItsSubtree(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	skip := func(key string) *tree.Node {
		return tree.New(storetest.Task{}, tree.Dedup(key), tree.OnDuplicate(tree.Skip))
	}
	held := k.MustInsert(skip("a"), skip("b"), tree.New(storetest.Task{}, tree.Dedup("c"), tree.Queue("else")), skip("x"))
	plan, err := tree.NewPlan(
		storetest.Tree(skip("a").Add(storetest.Tree()), storetest.Tree(skip("b")),
			skip("d")), // one child is skipped, one loses its only child, one is inserted
		skip("x").Add(storetest.Tree(storetest.Tree())),
		storetest.Tree(),
	)
	require.NoError(t, err)
	rows, err := k.Insert(t.Context(), plan)
	require.NoError(t, err)
	dup := func(id tree.ID) store.Inserted { return store.Inserted{ID: id, Duplicate: true, Skipped: true} }
	require.Equal(t, dup(held[0]), rows[1])
	require.Equal(t, store.Inserted{Skipped: true}, rows[2])
	require.Equal(t, dup(held[1]), rows[4])
	require.Equal(t, dup(held[3]), rows[6])
	require.Equal(t, store.Inserted{Skipped: true}, rows[8])
	for _, i := range []int{0, 3, 5, 9} {
		require.False(t, rows[i].Skipped)
		require.NotZero(t, rows[i].ID)
	}
	require.Equal(t, 2, k.MustJob(rows[0].ID).Pending)
	require.Equal(t, tree.Ready, k.MustJob(rows[3].ID).State, "a finalizer without children")

	claims := k.MustClaim(w, tree.DefaultQueue, 1)
	_, err = tree.NewFanOut(skip("c"), skip("e").Add(tree.New(storetest.Task{}, tree.Dedup("c"))), storetest.Tree())
	require.Error(t, err, "one key twice in one tree, without Skip")
	children, err := tree.NewFanOut(skip("c").Add(storetest.Tree()), skip("e").Add(skip("d")), storetest.Tree())
	require.NoError(t, err)
	got, err := enqueue.FanOut(t.Context(), pgdb.Of(k), w, claims[0].Fence, children)
	require.NoError(t, err)
	require.Equal(t, 2, got.Made)
	id := k.MustInsert(storetest.OpenParent())[0]
	added := k.MustAddChildren(id, skip("c"), skip("f"))
	require.Equal(t, 1, added.Made)
	require.Equal(t, 1, added.Skipped)
	_, err = enqueue.AddChildren(t.Context(), pgdb.Of(k), id, k.MustFanOut(skip("g"), tree.New(storetest.Task{}, tree.Dedup("c"))))
	var refused *storetype.DuplicateError
	require.ErrorAs(t, err, &refused)
	require.Equal(t, held[2], refused.ID)
}

func TestHeldKeyBelowSkippedNodeIsIgnored(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	held := k.MustInsert(tree.New(storetest.Task{}, tree.Dedup("above")), tree.New(storetest.Task{}, tree.Dedup("below")),
		tree.New(storetest.Task{}, tree.Dedup("beside")))
	skipped := func() *tree.Node {
		return tree.New(storetest.Task{}, tree.Dedup("above"), tree.OnDuplicate(tree.Skip)).Add(
			storetest.Tree(tree.New(storetest.Task{}, tree.Dedup("below"))))
	}
	plan, err := tree.NewPlan(storetest.Tree(skipped(), storetest.Tree()))
	require.NoError(t, err)
	rows, err := k.Insert(t.Context(), plan)
	require.NoError(t, err)
	require.Equal(t, []store.Inserted{{ID: held[0], Duplicate: true, Skipped: true}, {Skipped: true}, {Skipped: true}}, rows[1:4])
	require.Equal(t, 1, k.MustJob(rows[0].ID).Pending)
	require.Equal(t, 1, k.MustAddChildren(k.MustInsert(storetest.OpenParent())[0], skipped(), storetest.Tree()).Made)
	plan, err = tree.NewPlan(storetest.Tree(skipped(), tree.New(storetest.Task{}, tree.Dedup("beside"))))
	require.NoError(t, err)
	_, err = k.Insert(t.Context(), plan)
	var refused *storetype.DuplicateError
	require.ErrorAs(t, err, &refused)
	require.Equal(t, storetype.DuplicateError{Path: "root/1", Key: "beside", ID: held[2]}, *refused)
}

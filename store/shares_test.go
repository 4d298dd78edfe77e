package store_test

import (
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/queues"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func makeFair(k *storetest.Fixture, queue string) {
	k.T.Helper()
	require.NoError(k.T, storetest.ErrorOf(k.SetQueueFair(k.T.Context(), queue, true, storetest.Actor())))
}

// usage returns "NAME RUNNING READY" for each share.
func usage(q queues.QueueShares) (lines []string) {
	for _, r := range q.Shares {
		lines = append(lines, fmt.Sprint(r.Name(), " ", r.Running, r.Ready, map[bool]string{true: "+"}[r.AtLeast]))
	}
	return lines
}

func TestQueueSharesCountsEveryTypeOfShare(t *testing.T) {
	t.Parallel()
	const queue = tree.DefaultQueue
	k := storetest.New(t)
	w := k.Worker()
	k.InsertDead(w, 7, tree.Share("acme"))
	require.NoError(t, k.SetLimit(t.Context(), "l", store.Limit{MaxRunning: 1}, storetest.Actor()))
	k.MustInsert(storetest.Tasks(3, tree.Share("acme"), tree.Limit("l"))...)
	k.MustInsert(storetest.Tasks(3, tree.Share("acme"), tree.Group("g"))...)
	root := k.MustInsert(tree.New(storetest.Task{}, tree.MaxRunning(1)).Add(storetest.Tasks(4)...))[0]
	require.Len(t, k.MustClaim(w, queue, 100), 3)
	require.Equal(t, 7, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE parked`))
	k.MustInsert(storetest.Tasks(3, tree.Queue("other"), tree.Group("h"))...)
	k.MustClaim(w, "other", 100)
	k.Exec(`UPDATE coppice.jobs SET held = true WHERE id = $1`, int64(k.MustInsert(storetest.Tasks(3)...)[0]))
	bulk := k.MustStartBulk(storetest.RetryAll()).ID
	k.RunBulk(bulk)

	want := []string{`key "acme" 2 4`, fmt.Sprintf("tree %d 1 3", root), fmt.Sprintf("bulk retry %d 0 7", bulk), "standalone jobs 0 2"}
	for _, fair := range []bool{false, true} {
		for _, limit := range []int{1, 4} {
			got, err := queues.CountShares(t.Context(), pgdb.Of(k), queue, limit)
			require.NoError(t, err)
			assert.Equal(t, want[:limit], usage(got))
			assert.Positive(t, got.Shares[0].OldestReady)
			assert.Equal(t, queues.QueueShares{Fair: fair, Shares: got.Shares, Running: 3, Total: 4}, got)
		}
		makeFair(k, queue)
	}
}

func TestQueueSharesReadsABoundedPartOfABacklog(t *testing.T) {
	testspeed.Long(t)
	t.Parallel()
	const queue = `it's {s} $1 \ 100%`
	k := storetest.NewWithoutAutovacuum(t)
	add := func(n int, share string) {
		k.Exec(`INSERT INTO coppice.jobs (id, root_id, state, kind, queue, args, meta)
			SELECT id, id, 'ready', 'task', $1, '{}', json_build_object('coppice.share', `+share+`)
			FROM (SELECT nextval('coppice.job_ids') AS id FROM generate_series(1, $2::integer)) n`, queue, n)
	}
	st, recorder := k.WithRecorder()
	read := func() queues.QueueShares {
		got, err := queues.CountShares(t.Context(), pgdb.Of(st), queue, 3)
		require.NoError(t, err)
		rows := 0
		require.NoError(t, pgx.BeginFunc(t.Context(), k.Pool(), func(tx pgx.Tx) error {
			_, err := tx.Exec(t.Context(), storetest.FixedPlan())
			for _, sent := range recorder.Sent {
				if len(sent.Args) == 2 {
					rows += storetest.Explain(t, tx, sent, "ANALYZE, FORMAT JSON").RowsRead()
				}
			}
			return err
		}))
		assert.InDelta(t, 50_000, rows, 30_000, "including those of intermediate results")
		recorder.Sent = nil
		return got
	}
	add(15_000, `'large'`)
	add(5, `'middle'`)
	add(15_000, `'large'`)
	add(10, `'late'`)
	got := read()
	assert.Equal(t, []string{`key "large" 0 19990+`, `key "late" 0 10+`}, usage(got))
	assert.True(t, got.AtLeast)

	makeFair(k, queue)
	got = read()
	assert.Equal(t, []string{`key "large" 0 19990+`, `key "late" 0 10`, `key "middle" 0 5`}, usage(got))
	assert.False(t, got.AtLeast)

	add(100_000, `id::text`)
	k.Exec(`ANALYZE coppice.jobs`)
	got = read()
	assert.Equal(t, `key "large" 0 10000+`, usage(got)[0])
	assert.True(t, got.AtLeast)
}

func TestInAFairQueueAJobWaitsOnlyBehindItsShareAndHigherPriorities(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.Worker()
	k.Exec(`UPDATE coppice.workers SET queues = '{default}', kinds = '{task}'`)
	k.MustInsert(append(storetest.Tasks(20), tree.New(storetest.Task{}, tree.Priority(-1)), tree.New(storetest.Task{}, tree.Share("a")))...)
	id := k.MustInsert(storetest.Tasks(4, tree.Share("a"))...)[2]
	assert.Equal(t, store.Obstacle{Because: store.BecauseTurn, Count: 24}, k.Obstacle(id, store.BecauseTurn))
	makeFair(k, tree.DefaultQueue)
	assert.Equal(t, store.Obstacle{Because: store.BecauseTurn, Count: 4, Key: `key "a"`}, k.Obstacle(id, store.BecauseTurn))
}

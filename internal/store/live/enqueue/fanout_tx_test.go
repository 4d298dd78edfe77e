package enqueue_test

import (
	"context"
	"strconv"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

func TestSerializableFanOutsOfUnrelatedJobsDoNotConflict(t *testing.T) {
	t.Parallel()
	const jobs = 8
	k := storetest.New(t)
	config := k.Pool().Config()
	config.MaxConns = jobs + 1
	s, pool := k.WithConfig(config)
	w := k.Worker()
	k.Exec(`UPDATE coppice.workers SET queues = '{parents,default}', kinds = '{task}', finalizes = '{task}'`)
	k.MustInsert(storetest.Tasks(jobs/2, tree.Queue("parents"))...)
	k.MustInsert(storetest.Tasks(jobs/2, tree.Queue("parents"), tree.Limit("l"), tree.MaxRunning(5))...)
	for round, children := range []func(job string) []*tree.Node{
		func(string) []*tree.Node { return storetest.Tasks(2) },
		func(job string) []*tree.Node {
			return []*tree.Node{tree.New(storetest.Task{}, tree.Key("a"), tree.Dedup(job))}
		},
		func(string) []*tree.Node { return []*tree.Node{storetest.ParentOf(300, tree.DefaultQueue)} },
	} {
		var open []pgx.Tx
		for _, job := range k.MustClaim(w, "parents", jobs) {
			tx, err := pool.BeginTx(t.Context(), pgx.TxOptions{IsoLevel: pgx.Serializable})
			require.NoError(t, err)
			t.Cleanup(func() { _ = tx.Rollback(context.Background()) })
			request := enqueue.FanOutRequest{Fence: job.Fence, Plan: k.MustFanOut(children(strconv.Itoa(int(job.ID)))...)}
			require.NoError(t, storetest.ErrorOf(request.WriteTx(t.Context(), pgdb.Of(s), pgdb.PgxTx(tx), w)), "round %d", round)
			open = append(open, tx)
		}
		require.Len(t, open, jobs)
		for _, tx := range open {
			require.NoError(t, tx.Commit(t.Context()), "round %d", round)
		}
		if round < 2 {
			k.FinishAll(w, tree.DefaultQueue)
		}
	}
}

func TestAFanOutOfAJobThatIsGoneLeavesNoRow(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.MustInsert(storetest.Tasks(1)...)
	job := &k.MustClaim(w, tree.DefaultQueue, 1)[0]
	k.MustSettle(w, storetest.Completed(job))
	require.NoError(t, pgx.BeginFunc(t.Context(), k.Pool(), func(tx pgx.Tx) error {
		_, err := enqueue.FanOutRequest{Fence: job.Fence, Plan: k.MustFanOut(storetest.Tasks(1)...)}.WriteTx(t.Context(), pgdb.Of(k), pgdb.PgxTx(tx), w)
		require.ErrorIs(t, err, settle.ErrStale)
		return nil
	}))
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.jobs`))
}

package integration_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestAWorkerWithManyKindsDoesNotSendThemWithItsClaims(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const kinds = 1_000
	k := storetest.New(t)
	var handlers engine.Registry
	work := func(context.Context, *engine.Job[storetest.Task]) (engine.None, error) { return engine.None{}, nil }
	engine.MustWork(&handlers, work)
	for i := range kinds - 1 {
		engine.MustWork(&handlers, work, engine.HandlerKind(fmt.Sprint("step", i)))
	}
	unhandled := k.MustInsert(tree.New(storetest.Rare{}), tree.New(storetest.Task{}).Add()) // the second needs a finalizer
	s, recorder := k.WithRecorder()
	require.NoError(t, k.SetLimit(t.Context(), "one", store.Limit{MaxRunning: 1}, storetest.Actor()))
	for _, fair := range []bool{false, true} {
		require.NoError(t, storetest.ErrorOf(k.SetQueueFair(t.Context(), tree.DefaultQueue, fair, storetest.Actor())))
		jobs := storetest.Tasks(3)
		for range 3 {
			jobs = append(jobs, storetest.Grouped("g"), storetest.Limited("one"))
		}
		workUntil(t.Context(), t, s, &handlers, tree.DefaultQueue, k.MustInsert(tree.NewGroup().Add(jobs...))[0])
		require.Equal(t, kinds, k.QueryInt(`SELECT count(*) FROM coppice.worker_kinds`), "only those of the last worker are kept")
	}
	require.Equal(t, len(unhandled), k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE state = 'ready' AND claim_seq = 0`))
	for _, sent := range recorder.Sent {
		if strings.Contains(sent.SQL, ".jobs") {
			require.Less(t, len(fmt.Sprint(sent.Args...)), kinds, sent.SQL)
		}
	}
}

func TestSearchesUseTheIndexedKindsOfAWorker(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	info := lease.WorkerInfo{Queues: []string{tree.DefaultQueue}, Kinds: []string{"task"}, Lease: time.Hour}
	for i := range 1_000 {
		info.Finalizes = append(info.Finalizes, fmt.Sprint("step", i))
	}
	w, _, err := lease.Register(t.Context(), pgdb.Of(k), info)
	require.NoError(t, err)
	k.Exec(`UPDATE coppice.workers SET kinds = '{}'`) // so that only the index has the answer
	k.MustInsert(tree.New(storetest.Task{}), tree.New(storetest.Task{}).Add())
	unserved, err := k.Unserved(t.Context())
	require.NoError(t, err)
	require.Len(t, unserved, 1)
	require.True(t, unserved[0].Finalizes)

	ctx, db := t.Context(), pgdb.Of(k.Store)
	head, err := claim.ScanHead(ctx, db, claim.HeadRequest{Queue: tree.DefaultQueue, KindsOf: w, Limit: 10, Timeout: time.Minute})
	require.NoError(t, err)
	require.Len(t, head.Ready, 1)
	request := claim.Request{WorkerID: w, KindsOf: w, Queue: tree.DefaultQueue, Limit: 10, Ranges: storetest.PointRanges(head.Ready...)}
	got, _, err := claim.Jobs(ctx, db, request, claim.Hints{Keyed: true})
	require.NoError(t, err)
	require.Len(t, got.Jobs, 1)
	inserted, err := enqueue.AndHandOver(ctx, db, storetest.PlanOf(t, tree.New(storetest.Task{})), request)
	require.NoError(t, err)
	k.RequireState(tree.Running, inserted.ID)

	k.MustInsert(storetest.Tasks(500)...)
	request.Ranges = nil
	work := k.WorkOf(func(ctx context.Context, s *store.Store) error {
		_, _, err := claim.Jobs(ctx, pgdb.Of(s), request, claim.Hints{})
		return err
	})
	require.Less(t, work.Rows, 250.0, "a claim reads neither all jobs nor all kinds")
}

package enqueue_test

import (
	"context"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func optional(key string) *tree.Node { return storetest.Deduped(key).With(tree.OnDuplicate(tree.Skip)) }

// mustBatch writes a batch that leaves no request out.
func mustBatch(t *testing.T, s *store.Store, w tree.WorkerID, requests ...enqueue.FanOutRequest) []*enqueue.FanOutResult {
	t.Helper()
	results, err := enqueue.FanOutBatch(t.Context(), pgdb.Of(s), w, requests)
	require.NoError(t, err)
	require.NotContains(t, results, (*enqueue.FanOutResult)(nil))
	return results
}

func childDedupKeys(k *storetest.Fixture, r enqueue.FanOutRequest) string {
	return k.QueryText(`SELECT coalesce(string_agg(dedup_key, '' ORDER BY id), '') FROM coppice.jobs WHERE root_id = $1 AND id > $1`,
		int64(r.Fence.ID))
}

func TestBatchTakesDedupKeysAsIfInSequence(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.MustInsert(storetest.Deduped("H"), storetest.Deduped("I"))
	type fanOut struct {
		children         []*tree.Node
		made, refusedFor string
	}
	for name, batch := range map[string][]fanOut{
		"leaves": {
			{children: []*tree.Node{optional("b"), optional("H"), optional("a")}, made: "ba"},
			{children: []*tree.Node{optional("a"), optional("c"), optional("H")}, made: "c"},
			{children: []*tree.Node{optional("I")}},
			{children: []*tree.Node{optional("d"), storetest.Deduped("c")}, refusedFor: "c"},
		},
		"what is left out holds no keys": {
			{children: []*tree.Node{optional("e"), storetest.Deduped("H")}, refusedFor: "H"},
			{children: []*tree.Node{optional("I").Add(optional("f"))}},
			{children: []*tree.Node{storetest.Deduped("e"), optional("f")}, made: "ef"},
		},
		"a branch":     {{children: []*tree.Node{optional("H").Add(optional("g"))}}},
		"a grandchild": {{children: []*tree.Node{optional("j").Add(optional("H"))}, made: "j"}},
		"a key in a skipped branch refuses nothing": {
			{children: []*tree.Node{optional("k")}, made: "k"},
			{children: []*tree.Node{optional("H").Add(storetest.Deduped("k")), optional("l")}, made: "l"},
		},
		"a refusal names the real holder": {
			{children: []*tree.Node{optional("H")}},
			{children: []*tree.Node{storetest.Deduped("H")}, refusedFor: "H"},
		},
	} {
		queue := strings.ReplaceAll(name, " ", "_")
		requests := pgdb.Column(batch, func(f fanOut) enqueue.FanOutRequest {
			k.MustInsert(tree.New(storetest.Task{}, tree.Queue(queue)))
			return enqueue.FanOutRequest{Fence: k.MustClaim(w, queue, 1)[0].Fence, Plan: k.MustFanOut(f.children...)}
		})
		for i, got := range mustBatch(t, k.Store, w, requests...) {
			require.Equal(t, batch[i].made, childDedupKeys(k, requests[i]), name)
			require.Equal(t, len(batch[i].made), got.Made, name)
			if batch[i].refusedFor == "" {
				require.NoError(t, got.Refusal, name)
				continue
			}
			var duplicate *storetype.DuplicateError
			require.ErrorAs(t, got.Refusal, &duplicate, name)
			require.EqualValues(t, k.QueryInt(`SELECT id FROM coppice.jobs WHERE dedup_key = $1`, batch[i].refusedFor), duplicate.ID, name)
			k.RequireState(tree.Running, requests[i].Fence.ID)
		}
	}
}

// tripCounter counts the round trips of pipelines.
type tripCounter struct {
	storetest.Recorder
	trips int
}

func (c *tripCounter) TraceBatchEnd(context.Context, *pgx.Conn, pgx.TraceBatchEndData) { c.trips++ }

func TestDedupKeysAddOneRoundTripToABatch(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.MustInsert(storetest.Deduped("held"))
	for _, c := range []struct {
		child             *tree.Node
		trips, statements int
	}{{storetest.Tree(), 2, 7}, {optional("free"), 3, 9}, {optional("held"), 3, 9}} {
		var counter tripCounter
		config := k.DB.Pool.Config()
		config.ConnConfig.Tracer = &counter
		s, _ := k.WithConfig(config)
		mustBatch(t, s, w, fanOutRequest(k, w, nil, c.child, storetest.Tree()), fanOutRequest(k, w, nil, c.child, storetest.Tree()))
		require.Equal(t, c.trips, counter.trips)
		require.Len(t, counter.Sent, c.statements)
	}
}

func TestBatchGivesWayToATransactionThatHasOneOfItsKeys(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	holder := k.MustInsert(storetest.Deduped("b"))[0]
	free, blocked := fanOutRequest(k, w, nil, optional("a")), fanOutRequest(k, w, nil, optional("b"))
	commit := k.Lock(`DELETE FROM coppice.jobs WHERE id = $1`, int64(holder))
	results, err := enqueue.FanOutBatch(t.Context(), pgdb.Of(k.Store), w, []enqueue.FanOutRequest{free, blocked})
	require.NoError(t, err)
	require.Equal(t, []*enqueue.FanOutResult{nil, nil}, results)
	done := make(chan error)
	go func() {
		done <- storetest.ErrorOf(enqueue.FanOut(t.Context(), pgdb.Of(k.Store), w, blocked.Fence, blocked.Plan))
	}()
	k.WaitBlocked(1)
	mustBatch(t, k.Store, w, free)
	commit()
	require.NoError(t, <-done)
	require.Equal(t, "ab", childDedupKeys(k, free)+childDedupKeys(k, blocked))
}

func TestBatchTakesKeysInAscendingOrder(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.Exec(`CREATE TABLE taken (n serial, key text);
		CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO taken (key) VALUES (new.dedup_key); RETURN new; END $$;
		CREATE TRIGGER note BEFORE INSERT ON coppice.jobs FOR EACH ROW EXECUTE FUNCTION note()`)
	mustBatch(t, k.Store, w, fanOutRequest(k, w, nil, optional("c"), optional("a")), fanOutRequest(k, w, nil, optional("b").Add(optional("Z"))))
	require.Equal(t, "Zabc", k.QueryText(`SELECT string_agg(key, '' ORDER BY n) FROM taken`))
}

func TestBatchComparesChildKeysForEachParent(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	child := func(key string) *tree.Node { return tree.New(storetest.Task{}, tree.Key(key)) }
	var requests []enqueue.FanOutRequest
	for i, first := range []string{"a", "other", "a"} {
		if i < 2 {
			mustBatch(t, k.Store, w, fanOutRequest(k, w, nil, child(first)))
			k.CompleteNext(w, tree.DefaultQueue, 1)
		} else {
			mustBatch(t, k.Store, w, fanOutRequest(k, w, []tree.Option{tree.OnDead(tree.Proceed)}, child(first)))
			k.Kill(w, tree.DefaultQueue, 1)
		}
		plan := k.MustFanOut(child("a"), child("b").With(tree.After("a")))
		requests = append(requests, enqueue.FanOutRequest{Fence: k.MustClaim(w, "parents", 1)[0].Fence, Plan: plan})
	}
	got := mustBatch(t, k.Store, w, requests...)
	require.Equal(t, []int{1, 1, 2, 0}, []int{got[0].Made, got[0].Found, got[1].Made, got[1].Found})
	require.ErrorAs(t, got[2].Refusal, new(*storetype.DeadChildError))
	require.Equal(t, "b ready, a ready, b waiting",
		k.QueryText(`SELECT string_agg(child_key || ' ' || state, ', ' ORDER BY id) FROM coppice.jobs`))
}

func TestBatchDeliversEachKeptSignalOnce(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	root := k.MustInsert(storetest.Tree(storetest.Tree(), storetest.Tree()).With(tree.Expect("go")))[0]
	requests := []enqueue.FanOutRequest{fanOutRequest(k, w, []tree.Option{tree.Expect("go")}, tree.WaitFor("go", 0))}
	for _, c := range k.MustClaim(w, tree.DefaultQueue, 2) {
		requests = append(requests, enqueue.FanOutRequest{Fence: c.Fence, Plan: requests[0].Plan})
	}
	for _, id := range []tree.ID{root, requests[0].Fence.ID} {
		require.NoError(t, storetest.ErrorOf(k.SendSignal(t.Context(), id, storetype.Delivery{Name: "go", Actor: "ada"})))
	}
	require.Contains(t, mustBatch(t, k.Store, w, requests...)[0].Woken, "parents")
	k.RequireState(tree.Ready, requests[0].Fence.ID, requests[1].Fence.ID)
	k.RequireState(tree.Waiting, requests[2].Fence.ID)
}

// A rerun tells by this mark which children a handler has made.
func TestJobThatExpectsASignalIsMarkedByItsFanOut(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	r := fanOutRequest(k, w, []tree.Option{tree.Expect("go")}, tree.WaitFor("go", 0))
	require.NoError(t, storetest.ErrorOf(enqueue.FanOut(t.Context(), pgdb.Of(k.Store), w, r.Fence, r.Plan)))
	require.Equal(t, 1, k.QueryInt(`SELECT count(*) FROM coppice.jobs j WHERE `+jobsql.FannedOut))
}

// A fan-out keeps its plans, so they must suit any table.
func TestFanOutFindsHoldersByIndex(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.Exec(`ANALYZE coppice.jobs; INSERT INTO coppice.jobs (id, root_id, state, queue, kind, args, dedup_key)
		SELECT i, i, 'ready', 'q', 'k', '{}', n FROM (SELECT nextval('coppice.job_ids') AS i, n FROM generate_series(1, 10000) n) ids`)
	s, r := k.WithRecorder()
	require.Error(t, mustBatch(t, s, w, fanOutRequest(k, w, nil, storetest.Deduped("7")))[0].Refusal)
	require.Contains(t, r.StatementNames(), "key holders")
	for text, pages := range k.PagesOf(r.Sent) {
		require.Less(t, pages, 100, text)
	}
}

package integration_test

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// hourglass returns n steps in the queue "first", the step "join" that depends on them all, and n steps in the queue "last" that
// depend on it. It also returns the keys of the first steps.
func hourglass(n int) (root *tree.Node, keys []string) {
	root = storetest.FailFastParent()
	for i := range n {
		keys = append(keys, fmt.Sprintf("%05d-%x", i, sha256.Sum256(fmt.Append(nil, i)))) // too long for the list to stay in its row
		root.Add(keyed(keys[i], tree.Queue("first")))
	}
	root.Add(keyed("join", tree.After(keys...)))
	for i := range n {
		root.Add(keyed(fmt.Sprintf("last%d join", i), tree.Queue("last")))
	}
	return root, keys
}

// workUntil runs a worker on one queue until a job has ended.
func workUntil(ctx context.Context, t *testing.T, s *store.Store, handlers *engine.Registry, queue string, id tree.ID) {
	t.Helper()
	client, err := engine.NewClient(s.Pool(), engine.ClientConfig{})
	require.NoError(t, err)
	defer func() { require.NoError(t, client.Close(ctx)) }()
	worker, err := engine.NewWorker(client, handlers, engine.WorkerConfig{Queues: map[string]engine.QueueConfig{queue: {}}})
	require.NoError(t, err)
	require.NoError(t, worker.Start(ctx))
	defer func() { require.NoError(t, worker.Stop(ctx)) }()
	require.NoError(t, storetest.ErrorOf(engine.Wait[json.RawMessage](ctx, client, id)))
}

// workOfHourglass takes an hourglass through its life, and returns the rows and pages that the server read for each operation. For the
// insert it returns the pages written, because COPY has no plan.
func workOfHourglass(t *testing.T, n int) map[string]float64 {
	t.Helper()
	k, counts := storetest.New(t), map[string]float64{}
	measure := func(name string, run func(ctx context.Context, k *storetest.Fixture)) {
		work := k.WorkOf(func(ctx context.Context, s *store.Store) error {
			run(ctx, &storetest.Fixture{Store: s, T: t, DB: k.DB})
			return nil
		}, func(ctx context.Context, s *store.Store) error {
			return storetest.ErrorOf(s.Pool().Exec(ctx, `SET auto_explain.log_nested_statements = on; SET auto_explain.log_buffers = on`))
		})
		counts[name+", rows"], counts[name+", pages"] = work.Rows, work.Pages
	}
	root, keys := hourglass(n)
	w := k.Worker()
	ids := k.MustInsert(root)
	counts["insert, pages"] = float64(k.QueryInt(`SELECT pg_table_size('coppice.jobs') / 8192`))
	measure("fail", func(ctx context.Context, k *storetest.Fixture) {
		k.Kill(w, "first", 1)
		require.NoError(t, control.CascadeWaiting(ctx, pgdb.Of(k.Store), ids[0]))
	})
	measure("retry", func(_ context.Context, k *storetest.Fixture) { k.MustRestore(deadletter.RestoreOptions{}, ids[0]) })

	outcomes := pgdb.Column(pgdb.Pointers(k.MustClaim(w, "first", n)), storetest.Completed)
	slices.Reverse(outcomes) // the worst order for a step that always watches its last key
	measure("settle", func(_ context.Context, k *storetest.Fixture) {
		for batch := range slices.Chunk(outcomes, 10) {
			k.MustSettle(w, batch...)
		}
	})
	requireReady(k, "join")

	k.Exec(`UPDATE coppice.results SET value = to_json(child_key)`)
	var handlers engine.Registry
	engine.MustWork(&handlers, func(ctx context.Context, job *engine.Job[storetest.Task]) (any, error) {
		for _, key := range keys {
			value, err := engine.Input[string](ctx, key)
			assert.Equal(t, key, value, err)
		}
		assert.ErrorContains(t, storetest.ErrorOf(engine.Input[string](ctx, "last0")), "no dependency")
		all, err := job.Inputs(ctx)
		assert.Len(t, all, n)
		return nil, err
	})
	measure("read inputs and unblock", func(ctx context.Context, k *storetest.Fixture) {
		workUntil(ctx, t, k.Store, &handlers, "join", ids[n+1])
	})
	k.CompleteNext(w, "last", n)
	k.CompleteNext(w, k.MustJob(ids[0]).Queue, 1)

	var again store.Rerun
	measure("rerun", func(ctx context.Context, k *storetest.Fixture) {
		var err error
		again, err = k.RerunTree(ctx, ids[0], store.RerunOptions{From: ids[1]}, storetest.Actor())
		require.NoError(t, err)
	})
	measure("cancel the tree", func(_ context.Context, k *storetest.Fixture) { k.MustCancel(again.Tree, store.ScopeTree) })
	ids = k.MustInsert(root)
	measure("cancel a dependency", func(_ context.Context, k *storetest.Fixture) { k.MustCancel(ids[1], store.ScopeJob) })
	k.RequireState(tree.Cancelled, ids[n+1], ids[2*n+1])
	return counts
}

func TestWorkGrowsLinearlyWithTheDependenciesOfAStep(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const factor = 4
	large := 400
	if testspeed.All(t) {
		large = tree.MaxAfter
	}
	less, more := workOfHourglass(t, large/factor), workOfHourglass(t, large)
	for name := range less {
		t.Logf("%s: %.0f, then %.0f", name, less[name], more[name])
		slack := 1.5
		if strings.HasSuffix(name, "pages") {
			slack = 2 // indexes get deeper
		}
		assert.LessOrEqual(t, more[name], slack*factor*less[name], name)
	}
}

// The planner tests the cheapest condition first. If jobs and dead_jobs were analyzed while one tree filled them, looking for a
// dependency there seems cheaper than looking for its result.
func TestUnblockingDoesNotReadTheListOfDependenciesForEachOfThem(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const n = 1000
	k, ctx := storetest.New(t), t.Context()
	w := k.Worker()
	root, _ := hourglass(n)
	ids := k.MustInsert(root)
	k.Exec(`ALTER TABLE coppice.jobs SET (autovacuum_enabled = off); ALTER TABLE coppice.dead_jobs SET (autovacuum_enabled = off);
		ALTER TABLE coppice.results SET (autovacuum_enabled = off); ANALYZE coppice.jobs`)
	k.Kill(w, "first", 1)
	require.NoError(t, control.CascadeWaiting(ctx, pgdb.Of(k.Store), ids[0]))
	k.Exec(`ANALYZE coppice.dead_jobs`)
	k.MustRestore(deadletter.RestoreOptions{}, ids[0])
	k.CompleteNext(w, "first", n-1)
	outcome := storetest.Completed(&k.MustClaim(w, "first", 1)[0])
	require.NoError(t, pgx.BeginFunc(ctx, k.Pool(), func(tx pgx.Tx) error {
		reads := func() (count int) {
			require.NoError(t, tx.QueryRow(ctx, `SELECT pg_stat_get_xact_numscans(indexrelid) FROM pg_index
				WHERE indrelid = (SELECT reltoastrelid FROM pg_class WHERE oid = 'coppice.jobs'::regclass)`).Scan(&count))
			return count
		}
		before := reads()
		_, err := settle.WriteTx(ctx, pgdb.Of(k.Store), tx, w, []*settle.Outcome{&outcome})
		assert.Greater(t, reads(), before, "the list is stored outside its row")
		assert.Less(t, reads()-before, n/10)
		return err
	}))
	requireReady(k, "join")
}

func TestUnblockingAfterARetryDoesNotSearchTheDeadLetters(t *testing.T) {
	t.Parallel()
	k, ctx := storetest.New(t), t.Context()
	w := k.Worker()
	ids := k.MustInsert(storetest.Tree(keyed("a"), keyed("b a")))
	k.Kill(w, "a", 1)
	k.MustRestore(deadletter.RestoreOptions{}, ids[1])
	outcome := storetest.Completed(&k.MustClaim(w, "a", 1)[0])
	require.NoError(t, pgx.BeginFunc(ctx, k.Pool(), func(tx pgx.Tx) error {
		searches := func() (n int) {
			require.NoError(t, tx.QueryRow(ctx, `SELECT pg_stat_get_xact_numscans('coppice.dead_jobs_tree'::regclass)`).Scan(&n))
			return n
		}
		before := searches()
		_, err := settle.WriteTx(ctx, pgdb.Of(k.Store), tx, w, []*settle.Outcome{&outcome})
		assert.Equal(t, before, searches())
		return err
	}))
	requireReady(k, "b")
}

func TestASettleNamesItsSenderOnlyForTheQueuesThatItReturns(t *testing.T) {
	t.Parallel()
	k, ctx := storetest.New(t), t.Context()
	w, db := k.Worker(), pgdb.Of(k.Store)
	k.MustInsert(storetest.Tree(keyed("a"), keyed("b a"), keyed("c a").Add(keyed("below"))))
	conn, err := pgx.ConnectConfig(ctx, k.Pool().Config().ConnConfig)
	require.NoError(t, err)
	defer func() { require.NoError(t, conn.Close(ctx)) }()
	require.NoError(t, storetest.ErrorOf(conn.Exec(ctx, "LISTEN "+pgx.Identifier{notify.WakeChannel(db)}.Sanitize())))

	got, err := settle.AndHandOver(ctx, db, w, []settle.Outcome{storetest.Completed(&k.MustClaim(w, "a", 1)[0])}, nil, "me")
	require.NoError(t, err)
	require.Equal(t, []string{"b", "c"}, got.Woken)
	for _, payload := range []string{"b\tme", "below"} {
		heard, err := conn.WaitForNotification(ctx)
		require.NoError(t, err)
		require.Equal(t, payload, heard.Payload)
	}
}

package engine_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// slowRows delays the given change by ms milliseconds for every row of jobs that matches the condition.
func (k *fixture) slowRows(ms int, change, when string) {
	k.t.Helper()
	k.exec(`CREATE FUNCTION slow_rows() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
		PERFORM pg_sleep(TG_ARGV[0]::integer / 1000.0);
		RETURN CASE TG_OP WHEN 'DELETE' THEN old ELSE new END;
	END $$`)
	k.exec(fmt.Sprintf(`CREATE TRIGGER slow_rows BEFORE %s ON coppice.jobs FOR EACH ROW WHEN (%s) EXECUTE FUNCTION slow_rows(%d)`,
		change, when, ms))
}

// stallLargeBatches makes a transaction hang once it has changed more than 40 jobs in the given way. It counts those
// transactions in a sequence, which no rollback resets. Small batches that time out on a busy machine are not
// counted.
func (k *fixture) stallLargeBatches(change, when string) (n func() int) {
	k.t.Helper()
	k.exec(`CREATE SEQUENCE stalled`)
	k.exec(`CREATE FUNCTION stall() RETURNS trigger LANGUAGE plpgsql AS $$
	DECLARE n integer := coalesce(nullif(current_setting('test.rows', true), ''), '0')::integer + 1;
	BEGIN
		PERFORM set_config('test.rows', n::text, true);
		IF n = 1 THEN PERFORM pg_sleep(0.02); END IF; -- lets the next batch fill
		IF n > 40 THEN PERFORM nextval('stalled'), pg_sleep(3600); END IF;
		RETURN CASE TG_OP WHEN 'DELETE' THEN old ELSE new END;
	END $$`)
	k.exec(`CREATE TRIGGER stall BEFORE ` + change + ` ON coppice.jobs FOR EACH ROW WHEN (` + when + `) EXECUTE FUNCTION stall()`)
	return func() int { return one[int](k, `SELECT last_value * is_called::integer FROM stalled`) }
}

// TestBatchSizeAdaptsToServerTimeouts lets only small claims, or small settles, succeed: the worker finds their size
// and remembers it.
func TestBatchSizeAdaptsToServerTimeouts(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, setting := range []string{"statement_timeout", "transaction_timeout"} {
		for name, slow := range map[string]struct{ change, when, column string }{
			"claims":  {"UPDATE", "new.state = 'running'", "started_at"},
			"settles": {"DELETE", "true", "finished_at"},
		} {
			t.Run(setting+" of "+name, func(t *testing.T) {
				t.Parallel()
				k := newFixture(t)
				if setting == "transaction_timeout" && one[int](k, `SELECT current_setting('server_version_num')::integer`) < 170000 {
					t.Skip("only PostgreSQL 17 and later have it")
				}
				k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil })
				nodes := make([]*tree.Node, 2_000)
				for i := range nodes {
					nodes[i] = tree.New(task{i})
				}
				_, err := k.InsertMany(t.Context(), nodes...)
				require.NoError(t, err)
				cancelled := k.stallLargeBatches(slow.change, slow.when)
				w := k.limited(setting, "400ms").begin(engine.WorkerConfig{Queues: slots(100)})
				k.eventually(func() bool {
					return one[int](k, `SELECT count(*) FROM coppice.history WHERE attempt = 1`) == len(nodes)
				}, "the jobs are not done")
				require.NoError(t, w.Stop(t.Context()))
				// The times are those of transactions.
				committed := one[int](k, `SELECT count(DISTINCT `+slow.column+`) FROM coppice.history`)
				t.Logf("%d were cancelled, and %d committed", cancelled(), committed)
				require.Positive(t, cancelled())
				require.Less(t, 5*cancelled(), 2*committed)
			})
		}
	}
}

// TestPromotionShrinksUnderAStatementTimeout lets the server cancel a promotion of the usual size, however few jobs the
// claim asks for.
func TestPromotionShrinksUnderAStatementTimeout(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil })
	nodes := make([]*tree.Node, 120)
	for i := range nodes {
		nodes[i] = tree.New(task{i}, tree.Delay(time.Millisecond))
	}
	_, err := k.InsertMany(t.Context(), nodes...)
	require.NoError(t, err)
	k.slowRows(15, "UPDATE", "old.state = 'scheduled'")
	k.withShortTimeout().work(engine.WorkerConfig{Queues: slots(1)})
	k.eventually(func() bool { return one[int](k, `SELECT count(*) FROM coppice.history`) == len(nodes) }, "the jobs are not done")
}

// TestStreamChunksShrinkUnderAStatementTimeout checks a stream that would make no progress by repeating a chunk.
func TestStreamChunksShrinkUnderAStatementTimeout(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	k.slowRows(10, "INSERT", "true")
	const n = 250
	got, err := k.withShortTimeout().Stream(t.Context(), tree.New(roll{}), func(yield func(*tree.Node, error) bool) {
		for i := range n {
			if !yield(tree.New(task{i}).Add(tree.New(task{i})), nil) {
				return
			}
		}
	})
	require.NoError(t, err)
	require.Equal(t, n, got.Made)
	require.Equal(t, 2*n+1, one[int](k, `SELECT count(*) FROM coppice.jobs`))
	_, err = k.Cancel(t.Context(), got.ID, engine.ScopeTree, me())
	require.NoError(t, err)
}

// TestInsertBatchesShrinkUnderAStatementTimeout has many callers insert concurrently and repeatedly.
func TestInsertBatchesShrinkUnderAStatementTimeout(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	k.slowRows(10, "INSERT", "true")
	limited := k.withShortTimeout()
	var all sync.WaitGroup
	const callers, each = 150, 8
	for i := range callers {
		all.Go(func() {
			for range each {
				if _, err := limited.Insert(context.Background(), tree.New(task{i}, tree.Queue("unserved"))); err != nil {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
	require.Equal(t, callers*each, one[int](k, `SELECT count(*) FROM coppice.jobs`))
	require.Less(t, one[int](k, `SELECT count(DISTINCT xmin::text) FROM coppice.jobs`), callers*each/2, "inserts are no longer batched")
}

// TestJobThatIsTooSlowToClaimBlocksNoOther makes claiming the first job of a queue exceed the statement timeout.
func TestJobThatIsTooSlowToClaimBlocksNoOther(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	k.slowRows(3_000, "UPDATE", "'slow' = ANY (new.tags)")
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil })
	slow := k.insert(tree.New(task{}, tree.Tags("slow"))).ID
	others := k.insert(tree.New(roll{}, tree.Queue("unserved")).Add(tree.New(task{}), tree.New(task{}), tree.New(task{}))).IDs[1:]
	k.withShortTimeout().work(engine.WorkerConfig{})
	for _, id := range others {
		require.Equal(t, 1, k.await(id, tree.Completed).Attempt)
	}
	require.Equal(t, tree.Ready, k.state(slow))
}

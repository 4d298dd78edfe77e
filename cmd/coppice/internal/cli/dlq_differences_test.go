//go:build unix

package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

type supplierOrder struct{ N int }

func (supplierOrder) Kind() string { return "order" }

// planOf returns the plan for all dead letters that meet the conditions.
func (s *console) planOf(conditions ...string) view.Retry {
	args := []string{"dlq", "retry", "--dry-run", "--json", "--only", "--where", "id>0"}
	for _, condition := range conditions {
		args = append(args, "--where", condition)
	}
	return readJSON[view.Retry](s.run(args...))
}

// requireOneSplit checks the plan's only warning, and that its selections return its counts. The rest must get no warning.
func (s *console) requireOneSplit(kind string, counts ...int) {
	s.t.Helper()
	warnings := s.planOf().Warnings
	require.Len(s.t, warnings, 1)
	require.Equal(s.t, kind, warnings[0].Type)
	require.Equal(s.t, counts, view.List(warnings[0].Parts, func(p view.WarningPart) int { return p.Count }))
	for i, part := range warnings[0].Parts {
		plan := s.planOf(part.Where...)
		require.EqualValues(s.t, part.Count, *plan.Matched)
		require.True(s.t, i == 0 || len(plan.Warnings) == 0, plan.Warnings)
	}
}

func TestRetryWarnsOfOrdersThatTheSupplierHadAccepted(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f, ctx, reg := newFixture(t), t.Context(), engine.NewRegistry()
	client, err := engine.NewClient(f.Pool, engine.ClientConfig{Schema: f.Schema})
	require.NoError(t, err)
	require.NoError(t, engine.Work(reg, func(ctx context.Context, job *engine.Job[supplierOrder]) (engine.None, error) {
		n, log := job.Args.N, job.Logger()
		log.InfoContext(ctx, "placing the order", "order", n, "status", []string{"paid", "new"}[n%2])
		if n%3 == 0 {
			log.InfoContext(ctx, "cache miss", "sku", n)
		}
		if n < 7 && job.Attempt == 1 {
			fmt.Fprintf(job.LogWriter(), "%s supplier accepted order %d as PO-%x\n", time.Now().Format(time.RFC3339Nano), n, 4096+n)
		}
		log.ErrorContext(ctx, []string{"no answer", "the gateway went away"}[n%2])
		return engine.None{}, errors.New("context deadline exceeded")
	}))
	for n := range 30 {
		f.insertDocument(fmt.Sprintf(`{"kind": "order", "args": {"N": %d}, "max_attempts": %d, "backoff": {"cap": "1ms"}}`, n, 1+n%2))
	}
	worker, err := engine.NewWorker(client, reg, engine.WorkerConfig{Queues: map[string]engine.QueueConfig{tree.DefaultQueue: {}}})
	require.NoError(t, err)
	require.NoError(t, worker.Start(ctx))
	require.Eventually(t, func() bool {
		return f.storedLogs(`status = 'failed'`) == 45 && f.text(`SELECT count(*)::text FROM {s}.dead_jobs`) == "30"
	}, storetest.Timeout, 20*time.Millisecond)
	require.NoError(t, worker.Stop(ctx))

	const warning = `7 dead letters may have got further than the rest: an attempt logged "supplier accepted order"
  these (7): --where 'log~"supplier accepted order"'
  the rest (23): --where 'log!~"supplier accepted order"'
`
	require.Contains(t, f.do("dlq retry --all --dry-run"), warning)
	require.Contains(t, f.run("dlq", "retry", "--all").err, warning)
	require.Contains(t, f.do("dlq edit --all --set x=1 --retry --dry-run"), warning)
	require.Contains(t, f.do("dlq retry --all --yes --no-wait"), warning)
	f.do("bulk cancel 1 --yes")
	f.requireOneSplit(view.WarnFurther, 7, 23)
	f.run("dlq", "retry", "--where", `log!~"supplier accepted order"`, "--yes").ok()
	require.Equal(t, "7 6", f.text(`SELECT count(*) || ' ' || max((args ->> 'N')::int) FROM {s}.dead_jobs`))

	f.env["COPPICE_ENCRYPTION_KEYS"] = "k1:" + strings.Repeat("A", 42) + "E="
	f.do("encryption reencrypt --yes")
	plan := readJSON[view.Retry](f.run("dlq", "retry", "--all", "--superseded-by", "args.N", "--dry-run", "--json"))
	require.Equal(t, [2]int{0, 7}, [2]int{plan.Jobs, plan.Refused[deadletter.RefusedUnreadable]})
	require.Contains(t, f.do("dlq retry --all --dry-run"), "encrypted logs or checkpoints of 7 dead letters were not compared")
}

func TestRetryLeavesOutPriceUpdatesThatAreOutOfDate(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.run("schedule", "create", "prices", "--cron", "0 2 * * *", "--kind", "night").ok()
	// Products 1 to 6 died in the first night, and 4 to 8 in the second. The third updated 1, 4 and 7. An update of 2 is live.
	f.exec(`CREATE TEMP TABLE nights ON COMMIT DROP AS SELECT *, jsonb_build_object('coppice.schedule', 'prices', 'coppice.scheduled_at', tick)::json AS meta
		FROM (VALUES (10, '{1,2,3,4,5,6}'::int[], '2025-03-01T02:00:00Z'), (20, '{4,5,6,7,8}', '2025-03-02T02:00:00Z'),
			(30, '{1,4,7}', '2025-03-03T02:00:00Z')) v(root, skus, tick);
		INSERT INTO {s}.jobs (id, root_id, state, kind, queue, args, round, dead, stalled_at, meta)
		SELECT root, root, 'waiting', 'night', 'q', '{}', 1, cardinality(skus), now(), meta FROM nights WHERE root < 30;
		INSERT INTO {s}.dead_jobs (id, root_id, parent_id, state, reason, kind, queue, args, meta)
		SELECT root + sku, root, root, 'dead', 'fatal', 'price', 'q', json_build_object('sku', sku), meta FROM nights, unnest(skus) sku WHERE root < 30;
		INSERT INTO {s}.history (id, root_id, parent_id, state, kind, queue, args, meta)
		SELECT root + sku, root, root, 'completed', 'price', 'q', json_build_object('sku', sku), meta FROM nights, unnest(skus) sku WHERE root = 30;
		INSERT INTO {s}.period_runs (schedule, root_id, tick, cause, state)
		SELECT 'prices', root, tick::timestamptz, 'tick', CASE root WHEN 30 THEN 'ended' ELSE 'stalled' END FROM nights; SELECT setval('{s}.job_ids', 100)`)
	f.insert("jobs", row{"id": 40, "kind": "price", "args": `{"sku": 2}`})
	f.insert("dead_jobs", row{"id": 41})
	require.Empty(t, f.planOf().Warnings, "no later run has completed yet")
	f.insert("history", row{"id": 30, "kind": "night", "round": 1, "completed": 3})
	f.requireOneSplit(view.WarnLaterRun, 11, 1)
	require.Contains(t, f.do("dlq retry --all --dry-run"), `
11 dead letters may be out of date: a later run of schedule "prices" has completed (use --superseded-by FIELD)
  these (11): --where 'schedule=prices' --where 'tick<2025-03-03T02:00:00Z'
`)
	f.run("dlq", "retry", "--all", "--superseded-by", "arg.sku", "--yes").fails(exitUsage, "args")
	f.run("dlq", "retry", "--all", "--superseded-by", "args.skuu", "--yes").fails(exitFailed, "none of the dead letters has a value")
	planned := f.do("dlq retry --all --superseded-by args.sku --dry-run")
	require.Contains(t, planned, "5 jobs in 3 trees would be restored")
	require.Contains(t, planned, "7 superseded jobs would be cancelled\n  job 11 (args.sku=1) is superseded by job 31\n")
	require.Contains(t, planned, "1 job has no value")
	got := readJSON[view.Retry](f.run("dlq", "retry", "--all", "--superseded-by", "args.sku", "--yes", "--json"))
	require.Equal(t, [3]int{5, 3, 7}, [3]int{got.Jobs, got.Trees, got.Skipped})
	require.Equal(t, "13 25 26 28 40", f.text(`SELECT string_agg(id::text, ' ' ORDER BY id) FROM {s}.jobs WHERE kind = 'price'`))
	require.Contains(t, f.do("bulk show 1"), "superseded by args.sku")
}

func TestClusterComparesDeadLettersAcrossNodes(t *testing.T) {
	t.Parallel()
	c := newActionCluster(t)
	c.reset(3, 2)
	c.nodes[0].Exec(`UPDATE coppice.dead_jobs SET args = '{"sku": 1}', checkpoint = '1'`)
	c.nodes[1].Exec(`UPDATE coppice.dead_jobs SET args = '{"sku": 1}', created_at = created_at - interval '1 hour'`)
	c.requireOneSplit(view.WarnFurther, 3, 2)
	id, name := c.startRetry("--superseded-by", "args.sku", "--allow-undone")
	c.stepUntil(1, id, dlq.BulkDone)
	c.stepUntil(2, id, dlq.BulkDone)
	require.Equal(t, []int{1, 0}, c.count(`jobs`))
	require.Equal(t, []int{1, 1}, c.count(`bulks WHERE options -> 'cluster' IS NOT NULL`))
	require.EqualValues(t, 5, readJSON[view.Bulk](c.run("bulk", "show", name, "--json")).Matched)
}

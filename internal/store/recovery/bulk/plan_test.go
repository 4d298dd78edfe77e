package bulk_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// The bulks have a canary, a pace and a stop condition, and use a filter or named entries. The tables have more than a thousand
// pages, and every statement is run again with a generic plan.
func TestBulkStepCostIsIndependentOfTableSize(t *testing.T) {
	testspeed.Long(t)
	t.Parallel()
	const backlog = 5_000
	for _, analyzed := range []string{"never", "when empty", "when full"} {
		t.Run(analyzed, func(t *testing.T) {
			t.Parallel()
			k := storetest.NewSparse(t)
			w := k.Worker()
			if analyzed == "when empty" {
				k.Exec(`ANALYZE`)
			}
			k.SeedJobs(backlog)
			// Jobs that another bulk operation restored, many of which died again.
			k.Exec(`INSERT INTO coppice.jobs (id, root_id, state, kind, queue, bulk_id, judged, args)
				SELECT i, i, 'ready', 'task', 'crowd', 900, true, '{}' FROM generate_series(2000000, 2000000 + $1::bigint) i`, backlog)
			k.Exec(`INSERT INTO coppice.dead_jobs (id, root_id, state, kind, queue, reason, bulk_id, args)
				SELECT i, i, 'dead', 'task', 'crowd', 'fatal', 900, '{}' FROM generate_series(3000000, 3000000 + $1::bigint) i`, backlog)
			k.Exec(`INSERT INTO coppice.history (id, root_id, parent_id, state, kind, queue, bulk_id, args)
				SELECT i, i - i % 2, nullif(i - i % 2, i), 'cancelled', 'task', 'crowd', 900, '{}'
				FROM generate_series(4000000, 4000000 + $1::bigint) i`, backlog)
			if analyzed == "when full" {
				k.Exec(`ANALYZE`)
			}
			first := k.InsertDead(w, 40, tree.Priority(-9))
			spec := bulk.Spec{
				Kind: dlq.BulkRetry, Filter: deadletter.DeadFilter{Queue: tree.DefaultQueue}, Pace: 100,
				Canary: &bulk.Canary{Trees: 10, Share: 0.5}, Stop: &bulk.Stop{Share: 0.9, After: 1},
			}
			b := k.MustStartBulk(spec)
			s, r := k.WithRecorder()
			require.NoError(t, cluster.Check(t.Context(), pgdb.Of(s))) // or the first step would ask whether this is a cluster
			r.Sent = nil
			step := func(id dlqtype.BulkID) *bulk.StepResult {
				advanceClock(k, id, time.Second)
				got, err := bulk.Step(t.Context(), pgdb.Of(s), id)
				require.NoError(t, err)
				return got
			}
			for len(step(b.ID).CanaryTrees) < 10 {
			}
			claims := k.MustClaim(w, tree.DefaultQueue, 10)
			require.Len(t, claims, 10)
			k.MustSettle(w, storetest.Completed(&claims[0]), storetest.Completed(&claims[1]), storetest.Completed(&claims[2]),
				storetest.Completed(&claims[3]), storetest.Completed(&claims[4]), storetest.Dead(&claims[5]))
			require.Equal(t, dlq.BulkRunning, step(b.ID).State)
			require.EqualValues(t, 1, step(b.ID).Died)
			named := k.MustStartBulk(bulk.Spec{Kind: dlq.BulkDelete, IDs: first[35:], Pace: 10})
			require.Equal(t, 1, step(named.ID).Taken)
			// A tree with more entries than fit in a step.
			k.Exec(`INSERT INTO coppice.dead_jobs (id, root_id, parent_id, state, kind, queue, reason, args, round, dead)
				SELECT 5000000 + i, 5000000, CASE WHEN i > 0 THEN 5000000 END, 'dead', 'task', 'wide', 'fatal', '{}', (i = 0)::integer,
				3 * (i = 0)::integer
				FROM generate_series(0, 3) i`)
			for _, f := range []deadletter.DeadFilter{{All: true}, {Kind: "task"}, {Queue: "wide"}} {
				step(k.MustStartBulk(bulk.Spec{Kind: dlq.BulkRetry, Filter: f, Pace: 10}).ID)
			}
			// With Only, below a live finalizer that could run without the second entry. One of the entries fans out.
			few := k.MustInsert(storetest.ParentOf(0, "top", tree.OnDead(tree.Proceed)).Add(
				storetest.ParentOf(0, "few"), storetest.ParentOf(0, "few"), storetest.ParentOf(0, "few")))
			k.Kill(w, "few", 3)
			only := k.MustStartBulk(bulk.Spec{
				Kind: dlq.BulkRetry, IDs: few[1:3], Options: deadletter.RestoreOptions{Only: true}, Canary: &bulk.Canary{Trees: 1},
			})
			require.EqualValues(t, 2, step(only.ID).Jobs)
			from := len(r.Sent)
			_, err := enqueue.FanOut(t.Context(), pgdb.Of(s), w, k.MustClaim(w, "few", 1)[0].Fence, storetest.FanOutOf(t, tree.New(storetest.Task{})))
			require.NoError(t, err)
			r.Sent = append(r.Sent[:from], slices.DeleteFunc(r.Sent[from:],
				func(st storetest.Statement) bool { // its insert cannot be repeated
					return strings.Contains(st.SQL, "coppice") && !strings.Contains(st.SQL, "bulk_children")
				})...)
			require.Equal(t, dlq.BulkCanary, step(only.ID).State)
			_, err = bulk.Get(t.Context(), pgdb.Of(s), b.ID)
			require.NoError(t, err)
			_, err = s.Bulks(t.Context(), 0, 10)
			require.NoError(t, err)
			_, err = bulk.ListOpen(t.Context(), pgdb.Of(s), 10)
			require.NoError(t, err)
			sent := slices.DeleteFunc(r.Sent, func(st storetest.Statement) bool {
				return strings.Contains(strings.ToLower(st.SQL), "savepoint") || strings.HasPrefix(st.SQL, `INSERT INTO "coppice".bulk_parts`) // not repeatable
			})
			for sql, pages := range k.PagesOf(sent) {
				require.Less(t, pages, 600, "pages of %s", sql)
			}
			require.Greater(t, k.QueryInt(`SELECT pg_relation_size('coppice.dead_jobs') / 8192`), 1_000)
			k.Exec(`DELETE FROM coppice.jobs WHERE id BETWEEN 2000000 AND 2000000 + $1::bigint`, backlog)
			k.Exec(`DELETE FROM coppice.dead_jobs WHERE id BETWEEN 3000000 AND 3000000 + $1::bigint`, backlog)
		})
	}
}

// Each has become a tree of its own.
func TestBulkStepDoesNotRereadDetachedOrphans(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.NewWithoutAutovacuum(t)
	k.Exec(`INSERT INTO coppice.dead_jobs (id, root_id, parent_id, state, kind, queue, reason, args, failed_at)
		SELECT i, 1, 1, 'dead', 'task', 'default', 'fatal', '1', now() - interval '1 minute' FROM generate_series(2, 3101) i`)
	k.Exec(`SELECT setval('coppice.job_ids', 1000000)`)
	b := k.MustStartBulk(bulk.Spec{
		Kind: dlq.BulkRetry, Filter: deadletter.DeadFilter{RootID: 1}, Options: deadletter.RestoreOptions{Detach: true},
	})
	require.Equal(t, 1_000, k.MustStepBulk(b.ID).Taken)
	require.Equal(t, 2_000, k.MustStepBulk(b.ID).Taken)
	s, r := k.WithRecorder()
	_, err := bulk.Step(t.Context(), pgdb.Of(s), b.ID)
	require.NoError(t, err)
	require.Equal(t, 3_100, k.QueryInt(`SELECT count(*) FROM coppice.jobs`))
	reads := 0
	for sql, pages := range k.PagesOf(slices.DeleteFunc(r.Sent, func(st storetest.Statement) bool {
		return strings.Contains(strings.ToLower(st.SQL), "savepoint")
	})) {
		if strings.Contains(sql, "d.ctid FROM (") || strings.Contains(sql, ".audit WHERE") {
			reads++
			require.Less(t, pages, 500, "pages of %s", sql)
		}
	}
	require.Equal(t, 1, reads)
}

package integration_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// withSlowRows makes each matching row change of a table take 10 ms, and returns a store with a statement timeout of one second,
// which is enough for other statements on a busy machine. The condition may refer to the old row.
func withSlowRows(k *storetest.Fixture, table, change, when string) *store.Store {
	k.T.Helper()
	k.Exec(`CREATE FUNCTION slow_row() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
		PERFORM pg_sleep(0.01);
		RETURN CASE TG_OP WHEN 'DELETE' THEN old ELSE new END;
	END $$`)
	k.Exec(`CREATE TRIGGER slow_row BEFORE ` + change + ` ON coppice.` + table + ` FOR EACH ROW WHEN (` + when + `) EXECUTE FUNCTION slow_row()`)
	return k.WithSetting("statement_timeout", "1s")
}

// This covers every operation that changes many rows at once and would otherwise be retried forever.
func TestBatchThatTimesOutIsSplit(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const n = 150 // a hundred slow rows exceed the timeout
	for name, act := range map[string]func(k *storetest.Fixture){
		"a cancellation": func(k *storetest.Fixture) {
			ids := k.MustInsert(storetest.Tree().Add(storetest.Tasks(n)...))
			out, err := withSlowRows(k, "jobs", "UPDATE OR DELETE", "true").Cancel(k.T.Context(), ids[0], store.ScopeTree, storetest.Actor())
			require.NoError(k.T, err)
			require.Equal(k.T, n+1, out.Cancelled)
		},
		"a deadline": func(k *storetest.Fixture) {
			k.MustInsert(storetest.Tasks(n, tree.Deadline(time.Hour))...)
			k.Exec(`UPDATE coppice.jobs SET deadline_at = now() - interval '1 second'`)
			out, err := control.TerminateOverdue(k.T.Context(), pgdb.Of(withSlowRows(k, "jobs", "UPDATE OR DELETE", "true")), n)
			require.NoError(k.T, err)
			require.Equal(k.T, n, out.Cancelled)
		},
		"a hold": func(k *storetest.Fixture) {
			ids := k.MustInsert(storetest.Tree().Add(storetest.Tasks(n)...))
			out, err := withSlowRows(k, "jobs", "UPDATE", "true").Hold(k.T.Context(), ids[0], store.ScopeTree, storetest.Actor())
			require.NoError(k.T, err)
			require.Equal(k.T, n+1, out.Changed)
			require.Equal(k.T, 1, k.QueryInt(`SELECT count(*) FROM coppice.audit`))
		},
		"a rescue": func(k *storetest.Fixture) {
			k.MustInsert(storetest.Tasks(n)...)
			w := k.Worker()
			require.Len(k.T, k.MustClaim(w, tree.DefaultQueue, n), n)
			k.ExpireLease(w)
			got, err := lease.Rescue(k.T.Context(), pgdb.Of(withSlowRows(k, "jobs", "UPDATE", "old.lost < new.lost")), 1_000)
			require.NoError(k.T, err)
			require.Equal(k.T, [2]int{n, 1}, [2]int{got.Retried, got.Workers})
		},
		"errors of deleted jobs": func(k *storetest.Fixture) {
			k.Exec(`INSERT INTO coppice.job_errors (job_id, root_id, round, attempt, at, outcome, error) SELECT i, i, 0, 1, now() - interval '1 day', 'error', '' FROM generate_series(1, 1000) i`)
			removed, next, err := retention.PurgeErrors(k.T.Context(), pgdb.Of(withSlowRows(k, "job_errors", "DELETE", "old.job_id % 7 = 0")), time.Hour, 0)
			require.NoError(k.T, err)
			require.Equal(k.T, [2]int{1000, 1000}, [2]int{removed, int(next)})
		},
		"the audit": func(k *storetest.Fixture) {
			k.Exec(`INSERT INTO coppice.audit (root_id, action, actor, at) SELECT i, 'hold', 'a', now() - interval '1 day' FROM generate_series(1, 1001) i`)
			removed, err := retention.PurgeAudit(k.T.Context(), pgdb.Of(withSlowRows(k, "audit", "DELETE", "old.root_id % 7 = 0")), time.Hour)
			require.NoError(k.T, err)
			require.Equal(k.T, 1000, removed)
		},
		"the history": func(k *storetest.Fixture) {
			k.DB.PastMidnight(k.T)
			k.SeedHistory(9, 1, 3000, "a")
			k.SeedHistory(9, 3001, 1, "long")
			k.MustSetHistoryRetention("long", new(60*24*time.Hour))
			got, err := retention.PurgeHistory(k.T.Context(), pgdb.Of(withSlowRows(k, "history", "DELETE", "old.id % 10 = 0")), retention.DefaultPurgePages)
			require.NoError(k.T, err)
			require.Equal(k.T, 3000, int(got.Rows))
		},
		"rows kept from a detached partition": func(k *storetest.Fixture) {
			part := k.SeedHistory(9, 1, n, "a")
			k.Exec(`ALTER TABLE coppice.history DETACH PARTITION coppice.` + part)
			k.Exec(`INSERT INTO coppice.history_parts (name, dropping) VALUES ($1, true)`, part)
			k.MustSetHistoryRetention("a", new(60*24*time.Hour))
			got, err := retention.PurgeHistory(k.T.Context(), pgdb.Of(withSlowRows(k, "history", "INSERT", "true")), retention.DefaultPurgePages)
			require.NoError(k.T, err)
			require.Equal(k.T, [2]int{1, n}, [2]int{got.Dropped, k.HistoryCount()})
		},
		"the tallies of dead letters": func(k *storetest.Fixture) {
			k.Exec(`INSERT INTO coppice.dead_changes (n, queue, kind, reason, fingerprint)
				SELECT 1 - 2 * (i % 2), 'q' || i % 140 / 139, 'k', 'fatal', '' FROM generate_series(1, 20001) i`)
			got, err := deadletter.FoldTallies(k.T.Context(), pgdb.Of(withSlowRows(k, "dead_changes", "DELETE", "old.queue = 'q1'")))
			require.NoError(k.T, err)
			require.Equal(k.T, 20001, got)
			k.Exec(`TRUNCATE coppice.dead_tallies`)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			act(storetest.New(t))
		})
	}
}

// A trigger rejects the deletion of one child.
func TestJobThatCannotBeCancelledBlocksNoSibling(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Deadline(time.Hour)).Add(storetest.Tree(), storetest.Tree(), storetest.Tree(), storetest.Tree(), storetest.Tree()), storetest.Tree(storetest.Tree()))
	k.Exec(`CREATE FUNCTION reject() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE EXCEPTION 'not this one'; END $$`)
	k.Exec(fmt.Sprintf(`CREATE TRIGGER reject BEFORE DELETE ON coppice.jobs FOR EACH ROW WHEN (old.id = %d) EXECUTE FUNCTION reject()`, ids[3]))
	k.Exec(`UPDATE coppice.jobs SET deadline_at = now() - interval '1 second' WHERE deadline_at IS NOT NULL`)
	_, err := control.TerminateOverdue(t.Context(), pgdb.Of(k), 10)
	require.NoError(t, err)
	for _, cancelled := range []int{4, 0} {
		swept, err := control.Cascade(t.Context(), pgdb.Of(k), ids[0])
		require.ErrorContains(t, err, fmt.Sprintf("job %d: ERROR: not this one", ids[3]))
		require.Equal(t, cancelled, swept.Cancelled)
	}
	k.Exec(`DROP TRIGGER reject ON coppice.jobs`)
	swept, err := control.Cascade(t.Context(), pgdb.Of(k), ids[0])
	require.NoError(t, err)
	require.Equal(t, 2, swept.Cancelled)
}

// Creating a partition scans the default partition, which takes longer than the statement timeout here.
func TestPartitionCreationIgnoresStatementTimeout(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	k.DB.PastMidnight(t)
	_, err := retention.EnsurePartitions(t.Context(), pgdb.Of(k))
	require.NoError(t, err)
	k.Exec(`INSERT INTO coppice.history_default (id, root_id, state, queue, kind, args, created_at, finished_at)
		SELECT i, i, 'completed', 'q', 'k', '{}', now(), now() - interval '30 days' FROM generate_series(1, 200000) i`)
	k.Exec(`DROP TABLE coppice.` + k.QueryText(`SELECT 'history_' || to_char((now() AT TIME ZONE 'UTC')::date + 3, 'YYYYMMDD')`))
	s := k.WithSetting("statement_timeout", "10ms")
	require.Eventually(t, func() bool { // on a busy machine any statement may time out
		made, _ := retention.EnsurePartitions(t.Context(), pgdb.Of(s))
		return made == 1
	}, storetest.Timeout, 10*time.Millisecond)
}

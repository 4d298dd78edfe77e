package deadletter_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Single jobs have a statement of their own, unless a tree shares their transaction. Both must leave the same rows.
func TestSingleJobsAreRestoredAlikeWithOrWithoutTree(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	singles := k.InsertDead(w, 3)
	k.Exec(`UPDATE coppice.dead_jobs SET stalled_at = now(), deadline_at = now(), timeout_ms = 1, max_age_ms = 2, keep_ms = 5,
		bulk_id = 7, attempt = 8,
		lost = 10, snoozes = 11, restores = 2, progress = 0.75, priority = 15, held = true, hold_below = true, on_lost = 'dead_letter',
		closing = 'cancelled', closing_by = 'x', closing_why = 'y', group_key = 'g', limit_key = 'l', tags = '{t}',
		meta = '{"m": "1"}',
		checkpoint = '{"c": 1}', steps = '{"s": 1}', kept = true, dropped_key = 'k' WHERE id = $1`, int64(singles[0]))
	k.Exec(`UPDATE coppice.dead_jobs SET reason = 'by_hand', queue = 'other' WHERE id = $1`, int64(singles[1]))
	k.Exec(storetest.RecountDeadSQL)
	root := k.InsertDeadTree(w, 1)[0]
	s, r := k.WithRecorder()
	try := func(o deadletter.RestoreOptions, ids []tree.ID) (got *deadletter.Restored, rows string) {
		tx, err := s.Pool().Begin(t.Context())
		require.NoError(t, err)
		defer func() { require.NoError(t, tx.Rollback(t.Context())) }()
		r.Sent = nil
		got, err = deadletter.RestoreTx(t.Context(), pgdb.Of(s), store.PgxTx(tx), ids, o, storetest.Actor())
		require.NoError(t, err)
		general := slices.ContainsFunc(r.Sent, func(st storetest.Statement) bool { return strings.Contains(st.SQL, "suspended_finalizers") })
		require.Equal(t, slices.Contains(ids, root), general)
		require.NoError(t, tx.QueryRow(t.Context(), `SELECT jsonb_build_array(
			(SELECT jsonb_agg(to_jsonb(j) || jsonb_build_object('age_from', age_from > now(),
			'run_at', greatest(run_at - age_from, '0')) ORDER BY id)
				FROM coppice.jobs j WHERE root_id <> $1),
			(SELECT jsonb_agg(to_jsonb(a) - 'id' - 'at' ORDER BY root_id, id) FROM coppice.audit a
			WHERE root_id <> $1))::text`, int64(root)).Scan(&rows))
		return got, rows
	}
	for _, o := range []deadletter.RestoreOptions{{}, {Delay: time.Hour, Priority: new(-3)}} {
		got, alone := try(o, singles)
		_, beside := try(o, append(slices.Clone(singles), root))
		require.JSONEq(t, beside, alone)
		require.Contains(t, alone, "drop_keys")
		require.Equal(t, &deadletter.Restored{
			Entries: 3, Trees: 3, Jobs: 3, Keys: 1, Roots: singles, Woken: []string{tree.DefaultQueue, "other"},
		}, got)
	}
}

func TestSingleJobsAreRestoredThroughEveryDriverAndProtocol(t *testing.T) {
	t.Parallel()
	in := storetest.NewInserter(t)
	ids := in.InsertDead(in.Worker(), 10)
	next := func() (two []tree.ID) {
		two, ids = ids[:2], ids[2:]
		return two
	}
	in.InEachTx(func(_ string, tx store.Tx, _ func(string) error) error {
		_, err := deadletter.RestoreTx(t.Context(), pgdb.Of(in), tx, next(), deadletter.RestoreOptions{}, storetest.Actor())
		return err
	})
	for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeExec, pgx.QueryExecModeSimpleProtocol} {
		s := in.Configured(func(c *pgxpool.Config) { c.ConnConfig.DefaultQueryExecMode = mode })
		_, err := deadletter.Restore(t.Context(), pgdb.Of(s), next(), deadletter.RestoreOptions{}, storetest.Actor())
		require.NoError(t, err, mode)
	}
	require.Equal(t, 10, in.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE state = 'ready'`))
}

func TestRestoreIgnoresOtherRowAtEntrysLocation(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids := k.InsertDead(k.Worker(), 2)
	const sameVersions = `UPDATE coppice.dead_jobs SET claim_seq = 1`
	k.Exec(sameVersions)
	// Rewrite the table with the two rows swapped, after they were read and before the transaction's first statement locks it.
	s := k.WithHooks(storetest.Hook{Before: "on_overlap", Do: func() {
		k.Exec(`CREATE TEMP TABLE old ON COMMIT DROP AS SELECT * FROM coppice.dead_jobs ORDER BY ctid DESC;
			TRUNCATE coppice.dead_jobs; INSERT INTO coppice.dead_jobs SELECT * FROM old; ` + sameVersions)
	}})
	_, err := deadletter.Restore(t.Context(), pgdb.Of(s), ids[:1], deadletter.RestoreOptions{}, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, int(ids[0]), k.QueryInt(`SELECT sum(id)::bigint FROM coppice.jobs`))
}

func TestOnlyMonitoredBulksIndexRestoredJobs(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	for _, c := range []struct {
		spec      bulk.Spec
		monitored int
	}{
		{bulk.Spec{}, 0},
		{bulk.Spec{Stop: &bulk.Stop{Share: 0.5}}, 3},
		{bulk.Spec{Canary: &bulk.Canary{Trees: 1}}, 3},
	} {
		for _, ids := range [][]tree.ID{k.InsertDead(w, 1), k.InsertDeadTree(w, 1)} {
			c.spec.Kind, c.spec.IDs = dlq.BulkRetry, ids
			k.MustStepBulk(k.MustStartBulk(c.spec).ID)
		}
		require.Equal(t, 3, k.QueryInt(`SELECT count(bulk_id) FROM coppice.jobs`))
		require.Equal(t, c.monitored, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE judged`))
		k.CompleteNext(w, tree.DefaultQueue, 2)
		k.CompleteNext(w, "parents", 1)
	}
}

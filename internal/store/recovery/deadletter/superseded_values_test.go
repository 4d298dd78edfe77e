package deadletter_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// updatesSQL replaces all jobs with dead letters whose args name their case, and newer jobs from id 50 on.
const updatesSQL = `DELETE FROM coppice.jobs; DELETE FROM coppice.dead_jobs; DELETE FROM coppice.history;
	INSERT INTO coppice.queues (name, hidden) VALUES ('secret', true) ON CONFLICT DO NOTHING;
	INSERT INTO coppice.dead_jobs (id, root_id, parent_id, state, reason, kind, queue, args, round, dead)
	SELECT id, coalesce(parent, id), parent, 'dead', 'fatal', kind, queue, json_build_object('sku', sku), sign(children), children FROM (VALUES
		(1, NULL, 'k', 'q', 'completed', 0), (2, NULL, 'k', 'q', '7', 0), (3, NULL, 'k', 'q', 'dead', 0), (4, NULL, 'k', 'q', 'dead', 0),
		(5, NULL, 'k', 'q', 'cancelled', 0), (6, NULL, 'k', 'q', 'other kind', 0), (7, NULL, 'k', 'q', 'backfilled', 0),
		(8, NULL, 'k', 'q', NULL, 0), (9, NULL, 'k', 'q', NULL, 0),
		(10, NULL, 'k', 'q', 'own child', 1), (11, 10, 'k', 'q', 'own child', 0),
		(12, NULL, 'p', 'q', NULL, 2), (13, 12, 'k', 'q', 'completed', 0), (14, 12, 'k', 'q', 'alone', 0),
		(15, NULL, 'h', 'q', 'hidden', 0), (16, NULL, 'p', 'q', NULL, 1), (17, 16, 'h', 'secret', 'hidden', 0)
	) v(id, parent, kind, queue, sku, children);
	INSERT INTO coppice.jobs (id, root_id, state, kind, queue, args, meta) VALUES (50, 50, 'ready', 'k', 'other', '{"sku": 7}', NULL),
		(51, 51, 'ready', 'x', 'q', '{"sku": "other kind"}', NULL),
		(52, 52, 'ready', 'k', 'q', '{"sku": "backfilled"}', '{"coppice.scheduled_at": "2020-01-01T00:00:00Z"}');
	INSERT INTO coppice.history (id, root_id, state, kind, queue, args) VALUES
		(53, 53, 'completed', 'k', 'q', '{"sku": "completed"}'), (54, 54, 'cancelled', 'k', 'q', '{"sku": "cancelled"}');
	SELECT setval('coppice.job_ids', 100)`

func TestOnlyTheNewestJobWithAValueIsRetried(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k, ctx, by, all := storetest.New(t), t.Context(), dlq.By{Actor: "test"}, deadletter.DeadFilter{All: true}
	db, letters, o := pgdb.Of(k.Store), dlq.New(k.Store), deadletter.RestoreOptions{SupersededBy: "args.sku"}
	idsIn := func(rows string) []int64 {
		ids, err := db.QueryIDs(ctx, `SELECT id FROM {s}.`+rows+` WHERE id < 50 ORDER BY id`)
		require.NoError(t, err)
		return ids
	}
	inBulk := func(meanwhile string) {
		b, err := bulk.Start(ctx, db, bulk.Spec{Kind: bulk.KindRetry, Filter: all, Options: o}, by)
		require.NoError(t, err)
		k.Exec(meanwhile)
		for !b.State.Ended() {
			_, err = bulk.Purge(ctx, db, time.Hour)
			require.NoError(t, err)
			step, err := bulk.Step(ctx, db, b.ID)
			require.NoError(t, err)
			b = &step.Bulk
		}
	}
	for name, retry := range map[string]func(){
		"matching": func() {
			_, err := deadletter.RetryMatching(ctx, db, all, o, by, nil)
			require.NoError(t, err)
		},
		"transaction": func() {
			ids := pgdb.Column(idsIn("dead_jobs"), func(id int64) tree.ID { return tree.ID(id) })
			tx, err := k.DB.Pool.Begin(ctx)
			require.NoError(t, err)
			defer tx.Rollback(ctx)
			_, err = deadletter.RestoreTx(ctx, db, pgdb.PgxTx(tx), ids, o, by)
			require.NoError(t, err)
			require.NoError(t, tx.Commit(ctx))
		},
		"bulk, whose steps do not read the history": func() { inBulk(`DELETE FROM coppice.history`) },
	} {
		for _, o.Only = range []bool{false, true} {
			k.Exec(updatesSQL)
			plan, _, err := deadletter.PlanInBatches(ctx, db, all, o, 8)
			require.NoError(t, err)
			require.Equal(t, []int{10, 4, 2, 3},
				[]int{plan.Jobs, plan.Skipped, plan.ValuesMissing, plan.RefusedBy[deadletter.RefusedUnreadable]})
			require.Equal(t, dlqtype.HeldKey{ID: 2, Key: "args.sku=7", By: 50}, plan.Superseded[1])
			retry()
			require.Equal(t, []int64{1, 2, 3, 13}, idsIn("history"), name)
			require.Equal(t, []int64{15, 16, 17}, idsIn("dead_jobs"), name)
		}
	}

	k.Exec(updatesSQL)
	_, err := letters.RetryMatching(ctx, by, dlq.Options{SupersededBy: "args.skuu"}, dlq.Filter{Kind: "k"}, nil)
	require.ErrorIs(t, err, jobsql.ErrBadFilter)
	_, err = letters.EditAndRetry(ctx, by, 1, dlq.Edit{Args: []byte(`{}`)}, dlq.Options{SupersededBy: "args.sku"})
	require.ErrorContains(t, err, "edit first")
	require.Equal(t, 1, k.MustRestore(o, 3).Skipped, "the newer dead letter need not be selected")
	inBulk(`UPDATE coppice.dead_jobs SET args = '{"sku": "edited"}' WHERE id = 1`)
	require.Equal(t, []int64{2, 3, 13}, idsIn("history"))
	_, err = bulk.Purge(ctx, db, time.Hour)
	require.NoError(t, err)
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.bulk_superseded`))
}

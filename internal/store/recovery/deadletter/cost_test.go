package deadletter_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// Small trees are planned, restored, deleted, purged and edited in tables of more than a thousand pages, and every statement is
// run again with a generic plan. A trigger rejects the commits, so that the rows still exist for the rerun.
func TestDeadLetterOperationCostIsIndependentOfTableSize(t *testing.T) {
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
			k.Exec(`INSERT INTO coppice.dead_jobs (id, root_id, state, kind, queue, round, reason, failed_at, args)
				SELECT i, i, 'dead', 'task', 'crowd', i % 2, 'fatal', now() - interval '1 day', '{"some": "arguments"}'
				FROM generate_series(2000000, 2000000 + $1::bigint) i`, backlog)
			k.Exec(`INSERT INTO coppice.history (id, root_id, parent_id, state, kind, queue, round, args)
				SELECT i, i - i % 100, nullif(i - i % 100, i), 'completed', 'task', 'crowd', 0, '{"some": "arguments"}'
				FROM generate_series(3000000, 3000000 + $1::bigint) i`, backlog)
			k.Exec(`INSERT INTO coppice.job_errors (job_id, root_id, attempt, round, outcome, error)
				SELECT i, i, 1, 0, 'error', 'no such file' FROM generate_series(2000000, 2000000 + $1::bigint) i`, backlog)
			if analyzed == "when full" {
				k.Exec(`ANALYZE`)
			}
			first := tree.Priority(-1)
			proceeds := tree.OnDead(tree.Proceed)
			whole := k.InsertDeadTree(w, 5)
			live := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("live"), proceeds).Add(
				tree.New(storetest.Task{}, tree.Dedup("k")), storetest.Tree(), storetest.Tree()))
			k.Kill(w, tree.DefaultQueue, 3)
			require.Len(t, k.MustClaim(w, "live", 1), 1)
			orphans := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("top")).Add(tree.New(storetest.Task{}, tree.Queue("mid"),
				proceeds).Add(tree.New(storetest.Task{}, first), tree.New(storetest.Task{}, first), storetest.Tree())))
			k.Kill(w, tree.DefaultQueue, 2)
			k.CompleteNext(w, tree.DefaultQueue, 1)
			k.CompleteNext(w, "mid", 1)
			old := k.InsertDeadTree(w, 3)
			k.Exec(`UPDATE coppice.dead_jobs SET queue = 'old', failed_at = now() - interval '1 day' WHERE root_id = $1`, int64(old[0]))
			k.Exec(storetest.RecountDeadSQL)
			k.MustSetDeadRetention("old", time.Hour)

			k.Exec(`CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE EXCEPTION 'not now'; END $$;
				CREATE CONSTRAINT TRIGGER refuse AFTER INSERT ON coppice.audit DEFERRABLE INITIALLY DEFERRED FOR EACH ROW
				EXECUTE FUNCTION refuse()`)
			s, r := k.WithRecorder()
			ctx := t.Context()
			for _, c := range []struct {
				o   deadletter.RestoreOptions
				ids []tree.ID
			}{
				{ids: whole[2:3]},
				{o: deadletter.RestoreOptions{Only: true}, ids: whole[1:3]},
				{ids: live[1:2]},
				{o: deadletter.RestoreOptions{Only: true, Delay: time.Hour}, ids: live[2:3]},
				{o: deadletter.RestoreOptions{Reopen: true}, ids: orphans[2:3]},
				{o: deadletter.RestoreOptions{Detach: true}, ids: orphans[3:4]},
			} {
				_, err := deadletter.PlanRestore(ctx, pgdb.Of(s), c.ids, c.o)
				require.NoError(t, err)
				_, err = deadletter.Restore(ctx, pgdb.Of(s), c.ids, c.o, storetest.Actor())
				require.ErrorContains(t, err, "not now")
			}
			_, err := deadletter.DeleteDead(ctx, pgdb.Of(s), []tree.ID{old[1], orphans[2], live[3], whole[0]}, storetest.Actor())
			require.ErrorContains(t, err, "not now")
			_, err = deadletter.PurgeDead(ctx, pgdb.Of(s), "old", 10)
			require.ErrorContains(t, err, "not now")
			require.ErrorContains(t, deadletter.EditDead(ctx, pgdb.Of(s), whole[1], deadletter.Edit{Priority: new(3)}, storetest.Actor()), "not now")
			_, err = deadletter.KeepDead(ctx, pgdb.Of(s), whole, true, storetest.Actor())
			require.ErrorContains(t, err, "not now")
			r.Sent = slices.DeleteFunc(r.Sent, func(st storetest.Statement) bool { return strings.EqualFold(st.SQL, "rollback") })
			pages := k.PagesOf(r.Sent)
			require.Greater(t, len(pages), 20)
			for sql, n := range pages {
				require.Less(t, n, 600, "pages of %s", sql)
			}
			require.Greater(t, k.QueryInt(`SELECT pg_relation_size('coppice.dead_jobs') / 8192`), 1_000)
			k.Exec(`DROP TRIGGER refuse ON coppice.audit; DELETE FROM coppice.dead_jobs WHERE queue = 'crowd'
				AND parent_id IS NULL; DELETE FROM coppice.history WHERE queue = 'crowd'`)
		})
	}
}

package reaper_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/access/idempotency"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/backlog"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/recovery/decision"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/tree"
)

const month = 30 * 24 * time.Hour

func drainWith(t *testing.T, k *storetest.Fixture, c reaper.Config) {
	t.Helper()
	require.NoError(t, newReaper(t, k.Store, c).Drain(t.Context(), reaper.DrainOptions{}))
}

// drainWithUsualRetentions runs reapers with the defaults, and with the retentions that have one.
func drainWithUsualRetentions(t *testing.T, k *storetest.Fixture) {
	t.Helper()
	drainWith(t, k, reaper.Config{})
	drainWith(t, k, reaper.Config{NoDefaultRetention: true, KeepAudit: new(month), KeepErrors: new(month), KeepIdle: new(month)})
}

// backlogOf describes what would be overdue and held with a retention of a month.
func backlogOf(t *testing.T, k *storetest.Fixture, of retention.Records) string {
	t.Helper()
	require.NoError(t, retention.Set(t.Context(), pgdb.Of(k.Store), retention.Periods{of: month}, storetest.Actor()))
	all, err := retention.ReadBacklogs(t.Context(), pgdb.Of(k.Store), time.Minute)
	require.NoError(t, err)
	k.Exec(`DELETE FROM coppice.retentions WHERE name = $1`, string(of))
	backlog := all[string(of)]
	if of == retention.Idle {
		backlog = all["queues"]
	}
	text := fmt.Sprint(backlog.Overdue, " overdue")
	for _, h := range backlog.Held {
		require.NotEmpty(t, h.Explanation())
		text += fmt.Sprint(", ", h.Rows, " ", h.Reason)
	}
	return text
}

func TestShownRetentionIsWhatTheReapersApply(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	shown := func() time.Duration {
		p, err := retention.ReadPeriod(t.Context(), pgdb.Of(k.Store), retention.Audit)
		require.NoError(t, err)
		return p.Effective()
	}
	serve := reaper.Config{NoDefaultRetention: true}
	k.Exec(addOldRecords)
	drainWith(t, k, serve)
	require.Equal(t, 4, k.QueryInt(countOldRecords))
	require.Zero(t, shown())
	for _, of := range []retention.Records{retention.Audit, retention.Errors, retention.Idle} {
		require.Equal(t, "1 overdue", backlogOf(t, k, of), of)
	}

	drainWith(t, k, reaper.Config{})
	require.Zero(t, k.QueryInt(countOldRecords))
	k.Exec(`INSERT INTO coppice.passes (name, host, pid, applies_defaults)
		SELECT 'history', 'serve', 1, false FROM generate_series(1, 1000)`)
	drainWith(t, k, serve)
	require.Equal(t, reaper.DefaultKeepAudit, shown(), "a nightly reaper counts beside a busy one")
	k.Exec(`UPDATE coppice.passes SET started_at = now() - interval '8 days' WHERE applies_defaults`)
	require.Zero(t, shown())
}

func TestDismissedJobsAndTokensStayUntilARetentionIsSet(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	for _, queue := range []string{"old", "recent", "kept", "archive", "floor", "child"} {
		job := tree.New(storetest.Task{}, tree.Queue(queue))
		if queue == "child" {
			job = storetest.Tree(job)
		}
		k.MustInsert(job)
		k.Kill(w, queue, 1)
		_, err := decision.Dismiss(t.Context(), pgdb.Of(k.Store), decision.Request{Filter: deadletter.DeadFilter{Queue: queue}}, storetest.Actor())
		require.NoError(t, err)
	}
	k.Exec(`UPDATE coppice.dismissed_jobs SET failed_at = now() - interval '5 years', kept = queue = 'kept';
		UPDATE coppice.dismissed_jobs SET dismissed_at = failed_at WHERE queue <> 'recent';
		INSERT INTO coppice.queues (name, archive, dead_floor) VALUES ('archive', true, NULL), ('floor', NULL, '3000 days');
		INSERT INTO coppice.api_tokens (name, revoked_at, expires_at, created_at, role, created_by, hash)
		SELECT *, '2001-01-01', 'viewer', 'ann', '' FROM (VALUES ('active', NULL, NULL), ('recent', now(), now() + interval '1 day'),
			('revoked', '2002-01-01', NULL), ('expired', NULL, '2002-01-01')) v`)
	const (
		dismissed = `SELECT string_agg(queue, ' ' ORDER BY id) FROM coppice.dismissed_jobs`
		tokens    = `SELECT string_agg(name, ' ' ORDER BY id) FROM coppice.api_tokens`
	)
	drainWithUsualRetentions(t, k)
	require.Equal(t, "old recent kept archive floor child", k.QueryText(dismissed))
	require.Equal(t, "active recent revoked expired", k.QueryText(tokens))
	require.Equal(t, "1 overdue, 1 export, 1 floor, 1 kept, 1 tree", backlogOf(t, k, retention.Dismissed))
	require.Equal(t, "2 overdue", backlogOf(t, k, retention.Tokens))

	drainWith(t, k, reaper.Config{KeepDismissed: new(month), KeepTokens: new(month)})
	require.Equal(t, "recent kept archive floor child", k.QueryText(dismissed))
	require.Equal(t, "active recent", k.QueryText(tokens))
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.history WHERE queue = 'old'`))
	require.Equal(t, "old", k.QueryText(`SELECT queue FROM coppice.audit WHERE action = 'delete'`))

	k.FinishAll(w, tree.DefaultQueue)
	drainWith(t, k, reaper.Config{})
	require.Contains(t, k.QueryText(dismissed), "child", "its tree can be rerun")
	k.Exec(`UPDATE coppice.history SET finished_at = now() - interval '30 days'`)
	drainWith(t, k, reaper.Config{NoDefaultRetention: true})
	require.Equal(t, "recent kept archive floor", k.QueryText(dismissed))
	require.Equal(t, "recent kept archive floor", k.QueryText(`SELECT string_agg(queue, ' ' ORDER BY id) FROM coppice.history WHERE keep_ms IS NULL`),
		"their rows in the history outlast its retention")
	loss, err := retention.PreviewHistory(t.Context(), pgdb.Of(k.Store), "kept", time.Second)
	require.NoError(t, err)
	require.Zero(t, loss.Rows)
}

// dismissLongAgo dismisses all dead letters of a queue, and makes them expire.
func dismissLongAgo(t *testing.T, k *storetest.Fixture, queue string) {
	t.Helper()
	_, err := decision.Dismiss(t.Context(), pgdb.Of(k.Store), decision.Request{Filter: deadletter.DeadFilter{Queue: queue}}, storetest.Actor())
	require.NoError(t, err)
	k.Exec(`UPDATE coppice.dismissed_jobs SET failed_at = now() - interval '1 year', dismissed_at = now() - interval '1 year'`)
}

func purgeDismissed(t *testing.T, k *storetest.Fixture) int {
	t.Helper()
	removed, _, err := decision.Purge(t.Context(), pgdb.Of(k.Store), month)
	require.NoError(t, err)
	return int(removed)
}

func TestDismissedJobsStayWithTheirDetachedParent(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	root := k.MustInsert(storetest.ParentOf(1, "root", tree.OnDead(tree.Proceed)).Add(storetest.ParentOf(1, "parent")))[0]
	k.Kill(w, tree.DefaultQueue, 2)
	dismissLongAgo(t, k, tree.DefaultQueue)
	parent := k.KillWithError(w, "parent", "failed")
	k.CompleteNext(w, "root", 1)
	require.Equal(t, 1, k.MustRestore(deadletter.RestoreOptions{Detach: true}, parent).Detached)
	k.Kill(w, "parent", 1)
	k.Exec(`DELETE FROM coppice.history WHERE id = $1`, int64(root))
	require.Equal(t, "1 overdue, 1 tree", backlogOf(t, k, retention.Dismissed))

	// More held jobs than a purge lists, all ahead of the one that is due.
	k.Exec(`INSERT INTO coppice.dismissed_jobs SELECT c.* FROM coppice.dismissed_jobs d, generate_series(1000, 6000) i,
		jsonb_populate_record(d, jsonb_build_object('id', i)) c WHERE d.parent_id = $1`, int64(parent))
	k.Exec(`UPDATE coppice.dismissed_jobs SET parent_id = 999 WHERE parent_id = $1`, int64(root))
	require.Equal(t, 1, purgeDismissed(t, k))
	k.Exec(`DELETE FROM coppice.dismissed_jobs WHERE id >= 1000`)
	require.EqualValues(t, parent, k.QueryInt(`SELECT parent_id FROM coppice.dismissed_jobs`))

	k.MustDeleteDead(parent)
	require.Equal(t, 1, purgeDismissed(t, k))
}

func TestDismissedJobsStayWithTheirProtectedRoot(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	for _, queue := range []string{"kept", "archive", "floor", "old"} {
		k.MustInsert(storetest.ParentOf(1, queue))
		for _, dying := range []string{tree.DefaultQueue, queue} {
			k.Kill(w, dying, 1)
			dismissLongAgo(t, k, dying)
		}
	}
	k.Exec(`UPDATE coppice.dismissed_jobs SET kept = queue = 'kept';
		INSERT INTO coppice.queues (name, archive, dead_floor) VALUES ('archive', true, NULL), ('floor', NULL, '3000 days')`)
	require.Equal(t, 2, purgeDismissed(t, k))
	require.Contains(t, backlogOf(t, k, retention.Dismissed), "3 tree")
	k.Exec(`UPDATE coppice.dismissed_jobs SET kept = false`)
	require.Equal(t, 2, purgeDismissed(t, k))
}

func TestCompletedAndLockedLocalRunsAreNotAbandoned(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	const completed, locked, failed = backlog.LocalRunPrefix + "completed", backlog.LocalRunPrefix + "locked", backlog.LocalRunPrefix + "failed"
	for _, queue := range []string{completed, locked, failed} {
		k.MustInsert(tree.New(storetest.Task{}, tree.Queue(queue), tree.OnDead(tree.Proceed)).Add(storetest.Tasks(1, tree.Queue(queue))...))
		k.Kill(w, queue, 1)
		k.Exec(`INSERT INTO coppice.queues (name) VALUES ($1) ON CONFLICT DO NOTHING`, queue)
	}
	k.CompleteNext(w, completed, 1)
	k.Kill(w, failed, 1)
	k.Exec(`UPDATE coppice.jobs SET created_at = '2020-01-01', run_at = '2020-01-01'; UPDATE coppice.dead_jobs SET failed_at = '2020-01-01'`)
	unlock, err := idempotency.Lock(t.Context(), pgdb.Of(k.Store), "record", locked)
	require.NoError(t, err)
	defer unlock()
	require.Equal(t, "2 overdue", backlogOf(t, k, retention.LocalRuns))

	drainWith(t, k, reaper.Config{KeepLocalRuns: new(month)})
	require.Equal(t, completed+" "+locked, k.QueryText(`SELECT string_agg(queue, ' ' ORDER BY id) FROM coppice.dead_jobs`))
	require.Equal(t, locked, k.QueryText(`SELECT queue FROM coppice.jobs`))
}

func TestFailedLocalRunsStayUntilARetentionIsSet(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	const run = backlog.LocalRunPrefix
	for _, queue := range []string{run + "old", run + "continued", run + "running", run + "kept", run + "held", run + "archive", "other"} {
		k.MustInsert(tree.New(storetest.Task{}, tree.Queue(queue)).Add(storetest.Tasks(3, tree.Queue(queue))...))
		k.Kill(w, queue, 1)
		k.Exec(`INSERT INTO coppice.queues (name, archive) VALUES ($1::text, nullif($1::text LIKE '%archive', false)) ON CONFLICT DO NOTHING`, queue)
	}
	k.CompleteNext(w, run+"continued", 1)
	k.Exec(`UPDATE coppice.jobs SET created_at = '2020-01-01', run_at = '2020-01-01', held = queue LIKE '%held';
		UPDATE coppice.dead_jobs SET failed_at = '2020-01-01', kept = queue LIKE '%kept';
		UPDATE coppice.workers SET queues = '{` + run + `running}'`)
	queuesOf := func(rows string) string {
		return k.QueryText(`SELECT string_agg(replace(queue, '` + run + `', ''), ' ' ORDER BY id) FROM coppice.` + rows)
	}
	drainWithUsualRetentions(t, k)
	require.Equal(t, "old continued running kept held archive other", queuesOf("dead_jobs"))
	require.Equal(t, "2 overdue, 1 kept, 1 on_hold", backlogOf(t, k, retention.LocalRuns))

	drainWith(t, k, reaper.Config{KeepLocalRuns: new(month)})
	require.Equal(t, "continued running kept held archive other", queuesOf("dead_jobs"))
	require.Equal(t, "continued running kept held other", queuesOf("jobs WHERE parent_id IS NULL"))
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.queues WHERE name LIKE '%old'`))
}

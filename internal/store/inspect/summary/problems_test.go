package summary_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/inspect/summary"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// requireProblems compares each problem's type, cause, queue, count, need of attention and last change.
func requireProblems(t *testing.T, k *storetest.Fixture, want ...string) []summary.Problem {
	t.Helper()
	problems := read(t, k.Store, summary.MaxRows).Problems
	var got []string
	for _, p := range problems {
		line := fmt.Sprintf("%s/%s %s %d %v", p.Type, p.Cause, p.Queue, p.Count.N, p.NeedsAttention)
		if p.Change != nil {
			line += " " + p.Change.Action + " by " + p.Change.Actor
		}
		got = append(got, line)
	}
	require.Equal(t, want, got)
	return problems
}

// addJobs writes n ready jobs that have been due for some time.
func addJobs(k *storetest.Fixture, n int, queue, kind string, due time.Duration) {
	k.Exec(`INSERT INTO coppice.jobs (id, root_id, state, queue, kind, args, created_at, run_at)
		SELECT id, id, 'ready', $2, $3, '{}', now() - $4::interval, now() - $4::interval
		FROM (SELECT nextval('coppice.job_ids') AS id FROM generate_series(1, $1::integer)) i`, n, queue, kind, due)
}

const addWorker = `INSERT INTO coppice.workers (id, expires_at, pid, name, host, queues, kinds)
	VALUES (1, now() + interval '1 hour', 1, 'w', 'h', '{q,rated,narrow,grouped,broken}', '{k}')`

func TestStatusFailsForAFinalizerWithoutAHandler(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.Exec(addWorker)
	addJobs(k, 1, "q", "k", time.Hour)
	require.False(t, read(t, k.Store, summary.MaxRows).NeedsAttention())

	k.Exec(`UPDATE coppice.jobs SET round = 1`)
	s := read(t, k.Store, summary.MaxRows)
	require.Contains(t, s.Problems[0].Text, "of kind k, which none of its workers finalizes")
	require.True(t, s.NeedsAttention())
}

func TestStatusListsJobsThatNoWorkerWillRun(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.Exec(addWorker)
	addJobs(k, 4, "q", "old", 0)
	addJobs(k, 50, "q", "k", 0)
	addJobs(k, 2, "typo", "k", time.Hour)
	addJobs(k, 3, "restarting", "k", -time.Hour)
	addJobs(k, 1, "paused", "k", time.Hour)
	addJobs(k, 1, "later", "k", -time.Hour)
	addJobs(k, 1, "q", "held", time.Hour)
	k.Exec(`UPDATE coppice.jobs SET state = 'scheduled' WHERE queue IN ('typo', 'later');
		UPDATE coppice.jobs SET held = true WHERE kind = 'held';
		INSERT INTO coppice.audit (root_id, action, actor) SELECT id, 'hold', 'ann' FROM coppice.jobs WHERE held;
		INSERT INTO coppice.audit (root_id, action, actor, queue) VALUES (1, 'hold', 'bob', 'q');
		INSERT INTO coppice.queues (name, paused_at) VALUES ('paused', now())`)
	requireProblems(t, k, "no_worker/ typo 2 true", "no_worker/ restarting 3 false", "unhandled_kind/ q 4 true", "held_jobs/ q 1 true hold by ann")
	require.False(t, summary.AllClear(read(t, k.Store, summary.MaxRows, "typo")))
	require.True(t, summary.AllClear(read(t, k.Store, summary.MaxRows, "restarting")))

	bounded := read(t, k.Store, 10)
	require.Len(t, bounded.Problems, 4, "a long queue hides none of them")
	require.True(t, bounded.MoreProblems)
	require.Equal(t, atLeast(4), bounded.Problems[2].Count)
}

func TestBacklogsHaveACauseAndATimeToDrain(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.Exec(addWorker)
	require.NoError(t, k.SetLimit(t.Context(), "api", store.Limit{Rate: 1.0 / 1024}, store.By{Actor: "ann"}))
	require.NoError(t, k.SetLimit(t.Context(), "other", store.Limit{Rate: 1}, store.By{Actor: "bob"}))
	addJobs(k, 50, "rated", "k", 0)
	addJobs(k, 40, "q", "k", time.Hour)
	addJobs(k, 30, "narrow", "k", time.Hour)
	addJobs(k, 20, "grouped", "k", time.Hour)
	addJobs(k, 10, "broken", "k", time.Hour)
	k.Exec(`UPDATE coppice.jobs SET limit_key = 'api', parked = id <= 20 WHERE queue = 'rated';
		UPDATE coppice.limits SET tokens = 0, retry_at = now() + interval '1024 seconds', retry_queue = 'rated' WHERE key = 'api';
		UPDATE coppice.jobs SET group_key = 'g', parked = id > 121, followed = true WHERE queue = 'grouped';
		UPDATE coppice.jobs SET state = 'running', worker_id = 1 WHERE id = 121;
		UPDATE coppice.jobs SET state = 'scheduled', circuit = 'c', run_at = now() + interval '1 hour' WHERE queue = 'broken';
		INSERT INTO coppice.queues (name, max_running) VALUES ('narrow', 1);
		INSERT INTO coppice.queue_stats VALUES (now() - interval '10 minutes', 10, 0, 0, 10, 0, 0, 0, 0, 0, 0, 1, false, 'q')`)
	found := requireProblems(t, k, "backlog/limit rated 50 true limit_set by ann", "backlog/workers q 40 true",
		"backlog/queue_limit narrow 30 true", "backlog/group grouped 19 true", "backlog/circuit broken 10 true")
	require.Equal(t, 50*1024*time.Second, found[0].Drain)
	require.InDelta(t, 40, found[1].Drain.Minutes(), 10)
	require.Zero(t, found[2].Drain)
}

func TestStatusAnnouncesPurgesAndMissingArchives(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.Exec(`INSERT INTO coppice.jobs (id, root_id, state, kind, queue, round, dead, stalled_at, args)
			SELECT id, id, 'waiting', 'k', 'q', 1, 2, now(), '{}' FROM generate_series(1, 2) id;
		INSERT INTO coppice.dead_jobs (id, root_id, parent_id, state, kind, queue, reason, kept, failed_at, args)
			SELECT id, 1 + id % 2, 1 + id % 2, 'dead', 'k', 'q', 'fatal', id = 3, now() - interval '5 days', '{}' FROM generate_series(3, 6) id`)
	retain := func(days int) {
		_, err := dlq.New(k.Store).SetRetention(t.Context(), dlq.By{Actor: "ann"}, "q", time.Duration(days)*24*time.Hour)
		require.NoError(t, err)
	}
	retain(90)
	requireProblems(t, k)
	retain(7)
	const purge = "purge/ q 3 true dead_retention by ann"
	require.Equal(t, []tree.ID{1}, requireProblems(t, k, purge)[0].Finalizers, "the other has a kept child")
	k.Exec(`UPDATE coppice.queues SET archive = true`)
	requireProblems(t, k, purge)
	retain(1)
	requireProblems(t, k, "no_archive/ q 3 true")
	k.Exec(`INSERT INTO coppice.passes (name, pid, host, rows, queues) VALUES ('purge', 1, 'h', 1000, '{q}')`)
	requireProblems(t, k, purge)
}

func TestStatusListsJobsBehindEncryptedConditionsAndTreeLimits(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.Exec(addWorker)
	addJobs(k, 3, "q", "k", time.Hour)
	k.Exec(`UPDATE coppice.jobs SET state = 'waiting', round = 1, sealed = false, blocked_on = 'decryption' WHERE id = 1;
		UPDATE coppice.jobs SET limit_key = ' ', tree_limit = 1, parked = true, tree_parked = true, followed = id = 2 WHERE id > 1`)
	requireProblems(t, k, "encrypted_condition/ q 1 true", "backlog/tree_limit q 2 true")
	k.Exec(`DELETE FROM coppice.jobs`) // they lack the rest of their trees
}

func TestStatusFindsProblemsDeepInABacklog(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.Exec(addWorker)
	addJobs(k, 1000, "q", "k", -time.Hour)
	k.Exec(`UPDATE coppice.jobs SET kind = 'middle' WHERE id BETWEEN 300 AND 450;
		UPDATE coppice.jobs SET kind = 'newest' WHERE id = 998;
		UPDATE coppice.jobs SET held = true WHERE id = 555;
		INSERT INTO coppice.audit (root_id, action, actor) VALUES (555, 'hold', 'ann')`)
	var got []string
	for _, p := range read(t, k.Store, 100).Problems {
		got = append(got, p.Type+" "+p.Kind)
		require.True(t, p.Count.AtLeast)
	}
	require.ElementsMatch(t, []string{"unhandled_kind middle", "unhandled_kind newest", "held_jobs "}, got)
}

func TestStatusListsTicksThatWaitWithoutARecordOrBehindAnOlderRun(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.Exec(addWorker)
	addJobs(k, 1, "q", "k", -time.Hour)
	k.Exec(`INSERT INTO coppice.schedules (name, cron, zone, jitter_us, on_missed, window_us, pace, on_overlap, pause_on_failure,
			kind, queues, job, version, cursor_at, watching, due_at)
		VALUES ('s', '@hourly', 'UTC', 0, 'all', 0, 1, 'queue', true, 'k', '{q}', '{}', '', now(), true, now() + interval '1 hour');
		INSERT INTO coppice.schedule_runs (schedule, scheduled_at, through_at, ticks, job_id, started_at, cause, state)
		VALUES ('s', '2020-01-01Z', '2020-01-01Z', 1, 1, now(), 'tick', 'running')`)
	requireProblems(t, k)
	k.Exec(`UPDATE coppice.schedules SET cursor_at = now() - interval '3 hours'`)
	requireProblems(t, k, "blocked_schedule/ q 1 true")
	k.Exec(`UPDATE coppice.schedules SET end_at = cursor_at`)
	requireProblems(t, k)
	k.Exec(`INSERT INTO coppice.schedule_runs (schedule, scheduled_at, through_at, ticks, job_id, started_at, cause, state, on_overlap)
		VALUES ('s', '2020-01-02Z', '2020-01-02Z', 1, 2, now(), 'tick', 'completed', NULL),
			('s', '2020-01-03Z', '2020-01-03Z', 1, NULL, NULL, 'tick', 'queued', 'queue')`)
	require.Equal(t, tree.ID(1), requireProblems(t, k, "blocked_schedule/ q 1 true")[0].Tree)
}

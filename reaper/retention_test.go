package reaper_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/queues"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/tree"
)

func TestErrorsOfPurgedJobsAreRemovedAfterKeepErrors(t *testing.T) {
	t.Parallel()
	s, db := newStore(t)
	// Of every three jobs, one is live, one is in the history and one is purged.
	exec(t, db, `INSERT INTO coppice.jobs (id, root_id, state, queue, kind, args)
		SELECT i, i, 'ready', 'q', 'k', '{}' FROM generate_series(1, 9000, 3) i`)
	exec(t, db, `INSERT INTO coppice.history (id, root_id, state, queue, kind, args)
		SELECT i, i, 'completed', 'q', 'k', '{}' FROM generate_series(2, 9000, 3) i`)
	exec(t, db, `INSERT INTO coppice.job_errors (job_id, root_id, at, attempt, round, outcome, error)
		SELECT i, i, now() - CASE WHEN i % 2 = 0 THEN interval '31 days' ELSE interval '29 days' END, 1, 0, 'error', 'no'
		FROM generate_series(1, 9000) i`)
	r := newReaper(t, s, reaper.Config{KeepErrors: new(time.Duration(0))})
	require.NoError(t, r.Drain(t.Context(), reaper.DrainOptions{}))
	require.Equal(t, 9000, queryInt(t, db, `SELECT count(*) FROM coppice.job_errors`), "zero keeps them forever")
	exec(t, db, `DELETE FROM coppice.retentions`)
	r = newReaper(t, s, reaper.Config{})
	require.NoError(t, r.Pass(t.Context()))
	require.Greater(t, queryInt(t, db, `SELECT count(*) FROM coppice.job_errors`), 7500, "a pass examines only some of them")
	for range 3 { // the first began at a random position
		require.NoError(t, r.Pass(t.Context()))
	}
	require.Equal(t, 7500, queryInt(t, db, `SELECT count(*) FROM coppice.job_errors`), "later passes continue")
	require.Zero(t, queryInt(t, db, `SELECT count(*) FROM coppice.job_errors WHERE job_id % 6 = 0`))
}

// Errors of dead letters, which must stay, come before many expired ones.
func TestPurgeOfErrorsKeepsUpWithABacklog(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	s, db := newStore(t)
	exec(t, db, `INSERT INTO coppice.dead_jobs (id, root_id, state, kind, queue, reason, args)
		SELECT i, i, 'dead', 'k', 'q', 'fatal', '1' FROM generate_series(1, 6000) i`)
	exec(t, db, `INSERT INTO coppice.job_errors (job_id, root_id, at, attempt, round, outcome, error)
		SELECT i, i, now() - interval '31 days', 1, 0, 'error', 'no' FROM generate_series(1, 36000) i`)
	for n := 0; queryInt(t, db, `SELECT count(*) FROM coppice.job_errors`) > 6000; n++ {
		require.Less(t, n, 100, "processes that did one pass each")
		require.NoError(t, newReaper(t, s, reaper.Config{}).Pass(t.Context()))
	}
	r := newReaper(t, s, reaper.Config{})
	require.NoError(t, r.Pass(t.Context()))
	exec(t, db, `INSERT INTO coppice.job_errors (job_id, root_id, at, attempt, round, outcome, error)
		SELECT i, i, now() - interval '31 days', 1, 0, 'error', 'no' FROM generate_series(10000, 39999) i`)
	r = newReaper(t, s, reaper.Config{})
	for range 4 {
		require.NoError(t, r.Pass(t.Context()))
	}
	require.Equal(t, 6000, queryInt(t, db, `SELECT count(*) FROM coppice.job_errors`), "passes of one process")
}

func TestDrainExaminesErrorsBeforeTheCursorToo(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	s, db := newStore(t)
	r := newReaper(t, s, reaper.Config{})
	exec(t, db, `INSERT INTO coppice.jobs (id, root_id, state, queue, kind, args)
		SELECT i, i, 'ready', 'q', 'k', '{}' FROM generate_series(2, 30000) i`)
	exec(t, db, `INSERT INTO coppice.job_errors (job_id, root_id, at, attempt, round, outcome, error)
		SELECT i, i, now() - interval '31 days', 1, 0, 'error', 'no' FROM generate_series(2, 30000) i`)
	for range 2 {
		require.NoError(t, r.Pass(t.Context()))
	}
	exec(t, db, `INSERT INTO coppice.job_errors (job_id, root_id, at, attempt, round, outcome, error)
		VALUES (1, 1, now() - interval '31 days', 1, 0, 'error', 'no')`)
	require.NoError(t, r.Drain(t.Context(), reaper.DrainOptions{}))
	require.Zero(t, queryInt(t, db, `SELECT count(*) FROM coppice.job_errors WHERE job_id = 1`))
}

func TestAuditLogIsKeptForFourHundredDays(t *testing.T) {
	t.Parallel()
	s, db := newStore(t)
	exec(t, db, `INSERT INTO coppice.audit (at, action, actor)
		SELECT now() - i * interval '1 day', 'x', 'y' FROM generate_series(2500, 1, -1) i`)
	require.NoError(t, newReaper(t, s, reaper.Config{KeepAudit: new(time.Duration(0))}).Pass(t.Context()))
	exec(t, db, `DELETE FROM coppice.retentions; DELETE FROM coppice.audit WHERE action = 'audit_retention'`)
	require.Equal(t, 2500, queryInt(t, db, `SELECT count(*) FROM coppice.audit`))
	require.NoError(t, newReaper(t, s, reaper.Config{}).Pass(t.Context()))
	require.Equal(t, 399, queryInt(t, db, `SELECT count(*) FROM coppice.audit`))
	exec(t, db, `UPDATE coppice.audit SET action = 'y';
		INSERT INTO coppice.bulks (kind, state, actor, options, matched, chunk, filter, finished_at)
		VALUES ('retry', 'done', 'y', '{}', 0, 1, '{}', now())`)
	require.NoError(t, newReaper(t, s, reaper.Config{}).Pass(t.Context()))
	require.Zero(t, queryInt(t, db, `SELECT (SELECT count(*) FROM coppice.audit WHERE xmax <> 0)
		+ (SELECT count(*) FROM coppice.bulks WHERE xmax <> 0)`),
		"with nothing due, a pass writes nothing there")
}

func TestIdleQueuesAreRemoved(t *testing.T) {
	t.Parallel()
	s, db := newStore(t)
	exec(t, db, `INSERT INTO coppice.queues (name, max_running, dead_floor)
		VALUES ('gone', NULL, NULL), ('limited', 3, NULL), ('floored', NULL, '1 day'),
		('served', NULL, NULL), ('dead', NULL, NULL), ('live', NULL, NULL), ('past', NULL, NULL)`)
	_, _, err := lease.Register(t.Context(), pgdb.Of(s), lease.WorkerInfo{Name: "w", Queues: []string{"served"}, Kinds: []string{"job"}, Lease: time.Hour})
	require.NoError(t, err)
	insertAndFail(t, s, "dead", tree.New(job{}, tree.Queue("dead")))
	plan, err := tree.NewPlan(tree.New(job{}, tree.Queue("live")))
	require.NoError(t, err)
	_, err = s.Insert(t.Context(), plan)
	require.NoError(t, err)
	exec(t, db, `INSERT INTO coppice.history (id, root_id, state, queue, kind, args) VALUES (999, 999, 'completed', 'past', 'k', '{}')`)
	r := newReaper(t, s, reaper.Config{})
	require.NoError(t, r.Pass(t.Context()))
	require.Equal(t, 3, queryInt(t, db, `SELECT count(*) FROM coppice.queues WHERE idle_since IS NOT NULL`))
	exec(t, db, `UPDATE coppice.queues SET idle_since = idle_since - interval '31 days'`)
	// Reading a large history would take half a minute for each of hundreds of queues, and block the rest of the pass.
	tx, err := db.Pool.Begin(t.Context())
	require.NoError(t, err)
	_, err = tx.Exec(t.Context(), `LOCK TABLE coppice.history`)
	require.NoError(t, err)
	soon, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	forgotten, err := queues.RemoveIdle(soon, pgdb.Of(s), reaper.DefaultKeepIdle)
	require.NoError(t, tx.Rollback(t.Context()))
	require.NoError(t, err, "it does not read the history")
	require.Equal(t, 2, forgotten)
	require.Equal(t, 5, queryInt(t, db, `SELECT count(*) FROM coppice.queues`))
	require.Zero(t, queryInt(t, db, `SELECT count(*) FROM coppice.queues WHERE name IN ('gone', 'past')`))
	_, err = s.PauseQueue(t.Context(), "live", testActor())
	require.NoError(t, err)
	require.NoError(t, r.Pass(t.Context()))
	require.Zero(t, queryInt(t, db, `SELECT count(*) FROM coppice.queues
		WHERE idle_since IS NOT NULL`), "a queue with a setting is not idle")
}

func TestPassesAreRecordedAndReported(t *testing.T) {
	t.Parallel()
	s, db := newStore(t)
	var reported []reaper.Pass
	r := newReaper(t, s, reaper.Config{OnPass: func(p reaper.Pass) { reported = append(reported, p) }})
	exec(t, db, `INSERT INTO coppice.passes (name, host, pid) SELECT 'purge', 'h', 1 FROM generate_series(1, 1050)`)
	require.NoError(t, r.Pass(t.Context()))
	require.Len(t, reported, 4)
	require.Equal(t, reaper.PassUpkeep, reported[1].Name)
	require.Equal(t, int64(8), reported[1].Rows, "history partitions")
	last, err := s.Passes(t.Context(), "", 4)
	require.NoError(t, err)
	for i, p := range last {
		require.Equal(t, reported[3-i], p)
		require.NotNil(t, p.Took)
		require.Empty(t, p.Error)
		require.Equal(t, []string{}, p.Queues)
	}
	require.NoError(t, r.Pass(t.Context()))
	require.Equal(t, retention.MaxPasses, queryInt(t, db, `SELECT count(*) FROM coppice.passes WHERE name = 'purge'`), "no more are kept")
}

func TestInvalidConfigurationIsRejected(t *testing.T) {
	t.Parallel()
	s, _ := newStore(t)
	for field, c := range map[string]reaper.Config{
		"Purge": {Purge: "61 * * * *"}, "History": {History: "@every soon"}, "Rescue": {Rescue: "x"},
		"KeepAudit": {KeepAudit: new(-time.Second)}, "KeepErrors": {KeepErrors: new(time.Duration(1 << 62))},
		"KeepIdle": {KeepIdle: new(time.Duration(-1))},
	} {
		_, err := reaper.New(s, c)
		require.ErrorContains(t, err, "reaper configuration: "+field)
	}
}

func TestNewReportsAllConfigurationErrors(t *testing.T) {
	t.Parallel()
	s, _ := newStore(t)
	negative := -time.Second
	_, err := reaper.New(s, reaper.Config{Rescue: "now and then", Upkeep: "61 * * * *", KeepAudit: &negative, KeepIdle: &negative})
	for _, field := range []string{"KeepAudit: -1s", "KeepIdle: -1s", "Rescue: ", "Upkeep: "} {
		require.ErrorContains(t, err, field)
	}
	require.NotContains(t, err.Error(), "Purge", "its spec is that of Upkeep")
}

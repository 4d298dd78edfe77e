package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/store"
)

func TestQueueListShowsCountsAndSettings(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	require.Contains(t, f.run("queue", "list").err, "no queues found")
	require.Equal(t, "[]\n", f.run("queue", "list", "--json").ok())
	f.addAlbumTree()
	f.exec(`INSERT INTO {s}.queues (name, paused_at, paused_by, max_running, history_retention, dead_retention)
		VALUES ('idle', '2026-01-02 03:04:05Z', 'ann', 10, '0', '30 days')`)
	got := lines(f.run("queue", "list").ok())
	require.Len(t, got, 3)
	require.Regexp(t, `^QUEUE +READY +OLDEST +SCHEDULED +RUNNING +WAITING +HELD +DEAD +HISTORY +DLQ RETENTION +PAUSED$`, got[0])
	require.Regexp(t, `^idle +0 +- +0 +0 / 10 +0 +0 +0 +none +30d +2026-01-02 03:04:05 UTC by ann$`, got[1])
	require.Regexp(t, `^media +1 +\S+ +0 +1 +2 +0 +2 +7d +forever$`, got[2])

	queues := readJSON[[]view.Queue](f.run("queue", "list", "--json"))
	require.Equal(t, "media", queues[1].Name)
	require.Nil(t, queues[1].DeadSeconds)
	require.InDelta(t, 7*24*3600, queues[1].HistorySeconds, 0)
}

func TestQueuePauseAndResumeAreReportedAndAudited(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addAlbumTree()
	require.Regexp(t, `^queue media paused; 1 ready, 1 running$`,
		lines(f.run("queue", "pause", "media", "--actor", "ann", "--why", "storm").ok())[0])
	require.Regexp(t, `UTC by ann$`, lines(f.run("queue", "list").ok())[1])
	again := readJSON[view.QueuePause](f.run("queue", "pause", "media", "--json"))
	require.Equal(t, view.QueuePause{Queue: "media", Paused: true, Ready: 1, Running: 1}, again)
	require.Contains(t, f.run("queue", "resume", "media", "--actor", "bob").ok(), "queue media resumed")
	require.Contains(t, f.run("queue", "resume", "media").ok(), "queue media was not paused")
	unknown := f.run("queue", "resume", "unheard of")
	require.Contains(t, unknown.ok(), "was not paused; 0 ready")
	require.Contains(t, unknown.err, "queue unheard of is new")
	for _, mistyped := range [][]string{
		{"hide", "mdia"},
		{"retention", "medai"},
		{"retention", "meida", "--dead", "30d"},
		{"limit", "mediaa", "--max", "1"},
	} {
		require.Contains(t, f.run(append([]string{"queue"}, mistyped...)...).err, "queue "+mistyped[1]+" is new")
	}
	require.Empty(t, f.run("queue", "hide", "media").err)
	f.run("queue", "pause", " ").fails(exitUsage, "QUEUE")
	require.Equal(t, 2, f.run("queue", "pause").code)
	var audit string
	require.NoError(t,
		f.Pool.QueryRow(t.Context(), `SELECT string_agg(actor || ' ' || coalesce(reason, '-') || ' ' || action, ', ' ORDER BY id)
		FROM `+f.Schema+`.audit WHERE queue = 'media' AND action <> 'queue_hide'`).Scan(&audit))
	require.Equal(t, "ann storm queue_pause, bob - queue_resume", audit)
}

func TestOpenCircuitsAreShownWithTheirQueuesAndJobs(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.exec(`INSERT INTO {s}.workers (id, expires_at, pid, name, host, queues, kinds, circuits) VALUES
		(1, now() + interval '1 hour', 1, 'w', 'h', '{mail}', '{k}',
			'[{"name": "k", "state": "open", "for_ms": 7200000, "queues": ["mail"], "error": "refused"}]'),
		(2, now() + interval '1 hour', 1, 'w', 'h', '{mail}', '{k}',
			'[{"name": "k", "state": "half_open", "for_ms": 0, "queues": ["mail", "post"], "error": "refused"},
			{"name": "k/eu", "state": "open", "for_ms": 0, "queues": ["mail"], "error": "x"}]'),
		(3, now() - interval '1 hour', 1, 'w', 'h', '{mail}', '{k}',
			'[{"name": "gone", "state": "open", "for_ms": 1, "queues": ["mail"], "error": "x"}]')`)
	f.insert("jobs", row{"id": 5, "queue": "mail", "state": "scheduled", "run_at": "2100-01-01", "circuit": "k", "attempt": 2})
	f.insert("jobs", row{"id": 6, "queue": "mail", "state": "scheduled", "run_at": "2100-01-01", "circuit": "closed", "attempt": 2})
	got := f.run("queue", "list").ok()
	require.Regexp(t, `(?m)^circuit k of queue mail is open, trial jobs allowed in 1h59m \(2 workers\): refused$`, got)
	require.Regexp(t, `(?m)^circuit k/eu of queue mail is open, trial jobs allowed now \(1 worker\): x$`, got)
	require.NotContains(t, got, "gone")
	queues := readJSON[[]view.Queue](f.run("queue", "list", "--json"))
	require.Len(t, queues[0].Circuits, 2)
	require.Equal(t, store.CircuitOpen, queues[0].Circuits[0].State)
	require.Regexp(t, `circuit k is open on 2 workers; the job is deferred for another \S+: refused`, f.run("job", "explain", "5").ok())
	require.Contains(t, f.run("job", "explain", "6").ok(), "no worker reports the circuit open now (each reports at most 100)")
	require.Contains(t, f.run("tree", "explain", "5").ok(), "deferred by circuit k, the first due in ")
	require.Equal(t, "k", readJSON[view.Job](f.run("job", "show", "5", "--json")).Circuit)
}

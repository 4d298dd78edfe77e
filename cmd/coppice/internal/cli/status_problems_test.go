package cli

import (
	"encoding/json"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	rows "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestStatusExplainsSchedulesThatStartNothing(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, overlap := range []schedule.OverlapPolicy{schedule.OverlapSkip, schedule.OverlapQueue} {
		f := newFixture(t)
		client, err := engine.NewClient(f.Pool, engine.ClientConfig{})
		require.NoError(t, err)
		def := schedule.Definition{Name: "sync", Cron: "@hourly", Overlap: overlap, Document: json.RawMessage(`{"kind": "report"}`)}
		_, err = schedule.ForStore(client.Store(), nil).Create(t.Context(), def, schedule.By{Actor: "ann"})
		require.NoError(t, err)
		for range 2 {
			require.NoError(t, rows.SkipTime(t.Context(), pgdb.Of(client.Store()), 2*time.Hour))
			require.Regexp(t, `schedule sync is overdue by \S+ because no scheduler`, f.run("status").ok())
			f.run("reaper", "run").ok()
		}
		f.run("job", "hold", "1", "--actor", "bob", "--why", "audit").ok()
		require.Regexp(t, `schedule sync starts nothing while its run 1 is unfinished; \d ticks? not run in \S+\n`+
			` +last change: hold by bob, .*\(audit\)\n +coppice tree explain 1\n`, f.run("status").ok(), overlap)
		for _, p := range readJSON[view.Status](f.run("status", "--json")).Problems {
			f.run(p.Command...).ok()
		}
		f.run("job", "cancel", "1", "--yes").ok()
		require.NotContains(t, f.run("status").ok(), "starts nothing")
		require.NoError(t, client.Close(t.Context()))
	}
}

func TestStatusSuggestsKeepingWhatExpiresUntilItIsDismissed(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.exec(`INSERT INTO {s}.dead_jobs (id, root_id, state, reason, kind, queue, args) VALUES (1, 1, 'dead', 'fatal', 'k', 'q', '{}');
		SELECT setval('{s}.job_ids', 100)`)
	f.run("queue", "retention", "q", "--dead", "2d", "--yes", "--actor", "ann").ok()
	require.Regexp(t, `retention purges 1 dead letter of queue q .*\n +last change: dead_retention by ann`, f.run("status").ok())
	f.run(readJSON[view.Status](f.run("status", "--json")).Problems[0].Command...).ok()
	f.run("dlq", "dismiss", "1", "--why", "closed", "--yes").ok()
	require.NotContains(t, f.run("status", "--exit-code").ok(), "problems")
}

func TestStatusExitCodeIgnoresWhatAHealthySystemHas(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.run("job", "insert", "--kind", "k").ok()
	f.exec(`UPDATE {s}.jobs SET created_at = now() - interval '1 hour', run_at = now() - interval '1 hour'`)
	passes := func(problem string) {
		out := f.run("status", "--exit-code").ok()
		require.Contains(t, out, problem)
		require.NotContains(t, out, "nothing needs attention")
		require.False(t, readJSON[view.Status](f.run("status", "--json")).NeedsAttention)
	}
	passes("due and no worker")
	f.exec(`INSERT INTO {s}.workers (id, expires_at, pid, name, host, queues, kinds)
		VALUES (1, now() + interval '1 hour', 1, 'w', 'h', '{default}', '{k}')`)
	passes("waiting for a free worker")
	f.exec(`UPDATE {s}.workers SET kinds = '{other}'`)
	require.Equal(t, 1, f.run("status", "--exit-code").code)
	f.run("job", "hold", "1").ok()
	passes("on hold")
}

func TestStatusSaysWhoPausedAQueue(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.run("job", "insert", "--kind", "k").ok()
	f.run("queue", "pause", "default", "--actor", "ann").ok()
	require.Contains(t, f.run("status").ok(), "default (by ann)")
}

func TestStatusNamesEveryoneWhoHoldsJobs(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for i, actor := range []string{"ann", "ann", "bob", "cy"} {
		f.insert("jobs", row{"id": i + 1, "state": "ready"})
		f.run("tree", "hold", strconv.Itoa(i+1), "--actor", actor, "--why", "audit", "--yes").ok()
	}
	f.run("tree", "release", "4", "--yes").ok()
	require.Regexp(t, `hold by ann.*\n +some are held by bob \(audit\)\n +coppice job list`, f.run("status").ok())
}

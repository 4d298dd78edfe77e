//go:build unix

package chaos_test

import (
	"context"
	"os"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/internal/util/backoff"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// riskyJob runs for a time, and may then end its process. An endless one snoozes, and so stands for a steady backlog.
type riskyJob struct {
	Takes            time.Duration
	Crashes, Endless bool
}

func (riskyJob) Kind() string { return "risky" }

func riskyProcess(ctx context.Context, url string) error {
	pool, err := pgxpool.New(ctx, url)
	if err != nil {
		return err
	}
	defer pool.Close()
	client, err := engine.NewClient(pool, engine.ClientConfig{})
	if err != nil {
		return err
	}
	run := func(ctx context.Context, job *engine.Job[riskyJob]) (int, error) {
		err := backoff.Sleep(ctx, job.Args.Takes)
		switch {
		case job.Args.Crashes:
			os.Exit(3)
		case job.Args.Endless:
			err = engine.Snooze(time.Millisecond)
		}
		return 0, err
	}
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, run)
	engine.MustWorkBatch(handlers, engine.BatchConfig{Size: 10, Calls: 1}, runRiskyBatch)
	engine.MustFinalize(handlers, func(ctx context.Context, job *engine.Job[riskyJob], _ *engine.Children) (int, error) {
		return run(ctx, job)
	})
	w, err := engine.NewWorker(client, handlers, engine.WorkerConfig{
		Lease: time.Hour, Queues: map[string]engine.QueueConfig{tree.DefaultQueue: {MaxRunning: 10}, "other": {MaxRunning: 10}},
	})
	if err != nil {
		return err
	}
	return w.Run(ctx)
}

func TestOnlyJobsThatCrashTheirProcessDie(t *testing.T) {
	testspeed.Long(t)
	t.Parallel()
	const brief = 200 * time.Millisecond
	job := func(args riskyJob, options ...tree.Option) *tree.Node {
		return tree.New(args, append(options, tree.MaxAttempts(2))...)
	}
	for name, c := range map[string]struct {
		culprits []*tree.Node
		backlog  int
	}{
		"at once":     {culprits: []*tree.Node{job(riskyJob{Crashes: true})}},
		"a finalizer": {culprits: []*tree.Node{job(riskyJob{Takes: brief, Crashes: true}).Add(job(riskyJob{}))}},
		"two in a backlog": {backlog: 30, culprits: []*tree.Node{
			job(riskyJob{Takes: brief, Crashes: true}, tree.Group("g")), job(riskyJob{Takes: time.Second, Crashes: true}, tree.Queue("other")),
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes := c.culprits
			for _, option := range []tree.Option{
				tree.Priority(0), tree.Priority(-1), tree.Queue("other"), tree.Group("g"), tree.Group("g"), tree.MaxRunning(1),
			} {
				nodes = append(nodes, job(riskyJob{Takes: 2 * brief}, option))
			}
			for range c.backlog {
				nodes = append(nodes, job(riskyJob{Takes: 5 * time.Millisecond, Endless: true}))
			}
			requireOnlyCulpritsDie(t, nodes, len(c.culprits))
		})
	}
}

// requireOnlyCulpritsDie inserts jobs, and restarts their worker until it no longer crashes.
func requireOnlyCulpritsDie(t *testing.T, nodes []*tree.Node, culprits int) {
	t.Helper()
	db := testdb.New(t)
	client, err := engine.NewClient(db.Pool, engine.ClientConfig{})
	require.NoError(t, err)
	_, err = client.InsertMany(t.Context(), nodes...)
	require.NoError(t, err)
	count := func(from string) int { return queryInt(t, db.Pool, `SELECT count(*) FROM coppice.`+from) }
	for crashes := 0; count(`dead_jobs WHERE args->>'Crashes' = 'true' AND reason = 'lost'`) < culprits; crashes++ {
		require.Less(t, crashes, 20)
		p := spawn(t, db.URL, riskyEnv+"=1", "PGAPPNAME=risky")
		timeout := time.AfterFunc(3*time.Minute, func() { _ = p.cmd.Process.Kill() })
		require.ErrorContains(t, p.cmd.Wait(), "exit status 3")
		timeout.Stop()
		require.True(t, waitFor(time.Minute, func() bool { // until then, a claim of the process may still commit
			return queryInt(t, db.Pool, `SELECT count(*) FROM pg_stat_activity
						WHERE datname = current_database() AND application_name = 'risky'`) == 0
		}))
		endLeases(t, db)
		_, err := lease.Rescue(t.Context(), pgdb.Of(client.Store()), 1_000)
		require.NoError(t, err)
	}
	p := spawn(t, db.URL, riskyEnv+"=1")
	require.True(t, waitFor(3*time.Minute, func() bool { return count(`jobs WHERE args->>'Endless' = 'false'`) == 0 }))
	p.kill()
	require.Equal(t, culprits, count(`dead_jobs`))
	report, err := client.Store().Check(t.Context(), store.CheckOptions{})
	require.NoError(t, err)
	require.True(t, report.OK(), report.String())
}

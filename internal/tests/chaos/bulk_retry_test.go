//go:build unix

package chaos_test

import (
	"context"
	"errors"
	"log/slog"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

// gatesSQL holds up the restore of each dead letter in the table "gates", after it has moved the rows and before it commits.
// Unlike a lock, a row of that table outlasts a crash.
const gatesSQL = `CREATE TABLE public.gates (id bigint);
	CREATE FUNCTION public.wait_at_gate() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
		WHILE EXISTS (SELECT FROM public.gates WHERE id = OLD.id) LOOP
			PERFORM set_config('application_name', 'gate ' || OLD.id, true), pg_sleep(0.02);
		END LOOP;
		RETURN NULL;
	END $$;
	CREATE TRIGGER wait_at_gate AFTER DELETE ON coppice.dead_jobs FOR EACH ROW EXECUTE FUNCTION public.wait_at_gate()`

// Two processes run the jobs, and their reapers carry out the retry. Each fault comes in the middle of a restore. A kill also
// interrupts a restored job, a checkpointJob, which runs until its worker dies.
func TestBulkRetryRestoresEveryTreeOnceThroughKillsAndCrashes(t *testing.T) {
	t.Parallel()
	const treesPerFault, width = 20, 4
	s := newServer(t)
	pool := open(t, s.up.URL(), 4)
	client, err := engine.NewClient(pool, engine.ClientConfig{})
	require.NoError(t, err)
	execute := func(sql string, args ...any) {
		_, err := pool.Exec(t.Context(), sql, args...)
		require.NoError(t, err)
	}
	await := func(what, sql string, args ...any) {
		require.True(t, waitFor(3*time.Minute, func() bool { return queryInt(t, pool, sql, args...) > 0 }), what)
	}
	var trees, jobs int
	insert := func(node *tree.Node) (last int64) {
		r, err := client.Insert(t.Context(), node)
		require.NoError(t, err)
		trees++
		jobs += len(r.IDs)
		return int64(r.IDs[len(r.IDs)-1])
	}

	faults := []*struct {
		kill, crash   bool
		running, gate int64
	}{{kill: true}, {crash: true}, {kill: true, crash: true}}
	execute(gatesSQL)
	for _, f := range faults {
		if f.kill {
			f.running = insert(tree.New(checkpointJob{}, withRetries()...))
		}
		for range treesPerFault {
			f.gate = insert(chainTree(1, width, 20_000, ""))
		}
		execute(`INSERT INTO public.gates VALUES ($1)`, f.gate)
		failReadyJobs(t, client)
	}
	letters := queryInt(t, pool, `SELECT count(*) FROM coppice.dead_jobs`)
	require.Equal(t, jobs-len(faults)*treesPerFault, letters, "only the finalizers are live")
	execute(`DELETE FROM coppice.job_errors`) // the journal's check would let each of these errors explain an extra run

	q := dlq.New(client.Store())
	bulk, err := q.Start(t.Context(), dlq.By{Actor: "test"}, dlq.BulkSpec{Kind: dlq.BulkRetry, Filter: dlq.Filter{All: true}, Pace: 40})
	require.NoError(t, err)
	j := newJournal(t)
	workers := &workerGroup{t: t, url: s.up.URL(), env: []string{j.env(), leaseEnv + "=15s", reaperEnv + "=1"}}
	workers.fill(2)
	for _, f := range faults {
		for _, w := range workers.workers {
			w.up(t, pool)
		}
		await("the retry reaches the gate", `SELECT count(*) FROM pg_stat_activity WHERE application_name = 'gate ' || $1::bigint`, f.gate)
		if f.kill {
			await("a restored job runs", `SELECT count(*) FROM coppice.jobs WHERE id = $1 AND checkpoint IS NOT NULL`, f.running)
			for _, w := range workers.workers {
				w.kill()
			}
			workers.workers = nil
			execute(`UPDATE coppice.workers SET expires_at = '-infinity'`)
		}
		if f.crash {
			j.recordCrashes(t, pool, func() int {
				s.end(syscall.SIGQUIT)
				s.start()
				pool.Reset()
				return 1
			})
		}
		require.Equal(t, 1, queryInt(t, pool, `SELECT count(*) FROM coppice.dead_jobs WHERE id = $1`, f.gate), "the restore was interrupted")
		execute(`DELETE FROM public.gates WHERE id = $1`, f.gate)
		workers.fill(2)
	}

	await("the reapers finish the retry", `SELECT count(*) FROM coppice.bulks WHERE finished_at IS NOT NULL`)
	requireDrained(t, pool, client.Store(), jobs, time.Minute)
	require.GreaterOrEqual(t, j.check(t, pool), 2, "each kill interrupted a job")
	bulk, err = q.Bulk(t.Context(), bulk.ID)
	require.NoError(t, err)
	require.Equal(t, dlq.BulkDone, bulk.State)
	require.EqualValues(t, trees, bulk.Trees)
	require.EqualValues(t, letters, bulk.Jobs)
	require.Zero(t, bulk.Refused+bulk.Failed+bulk.Died)
}

// failReadyJobs turns the ready jobs into dead letters, in the order of their ids.
func failReadyJobs(t *testing.T, client *engine.Client) {
	t.Helper()
	outage := func(engine.Next) engine.Next {
		return func(context.Context, *engine.JobInfo) error { return engine.Fatal(errors.New("the service is down")) }
	}
	w, err := engine.NewWorker(client, newRegistry(), engine.WorkerConfig{
		Queues: defaultQueue(1), Middleware: []engine.Middleware{outage}, Logger: slog.New(slog.DiscardHandler),
	})
	require.NoError(t, err)
	require.NoError(t, w.Start(t.Context()))
	require.True(t, waitFor(3*time.Minute, func() bool {
		return queryInt(t, client.Store().Pool(), `SELECT count(*) FROM coppice.jobs WHERE state <> 'waiting'`) == 0
	}), "the jobs die")
	require.NoError(t, w.Stop(t.Context()))
}

package engine_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestSuspectRunsAloneAmongBusyQueues(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	started, resume, busy := make(chan struct{}), make(chan struct{}), make(chan struct{})
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		if job.Queue == "busy" {
			select {
			case busy <- struct{}{}:
			default:
			}
			return nil, engine.Snooze(time.Millisecond)
		}
		started <- struct{}{}
		select {
		case <-resume:
		case <-ctx.Done():
		}
		return nil, nil
	})
	k.insert(tree.New(task{}, tree.Queue("busy")))
	k.insert(tree.New(task{}, tree.Queue("busy"), tree.Group("g")))
	long, suspect := k.insert(tree.New(task{})).ID, k.insert(tree.New(task{}, tree.Queue("later"))).ID
	k.work(engine.WorkerConfig{Lease: time.Hour, Queues: map[string]engine.QueueConfig{tree.DefaultQueue: {}, "busy": {}}})
	receive(t, started)
	k.exec(`UPDATE coppice.jobs SET lost = 3, max_suspects = 0, queue = 'default' WHERE id = $1`, suspect)
	awaitTrue := func(sql string) {
		require.Eventually(t, func() bool { return one[bool](k, sql) }, time.Minute, 10*time.Millisecond)
	}
	awaitTrue(`SELECT reserved_at IS NOT NULL FROM coppice.workers`)
	require.Nil(t, k.await(suspect, tree.Running).StartedAt)
	resume <- struct{}{}
	receive(t, started)
	k.await(long, tree.Completed)

	const snoozes = `SELECT sum(snoozes) FROM coppice.jobs`
	before := one[int](k, snoozes)
	k.insert(tree.New(task{}, tree.Queue("busy"))) // which an idle worker would be handed
	awaitTrue(`SELECT started_at < now() - interval '0.5 seconds' FROM coppice.jobs WHERE lost > 0`)
	require.Equal(t, before, one[int](k, snoozes))
	resume <- struct{}{}
	k.await(suspect, tree.Completed)
	receive(t, busy)
}

func TestWorkerResumesBesideAJobThatIsNoLongerASuspect(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	suspect := k.insert(tree.New(task{})).ID
	started, otherRan := make(chan struct{}), make(chan struct{})
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		if job.ID != suspect {
			close(otherRan)
			return nil, nil
		}
		close(started)
		select {
		case <-otherRan:
		case <-ctx.Done():
		}
		return nil, nil
	})
	k.exec(`UPDATE coppice.jobs SET lost = 3, max_suspects = 0`)
	k.exec(`INSERT INTO coppice.job_errors (job_id, root_id, attempt, round, outcome, error) VALUES ($1, $1, 1, 0, 'lost', 'x')`, suspect)
	k.work(engine.WorkerConfig{Lease: time.Hour})
	receive(t, started)
	k.insert(tree.New(task{}))
	k.exec(`UPDATE coppice.jobs SET started_at = started_at - interval '30 minutes' WHERE id = $1`, suspect)
	k.await(suspect, tree.Completed)
}

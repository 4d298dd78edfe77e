package engine_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/tree"
)

// TestReusedJobIDDoesNotInheritAnOutcome simulates a failover to a standby that lacks the newest job, whose handler is
// running. The next job gets its id.
func TestReusedJobIDDoesNotInheritAnOutcome(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	db := testdb.NewWith(t, testdb.Empty{}) // for the unmodified schema
	tables, err := migrations.ForPool(db.Pool, db.Schema)
	require.NoError(t, err)
	_, err = tables.Up(t.Context())
	require.NoError(t, err)
	k := newFixtureOn(t, db, db.Pool)
	began, resume := make(chan int, 2), make(chan struct{})
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) {
		began <- job.Args.N
		if job.Args.N == 1 {
			<-resume
		}
		return job.Args.N, nil
	})
	k.work(engine.WorkerConfig{})
	lost := k.insert(tree.New(task{N: 1})).ID
	require.Equal(t, 1, receive(t, began))
	k.exec(`DELETE FROM coppice.jobs`)
	k.exec(`SELECT setval('coppice.job_ids', $1, false)`, int64(lost))

	next := k.insert(tree.New(task{N: 2})).ID
	require.Equal(t, lost, next)
	require.Equal(t, 2, receive(t, began))
	close(resume)
	require.Equal(t, "2", string(k.await(next, tree.Completed).Result))
}

// failover simulates a server that becomes a standby and keeps its connections, while new ones reach the new primary
// only after a delay.
type failover struct {
	demoted   atomic.Bool
	switched  atomic.Bool // new connections go to the new primary
	onStandby func()      // called when a connection to the standby is used; may be nil
	old       sync.Map    // connections to the standby, as *pgx.Conn
}

func (f *failover) environment() environment {
	return environment{pool: func(c *pgxpool.Config) {
		c.AfterConnect = func(_ context.Context, conn *pgx.Conn) error {
			if !f.switched.Load() {
				f.old.Store(conn, true)
			}
			return nil
		}
		c.PrepareConn = func(ctx context.Context, conn *pgx.Conn) (bool, error) {
			if _, old := f.old.Load(conn); old && f.demoted.Load() {
				if f.onStandby != nil {
					f.onStandby()
				}
				_, err := conn.Exec(ctx, `SET default_transaction_read_only = on`)
				return err == nil, err
			}
			return true, nil
		}
	}}
}

func TestWorkContinuesWhenTheOldPrimaryBecomesAStandby(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	var f failover
	k := newFixtureIn(t, f.environment())
	resume := make(chan struct{})
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) {
		<-resume
		return nil, nil
	})
	k.work(engine.WorkerConfig{})
	running := k.insert(tree.New(task{})).ID
	k.await(running, tree.Running)
	f.switched.Store(true)
	f.demoted.Store(true)
	next := k.insert(tree.New(task{})).ID
	close(resume)
	require.Equal(t, 1, k.await(running, tree.Completed).Attempt)
	k.await(next, tree.Completed)
}

// TestConcurrentCallersAllReachTheNewPrimary has two callers detect the standby at the same time.
func TestConcurrentCallersAllReachTheNewPrimary(t *testing.T) {
	t.Parallel()
	var f failover
	var uses atomic.Int64
	var both sync.WaitGroup
	both.Add(2)
	f.onStandby = func() {
		if uses.Add(1) <= 2 {
			both.Done()
			both.Wait()
		}
	}
	k := newFixtureIn(t, f.environment())
	for _, conn := range []*pgxpool.Conn{k.connection(), k.connection()} {
		conn.Release()
	}
	f.switched.Store(true)
	f.demoted.Store(true)
	errs := make(chan error, 2)
	for _, key := range []string{"a", "b"} { // inserts with keys are not batched
		go func() {
			_, err := k.Insert(t.Context(), tree.New(task{}, tree.Dedup(key)))
			errs <- err
		}()
	}
	require.NoError(t, receive(t, errs))
	require.NoError(t, receive(t, errs))
}

func (k *fixture) connection() *pgxpool.Conn {
	k.t.Helper()
	conn, err := k.Store().Pool().Acquire(k.t.Context())
	require.NoError(k.t, err)
	return conn
}

// TestWaitSurvivesAFailover keeps the address pointing to the old server for a while after it has become read-only.
func TestWaitSurvivesAFailover(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	var f failover
	checks := make(chan struct{}, 100)
	f.onStandby = func() {
		select {
		case checks <- struct{}{}:
		default:
		}
	}
	k := newFixtureIn(t, f.environment())
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return 7, nil })
	id := k.insert(tree.New(task{})).ID
	errs := make(chan error, 1)
	go func() {
		got, err := engine.Wait[int](t.Context(), k.Client, id)
		if err == nil && got != 7 {
			err = fmt.Errorf("got %d", got)
		}
		errs <- err
	}()
	k.eventually(func() bool { return one[bool](k, `SELECT awaited FROM coppice.jobs WHERE id = $1`, int64(id)) }, "it does not wait")
	f.demoted.Store(true)
	for range 5 { // more connections than one check may use
		receive(t, checks)
	}
	k.eventually(func() bool { return k.Store().Pool().Stat().IdleConns() > 0 }, "the pool keeps no connection to the old server")
	f.switched.Store(true)
	k.work(engine.WorkerConfig{})
	require.NoError(t, receive(t, errs))
}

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
	"github.com/coppicehq/coppice/internal/testdb"
	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/tree"
)

// TestAJobWhoseIdIsGivenAgainLeavesNothingToTheNext has a standby take over that had not heard of the newest job, whose handler runs: the next job gets its id.
func TestAJobWhoseIdIsGivenAgainLeavesNothingToTheNext(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	db := testdb.NewWith(t, testdb.Empty{}) // for the tables as everybody has them
	tables, err := migrations.ForPool(db.Pool, db.Schema)
	require.NoError(t, err)
	_, err = tables.Up(t.Context())
	require.NoError(t, err)
	k := newFixtureOn(t, db, db.Pool)
	began, goOn := make(chan int, 2), make(chan struct{})
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) {
		began <- job.Args.N
		if job.Args.N == 1 {
			<-goOn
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
	close(goOn)
	require.Equal(t, "2", string(k.await(next, tree.Completed).Result))
}

// failover is a server that becomes a standby and keeps its connections, while others take a moment to be led to the one that takes its place.
type failover struct {
	demoted atomic.Bool
	over    atomic.Bool // new connections are to the other
	asked   func()      // called when one is used that is to the standby; nil: nothing to do
	old     sync.Map    // connections to it, as *pgx.Conn
}

func (f *failover) environment() environment {
	return environment{pool: func(c *pgxpool.Config) {
		c.AfterConnect = func(_ context.Context, conn *pgx.Conn) error {
			if !f.over.Load() {
				f.old.Store(conn, true)
			}
			return nil
		}
		c.PrepareConn = func(ctx context.Context, conn *pgx.Conn) (bool, error) {
			if _, old := f.old.Load(conn); old && f.demoted.Load() {
				if f.asked != nil {
					f.asked()
				}
				_, err := conn.Exec(ctx, `SET default_transaction_read_only = on`)
				return err == nil, err
			}
			return true, nil
		}
	}}
}

func TestWorkGoesOnThoughTheOldServerStaysThereToReadFrom(t *testing.T) {
	t.Parallel()
	var f failover
	k := newKitIn(t, f.environment())
	goOn := make(chan struct{})
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) {
		<-goOn
		return nil, nil
	})
	k.work(engine.WorkerConfig{})
	running := k.insert(tree.New(task{})).ID
	k.await(running, tree.Running)
	f.over.Store(true)
	f.demoted.Store(true)
	next := k.insert(tree.New(task{})).ID
	close(goOn)
	require.Equal(t, 1, k.await(running, tree.Completed).Attempt)
	k.await(next, tree.Completed)
}

// TestEverybodyWhoFindsAStandbyGoesToTheNewServer has two find out at the same time.
func TestEverybodyWhoFindsAStandbyGoesToTheNewServer(t *testing.T) {
	t.Parallel()
	var f failover
	var asked atomic.Int64
	var both sync.WaitGroup
	both.Add(2)
	f.asked = func() {
		if asked.Add(1) <= 2 {
			both.Done()
			both.Wait()
		}
	}
	k := newKitIn(t, f.environment())
	for _, conn := range []*pgxpool.Conn{k.connection(), k.connection()} {
		conn.Release()
	}
	f.over.Store(true)
	f.demoted.Store(true)
	errs := make(chan error, 2)
	for _, key := range []string{"a", "b"} { // inserts with keys are not shared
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

// TestWhoWaitsForAJobGoesOnThroughAFailover has the address lead to the old server for some time after that takes no writes any more.
func TestWhoWaitsForAJobGoesOnThroughAFailover(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	var f failover
	looks := make(chan struct{}, 100)
	f.asked = func() {
		select {
		case looks <- struct{}{}:
		default:
		}
	}
	k := newKitIn(t, f.environment())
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
	for range 5 { // more than one look may need
		receive(t, looks)
	}
	k.eventually(func() bool { return k.Store().Pool().Stat().IdleConns() > 0 }, "the pool keeps no connection to the old server")
	f.over.Store(true)
	k.work(engine.WorkerConfig{})
	require.NoError(t, receive(t, errs))
}

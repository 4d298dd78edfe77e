package engine_test

import (
	"context"
	"io"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestMain(m *testing.M) { testdb.MainWithFewPartitions(m) }

// fixture is a database for one test, with a client. The invariant check and the search for deadlocks
// in the server's log run when the test ends, after every worker has stopped.
type fixture struct {
	*engine.Client
	t   testing.TB
	db  *testdb.DB
	reg *engine.Registry
}

func newFixture(t testing.TB) *fixture {
	t.Helper()
	db := testdb.New(t)
	return newFixtureOn(t, db, db.Pool)
}

// testLog writes to a test's output until the test ends. A worker left behind by a failed test may still log, which
// would otherwise panic and abort the other tests.
type testLog struct {
	mu sync.Mutex // protects following fields
	to io.Writer  // nil: the test has ended
}

func logOf(t testing.TB) *testLog {
	t.Helper()
	l := &testLog{to: t.Output()}
	t.Cleanup(func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.to = nil
	})
	return l
}

func (l *testLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.to == nil {
		return len(p), nil
	}
	return l.to.Write(p)
}

// newFixtureOn is newFixture with the given pool.
func newFixtureOn(t testing.TB, db *testdb.DB, pool *pgxpool.Pool) *fixture {
	t.Helper()
	client, err := engine.NewClient(pool, engine.ClientConfig{Logger: slog.New(slog.NewTextHandler(logOf(t), nil))})
	require.NoError(t, err)
	k := &fixture{Client: client, t: t, db: db, reg: engine.NewRegistry()}
	t.Cleanup(func() {
		require.NoError(t, client.Close(context.Background()))
		testcheck.AssertInvariants(t, client.Store())
		db.AssertNoDeadlocks(t)
	})
	return k
}

// work starts a worker with the registered handlers and stops it when the test ends.
func (k *fixture) work(config engine.WorkerConfig) *engine.Worker {
	k.t.Helper()
	w := k.begin(config)
	k.t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
		defer cancel()
		require.NoError(k.t, w.Stop(ctx))
	})
	return w
}

// insert inserts one job or tree.
func (k *fixture) insert(n *tree.Node) engine.Receipt {
	k.t.Helper()
	r, err := k.Insert(k.t.Context(), n)
	require.NoError(k.t, err)
	return r
}

// testTimeout bounds every wait of a test: it is how long a broken engine takes to fail, not how long a
// working one takes.
const testTimeout = time.Minute

// await polls the job's row until it is in the state. Use it when there is no signal to wait for.
func (k *fixture) await(id tree.ID, state tree.State) *store.JobRow {
	k.t.Helper()
	var row *store.JobRow
	k.eventually(func() bool {
		var err error
		row, err = k.Store().Job(k.t.Context(), id)
		return err == nil && row.State == state
	}, "job %d did not become %s", id, state)
	return row
}

// receive waits for one value.
func receive[T any](t testing.TB, from <-chan T) T {
	t.Helper()
	select {
	case v := <-from:
		return v
	case <-time.After(testTimeout):
		t.Fatal("timed out waiting for a value")
		panic("unreachable")
	}
}

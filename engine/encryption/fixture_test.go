package encryption_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/encryption"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestMain(m *testing.M) { testdb.MainWithFewPartitions(m) }

// secret is in every payload of the tests. It is a number, so that errors from decoding would quote it.
const secret = "4242424242424242424"

func by() store.By { return store.By{Actor: "test"} }

// ring returns a keyring whose secrets follow from the ids.
func ring(t testing.TB, ids ...string) *encryption.Keyring {
	t.Helper()
	var keys []encryption.Key
	for _, id := range ids {
		sum := sha256.Sum256([]byte(id))
		keys = append(keys, encryption.Key{ID: id, Secret: sum[:]})
	}
	keyring, err := encryption.NewKeyring(keys...)
	require.NoError(t, err)
	return keyring
}

// fixture is a database, and the log of all its clients.
type fixture struct {
	t  *testing.T
	db *testdb.DB

	mu  sync.Mutex // protects log
	log bytes.Buffer
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	f := &fixture{t: t, db: testdb.New(t)}
	st := f.client(nil).Store()
	t.Cleanup(func() {
		testcheck.AssertInvariants(t, st)
		f.db.AssertNoDeadlocks(t)
	})
	return f
}

func (f *fixture) Write(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.log.Write(p)
}

func (f *fixture) client(codec engine.Codec) *engine.Client {
	f.t.Helper()
	logger := slog.New(slog.NewTextHandler(f, &slog.HandlerOptions{Level: slog.LevelDebug}))
	c, err := engine.NewClient(f.db.Pool, engine.ClientConfig{Codec: codec, Logger: logger})
	require.NoError(f.t, err)
	f.t.Cleanup(func() { require.NoError(f.t, c.Close(context.Background())) })
	return c
}

// work runs a worker until stop is called or the test ends.
func (f *fixture) work(c *engine.Client, handlers *engine.Registry) (stop func()) {
	f.t.Helper()
	w, err := engine.NewWorker(c, handlers, engine.WorkerConfig{PollInterval: 20 * time.Millisecond})
	require.NoError(f.t, err)
	require.NoError(f.t, w.Start(f.t.Context()))
	stop = func() { require.NoError(f.t, w.Stop(context.Background())) }
	f.t.Cleanup(stop)
	return stop
}

func (f *fixture) insert(c *engine.Client, node *tree.Node) tree.ID {
	f.t.Helper()
	r, err := c.Insert(f.t.Context(), node)
	require.NoError(f.t, err)
	return r.ID
}

func wait[R any](f *fixture, c *engine.Client, id tree.ID) (R, error) {
	ctx, cancel := context.WithTimeout(f.t.Context(), time.Minute)
	defer cancel()
	return engine.Wait[R](ctx, c, id)
}

// dead waits until a job is a dead letter, and returns its row.
func (f *fixture) dead(c *engine.Client, id tree.ID) *store.JobRow {
	f.t.Helper()
	_, err := wait[engine.None](f, c, id)
	require.ErrorAs(f.t, err, new(*engine.DeadError))
	job, err := c.Store().Job(f.t.Context(), id)
	require.NoError(f.t, err)
	return job
}

// leaks returns the tables and logs that contain the secret.
func (f *fixture) leaks() (places []string) {
	f.t.Helper()
	ctx := f.t.Context()
	rows, _ := f.db.Pool.Query(ctx, `SELECT oid::regclass::text FROM pg_class
		WHERE relnamespace = $1::text::regnamespace AND relkind IN ('r', 'p') AND NOT relispartition ORDER BY 1`, f.db.Schema)
	tables, err := pgx.CollectRows(rows, pgx.RowTo[string])
	require.NoError(f.t, err)
	for _, table := range tables {
		var found bool
		err := f.db.Pool.QueryRow(ctx, `SELECT EXISTS (SELECT FROM `+table+` t WHERE strpos(t::text, $1) > 0)`, secret).Scan(&found)
		require.NoError(f.t, err)
		if found {
			places = append(places, table)
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if bytes.Contains(f.log.Bytes(), []byte(secret)) {
		places = append(places, "log")
	}
	return places
}

func (f *fixture) assertNoLeaks() {
	f.t.Helper()
	assert.Empty(f.t, f.leaks())
}

// payment is the args of the tests' jobs.
type payment struct {
	Card string
	Then string `json:",omitempty"`
}

func (payment) Kind() string { return "payment" }

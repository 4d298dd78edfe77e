package chaos_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// apiToken is the admin token of the API servers.
const apiToken = "a-token-that-only-this-test-ever-uses"

// producer inserts trees, each with a key in its root's metadata, and repeats an insert until it is acknowledged.
type producer struct {
	name   string
	insert func(ctx context.Context, key string) bool
	once   bool // a repeat never inserts a second tree

	acknowledged atomic.Int64 // keys, which are numbered from 0
}

func (p *producer) run(ctx context.Context, stop <-chan struct{}) {
	for repeat := false; ctx.Err() == nil; <-time.After(250 * time.Millisecond) {
		select {
		case <-stop:
			if !repeat {
				return
			}
		default:
		}
		if repeat = !p.insert(ctx, fmt.Sprint(p.name, "/", p.acknowledged.Load())); !repeat {
			p.acknowledged.Add(1)
		}
	}
}

// apiProducer inserts through coppice serve, with an idempotency key.
func apiProducer(server *host) *producer {
	return &producer{name: server.name, once: true, insert: func(ctx context.Context, key string) bool {
		const child = `{"kind": "leaf", "args": {"Micros": 20000}, "max_attempts": 1000}`
		body := fmt.Sprintf(`{"kind": "sum", "max_attempts": 1000, "meta": {"leaves": "2", "key": %q}, "children": [%s, %[2]s]}`, key, child)
		return answersOK(ctx, http.MethodPost, "http://"+server.ip+":8080/api/v1/trees", body,
			"Authorization", "Bearer "+apiToken, "Idempotency-Key", key)
	}}
}

// goProducer inserts through a pool with pgx's defaults, with a dedup key, which protects a tree only while it is live.
func goProducer(t *testing.T, name, url string, timeout time.Duration) *producer {
	t.Helper()
	client, err := engine.NewClient(openForGood(t, url), engine.ClientConfig{})
	require.NoError(t, err)
	return &producer{name: name, insert: func(ctx context.Context, key string) bool {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		root := tree.New(sum{}, withRetries(tree.Meta("leaves", "2"), tree.Meta("key", key), tree.Dedup(key))...)
		_, err := client.Insert(ctx, root.Add(chainTree(1, 2, 20_000, "")))
		return err == nil || errors.As(err, new(*storetype.DuplicateError))
	}}
}

// openForGood opens a pool that is never closed, which would wait for its dead connections.
func openForGood(t *testing.T, url string) *pgxpool.Pool {
	t.Helper()
	pool, err := pgxpool.New(context.Background(), url)
	require.NoError(t, err)
	return pool
}

// startProducers runs the producers until stop, which waits for their last inserts to be acknowledged.
func startProducers(t *testing.T, producers []*producer) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	stopping := make(chan struct{})
	for _, p := range producers {
		running.Go(func() { p.run(ctx, stopping) })
	}
	return func() {
		close(stopping)
		defer time.AfterFunc(recoveryTimeout, cancel).Stop()
		running.Wait()
		require.NoError(t, ctx.Err(), "the last inserts are acknowledged")
	}
}

// requireInserted requires a completed tree for every acknowledged insert, and returns their number.
func (p *producer) requireInserted(t *testing.T, pool *pgxpool.Pool) int64 {
	t.Helper()
	rows, _ := pool.Query(t.Context(), `SELECT format('%s/%s has %s trees', $1::text, n, count(h.id))
		FROM generate_series(0, $2::bigint - 1) n LEFT JOIN coppice.history h ON h.meta ->> 'key' = $1 || '/' || n AND h.id = h.root_id
		GROUP BY n HAVING count(h.id) = 0 OR $3 AND count(h.id) > 1`, p.name, p.acknowledged.Load(), p.once)
	wrong, err := pgx.CollectRows(rows, pgx.RowTo[string])
	require.NoError(t, err)
	if len(wrong) > 0 {
		t.Errorf("acknowledged inserts were lost or repeated: %q", wrong)
	}
	return p.acknowledged.Load()
}

// deadLetters is the number of jobs for the bulk retry, which at bulkPace lasts longer than the test may.
const (
	deadLetters = 3_000
	bulkPace    = 4
)

// makeDeadLetters inserts jobs and kills them, with a worker of its own.
func makeDeadLetters(t *testing.T, client *engine.Client) {
	t.Helper()
	reg := engine.NewRegistry()
	engine.MustWork(reg, func(context.Context, *engine.Job[leaf]) (int, error) { return 0, engine.Fatal(errors.New("not yet")) })
	w, err := engine.NewWorker(client, reg, engine.WorkerConfig{Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	nodes := make([]*tree.Node, deadLetters)
	for i := range nodes {
		nodes[i] = tree.New(leaf{}, withRetries(tree.Meta("letter", fmt.Sprint(i)))...)
	}
	_, err = client.InsertMany(t.Context(), nodes...)
	require.NoError(t, err)
	require.NoError(t, w.Start(t.Context()))
	require.True(t, waitFor(clusterTimeout, func() bool { return liveJobs(t, client.Store().Pool()) == 0 }), "the jobs die")
	require.NoError(t, w.Stop(t.Context()))
}

// retryDeadLetters starts a bulk retry of the jobs of makeDeadLetters, which the reapers execute.
func retryDeadLetters(t *testing.T, client *engine.Client, pace float64) dlqtype.BulkID {
	t.Helper()
	bulk, err := dlq.New(client.Store()).Start(t.Context(), dlq.By{Actor: "test"},
		dlq.BulkSpec{Kind: dlq.BulkRetry, Filter: dlq.Filter{Kinds: []string{"leaf"}}, Pace: pace})
	require.NoError(t, err)
	return bulk.ID
}

// startWorkerHost runs hostProcess. Leases are either the default or shorter than any failover, and pools are either the
// service's or pgx's default; four hosts have every combination.
func startWorkerHost(h *host, n int, url string, j *journal) {
	env := []string{workerEnv + "=" + url, hostEnv + "=" + h.name, j.env(), leaseEnv + "=" + []string{"6s", "30s"}[n%2]}
	if n/2%2 == 0 {
		env = append(env, ownPoolEnv+"=1")
	}
	h.start(env, os.Args[0])
}

package browser_test

import (
	"context"
	"encoding/json"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/demo/incident"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/tree"
)

// item is the args of every job in an outage.
type item struct {
	N      int    `json:"n"`
	Target string `json:"target,omitempty"`
}

func (item) Kind() string { return "item" }

func (i item) job(kind, queue string, options ...tree.Option) *tree.Node {
	args, _ := json.Marshal(i)
	return tree.New(anyJob{kind, string(args)}, tree.Queue(queue), tree.MaxAttempts(1)).With(options...)
}

// outage is a site without the shop, whose jobs fail as a test chooses.
type outage struct {
	*site
	over atomic.Bool
	mu   sync.Mutex
	runs map[string][]int // the items that were attempted after the outage, by kind
}

type itemHandler func(args item, attempt int, during bool) error

func succeed(item, int, bool) error { return nil }

func newOutage(t *testing.T, queues []string, handlers map[string]itemHandler) *outage {
	t.Helper()
	db := testdb.New(t)
	client, err := engine.NewClient(db.Pool, engine.ClientConfig{Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	o := &outage{site: serveSite(t, db, &incident.Incident{Client: client}), runs: map[string][]int{}}
	reg := engine.NewRegistry()
	for kind, handle := range handlers {
		engine.MustWork(reg, func(_ context.Context, job *engine.Job[item]) (engine.None, error) {
			o.mu.Lock()
			defer o.mu.Unlock()
			if o.over.Load() {
				o.runs[kind] = append(o.runs[kind], job.Args.N)
			}
			return engine.None{}, handle(job.Args, job.Attempt, !o.over.Load())
		}, engine.HandlerKind(kind))
	}
	config := engine.WorkerConfig{Queues: map[string]engine.QueueConfig{}, Backoff: &tree.Backoff{Base: time.Millisecond}}
	for _, queue := range queues {
		config.Queues[queue] = engine.QueueConfig{MaxRunning: 20}
	}
	worker, err := engine.NewWorker(client, reg, config)
	require.NoError(t, err)
	ctx := context.WithoutCancel(t.Context())
	require.NoError(t, worker.Start(ctx))
	t.Cleanup(func() {
		assert.NoError(t, worker.Stop(ctx))
		assert.NoError(t, client.Close(ctx))
	})
	return o
}

// batch inserts n jobs under one parent.
func (o *outage) batch(t *testing.T, queue string, n int, job func(i int) *tree.Node) {
	t.Helper()
	parent := tree.NewGroup(tree.Queue(queue))
	for i := range n {
		parent.Add(job(i))
	}
	o.insert(t, parent)
}

// awaitRows waits until a table, with an optional condition, has n rows.
func (o *outage) awaitRows(t *testing.T, from string, n int) {
	t.Helper()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		var rows int
		assert.NoError(c, o.db.Pool.QueryRow(t.Context(), "SELECT count(*) FROM coppice."+from).Scan(&rows))
		assert.Equal(c, n, rows, from)
	}, patience, 50*time.Millisecond)
}

// end makes the waiting jobs an hour old, and starts to record what runs.
func (o *outage) end(t *testing.T) {
	t.Helper()
	o.fixture(t).Exec(`UPDATE coppice.jobs SET run_at = run_at - interval '1 hour', created_at = created_at - interval '1 hour'`)
	o.over.Store(true)
}

// assertRan checks that each of a kind's first n items ran once after the outage if it was to, and otherwise never.
func (o *outage) assertRan(t *testing.T, kind string, n int, wanted func(int) bool) {
	t.Helper()
	o.mu.Lock()
	defer o.mu.Unlock()
	var want []int
	for i := range n {
		if wanted(i) {
			want = append(want, i)
		}
	}
	assert.ElementsMatch(t, want, o.runs[kind], kind)
}

func everyItem(int) bool { return true }

// countChanges counts the page's requests in window.changes, except reads and dry runs.
const countChanges = `(window.changes = 0, window.send ??= fetch.bind(window), window.fetch = (url, init) => {
	if (init?.method && !url.endsWith("/plan") && !init.body?.includes('"dry_run":true')) changes++;
	return send(url, init);
}, true)`

// solve checks that the overview shows a problem, and that steps, which start there, remove it with at most three changes.
func (b *tab) solve(problem string, steps func()) {
	b.t.Helper()
	b.visit("/")
	b.seeIn(".findings", problem)
	b.until(countChanges)
	steps()
	b.until(`!document.querySelector("dialog")`)
	assert.Contains(b.t, []int{1, 2, 3}, evaluate[int](b, "changes"), "changes for %q", problem)
	b.visit("/")
	b.until(`document.querySelector(".findings") && !` + textOf(".findings") + js(`.includes(%s)`, problem))
}

// retry confirms the open plan, and waits for the operation.
func (b *tab) retry(jobs string) {
	b.t.Helper()
	b.click("Retry " + jobs)
	b.seeIn(".facts", "Took") // all is restored
}

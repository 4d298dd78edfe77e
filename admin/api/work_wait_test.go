package api_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// awaitClaims waits until a server has n claims that sleep.
func (f *fixture) awaitClaims(n int) {
	f.t.Helper()
	require.Eventually(f.t, func() bool { return api.SleepingClaims(f.handler) == n }, storetest.Timeout, time.Millisecond)
}

// startClaim returns once a claim of the worker sleeps on its only server. The result waits for the answer.
func (w *remoteWorker) startClaim(ctx context.Context) (answer func() []view.ClaimedJob) {
	w.t.Helper()
	f, done := w.server(), make(chan *view.Claimed, 1)
	f.awaitClaims(0)
	r := f.request(http.MethodPost, "/workers/"+w.Worker+"/claim", object{"cursor": w.cursor, "wait": "1m"}).WithContext(ctx)
	go func() {
		var got *view.Claimed
		if response, err := f.server.Client().Do(r); err == nil {
			_ = json.NewDecoder(response.Body).Decode(&got)
			_ = response.Body.Close()
		}
		done <- got
	}()
	f.awaitClaims(1)
	return func() []view.ClaimedJob {
		w.t.Helper()
		select {
		case got := <-done:
			require.NotNil(w.t, got)
			w.cursor = got.Cursor
			return got.Jobs
		case <-time.After(45 * time.Second):
			require.FailNow(w.t, "the claim was not woken")
			return nil
		}
	}
}

func TestClaimsWait(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	other := newFixture(t)
	life, shutDown := context.WithCancel(t.Context())
	defer shutDown()
	f := serveFixture(t, other.Fixture, func(c *api.Config) { c.Context, c.Store = life, other.WithPoolSize(1) })
	api.SetPollInterval(f.handler, time.Hour)
	w := newRemoteWorker(t, "q", f)

	answer := w.startClaim(t.Context())
	decode[object](f.get("/queues")) // the pool's only connection is free
	other.insertTask("q")
	job := answer()[0]

	answer = w.startClaim(t.Context())
	elsewhere := *w
	elsewhere.servers = []*fixture{other.as(api.RoleWorker)}
	elsewhere.settle(ending(job, "retry", "delay", 0.05))
	require.Equal(t, 2, answer()[0].Attempt, "woken for a due time that another server has set")

	decode[object](other.post("/queues/q/pause", nil))
	other.insertTask("q")
	answer = w.startClaim(t.Context())
	decode[object](other.post("/queues/q/resume", nil))
	job = answer()[0]

	other.Exec(`UPDATE coppice.queues SET max_running = 2`)
	other.insertTask("q")
	answer = w.startClaim(t.Context())
	elsewhere.settle(ending(job, "complete"))
	require.Len(t, answer(), 1, "woken for capacity")

	ctx, disconnect := context.WithCancel(t.Context())
	w.startClaim(ctx)
	disconnect()
	answer = w.startClaim(t.Context())
	shutDown()
	require.Empty(t, answer())
	w.post("/claim", nil).requireProblem(503, "shutting-down")
}

func TestClaimsPollAndOutlastTheServersTimeouts(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	f := newFixture(t)
	w := newRemoteWorker(t, "q", f)
	strict := httptest.NewUnstartedServer(http.StripPrefix(prefix, f.handler))
	strict.Config.WriteTimeout = time.Nanosecond
	strict.Start()
	defer strict.Close()
	w.servers[0].server = strict
	answer := w.startClaim(t.Context())
	f.MustInsert(storetest.Tasks(1, tree.Queue("q"))...) // without a notification
	require.Len(t, answer(), 1)
}

func TestWaitingClaimPollsItsQueuesWithoutClaiming(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	k := storetest.New(t)
	var polls, claims atomic.Int64
	counted := k.Configured(func(c *pgxpool.Config) {
		c.ConnConfig.Tracer = testdb.Intercept(func(_ context.Context, sql string, _ []any) string {
			switch storetest.StatementName(sql) {
			case "poll":
				polls.Add(1)
			case "claim":
				claims.Add(1)
			}
			return ""
		})
	})
	f := serveFixture(t, k, func(c *api.Config) { c.Store = counted })
	api.SetPollInterval(f.handler, time.Millisecond)
	w := newRemoteWorker(t, "q", f)
	answer := w.startClaim(t.Context())
	require.Eventually(t, func() bool { return polls.Load() >= 4 }, storetest.Timeout, time.Millisecond)
	require.LessOrEqual(t, claims.Load(), int64(2), "one at the start, and one when the server begins to listen")
	f.MustInsert(storetest.Tasks(1, tree.Queue("q"), tree.Delay(100*time.Millisecond))...) // without a notification
	require.Len(t, answer(), 1)
}

func TestLockedJobDoesNotHoldUpARemoteSettle(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	f := newFixture(t)
	w := newRemoteWorker(t, "q", f)
	f.MustInsert(storetest.Tasks(3, tree.Queue("q"))...)
	jobs := w.claim(3)
	commit := f.Lock(`SELECT FROM coppice.jobs WHERE id <= $1 FOR UPDATE`, jobs[1].ID)
	items := []any{ending(jobs[0], "complete"), ending(jobs[1], "fan_out", "children", []any{}), ending(jobs[2], "complete")}
	require.Equal(t, []string{"try_again", "try_again", "recorded"}, w.settle(items...))
	commit()
	require.Equal(t, []string{"recorded", "recorded", "already_recorded"}, w.settle(items...))
}

func TestAnswersToRemoteWorkersAreBounded(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	f := newFixture(t)
	w := newRemoteWorker(t, "q", f)
	const children, size = 45, 250 << 10
	large := strings.Repeat("x", size)
	f.MustInsert(tree.New(storetest.Task{}, tree.Queue("q")).Add(storetest.Tasks(children, tree.Queue("q"))...))
	f.Exec(`UPDATE coppice.jobs SET args = to_json($1::text) WHERE parent_id IS NOT NULL`, large)
	for _, want := range []int{32, children - 32} {
		jobs := w.claim(1000)
		require.Len(t, jobs, want)
		require.Equal(t, want, f.QueryInt(`SELECT sum(attempt) FROM coppice.jobs`))
		var items []any
		for _, job := range jobs {
			items = append(items, ending(job, "complete", "result", large))
		}
		w.settle(items...)
	}
	root := w.claimOne()
	first := decode[view.ChildResults](w.children(root, "results", ""))
	rest := decode[view.ChildResults](w.children(root, "results", fmt.Sprint("&after=", first.Next)))
	require.Equal(t, []int{33, children - 33, 0}, []int{len(first.Results), len(rest.Results), int(rest.Next)})
}

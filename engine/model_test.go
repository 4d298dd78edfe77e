package engine_test

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

type modelArgs struct{ N int }

func (modelArgs) Kind() string { return "model" }

// model finds the modelJob for a job's args.
type model struct {
	mu   sync.Mutex
	jobs []*modelJob
}

func (g *model) newJob() *modelJob {
	g.mu.Lock()
	defer g.mu.Unlock()
	p := &modelJob{number: len(g.jobs)}
	g.jobs = append(g.jobs, p)
	return p
}

func (g *model) find(n int) *modelJob {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.jobs[n]
}

// play performs the next step of the job's script. value is its result, if it completes with one.
func (p *modelJob) play(value int) (any, error) {
	call := int(p.calls.Add(1))
	act := p.script[min(call, len(p.script))-1]
	if call >= len(p.script) {
		defer p.ends.Add(1)
	}
	switch act {
	case "fail", "spent":
		return nil, errors.New("failed as planned")
	case "panic", "spent by panic":
		panic("panicked as planned")
	case "retry after":
		return nil, engine.RetryAfter(0, errors.New("failed as planned"))
	case "snooze":
		return nil, engine.Snooze(0)
	case "snooze a little":
		return nil, engine.Snooze(time.Millisecond)
	case "fatal":
		return nil, engine.Fatal(errors.New("dead as planned"))
	case "cancel":
		return nil, engine.Cancel(errors.New("cancelled as planned"))
	case "silent":
		return nil, nil //nolint:nilnil // a handler without a result
	}
	return value, nil
}

// register registers the garden's handlers.
func (g *model) register(reg *engine.Registry) {
	engine.MustWork(reg, func(_ context.Context, job *engine.Job[modelArgs]) (any, error) {
		p := g.find(job.Args.N)
		return p.play(p.number)
	})
	engine.MustFinalize(reg, func(ctx context.Context, job *engine.Job[modelArgs], kids *engine.Children) (any, error) {
		p := g.find(job.Args.N)
		for _, kid := range p.kids {
			if kid.ends.Load() == 0 {
				p.early.Add(1)
			}
		}
		if kids.Total() != len(p.kids) {
			p.early.Add(1)
		}
		value := p.number
		for kid, err := range engine.Results[int](ctx, kids) {
			if err != nil {
				return nil, err
			}
			value += kid.Value
		}
		return p.play(value)
	})
}

// modelRounds returns how often to repeat a model test. COPPICE_MODEL_STEPS is the approximate total number of steps,
// and each is the number in one round.
func modelRounds(t *testing.T, each int) int {
	t.Helper()
	steps, err := strconv.Atoi(os.Getenv("COPPICE_MODEL_STEPS"))
	if err != nil {
		return 1
	}
	return max(1, steps/each)
}

// TestRandomTreesEndAsTheModelPredicts runs random trees through three workers, each with its own client and two of the
// three queues, and compares every job's outcome with the model's.
func TestRandomTreesEndAsTheModelPredicts(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	g := &model{}
	for _, queues := range [][2]string{{"oak", "ash"}, {"ash", "elm"}, {"elm", "oak"}} {
		config, err := pgxpool.ParseConfig(k.db.URL)
		require.NoError(t, err)
		config.MaxConns = 4
		pool, err := pgxpool.NewWithConfig(t.Context(), config)
		require.NoError(t, err)
		t.Cleanup(pool.Close)
		client, err := engine.NewClient(pool, engine.ClientConfig{Logger: slog.New(slog.DiscardHandler)})
		require.NoError(t, err)
		own := &fixture{Client: client, t: t, db: k.db, reg: engine.NewRegistry()}
		g.register(own.reg)
		t.Cleanup(func() { require.NoError(t, client.Close(context.Background())) })
		own.work(engine.WorkerConfig{
			Queues:       map[string]engine.QueueConfig{queues[0]: {MaxRunning: 3}, queues[1]: {MaxRunning: 2}},
			PollInterval: 20 * time.Millisecond,
		})
	}
	for range modelRounds(t, 3_000) {
		rapid.Check(t, func(rt *rapid.T) { runAndCompare(rt, k, g) })
	}
}

func runAndCompare(t *rapid.T, k *fixture, g *model) {
	var roots []*modelJob
	var nodes []*tree.Node
	for range rapid.IntRange(1, 4).Draw(t, "trees") {
		p := drawJob(t, g, rapid.IntRange(0, 6).Draw(t, "depth"))
		roots = append(roots, p)
		nodes = append(nodes, p.node(tree.Backoff{Base: time.Millisecond, Factor: 1, Cap: time.Millisecond}))
	}
	receipts, err := k.InsertMany(k.t.Context(), nodes...)
	require.NoError(t, err)
	places := map[tree.ID]*modelJob{}
	expected := map[*modelJob]expectation{}
	for i, root := range roots {
		root.expect(expected)
		for n, p := range root.all() {
			places[receipts[i].IDs[n]] = p
		}
	}
	first := receipts[0].ID
	require.Eventually(t, func() bool {
		var busy int
		err := k.db.Pool.QueryRow(k.t.Context(), `SELECT count(*) FROM coppice.jobs WHERE id >= $1 AND state <> 'waiting'`,
			int64(first)).Scan(&busy)
		return err == nil && busy == 0
	}, testTimeout, 10*time.Millisecond, "the trees do not finish")
	ended := readEnds(t, k, first)
	require.Len(t, ended, len(places))
	for id, p := range places {
		want, got := expected[p], ended[id]
		require.Equal(t, want.State, got.State, "job %d, model job %d, script %v", id, p.number, p.script)
		require.Equal(t, want.Counts, got.Counters, "job %d, model job %d", id, p.number)
		require.EqualValues(t, want.Calls, p.calls.Load(), "handler calls of job %d, script %v", id, p.script)
		require.LessOrEqual(t, p.ends.Load(), int32(1), "job %d ended twice", id)
		require.Zero(t, p.early.Load(), "job %d ran before its children had settled", id)
		if want.Result {
			require.JSONEq(t, strconv.Itoa(want.Value), string(got.Result), "result of job %d", id)
		} else {
			require.Empty(t, got.Result)
		}
	}
	report, err := k.Store().Check(k.t.Context(), store.CheckOptions{})
	require.NoError(t, err)
	require.True(t, report.OK(), report.String())
}

// endedRow is what the model knows of a job.
type endedRow struct {
	ID     tree.ID         `db:"id"`
	State  tree.State      `db:"state"`
	Result json.RawMessage `db:"result"`
	storetype.Counters
}

func readEnds(t *rapid.T, k *fixture, first tree.ID) map[tree.ID]endedRow {
	const columns = `id, state, pending, completed, dead, cancelled, removed`
	rows, err := k.db.Pool.Query(k.t.Context(), `
		SELECT `+columns+`, NULL::json AS result FROM coppice.jobs WHERE id >= $1
		UNION ALL SELECT `+columns+`, NULL FROM coppice.dead_jobs WHERE id >= $1
		UNION ALL SELECT `+columns+`, result FROM coppice.history WHERE id >= $1`, int64(first))
	require.NoError(t, err)
	all, err := pgx.CollectRows(rows, pgx.RowToStructByName[endedRow])
	require.NoError(t, err)
	out := make(map[tree.ID]endedRow, len(all))
	for _, r := range all {
		out[r.ID] = r
	}
	return out
}

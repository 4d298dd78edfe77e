package engine_test

import (
	"context"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// randomBranch is a job whose children and failures follow from its seed.
type randomBranch struct {
	Seed  uint64
	Below int // levels
}

func (randomBranch) Kind() string { return "random branch" }

func (b randomBranch) children() (nodes []*tree.Node) {
	random := rand.New(rand.NewPCG(b.Seed, 0))
	for range 2 + random.IntN(4) {
		options := []tree.Option{tree.Queue([]string{"a", "b"}[random.IntN(2)]), tree.Priority(random.IntN(8) / 7)}
		if random.IntN(4) == 0 {
			options = append(options, tree.Group(strconv.Itoa(random.IntN(2))))
		}
		if random.IntN(3) == 0 {
			options = append(options, tree.Limit([]string{"two", "rate", "unset"}[random.IntN(3)]))
		}
		nodes = append(nodes, tree.New(randomBranch{random.Uint64(), b.Below - 1}, options...))
	}
	return nodes
}

// size counts the jobs of the branch.
func (b randomBranch) size(t *testing.T) int {
	t.Helper()
	n := 1
	if b.Below > 0 {
		plan, err := tree.NewFanOut(b.children()...)
		require.NoError(t, err)
		for _, spec := range plan.Specs {
			var child randomBranch
			require.NoError(t, json.Unmarshal(spec.Args, &child))
			n += child.size(t)
		}
	}
	return n
}

// No reaper runs, so a lost wake-up would leave a tree unfinished.
func TestTreeLimitIsNeverExceededAndStrandsNoJob(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k, ctx, by := newFixture(t), t.Context(), store.By{Actor: "test"}
	seed := uint64(1)
	random := rand.New(rand.NewPCG(seed, 1))
	// The trigger runs in every claim, and sees all others that have committed.
	_, err := k.db.Pool.Exec(ctx, `CREATE TABLE peaks (root_id bigint, running bigint, allowed integer);
		CREATE FUNCTION note_peak() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			INSERT INTO peaks SELECT NEW.root_id, count(*), (SELECT tree_limit FROM coppice.jobs WHERE id = NEW.root_id)
			FROM coppice.jobs WHERE root_id = NEW.root_id AND state = 'running';
			RETURN NULL; END $$;
		CREATE TRIGGER note_peak AFTER UPDATE ON coppice.jobs FOR EACH ROW
			WHEN (NEW.state = 'running' AND OLD.state <> 'running') EXECUTE FUNCTION note_peak()`)
	require.NoError(t, err)
	require.NoError(t, k.Store().SetLimit(ctx, "two", store.Limit{MaxRunning: 2}, by))
	require.NoError(t, k.Store().SetLimit(ctx, "rate", store.Limit{Rate: 200, Burst: 1}, by))

	var runs atomic.Int64
	engine.MustWork(k.reg, func(_ context.Context, job *engine.Job[randomBranch]) (engine.None, error) {
		switch n := runs.Add(1); {
		case n%23 == 0:
			return engine.None{}, engine.Fatal(nil)
		case n%11 == 0:
			return engine.None{}, engine.RetryAfter(0, errors.New("try again"))
		case job.Args.Below > 0:
			return engine.None{}, engine.FanOut(job.Args.children()...)
		}
		return engine.None{}, nil
	})
	engine.MustFinalize(k.reg, func(context.Context, *engine.Job[randomBranch], *engine.Children) (engine.None, error) {
		return engine.None{}, nil
	})
	for _, queues := range []map[string]engine.QueueConfig{{"a": {}}, {"b": {}}, {"a": {}, "b": {}}} {
		k.work(engine.WorkerConfig{Queues: queues})
	}
	var roots []tree.ID
	want := 0
	for limit := 1; limit <= 4; limit++ {
		top := randomBranch{random.Uint64(), 3}
		roots, want = append(roots, k.insert(tree.New(top, tree.Queue("a"), tree.MaxRunning(limit))).ID), want+top.size(t)
	}
	count := func(from string) (n int) {
		require.NoError(t, k.db.Pool.QueryRow(ctx, `SELECT count(*) FROM `+from).Scan(&n))
		return n
	}
	disturbed := int64(0)
	k.eventually(func() bool {
		if n := runs.Load(); n > disturbed+10 { // only after progress, since these operations also unpark jobs
			disturbed = n
			root := roots[random.IntN(len(roots))]
			_, _ = k.Store().Hold(ctx, root, store.ScopeTree, by) // the tree may have ended
			testcheck.AssertInvariants(t, k.Store())
			released, _ := k.Store().Release(ctx, root, store.ScopeTree, by)
			k.Wake(released.Woken...)
			_, _ = k.Store().LimitTree(ctx, roots[3], 4+int(n), by) // only raised, so that a claim in flight stays within it
		}
		var dead []tree.ID
		require.NoError(t, k.db.Pool.QueryRow(ctx, `SELECT array_agg(id) FROM coppice.dead_jobs`).Scan(&dead))
		if len(dead) > 0 {
			_, err := dlq.New(k.Store()).Retry(ctx, by, dlq.Options{}, dead...)
			require.NoError(t, err)
		}
		return count(`coppice.history`) == want
	}, "the trees did not finish")
	require.Zero(t, count(`peaks WHERE running > allowed OR allowed IS NULL`))
	require.Positive(t, count(`peaks WHERE running = allowed AND allowed > 1`))
}

package engine_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// withSlots returns the configuration of a worker that never polls.
func withSlots(n int) engine.WorkerConfig {
	return engine.WorkerConfig{PollInterval: time.Hour, Queues: map[string]engine.QueueConfig{tree.DefaultQueue: {MaxRunning: n}}}
}

// insertInGroups inserts tasks 0 to n-1, which take turns among the groups.
func (k *fixture) insertInGroups(n, groups int) {
	k.t.Helper()
	nodes := make([]*tree.Node, n)
	for i := range nodes {
		nodes[i] = tree.New(task{i}, tree.Group(fmt.Sprint(i%groups)), tree.WithBackoff(*fast()))
	}
	_, err := k.InsertMany(k.t.Context(), nodes...)
	require.NoError(k.t, err)
}

// onHandover runs a PL/pgSQL statement for each job that a settle claims.
func (k *fixture) onHandover(statement string) {
	k.t.Helper()
	k.exec(`CREATE SEQUENCE handovers MINVALUE 0; SELECT nextval('handovers');
		CREATE FUNCTION on_handover() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			PERFORM nextval('handovers'); ` + statement + `; RETURN NULL;
		END $$;
		CREATE TRIGGER on_handover AFTER UPDATE OF claim_seq ON coppice.jobs FOR EACH ROW
		WHEN (current_setting('coppice.vacated', true) <> '') EXECUTE FUNCTION on_handover()`)
}

func (k *fixture) handovers() int { return one[int](k, `SELECT last_value FROM handovers`) }

func (k *fixture) awaitNoJobs() {
	k.t.Helper()
	k.eventually(func() bool { return one[int](k, `SELECT count(*) FROM coppice.jobs`) == 0 }, "not all jobs ran")
}

func TestBusyGroupIsHandedOverAndCounted(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.onHandover(`NULL`)
	started := k.starts()
	k.insertInGroups(30, 1)
	w := k.work(withSlots(4))
	for n := range 30 {
		require.Equal(t, n, receive(t, started))
	}
	require.NoError(t, w.Stop(t.Context()))
	require.Positive(t, k.handovers())
	require.Equal(t, 30, one[int](k, `SELECT count(*) FROM coppice.history WHERE attempt = 1`))
	require.True(t, one[bool](k, `SELECT sum(claimed) = sum(completed) FROM coppice.queue_stats`))
}

func TestRefusedHandoverDelaysNoOutcome(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, refusal := range map[string]string{"rejected": `RAISE 'no'`, "cancelled": `RAISE query_canceled`} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newFixture(t)
			k.onHandover(refusal)
			k.starts()
			k.insertInGroups(20, 1)
			k.work(withSlots(4))
			k.awaitNoJobs() // a rejected outcome waits for 30 seconds
			require.Positive(t, k.handovers())
			require.Equal(t, 20, one[int](k, `SELECT count(*) FROM coppice.history WHERE attempt = 1`))
		})
	}
}

// Each of the newcomers is inserted by a job of a busy group, and has a better priority than the group's next one.
func TestBusyGroupsStarveNoOtherJobs(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const groups, each, newcomer = 2, 200, -1
	for _, slots := range []int{1, groups, groups + 1} {
		t.Run(fmt.Sprint(slots, " slots"), func(t *testing.T) {
			t.Parallel()
			k := newFixture(t)
			started := make(chan int, 2*groups*each)
			k.onTask(func(ctx context.Context, job *engine.Job[task]) (_ any, err error) {
				started <- job.Args.N
				if job.Args.N == 10 {
					first := tree.Priority(-1)
					_, err = k.InsertMany(ctx, tree.New(task{newcomer}, first), tree.New(task{newcomer}, first, tree.Group("new")))
				}
				return nil, err
			})
			k.insertInGroups(groups*each, groups)
			k.work(withSlots(slots))
			for newcomers := 0; newcomers < 2; {
				n := receive(t, started)
				require.Less(t, n, groups*(each-1), "a group has ended first")
				if n == newcomer {
					newcomers++
				}
			}
		})
	}
}

func TestHandoversKeepGroupsInOrderAcrossWorkers(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	k.onHandover(`NULL`)
	const groups, jobs = 5, 600
	l, random := newRunLog(), rand.New(rand.NewPCG(1, 2))
	fails := make([]bool, jobs)
	for n := range fails {
		fails[n] = random.IntN(8) == 0
	}
	k.onTask(func(_ context.Context, job *engine.Job[task]) (_ any, err error) {
		key := fmt.Sprint(job.Args.N % groups)
		l.start(key)
		defer func() { l.end(key, job.Args.N, err == nil) }()
		if job.Attempt == 1 && fails[job.Args.N] {
			return nil, errBoom
		}
		return nil, nil
	})
	for _, slots := range []int{3, 10} {
		w, err := engine.NewWorker(k.remote(), k.reg, withSlots(slots))
		require.NoError(t, err)
		require.NoError(t, w.Start(t.Context()))
		t.Cleanup(func() { require.NoError(t, w.Stop(context.Background())) })
	}
	leaving := k.work(withSlots(10))
	for n := range jobs { // one by one, so that claims park jobs while others are handed over
		k.insert(tree.New(task{n}, tree.Group(fmt.Sprint(n%groups)), tree.WithBackoff(*fast())))
		if n == jobs/2 {
			require.NoError(t, leaving.Stop(t.Context()))
		}
	}
	k.awaitNoJobs()
	require.Positive(t, k.handovers())
	l.mu.Lock()
	defer l.mu.Unlock()
	for key, order := range l.order {
		require.Equal(t, 1, l.peak[key], "group %s", key)
		require.Len(t, order, jobs/groups)
		require.True(t, slices.IsSorted(order), "group %s", key)
	}
}

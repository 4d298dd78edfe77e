package engine_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// grower works by fanning out, and rolls up round by round.
type grower struct {
	Sizes []int  `json:"sizes"` // children of each round
	Keyed bool   `json:"keyed"`
	Name  string `json:"name"`
}

func (grower) Kind() string { return "grower" }

func (g grower) children(round int) []*tree.Node {
	var nodes []*tree.Node
	for n := range g.Sizes[round] {
		var options []tree.Option
		if g.Keyed {
			options = append(options, tree.Key(fmt.Sprint(n)))
		}
		nodes = append(nodes, tree.New(task{100*(round+1) + n}, options...))
	}
	return nodes
}

// grow registers handlers that fan out once for each size and then return the results of each round.
func (k *fixture) grow() {
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) { return job.Args.N, nil })
	engine.MustWork(k.reg, func(_ context.Context, job *engine.Job[grower]) (any, error) {
		return "dropped", engine.FanOut(job.Args.children(0)...)
	})
	engine.MustFinalize(k.reg, func(ctx context.Context, job *engine.Job[grower], kids *engine.Children) (any, error) {
		if job.Round < len(job.Args.Sizes) {
			return nil, fmt.Errorf("once more: %w", engine.FanOut(job.Args.children(job.Round)...))
		}
		rounds := make([][]int, job.Round)
		for r := range rounds {
			rounds[r] = []int{}
			for kid, err := range engine.Results[int](ctx, kids.InRound(r+1)) {
				if err != nil {
					return nil, err
				}
				rounds[r] = append(rounds[r], kid.Value)
			}
		}
		return rounds, nil
	})
}

func TestFanOutWaitsForChildrenAndRollsUpEachRound(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.grow()
	k.work(engine.WorkerConfig{PollInterval: time.Hour})
	r := k.insert(tree.New(grower{Sizes: []int{2, 1, 0, 3}}))
	row := k.await(r.ID, tree.Completed)
	require.JSONEq(t, `[[100,101],[200],[],[400,401,402]]`, string(row.Result))
	require.Equal(t, 6, row.Completed)
	require.Equal(t, 4, row.Round)
	require.Equal(t, 1, row.Attempt, "each round has attempts of its own")
	require.Zero(t, one[int](k, `SELECT count(*) FROM coppice.results`))
	require.Zero(t, one[int](k, `SELECT count(*) FROM coppice.job_errors`), "a fan-out is no failure")
	require.Equal(t, 6, one[int](k, `SELECT count(*) FROM coppice.history WHERE root_id = $1 AND parent_id = $1`, int64(r.ID)))
}

// TestFanOutFreesCapacityInItsQueue checks that a job blocked by the queue's limit starts without a poll.
func TestFanOutFreesCapacityInItsQueue(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	_, err := k.Store().LimitQueue(t.Context(), tree.DefaultQueue, 1, me())
	require.NoError(t, err)
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) {
		if job.Args.N == 1 {
			return nil, engine.FanOut(tree.New(task{}, tree.Queue("unserved")))
		}
		return nil, nil
	})
	k.insert(tree.New(task{1}))
	next := k.insert(tree.New(task{2}))
	k.work(engine.WorkerConfig{PollInterval: time.Hour})
	k.await(next.ID, tree.Completed)
}

func TestChildCanFanOut(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	k.grow()
	var ran atomic.Int64
	k.onRoll(func(_ context.Context, _ *engine.Job[roll], kids *engine.Children) (any, error) {
		ran.Add(1)
		return kids.Total(), nil
	})
	k.work(engine.WorkerConfig{PollInterval: time.Hour})
	r := k.insert(tree.New(roll{}).Add(tree.New(grower{Sizes: []int{3}}), tree.New(grower{Sizes: []int{0}}), tree.New(task{})))
	require.Equal(t, "3", string(k.await(r.ID, tree.Completed).Result))
	require.EqualValues(t, 1, ran.Load(), "the grandparent waits for its grandchildren")
}

func TestLargeFanOutsAreInsertedWithCopy(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	k.grow()
	k.onRoll(func(context.Context, *engine.Job[roll], *engine.Children) (any, error) { return nil, nil })
	k.work(engine.WorkerConfig{PollInterval: time.Hour})
	r := k.insert(tree.New(grower{Sizes: []int{2_000, 450}}))
	row := k.await(r.ID, tree.Completed)
	require.Equal(t, 2_450, row.Completed)
	require.Equal(t, 2_449, strings.Count(string(row.Result), ","), "every result of both rounds, in two lists")
}

func TestChildWithAKeyIsCreatedOnce(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	k.grow()
	k.work(engine.WorkerConfig{PollInterval: time.Hour})
	r := k.insert(tree.New(grower{Sizes: []int{3, 3, 5}, Keyed: true}))
	row := k.await(r.ID, tree.Completed)
	require.JSONEq(t, `[[100,101,102],[],[303,304]]`, string(row.Result))
	require.Equal(t, 5, row.Completed)
}

// TestFinalizerThatKeepsAddingNoNewChildDies covers a last round that returns only children that already exist.
func TestFinalizerThatKeepsAddingNoNewChildDies(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	var rounds atomic.Int64
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil })
	k.onRoll(func(context.Context, *engine.Job[roll], *engine.Children) (any, error) {
		rounds.Add(1)
		return nil, engine.FanOut(tree.New(task{}, tree.Key("same")))
	})
	k.work(engine.WorkerConfig{})
	row := k.await(k.insert(tree.New(roll{}, tree.MaxAttempts(3)).Add()).ID, tree.Dead)
	require.Equal(t, tree.ReasonAttemptsSpent, row.Reason)
	require.Contains(t, row.Error, "no child of it is new")
	require.EqualValues(t, 1+3, rounds.Load(), "only the first round created a child")
}

func TestKeyIsRememberedForChildrenWithoutResultsAndForCancelledOnes(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	starts := make(chan int, 10)
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) {
		starts <- job.Args.N
		if job.Args.N == 1 {
			return nil, engine.Cancel(nil)
		}
		return nil, nil
	})
	k.onRoll(func(ctx context.Context, job *engine.Job[roll], kids *engine.Children) (any, error) {
		if job.Round == 1 {
			return nil, engine.FanOut(tree.New(task{7}, tree.Key("none")), tree.New(task{8}, tree.Key("cancelled")),
				tree.New(task{9}, tree.Key("new")))
		}
		for kid, err := range engine.Results[any](ctx, kids) {
			t.Error("a child without a result has one", kid, err)
		}
		return kids.Total(), nil
	})
	k.work(engine.WorkerConfig{PollInterval: time.Hour})
	r := k.insert(tree.New(roll{}).Add(tree.New(task{0}, tree.Key("none")), tree.New(task{1}, tree.Key("cancelled"))))
	require.Equal(t, "3", string(k.await(r.ID, tree.Completed).Result))
	close(starts)
	var ran []int
	for n := range starts {
		ran = append(ran, n)
	}
	require.ElementsMatch(t, []int{0, 1, 9}, ran)
}

func TestFanOutWithADeadLettersKeyFailsTheAttempt(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, engine.Fatal(errBoom) })
	k.onRoll(func(context.Context, *engine.Job[roll], *engine.Children) (any, error) {
		return nil, engine.FanOut(tree.New(task{}, tree.Key("same")), tree.New(task{}, tree.Key("other")))
	})
	k.work(engine.WorkerConfig{Backoff: fast()})
	r := k.insert(tree.New(roll{}, tree.OnDead(tree.Proceed), tree.MaxAttempts(2)).Add(tree.New(task{}, tree.Key("same"))))
	row := k.await(r.ID, tree.Dead)
	require.Equal(t, tree.ReasonAttemptsSpent, row.Reason)
	require.Contains(t, row.Error, fmt.Sprintf(`child key "same" is that of dead letter %d`, r.IDs[1]))
	require.Zero(t, one[int](k, `SELECT count(*) FROM coppice.jobs`), "nothing of the rejected fan-outs is left")
}

func TestInvalidFanOutDeadLettersTheJob(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) {
		return nil, engine.FanOut(tree.New(task{}), tree.New(task{}, tree.Queue("")))
	})
	k.work(engine.WorkerConfig{})
	row := k.await(k.insert(tree.New(task{})).ID, tree.Dead)
	require.Equal(t, tree.ReasonBadFanOut, row.Reason)
	require.Contains(t, row.Error, "child[1]")
	require.Contains(t, row.Error, "queue")
	require.Equal(t, tree.OutcomeBadFanOut, k.failures(row.ID)[0].Outcome)
}

func TestFanOutWhoseOptionPanicsIsNotRetried(t *testing.T) {
	t.Parallel()
	row := newFixture(t).fails(engine.FanOut(tree.New(task{}, func(s *tree.Spec) { s.Meta["a"] = "b" })), tree.Dead)
	require.Equal(t, tree.ReasonBadFanOut, row.Reason)
	require.Contains(t, row.Error, "options: one panicked: assignment to entry in nil map")
}

func TestFanOutWithItsOwnDedupKeyIsNotRetried(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	row := k.fails(engine.FanOut(tree.New(task{1}), tree.New(task{2}, tree.Dedup("mine"))), tree.Dead, tree.Dedup("mine"))
	require.Equal(t, tree.ReasonBadFanOut, row.Reason)
	require.Equal(t, 1, row.Attempt, "the job would wait for itself")
	require.Contains(t, row.Error, `dedup key "mine" of child[1] is the job's own`)
}

func TestFanOutWithAnAncestorsDedupKeyIsNotRetried(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) {
		return nil, engine.FanOut(tree.New(leaf{}), tree.New(leaf{}, tree.Dedup("nightly")))
	})
	k.work(engine.WorkerConfig{})
	r := k.insert(tree.New(sum{}, tree.Dedup("nightly")).Add(tree.New(sum{}).Add(tree.New(task{}))))
	row := k.await(r.IDs[2], tree.Dead)
	require.Equal(t, tree.ReasonBadFanOut, row.Reason)
	require.Equal(t, 1, row.Attempt, "the key would never be free")
	require.Contains(t, row.Error, fmt.Sprintf(`dedup key "nightly" of child[1] is that of job %d above it`, r.ID))
}

// TestFanOutWithTheDedupKeyOfALaterJobInItsGroupIsNotRetried covers a job that would otherwise block its group, and so
// the key's holder, through all of its attempts.
func TestFanOutWithTheDedupKeyOfALaterJobInItsGroupIsNotRetried(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	engine.MustWork(k.reg, func(context.Context, *engine.Job[leaf]) (any, error) {
		return nil, engine.FanOut(tree.New(task{}, tree.Dedup("k")))
	})
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil })
	first := k.insert(tree.New(leaf{}, tree.Group("g")))
	holder := k.insert(tree.New(task{}, tree.Group("g"), tree.Dedup("k")))
	k.work(engine.WorkerConfig{})
	row := k.await(first.ID, tree.Dead)
	require.Equal(t, tree.ReasonBadFanOut, row.Reason)
	require.Equal(t, 1, row.Attempt)
	require.Contains(t, row.Error, fmt.Sprintf(`dedup key "k" of child[0] is that of job %d behind it in its group`, holder.ID))
	k.await(holder.ID, tree.Completed)
}

func TestFanOutWithAHeldDedupKeyIsRetriedWhole(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	holder := k.insert(tree.New(task{}, tree.Dedup("key"), tree.Queue("elsewhere")))
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil })
	engine.MustWork(k.reg, func(context.Context, *engine.Job[leaf]) (any, error) {
		return nil, engine.FanOut(tree.New(task{1}), tree.New(task{2}, tree.Dedup("key")))
	})
	engine.MustFinalize(k.reg, func(_ context.Context, _ *engine.Job[leaf], kids *engine.Children) (any, error) {
		return kids.Completed, nil
	})
	k.work(engine.WorkerConfig{Backoff: fast()})
	r := k.insert(tree.New(leaf{}, tree.MaxAttempts(10_000)))
	k.eventually(func() bool { return len(k.failures(r.ID)) > 2 }, "the fan-out was not rejected")
	require.Contains(t, k.failures(r.ID)[0].Error, "held by live job")
	require.Zero(t, one[int](k, `SELECT count(*) FROM coppice.jobs WHERE parent_id IS NOT NULL`))
	k.exec(`DELETE FROM coppice.jobs WHERE id = $1`, int64(holder.ID))
	require.Equal(t, "2", string(k.await(r.ID, tree.Completed).Result))
}

func TestFanOutOfALostClaimIsDiscarded(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	started, resume := make(chan tree.ID), make(chan struct{})
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) {
		started <- job.ID
		<-resume
		return nil, engine.FanOut(tree.New(task{5}))
	})
	w := k.work(engine.WorkerConfig{})
	k.insert(tree.New(task{}))
	id := receive(t, started)
	k.exec(`UPDATE coppice.jobs SET state = 'scheduled', run_at = now() + interval '1 day', worker_id = NULL, claim_seq = claim_seq + 1
		WHERE id = $1`, int64(id))
	close(resume)
	require.NoError(t, w.Stop(t.Context()))
	require.Equal(t, 1, one[int](k, `SELECT count(*) FROM coppice.jobs`))
	require.Equal(t, 0, one[int](k, `SELECT pending FROM coppice.jobs`))
}

func TestHandlerCanPassItsPriorityToChildren(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) {
		return nil, engine.FanOut(tree.New(leaf{}, tree.Queue("unserved")),
			tree.New(leaf{}, tree.Queue("unserved"), tree.Priority(job.Priority)))
	})
	r := k.insert(tree.New(task{}, tree.Priority(3)))
	_, err := k.SetPriority(t.Context(), r.ID, engine.ScopeTree, -7, me())
	require.NoError(t, err)
	k.work(engine.WorkerConfig{})
	k.await(r.ID, tree.Waiting)
	require.Equal(t, "{0,-7}",
		one[string](k, `SELECT array_agg(priority ORDER BY id)::text FROM coppice.jobs WHERE parent_id = $1`, int64(r.ID)))
}

// slowInsert delays the insert of a job of priority 7.
func (k *fixture) slowInsert(seconds float64) {
	k.t.Helper()
	k.exec(fmt.Sprintf(`CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_sleep(%g); RETURN NEW; END $$;
		CREATE TRIGGER slow BEFORE INSERT ON coppice.jobs FOR EACH ROW WHEN (NEW.priority = 7) EXECUTE FUNCTION slow()`, seconds))
}

func TestLargeFanOutMayTakeLongerThanALease(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	k.slowInsert(2)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) {
		children := make([]*tree.Node, 3_000)
		for i := range children {
			children[i] = tree.New(task{}, tree.Queue("unserved"))
		}
		children[0] = children[0].With(tree.Priority(7))
		return nil, engine.FanOut(children...)
	})
	k.work(engine.WorkerConfig{Lease: time.Second})
	row := k.await(k.insert(tree.New(task{})).ID, tree.Waiting)
	require.Equal(t, 3_000, row.Pending)
}

func TestFanOutThatAlwaysTimesOutFailsTheAttempt(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	k.exec(`CREATE FUNCTION cut() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			RAISE EXCEPTION 'canceling statement due to statement timeout' USING ERRCODE = 'query_canceled';
		END $$;
		CREATE TRIGGER cut BEFORE INSERT ON coppice.jobs FOR EACH ROW WHEN (NEW.priority = 7) EXECUTE FUNCTION cut()`)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) {
		return nil, engine.FanOut(tree.New(task{}, tree.Priority(7)))
	})
	k.work(engine.WorkerConfig{Lease: 3 * time.Second})
	id := k.insert(tree.New(task{}, tree.MaxAttempts(1))).ID
	k.await(id, tree.Dead)
	require.Contains(t, k.failures(id)[0].Error, "statement timeout")
}

// TestFanOutWithoutAFinalizeHandlerIsLoggedOnce covers a Finalize handler, or its alias, that was never registered.
func TestFanOutWithoutAFinalizeHandlerIsLoggedOnce(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) {
		if job.Args.N == 0 {
			return nil, engine.FanOut(tree.New(task{1}))
		}
		return nil, nil
	})
	var log logText
	k.work(engine.WorkerConfig{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	for range 2 {
		k.insert(tree.New(task{}))
	}
	k.eventually(func() bool {
		return one[int](k, `SELECT count(*) FROM coppice.jobs WHERE round = 1 AND state = 'ready'`) == 2
	}, "the finalizers are not ready")
	k.eventually(func() bool { return log.count("no Finalize handler for its kind") > 0 }, "nothing was logged")
	require.Equal(t, 1, log.count("no Finalize handler for its kind"))
}

// TestInsertWithTheJobsOwnDedupKeyIsLogged covers a handler that inserts its job's next run, or its children.
func TestInsertWithTheJobsOwnDedupKeyIsLogged(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	added := make(chan error, 2)
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		next, err := job.Client().Insert(ctx, tree.New(task{job.Args.N + 1}, tree.Dedup("tick")))
		if err != nil || next.ID != job.ID {
			return nil, fmt.Errorf("%+v, %w", next, err)
		}
		_, err = job.Client().AddChildren(ctx, job.ID, tree.New(task{}))
		added <- err
		return nil, nil
	})
	var log logText
	k.work(engine.WorkerConfig{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	for range 2 {
		r := k.insert(tree.New(task{}, tree.Dedup("tick")))
		require.ErrorContains(t, receive(t, added), "it is running; its handler gives it some by returning engine.FanOut")
		k.await(r.ID, tree.Completed)
	}
	require.Equal(t, 1, log.count("its own job holds the dedup key"))
}

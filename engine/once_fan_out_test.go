package engine_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

// payout is a fixture whose tasks pay 10 times their number, and whose sums fan out to the next list of children.
type payout struct {
	*fixture

	lists chan []*tree.Node
	mu    sync.Mutex
	paid  map[int]int
}

func newPayout(t *testing.T, beforePaying func(order int)) *payout {
	t.Helper()
	p := &payout{fixture: newFixture(t), lists: make(chan []*tree.Node, 1), paid: map[int]int{}}
	p.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) {
		beforePaying(job.Args.N)
		p.mu.Lock()
		defer p.mu.Unlock()
		p.paid[job.Args.N]++
		return 10 * job.Args.N, nil
	})
	engine.MustWork(p.reg, func(context.Context, *engine.Job[sum]) (int, error) { return 0, engine.FanOut(<-p.lists...) })
	engine.MustFinalize(p.reg, func(ctx context.Context, _ *engine.Job[sum], kids *engine.Children) (total int, _ error) {
		for kid, err := range engine.Results[int](ctx, kids) {
			if err != nil {
				return 0, err
			}
			total += kid.Value
		}
		return total, nil
	})
	p.work(engine.WorkerConfig{Backoff: fast()})
	return p
}

func (p *payout) fanOut(children ...*tree.Node) tree.ID {
	p.lists <- children
	return p.insert(tree.New(sum{}, tree.MaxAttempts(1))).ID
}

func (p *payout) requireTotal(root tree.ID, total int, paid map[int]int) {
	p.t.Helper()
	require.JSONEq(p.t, fmt.Sprint(total), string(p.await(root, tree.Completed).Result))
	p.mu.Lock()
	defer p.mu.Unlock()
	require.Equal(p.t, paid, p.paid)
}

func TestChildWhosePaymentWasMadeIsSkippedWithItsResult(t *testing.T) {
	t.Parallel()
	p := newPayout(t, func(int) {})
	p.await(p.insert(payment(1)).ID, tree.Completed)
	p.requireTotal(p.fanOut(payment(1), payment(2)), 30, map[int]int{1: 1, 2: 1})
	p.requireTotal(p.insert(tree.New(sum{}).Add(payment(2), payment(3))).ID, 50, map[int]int{1: 1, 2: 1, 3: 1})
	p.requireTotal(p.fanOut(payment(4), payment(4)), 80, map[int]int{1: 1, 2: 1, 3: 1, 4: 1})
	require.True(t, p.insert(payment(1)).Duplicate, "a job that stands alone is not inserted")
	_, err := p.Insert(t.Context(), tree.New(sum{}).Add(payment(2), payment(3)))
	require.ErrorContains(t, err, "order:2", "nor is a tree whose payments are all made, since its parent would run again")
}

func TestChildWaitsForThePaymentThatAnotherJobIsMaking(t *testing.T) {
	t.Parallel()
	begun, finish := make(chan struct{}), make(chan struct{})
	p := newPayout(t, func(order int) {
		if order == 1 {
			close(begun)
			<-finish
		} else {
			close(finish)
		}
	})
	p.insert(payment(1))
	<-begun
	p.requireTotal(p.fanOut(payment(1), payment(2)), 30, map[int]int{1: 1, 2: 1})
}

func TestChildAsksIfAJobThatWasNotOnceOnlyKeepsItsKey(t *testing.T) {
	t.Parallel()
	p := newPayout(t, func(int) {})
	earlier := p.await(p.insert(tree.New(task{1}, tree.Dedup("order:1"), tree.DedupFor(time.Hour))).ID, tree.Completed)
	receipt := p.insert(tree.New(sum{}).Add(payment(1), payment(2)))
	asking := p.await(receipt.IDs[1], tree.Dead)
	require.Equal(t, tree.ReasonEffectInFlight, asking.Reason)
	require.Contains(t, asking.Error, fmt.Sprintf("job %d has completed with its dedup key", earlier.ID))
}

func TestFanOutRunsOneOfTwoChildrenThatSkipADuplicate(t *testing.T) {
	t.Parallel()
	p := newPayout(t, func(int) {})
	child := func(n int, key string) *tree.Node {
		return tree.New(task{n}, tree.Dedup(key), tree.OnDuplicate(tree.Skip))
	}
	p.requireTotal(p.fanOut(child(1, "a"), child(2, "a"), child(3, "b")), 40, map[int]int{1: 1, 3: 1})
}

func TestIdenticalOnceOnlyRowsFailTheFanOutBeforeAnyRuns(t *testing.T) {
	t.Parallel()
	p := newPayout(t, func(int) {})
	row := func(n int, key string) *tree.Node { return tree.New(task{n}, tree.Once(), tree.Key(key)) }
	parent := p.await(p.fanOut(row(1, "a"), row(2, "b"), row(1, "c")), tree.Dead)
	require.Regexp(t, `child\[2\].*the kind and args of child\[0\]`, parent.Error)
	p.requireTotal(p.fanOut(row(1, "a"), row(2, "b")), 30, map[int]int{1: 1, 2: 1})
}

func TestIdenticalOnceOnlyRowOfAnotherFanOutOfTheTreeAsks(t *testing.T) {
	t.Parallel()
	p := newPayout(t, func(int) {})
	p.insert(tree.New(sum{}).Add(tree.New(sum{}), tree.New(sum{})))
	p.lists <- []*tree.Node{tree.New(task{1}, tree.Once()), tree.New(task{2}, tree.Once())}
	p.lists <- []*tree.Node{tree.New(task{1}, tree.Once())}
	p.eventually(func() bool { return one[int](p.fixture, "SELECT count(*) FROM coppice.dead_jobs") > 0 }, "a row asks")
	why := one[string](p.fixture, "SELECT error FROM coppice.dead_jobs")
	require.Contains(t, why, "of this tree has completed with the same kind and args")
}

package pipeline_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/pipeline"
	"github.com/coppicehq/coppice/tree"
)

func TestStreamThatCancelsItselfCancelsTheRun(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	var snoozed atomic.Bool
	list := func(_ context.Context, _ *job, _ engine.None, emit func(string, string) error) error {
		if err := emit("first", "a"); err != nil {
			return err
		}
		if !snoozed.Swap(true) {
			return engine.Snooze(0) // other control errors leave the run alone
		}
		return fmt.Errorf("list: %w", engine.Cancel(errors.New("the source was withdrawn")))
	}
	items := pipeline.Stream(pipeline.New[Report](), "list", list)
	p := pipeline.Merge(pipeline.Each(items, "count", countWords), "sum", counted(k, "sum", sum))
	k.work(registered(p))
	id := k.insert(p.Node(Report{}, tree.MaxRunning(1)))
	_, err := p.Wait(k.ctx, k.Client, id)
	require.ErrorContains(t, err, "(report.sum), which was cancelled")
	require.Empty(t, k.takeCalls())
	var why string
	require.NoError(t, k.db.Pool.QueryRow(k.ctx, `SELECT closing_why FROM coppice.history WHERE kind = 'report.sum'`).Scan(&why))
	require.Equal(t, "list: the source was withdrawn", why)
}

func TestStreamThatSkipsItselfEndsItsList(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	list := func(context.Context, *job, engine.None, func(string, string) error) error {
		return engine.Skip("no source")
	}
	p := pipeline.Merge(pipeline.Each(pipeline.Stream(pipeline.New[Report](), "list", list), "count", countWords), "sum", tallyOf)
	k.work(registered(p))
	requireOutput(k, p, k.insert(p.Node(Report{})), tally{})
}

func TestARunThatFailsFastDiesWithItsStreamButNotWithItemsThatProceed(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	list := func(_ context.Context, _ *job, _ engine.None, emit func(string, string) error) error {
		return errors.Join(emit("a", "a"), k.call("list"))
	}
	items := pipeline.Stream(pipeline.New[Report](), "list", list)
	p := pipeline.Merge(pipeline.Each(items, "count", counted(k, "count", countWords), tree.OnDead(tree.Proceed)), "sum", sum)
	k.work(registered(p))
	k.setBroken("count a")
	requireOutput(k, p, k.insert(p.Node(Report{}, tree.OnDead(tree.Fail))), 0)
	k.setBroken("list")
	k.dead(k.insert(p.Node(Report{}, tree.OnDead(tree.Fail))), "report")
}

package pipeline_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/pipeline"
	"github.com/coppicehq/coppice/tree"
)

// brokenStream starts a run whose Stream lists 100 items of one word and then dies. Its Each tolerates two dead items.
func (k *fixture) brokenStream(options ...tree.Option) (p *pipeline.Pipeline[Report, int], id, stream tree.ID) {
	list := func(_ context.Context, _ *job, _ engine.None, emit func(string, string) error) error {
		for i := range 100 { // a whole chunk
			if err := emit(fmt.Sprint(i), fmt.Sprint(i)); err != nil {
				return err
			}
		}
		return k.call("list")
	}
	items := pipeline.Stream(pipeline.New[Report](), "list", list)
	p = pipeline.Merge(pipeline.Each(items, "count", counted(k, "count", countWords), tree.Tolerate(2)), "sum", counted(k, "sum", sum))
	k.setBroken("list", "count 7")
	k.work(registered(p))
	id = k.insert(p.Node(Report{}, options...))
	stream, _ = k.dead(id, "report.list")
	return p, id, stream
}

func TestADeadStreamStallsItsRunWhateverItsItemsTolerate(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	p, id, stream := k.brokenStream()
	k.live(id, `stalled_at IS NOT NULL`)
	item, _ := k.dead(id, "report.count")
	_, err := dlq.New(k.Store()).Delete(k.ctx, dlq.By{Actor: "test"}, item)
	require.NoError(t, err)
	k.live(id, `stalled_at IS NOT NULL`)
	k.setBroken()
	k.retry(stream)
	out, err := p.Wait(k.ctx, k.Client, id)
	require.NoError(t, err)
	require.GreaterOrEqual(t, out, 99)
}

func TestADeadStreamFailsARunThatFailsFast(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	p, id, _ := k.brokenStream(tree.OnDead(tree.Fail))
	k.dead(id, "report")
	k.setBroken()
	k.retry(id)
	requireOutput(k, p, id, 100)
}

func TestADeadStreamIsNoItemOfASealedMerge(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	p, id, stream := k.brokenStream()
	require.NoError(t, k.Seal(k.ctx, k.live(id, `NOT sealed`)))
	_, text := k.dead(id, "report.sum")
	require.Contains(t, text, "may be incomplete")
	k.setBroken()
	k.retry(stream)
	requireOutput(k, p, id, 100)
}

func TestAMissingStreamCancelsItsRun(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"deleted", "cancelled"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			k := newFixture(t)
			p, id, stream := k.brokenStream()
			merge := k.live(id, `NOT sealed`)
			letters, by := dlq.New(k.Store()), dlq.By{Actor: "test"}
			var err error
			if how == "deleted" {
				_, err = letters.Delete(k.ctx, by, stream)
			} else if _, err = letters.Retry(k.ctx, by, dlq.Options{Delay: tree.MaxDuration}, stream); err == nil {
				_, err = k.Cancel(k.ctx, stream, engine.ScopeJob, by)
			}
			require.NoError(t, err)
			_, err = p.Wait(k.ctx, k.Client, id)
			require.ErrorAs(t, err, new(*engine.CancelledError))
			row, err := k.Store().Job(k.ctx, merge)
			require.NoError(t, err)
			require.Contains(t, row.Error, fmt.Sprintf("job %d (report.list)", stream))
			require.Zero(t, k.takeCalls()["sum"])
		})
	}
}

func TestAStreamIsNoItemInAToleratedRatio(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	list := func(_ context.Context, _ *job, _ engine.None, emit func(string, string) error) error {
		return errors.Join(emit("a", "a"), emit("b", "b"), emit("c", "c"))
	}
	items := pipeline.Stream(pipeline.New[Report](), "list", list)
	p := pipeline.Merge(pipeline.Each(items, "count", counted(k, "count", countWords), tree.TolerateRatio(0.5)), "sum", sum)
	k.work(registered(p))

	k.setBroken("count a", "count b")
	k.dead(k.insert(p.Node(Report{}, tree.OnDead(tree.Fail))), "report")
	id := k.insert(p.Node(Report{}))
	k.live(id, `state = 'waiting' AND stalled_at IS NOT NULL AND pending = 0 AND dead = 2`)

	k.setBroken("count a")
	item, _ := k.dead(id, "report.count")
	k.retry(item)
	requireOutput(k, p, id, 2)
}

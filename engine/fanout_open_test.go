package engine_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// site has more pages than fit in memory; lister finds them.
type site struct{}

func (site) Kind() string { return "site" }

type lister struct {
	Pages int `json:"pages"`
}

func (lister) Kind() string { return "lister" }

func TestStreamIntoAnOpenFanOutSurvivesItsProducer(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	const pages = 700
	var ran, listed atomic.Int64
	early := make(chan struct{}, pages)
	engine.MustWork(k.reg, func(context.Context, *engine.Job[site]) (any, error) {
		return nil, engine.FanOutOpen(0, tree.New(lister{pages}, tree.Priority(-1)))
	})
	engine.MustWork(k.reg, func(ctx context.Context, job *engine.Job[lister]) (any, error) {
		children := tasks(job.Args.Pages, nil)
		if listed.Add(1) == 1 { // fails halfway, while the children added so far run
			children = func(yield func(*tree.Node, error) bool) {
				tasks(job.Args.Pages/2, nil)(yield)
				receive(t, early)
				yield(nil, errBoom)
			}
		}
		if _, err := job.Client().ContinueStream(ctx, job.ParentID, children); err != nil {
			return nil, err
		}
		if listed.Load() == 2 { // fails again after the seal, before the outcome is recorded
			return nil, errBoom
		}
		return nil, nil
	})
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) {
		ran.Add(1)
		early <- struct{}{}
		return job.Args.N, nil
	})
	engine.MustFinalize(k.reg, func(ctx context.Context, job *engine.Job[site], kids *engine.Children) (any, error) {
		sum := 0
		for kid, err := range engine.Results[int](ctx, kids) {
			if err != nil {
				return nil, err
			}
			sum += kid.Value
		}
		if job.Round == 1 { // a second round may be open too
			return nil, engine.FanOutOpen(time.Hour, tree.New(lister{pages + 1}))
		}
		return sum, nil
	})
	k.work(engine.WorkerConfig{Backoff: fast()})
	row := k.await(k.insert(tree.New(site{})).ID, tree.Completed)
	require.Equal(t, fmt.Sprint(pages*(pages+1)/2), string(row.Result))
	require.Equal(t, pages+1+2, row.Completed, "the pages and two listers")
	require.EqualValues(t, pages+1, ran.Load(), "each page once")
	require.EqualValues(t, 4, listed.Load())
	require.True(t, row.Sealed)
}

func TestOpenFanOutDiesIfNeverSealedOrInvalid(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) {
		return nil, engine.FanOutOpen(time.Duration(job.Args.N))
	})
	k.work(engine.WorkerConfig{})
	row := k.await(k.insert(tree.New(task{-1})).ID, tree.Dead)
	require.Equal(t, tree.ReasonBadFanOut, row.Reason)
	require.Contains(t, row.Error, "seal timeout -1ns is outside 0 to")
	open := k.await(k.insert(tree.New(task{1})).ID, tree.Waiting)
	require.False(t, open.Sealed)
	require.NotNil(t, open.SealBy)
	k.eventually(func() bool {
		_, err := control.TerminateOverdue(t.Context(), pgdb.Of(k.Store()), 10)
		require.NoError(t, err)
		row, err = k.Store().Job(t.Context(), open.ID)
		return err == nil && row.State == tree.Dead
	}, "the job is not dead-lettered")
	require.Equal(t, tree.ReasonNeverSealed, row.Reason)
}

// TestParentWaitsForSiblingsAddedByChildren has each child but the last add the next one just before it ends.
func TestParentWaitsForSiblingsAddedByChildren(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	const trees, chain = 200, 5
	var rolled atomic.Int64
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		if job.Args.N == chain {
			return job.Args.N, job.Client().Seal(ctx, job.ParentID)
		}
		_, err := job.Client().AddChildren(ctx, job.ParentID, tree.New(task{job.Args.N + 1}))
		return job.Args.N, err
	})
	k.onRoll(func(_ context.Context, _ *engine.Job[roll], kids *engine.Children) (any, error) {
		rolled.Add(1)
		return kids.Completed, nil
	})
	k.work(engine.WorkerConfig{})
	k.work(engine.WorkerConfig{})
	var roots []*tree.Node
	for range trees {
		roots = append(roots, tree.New(roll{}, tree.Open(time.Hour)).Add(tree.New(task{1})))
	}
	_, err := k.InsertMany(t.Context(), roots...)
	require.NoError(t, err)
	k.eventually(func() bool { return one[int](k, `SELECT count(*) FROM coppice.history`) == trees*(chain+1) }, "not all have ended")
	require.EqualValues(t, trees, rolled.Load(), "each finalizer once")
	require.Equal(t, trees, one[int](k, `SELECT count(*) FROM coppice.history WHERE kind = 'roll' AND result::text = '5'`),
		"and after all of its children")
}

// TestProducerRetriedAfterTheSealIgnoresNewChildren checks the recipe for a growing list: new children are rejected
// because the parent is sealed.
func TestProducerRetriedAfterTheSealIgnoresNewChildren(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	engine.MustWork(k.reg, func(context.Context, *engine.Job[site]) (any, error) {
		return nil, engine.FanOutOpen(0, tree.New(lister{3}))
	})
	runs := 0
	engine.MustWork(k.reg, func(ctx context.Context, job *engine.Job[lister]) (any, error) {
		runs++
		_, err := job.Client().ContinueStream(ctx, job.ParentID, tasks(job.Args.Pages+runs, nil))
		var closed *engine.NotOpenError
		if errors.As(err, &closed) && closed.Sealed {
			return nil, nil
		}
		return nil, errors.Join(err, errBoom) // the outcome is lost
	})
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil })
	engine.MustFinalize(k.reg, func(_ context.Context, _ *engine.Job[site], kids *engine.Children) (any, error) {
		return kids.Total(), nil
	})
	k.work(engine.WorkerConfig{Backoff: fast()})
	require.Equal(t, "5", string(k.await(k.insert(tree.New(site{})).ID, tree.Completed).Result),
		"the lister, and the pages that it had found at first")
}

// part lists some of a site's pages, and listing is the parent of all parts.
type part struct {
	Site     tree.ID
	From, To int
}

func (part) Kind() string { return "part" }

type listing struct{}

func (listing) Kind() string { return "listing" }

// TestJobGetsChildrenFromSeveralStreams checks that recipe: the first stream to end must not shut the others out.
func TestJobGetsChildrenFromSeveralStreams(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	engine.MustWork(k.reg, func(_ context.Context, job *engine.Job[site]) (any, error) {
		return nil, engine.FanOutOpen(0, tree.New(listing{}).Add(tree.New(part{job.ID, 0, 10}), tree.New(part{job.ID, 10, 300})))
	})
	engine.MustWork(k.reg, func(ctx context.Context, job *engine.Job[part]) (any, error) {
		_, err := job.Client().AddStream(ctx, job.Args.Site, func(yield func(*tree.Node, error) bool) {
			for n := job.Args.From; n < job.Args.To; n++ {
				if !yield(tree.New(task{n}, tree.Key(fmt.Sprint(n))), nil) {
					return
				}
			}
		})
		return nil, err
	})
	engine.MustFinalize(k.reg, func(ctx context.Context, job *engine.Job[listing], _ *engine.Children) (any, error) {
		return nil, job.Client().Seal(ctx, job.ParentID)
	})
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil })
	engine.MustFinalize(k.reg, func(_ context.Context, _ *engine.Job[site], kids *engine.Children) (any, error) {
		return kids.Completed, nil
	})
	k.work(engine.WorkerConfig{})
	require.Equal(t, "301", string(k.await(k.insert(tree.New(site{})).ID, tree.Completed).Result), "the pages and the listing")
}

func TestOpenFanOutWithoutANewChildIsLogged(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	engine.MustWork(k.reg, func(context.Context, *engine.Job[site]) (any, error) {
		return nil, engine.FanOutOpen(0, tree.New(lister{}, tree.Key("list")))
	})
	engine.MustWork(k.reg, func(ctx context.Context, job *engine.Job[lister]) (any, error) {
		return nil, job.Client().Seal(ctx, job.ParentID)
	})
	k.insert(tree.New(task{}, tree.Dedup("list"), tree.Queue("unserved")))
	again := []*tree.Node{tree.New(lister{}, tree.Key("list")), tree.New(lister{}, tree.Dedup("list"), tree.OnDuplicate(tree.Skip))}
	engine.MustFinalize(k.reg, func(_ context.Context, job *engine.Job[site], _ *engine.Children) (any, error) {
		if job.Round <= len(again) {
			return nil, engine.FanOutOpen(0, again[job.Round-1])
		}
		return nil, nil
	})
	var log logText
	k.work(engine.WorkerConfig{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	r := k.insert(tree.New(site{}))
	for n := range again {
		k.eventually(func() bool { return log.count("unless something else seals it") == n+1 }, "nothing was logged")
		require.NoError(t, k.Seal(t.Context(), r.ID))
	}
	k.await(r.ID, tree.Completed)
}

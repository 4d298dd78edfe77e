package engine_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// parcel is a task of a certain size.
type parcel struct{ Fill string }

func (parcel) Kind() string { return "task" }

// TestStreamChunksAreBoundedInChildrenBytesAndJobs streams many small children and then, when the chunks have grown,
// large ones and ones with many descendants.
func TestStreamChunksAreBoundedInChildrenBytesAndJobs(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	idle := tree.Queue("unserved")
	large := strings.Repeat("x", 700_000)
	got, err := k.Stream(t.Context(), tree.New(roll{}), func(yield func(*tree.Node, error) bool) {
		for i := range 9_000 {
			if !yield(tree.New(task{i}, idle), nil) {
				return
			}
		}
		for range 20 {
			if !yield(tree.New(parcel{large}, idle), nil) {
				return
			}
		}
		for range 5 {
			child := tree.New(roll{}, idle)
			for i := range 4_000 {
				child.Add(tree.New(task{i}, idle))
			}
			if !yield(child, nil) {
				return
			}
		}
	})
	require.NoError(t, err)
	require.Equal(t, 9_025, got.Made)
	// The rows of one transaction have the same xmin.
	largest := func(what string) int {
		return one[int](k, `SELECT max(n) FROM (SELECT `+what+` AS n FROM coppice.jobs WHERE parent_id IS NOT NULL GROUP BY xmin::text) c`)
	}
	require.Equal(t, 2_000, largest(`count(*) FILTER (WHERE parent_id = root_id)`))
	require.Less(t, largest(`sum(length(args::text))`), 4<<20+len(large)+100)
	require.Less(t, largest(`count(*)`), 10_000+4_001)
	_, err = k.Cancel(t.Context(), got.ID, engine.ScopeTree, me())
	require.NoError(t, err)
}

// TestSlowStreamDoesNotWaitForAFullChunk yields a child now and then until the first has run.
func TestSlowStreamDoesNotWaitForAFullChunk(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	ran := make(chan struct{}, 1_000)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { ran <- struct{}{}; return nil, nil })
	k.onRoll(func(context.Context, *engine.Job[roll], *engine.Children) (any, error) { return nil, nil })
	k.work(engine.WorkerConfig{})
	pace := time.NewTicker(400 * time.Millisecond)
	defer pace.Stop()
	n := 0
	got, err := k.Stream(t.Context(), tree.New(roll{}), func(yield func(*tree.Node, error) bool) {
		for ; n < 90 && len(ran) == 0; n++ {
			if !yield(tree.New(task{n}), nil) {
				return
			}
			<-pace.C
		}
	})
	require.NoError(t, err)
	require.Less(t, n, 90, "fewer than the first chunk takes")
	require.Equal(t, n, k.await(got.ID, tree.Completed).Completed)
}

// TestStreamExtendsItsParentsSealDeadline matters because the caller learns the parent's id only at the end, and so
// cannot keep it open.
func TestStreamExtendsItsParentsSealDeadline(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	left := func() float64 {
		return one[float64](k, `SELECT extract(epoch FROM seal_by - now())::float8 FROM coppice.jobs WHERE parent_id IS NULL`)
	}
	_, err := k.Stream(t.Context(), tree.New(roll{}, tree.Queue("unserved"),
		tree.Open(time.Hour)), func(yield func(*tree.Node, error) bool) {
		k.exec(`UPDATE coppice.jobs SET seal_by = now()`)
		for range 2 * 100 {
			if !yield(tree.New(task{}, tree.Queue("unserved")), nil) {
				return
			}
		}
		require.Negative(t, left(), "it is not kept open with each chunk")
	})
	require.NoError(t, err)

	k.exec(`DELETE FROM coppice.jobs`)
	slow := func(yield func(*tree.Node, error) bool) {
		require.Positive(t, left())
		if !yield(tree.New(task{}, tree.Queue("unserved")), nil) {
			return
		}
		time.Sleep(600 * time.Millisecond) // more than a tenth of its time, and less than a chunk waits for
		k.exec(`UPDATE coppice.jobs SET seal_by = now()`)
		if yield(tree.New(task{}, tree.Queue("unserved")), nil) {
			require.Positive(t, left(), "each child extends the deadline, even if its chunk is not written yet")
		}
	}
	parent := tree.New(roll{}, tree.Queue("unserved"), tree.Open(5*time.Second))
	_, err = k.Stream(t.Context(), parent, slow)
	require.NoError(t, err)

	k.exec(`DELETE FROM coppice.jobs`)
	id := k.insert(parent).ID
	k.exec(`UPDATE coppice.jobs SET created_at = now() - interval '5 seconds', seal_by = now()`)
	_, err = k.ContinueStream(t.Context(), id, slow)
	require.NoError(t, err)
}

// TestContinuedStreamExtendsTheSealDeadlineByAtMostADay continues one stream after a week, and another whose parent may
// stay open for longer than a day.
func TestContinuedStreamExtendsTheSealDeadlineByAtMostADay(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	const day = 24 * time.Hour
	for open, age := range map[time.Duration]string{time.Hour: "7 days", 7 * day: "0"} {
		id := k.insert(tree.New(roll{}, tree.Queue("unserved"), tree.Open(open))).ID
		k.exec(`UPDATE coppice.jobs SET created_at = created_at - $2::interval WHERE id = $1`, int64(id), age)
		for range 3 {
			_, err := k.ContinueStream(t.Context(), id, tasks(0, errBoom))
			require.ErrorIs(t, err, errBoom)
		}
		left := one[float64](k, `SELECT extract(epoch FROM seal_by - now())::float8 FROM coppice.jobs WHERE id = $1`, int64(id))
		require.InDelta(t, max(open, day).Seconds(), left, testTimeout.Seconds())
	}
}

func TestStreamDoesNotReplaceTheJobThatHoldsItsParentsKey(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	held := k.insert(tree.New(task{1}, tree.Dedup("k")))
	never := func(func(*tree.Node, error) bool) { t.Error("there is nothing to stream into") }
	_, err := k.Stream(t.Context(), tree.New(roll{}, tree.Dedup("k"), tree.OnDuplicate(tree.Replace)), never)
	require.ErrorIs(t, err, tree.ErrInvalid)
	require.ErrorContains(t, err, "is for jobs that stand alone")
	_, err = k.Stream(t.Context(), tree.New(roll{}, tree.Dedup("k")), never)
	var duplicate *engine.DuplicateError
	require.ErrorAs(t, err, &duplicate)
	require.Equal(t, held.ID, duplicate.ID)
	_, err = k.Stream(t.Context(), nil, never)
	require.ErrorIs(t, err, tree.ErrInvalid)
	row, err := k.Store().Job(t.Context(), held.ID)
	require.NoError(t, err)
	require.JSONEq(t, `{"n":1}`, string(row.Args))
}

package engine_test

import (
	"context"
	"encoding/json"
	"errors"
	"strconv"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/encryption"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// walkRows pages through the rows 1 to Rows, ten at a time. Its result is their sum.
type walkRows struct{ Rows int }

func (walkRows) Kind() string { return "walk" }

type walkedRow struct{ N int }

func (walkedRow) Kind() string { return "row" }

// pagedFixture runs one job at a time, so its fields need no lock.
type pagedFixture struct {
	*enginetest.Env
	t       *testing.T
	letters *dlq.Letters

	child     func(n int) *tree.Node // nil leaves the row out
	fails     func(n int) bool
	cursors   []int       // that the page function got
	runs      map[int]int // of the rows that succeeded
	finalized int
}

func newPagedFixture(t *testing.T, config enginetest.Config) *pagedFixture {
	t.Helper()
	t.Parallel()
	k := &pagedFixture{t: t, runs: map[int]int{}, fails: func(int) bool { return false }}
	k.child = func(n int) *tree.Node { return tree.New(walkedRow{n}) }
	reg := engine.NewRegistry()
	engine.MustPaged(reg, k.page, func(ctx context.Context, job *engine.Job[walkRows], kids *engine.Children) (int, error) {
		k.finalized++
		return sumOfRows(ctx, job, kids)
	})
	engine.MustWork(reg, func(_ context.Context, job *engine.Job[walkedRow]) (int, error) {
		if k.fails(job.Args.N) {
			return 0, engine.Fatal(errors.New("refused"))
		}
		k.runs[job.Args.N]++
		return job.Args.N, nil
	})
	config.Pool = testdb.New(t).Pool
	k.Env = enginetest.New(t, reg, config)
	k.letters = dlq.New(k.Client().Store())
	return k
}

func (k *pagedFixture) page(_ context.Context, job *engine.Job[walkRows], after int) (children []*tree.Node, next int, _ error) {
	k.cursors = append(k.cursors, after)
	for n := after + 1; n <= min(after+10, job.Args.Rows); n++ {
		if next = n; k.child(n) != nil {
			children = append(children, k.child(n))
		}
	}
	return children, next, nil
}

func sumOfRows(ctx context.Context, _ *engine.Job[walkRows], kids *engine.Children) (sum int, _ error) {
	for kid, err := range engine.Results[int](ctx, kids) {
		if err != nil {
			return 0, err
		}
		sum += kid.Value
	}
	return sum, nil
}

// start inserts a walk, and runs it as far as it goes.
func (k *pagedFixture) start(rows int, options ...tree.Option) tree.ID {
	id := k.Insert(k.t, tree.New(walkRows{rows}, options...))
	k.RunUntilBlocked(k.t)
	return id
}

func (k *pagedFixture) retry(o dlq.Options) {
	k.t.Helper()
	plan, _, err := k.letters.PlanMatching(k.t.Context(), o, dlq.Filter{All: true, Orphans: o.Reopen})
	require.NoError(k.t, err)
	assert.Empty(k.t, plan.LaterRounds)
	retried, err := k.letters.RetryMatching(k.t.Context(), dlq.By{Actor: "test"}, o, dlq.Filter{All: true}, nil)
	require.NoError(k.t, err)
	require.NoError(k.t, retried.Err())
	k.RunUntilBlocked(k.t)
}

func (k *pagedFixture) rerun(id tree.ID, o store.RerunOptions) tree.ID {
	k.t.Helper()
	k.cursors = nil
	clear(k.runs)
	rerun, err := k.Client().Store().RerunTree(k.t.Context(), id, o, store.By{Actor: "test"})
	require.NoError(k.t, err)
	k.RunUntilBlocked(k.t)
	return rerun.Tree
}

func (k *pagedFixture) sum(id tree.ID) int { return enginetest.Result[int](k.t, k.Tree(k.t, id)) }

func (k *pagedFixture) show(id tree.ID) *view.TreeDetail {
	detail, err := view.ReadTree(k.t.Context(), k.Client().Store(), id, 3, 10)
	require.NoError(k.t, err)
	return detail
}

func (k *pagedFixture) requireEachRowRanOnce(rows int) {
	k.t.Helper()
	require.Len(k.t, k.runs, rows)
	for n, runs := range k.runs {
		require.Equal(k.t, 1, runs, "row %d", n)
	}
}

func TestPagedJobFinalizesOnceAfterItsLastPage(t *testing.T) {
	k := newPagedFixture(t, enginetest.Config{})
	assert.Zero(t, k.sum(k.start(0)))
	assert.Equal(t, 1, k.finalized)

	k.cursors = nil
	k.child = func(n int) *tree.Node {
		if n > 10 && n <= 40 {
			return nil
		}
		return tree.New(walkedRow{n})
	}
	id := k.start(42, tree.MaxAttempts(1)) // three empty pages in a row use no attempt
	assert.Equal(t, 55+41+42, k.sum(id))
	assert.Equal(t, []int{0, 10, 20, 30, 40, 42}, k.cursors)
	assert.Equal(t, 2, k.finalized)
	assert.Equal(t, &view.Pages{Read: 6, Items: 12}, k.show(id).Job.Pages)
	assert.False(t, k.show(id).MorePages)
}

func TestOutageStallsAPagedJobAtOnePage(t *testing.T) {
	k := newPagedFixture(t, enginetest.Config{})
	k.fails = func(n int) bool { return n > 14 }
	id := k.start(35)
	shown := k.show(id)
	assert.True(t, shown.MorePages)
	assert.EqualValues(t, 6, shown.States[tree.Dead])
	assert.Equal(t, &view.Pages{Read: 2, Items: 20, More: true, Cursor: json.RawMessage("20")}, shown.Job.Pages)
	trees, _, err := k.Client().Store().Trees(t.Context(), store.TreeFilter{Totals: true})
	require.NoError(t, err)
	assert.True(t, trees[0].Totals.More, "the list claims no total")

	k.fails = func(int) bool { return false }
	k.retry(dlq.Options{})
	assert.Equal(t, 35*36/2, k.sum(id))
	assert.Equal(t, []int{0, 10, 20, 30, 35}, k.cursors)
	k.requireEachRowRanOnce(35)
}

func TestArgsOfAPagedJobStayWhileItHasACursor(t *testing.T) {
	k := newPagedFixture(t, enginetest.Config{})
	k.fails = func(n int) bool { return n > 14 }
	id := k.start(35, tree.OnDead(tree.Fail))
	err := k.letters.Edit(t.Context(), dlq.By{Actor: "test"}, id, dlq.Edit{Patch: json.RawMessage(`{"other": 1}`)})
	require.ErrorContains(t, err, "insert a new job instead")
	require.NoError(t, k.letters.Edit(t.Context(), dlq.By{Actor: "test"}, id, dlq.Edit{MaxAttempts: new(3)}))
}

func TestRatioOfAPagedJobAppliesToEachPage(t *testing.T) {
	k := newPagedFixture(t, enginetest.Config{})
	isBad := func(n int) bool { return n%10 < 3 && n <= 20 } // three rows of each of the first two pages
	k.fails = func(n int) bool { return isBad(n) || n > 66 }
	id := k.start(100, tree.TolerateRatio(0.3))
	assert.Equal(t, 7, k.show(id).Job.Pages.Read, "four deaths are 40% of the page, although ten are only 14% of all")
	job, err := k.Client().Store().Job(t.Context(), id)
	require.NoError(t, err)
	assert.InDelta(t, 0.3, job.TolerateRatio, 1e-6)

	k.fails = isBad
	k.retry(dlq.Options{})
	assert.Equal(t, 5050-(1+2+10+11+12+20), k.sum(id))

	k.fails = func(int) bool { return false }
	k.retry(dlq.Options{Reopen: true})
	assert.Equal(t, 5050, k.sum(id))
	assert.Len(t, k.cursors, 11)
	k.requireEachRowRanOnce(100)

	k.fails = func(n int) bool { return n <= 3 }
	assert.Equal(t, 5050-6, k.sum(k.rerun(id, store.RerunOptions{})), "the rerun has the declared ratio")
}

func TestRetryOfToleratedRowsRepeatsNoPage(t *testing.T) {
	k := newPagedFixture(t, enginetest.Config{})
	k.fails = func(n int) bool { return n == 3 || n == 13 || n == 23 }
	id := k.start(40, tree.Tolerate(2))
	assert.Equal(t, 3, k.show(id).Job.Pages.Read)
	k.fails = func(int) bool { return false }
	k.retry(dlq.Options{})
	assert.Equal(t, 820, k.sum(id))
	assert.Equal(t, []int{0, 10, 20, 30, 40}, k.cursors)
	k.requireEachRowRanOnce(40)
}

func TestRerunsOfAPagedJob(t *testing.T) {
	k := newPagedFixture(t, enginetest.Config{})
	k.child = func(n int) *tree.Node { return tree.New(walkedRow{n}, tree.Key(strconv.Itoa(n))) }
	id := k.rerun(k.start(25), store.RerunOptions{})
	assert.Equal(t, 325, k.sum(id))
	assert.Equal(t, []int{0, 10, 20, 25}, k.cursors)
	k.requireEachRowRanOnce(25)

	id = k.rerun(id, store.RerunOptions{FromKey: "7"})
	assert.Equal(t, 325, k.sum(id))
	assert.Empty(t, k.cursors)
	assert.Equal(t, map[int]int{7: 1}, k.runs)

	k.fails = func(n int) bool { return n == 12 }
	stalled := k.start(25)
	k.fails = func(int) bool { return false }
	assert.Equal(t, 325, k.sum(k.rerun(stalled, store.RerunOptions{Replace: true})))
	assert.Equal(t, []int{0, 10, 20, 25}, k.cursors)
}

func TestDismissedAndCancelledPagedJobs(t *testing.T) {
	k := newPagedFixture(t, enginetest.Config{})
	k.fails = func(n int) bool { return n == 4 }
	id := k.start(25)
	_, err := k.letters.Dismiss(t.Context(), dlq.By{Actor: "test", Reason: "bad row"}, dlq.Decision{Filter: dlq.Filter{All: true}})
	require.NoError(t, err)
	k.RunUntilBlocked(t)
	assert.Equal(t, 321, k.sum(id))
	assert.True(t, k.show(id).Incomplete)

	id = k.start(25)
	_, err = k.Client().Cancel(t.Context(), id, engine.ScopeTree, engine.By{Actor: "test"})
	require.NoError(t, err)
	assert.Equal(t, tree.Cancelled, k.Tree(t, id).State)
	assert.True(t, k.show(id).MorePages, "it never had a total")
	assert.Equal(t, 1, k.finalized)
}

func TestPagesLeaveOutKeysOfEarlierPages(t *testing.T) {
	k := newPagedFixture(t, enginetest.Config{})
	k.child = func(n int) *tree.Node { return tree.New(walkedRow{n % 10}, tree.Key(strconv.Itoa(n%10))) }
	k.fails = func(n int) bool { return n == 4 }
	assert.Equal(t, 45-4, k.sum(k.start(30, tree.Tolerate(1), tree.MaxAttempts(1))))
	k.requireEachRowRanOnce(9)
}

func TestOnceOnlyChildrenOfAPagedJob(t *testing.T) {
	k := newPagedFixture(t, enginetest.Config{})
	k.child = func(n int) *tree.Node { return tree.New(walkedRow{n}, tree.DedupBy(n), tree.OnceFor(time.Hour)) }
	assert.Equal(t, 325, k.sum(k.rerun(k.start(25), store.RerunOptions{})))
	assert.Empty(t, k.runs, "the rerun has the results of the first run")

	k.child = func(n int) *tree.Node { return tree.New(walkedRow{n}, tree.Once()) }
	refused := k.Tree(t, k.start(25))
	assert.Equal(t, tree.ReasonBadFanOut, refused.Reason)
	assert.Contains(t, refused.Error, "use tree.OnceFor")
	assert.Empty(t, refused.Children)
}

func TestNestedPagedJobsWithEncryptionAndLimits(t *testing.T) {
	keys, err := encryption.NewKeyring(encryption.Key{ID: "k", Secret: make([]byte, encryption.KeySize)})
	require.NoError(t, err)
	k := newPagedFixture(t, enginetest.Config{Client: engine.ClientConfig{Codec: keys}})
	k.child = func(n int) *tree.Node {
		if n%11 == 0 {
			return tree.New(walkRows{n - 1}, tree.Limit("walks"))
		}
		return tree.New(walkedRow{n}, tree.Limit("rows"))
	}
	k.fails = func(n int) bool { return n == 5 && k.runs[5] > 0 }
	id := k.start(12, tree.MaxRunning(1))
	inner := k.show(id).Job.Children[0]
	assert.Equal(t, 1, inner.Pages.Read)
	assert.Contains(t, string(inner.Pages.Cursor), "coppice.encrypted")

	k.fails = func(int) bool { return false }
	k.retry(dlq.Options{})
	assert.Equal(t, 55+55+12, k.sum(id))
}

func TestPagedJobSurvivesALostWorkerInEachRound(t *testing.T) {
	k := newPagedFixture(t, enginetest.Config{})
	k.Inject(t, enginetest.Like(walkRows{25}), enginetest.DeliverTwice().Times(4))
	assert.Equal(t, 325, enginetest.Result[int](t, k.Run(t, tree.New(walkRows{25}))))
	k.requireEachRowRanOnce(25)
}

func TestMistakesOfAPageFunction(t *testing.T) {
	t.Parallel()
	type job = *engine.Job[walkRows]
	row := []*tree.Node{tree.New(walkedRow{1})}
	for want, c := range map[string]struct {
		page   func(context.Context, job, string) ([]*tree.Node, string, error)
		status engine.Status
	}{
		"return the cursor's zero value": {
			func(_ context.Context, _ job, at string) ([]*tree.Node, string, error) { return nil, at, nil }, engine.StatusRetrying,
		},
		"every later page would repeat them": {
			func(_ context.Context, _ job, at string) ([]*tree.Node, string, error) { return row, at, nil }, engine.StatusDead,
		},
		"only from its page function's results": {
			func(context.Context, job, string) ([]*tree.Node, string, error) {
				return nil, "b", engine.FanOut(row...)
			}, engine.StatusDead,
		},
		"the next cursor cannot be stored": {
			func(context.Context, job, string) ([]*tree.Node, string, error) { return row, "\xff", nil }, engine.StatusDead,
		},
		"holds its cursor": {
			func(ctx context.Context, j job, _ string) ([]*tree.Node, string, error) {
				return row, "b", j.SetProgress(ctx, 0, 1)
			}, engine.StatusRetrying,
		},
	} {
		reg := engine.NewRegistry()
		engine.MustPaged(reg, c.page, sumOfRows)
		got := enginetest.Call(t, reg, tree.New(walkRows{}), enginetest.Input{Cursor: "é<"}).Require(t, c.status)
		assert.Contains(t, got.Message, want)
	}
}

func TestPagedJobRefusesWhatWouldSkipOrRepeatPages(t *testing.T) {
	t.Parallel()
	reg := engine.NewRegistry()
	engine.MustPaged(reg, func(ctx context.Context, job *engine.Job[walkRows], _ int) ([]*tree.Node, int, error) {
		return nil, 0, pgx.BeginFunc(ctx, job.Client().Store().Pool(), func(tx pgx.Tx) error {
			if job.Args.Rows == 1 {
				return engine.CompleteTx(ctx, tx, 0)
			}
			return engine.FanOutTx(ctx, tx)
		})
	}, sumOfRows)
	env := enginetest.New(t, reg, enginetest.Config{Pool: testdb.New(t).Pool})
	for want, job := range map[string]*tree.Node{
		"whose finalizer would not run":         tree.New(walkRows{1}),
		"only from its page function's results": tree.New(walkRows{2}),
		"insert it without children":            tree.New(walkRows{3}).Add(tree.NewGroup()),
	} {
		id := env.Insert(t, job)
		env.RunUntilBlocked(t)
		assert.Equal(t, tree.Dead, env.Tree(t, id).State)
		assert.Contains(t, env.Tree(t, id).Error, want)
	}
}

func TestCallRunsAPageOrTheFinalizer(t *testing.T) {
	t.Parallel()
	k := &pagedFixture{child: func(n int) *tree.Node { return tree.New(walkedRow{n}) }}
	reg := engine.NewRegistry()
	engine.MustPaged(reg, k.page, sumOfRows)
	call := func(in enginetest.Input) *enginetest.Attempt {
		return enginetest.Call(t, reg, tree.New(walkRows{12}), in)
	}
	assert.Equal(t, 10, enginetest.Decode[int](t, call(enginetest.Input{}).Cursor))
	assert.Len(t, call(enginetest.Input{Cursor: 10}).Children, 2)
	assert.Nil(t, call(enginetest.Input{Cursor: 12}).Require(t, engine.StatusFannedOut).Cursor)
	assert.Equal(t, 7, enginetest.Result[int](t, call(enginetest.Input{Children: []enginetest.Child{{Result: 3}, {Result: 4}}})))
	assert.Zero(t, enginetest.Result[int](t, call(enginetest.Input{Round: 1})))
	assert.Contains(t, call(enginetest.Input{Cursor: "ten"}).Require(t, engine.StatusDead).Message, "the stored cursor is not a")
}

func registerCursor[C any](reg *engine.Registry) error {
	return engine.Paged(reg, func(_ context.Context, _ *engine.Job[walkRows], at C) ([]*tree.Node, C, error) { return nil, at, nil }, sumOfRows)
}

func TestCursorsMustSurviveJSON(t *testing.T) {
	t.Parallel()
	type keyset struct {
		At   time.Time
		ID   *int64
		Rest []keyset
		Raw  json.RawMessage
	}
	type lossy struct {
		At time.Time
		id int //nolint:unused // it is the mistake
	}
	reg := engine.NewRegistry()
	require.ErrorContains(t, registerCursor[*lossy](reg), "the field id")
	require.ErrorContains(t, registerCursor[map[string]any](reg), "rounded")
	require.NoError(t, registerCursor[keyset](reg))
	require.ErrorIs(t, engine.Finalize(reg, sumOfRows), engine.ErrRegistered)
}

package engine_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/testutil/testroles"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// newRoleFixture returns a fixture whose client has only the given grants, and the URL of its role. The fixture's own
// statements and the invariant check run as the owner.
func newRoleFixture(t *testing.T, grants string) (*fixture, string) {
	t.Helper()
	db := testroles.New(t)
	k, url := newFixtureOn(t, db, db.Pool), testroles.URL(t, db, grants)
	pool, err := pgxpool.New(t.Context(), url)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	k.Client, err = engine.NewClient(pool, engine.ClientConfig{})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, k.Close(context.Background())) })
	return k, url
}

func numberedTasks(n int, options func(i int) []tree.Option) []*tree.Node {
	nodes := make([]*tree.Node, n)
	for i := range nodes {
		nodes[i] = tree.New(task{i}, options(i)...)
	}
	return nodes
}

func TestInsertingRolesInsertOnEveryPath(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	none := func(int) []tree.Option { return nil }
	keyed := func(policy tree.DuplicatePolicy) func(int) []tree.Option {
		return func(i int) []tree.Option {
			return []tree.Option{tree.Dedup(fmt.Sprint(i)), tree.OnDuplicate(policy), tree.Group("g"), tree.Limit("l")}
		}
	}
	type plans = map[string][]*tree.Node
	for name, c := range map[string]struct {
		grants       string
		small, large plans
	}{
		"insert only": {testroles.Insert, plans{
			"one": numberedTasks(1, none),
			"options": {
				tree.New(task{}, tree.Group("g"), tree.Limit("l"), tree.Delay(time.Hour), tree.Deadline(2*time.Hour), tree.Queue("new")),
			},
			"tree": {tree.New(roll{}, tree.Open(0)).Add(tree.New(task{}, tree.Key("a")))},
			"400":  numberedTasks(400, none),
		}, plans{"5,001": numberedTasks(5_001, none), "large args": paddedJobs("", "x")}},
		"dedup keys": {testroles.InsertDedup, plans{
			"one":            numberedTasks(1, keyed(tree.Ignore)),
			"many":           numberedTasks(3, keyed(tree.Ignore)),
			"waiting holder": {tree.New(roll{}, tree.Dedup("root"), tree.OnDuplicate(tree.Skip)).Add(tree.New(task{}))},
			"skipped child":  {tree.New(roll{}).Add(numberedTasks(2, keyed(tree.Skip))...)},
		}, plans{"5,001": numberedTasks(5_001, keyed(tree.Ignore))}},
		"replace": {testroles.Worker, plans{"many": numberedTasks(3, keyed(tree.Replace))}, nil},
	} {
		for size, plans := range map[string]plans{"small": c.small, "large": c.large} {
			if plans == nil {
				continue
			}
			t.Run(name+", "+size, func(t *testing.T) {
				t.Parallel()
				k, url := newRoleFixture(t, c.grants)
				for what, nodes := range plans {
					_, err := k.InsertMany(t.Context(), nodes...)
					require.NoError(t, err, what)
					for _, driver := range []string{"pgx", "lib/pq"} {
						tx := k.beginAs(driver, url)
						_, err := tx.InsertMany(t.Context(), nodes...)
						require.NoError(t, err, "%s, %s", what, driver)
						tx.commit()
					}
				}
				var callers sync.WaitGroup // enough to share transactions
				for range 20 {
					callers.Go(func() {
						_, err := k.Insert(t.Context(), tree.New(task{}))
						assert.NoError(t, err)
					})
				}
				callers.Wait()
				require.NoError(t, k.Close(t.Context()))
				testroles.AssertNothingDenied(t, k.db)
			})
		}
	}
}

func TestWorkerRoleRunsCancelsAndRetriesJobs(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	k, url := newRoleFixture(t, testroles.Worker)
	ctx, by, letters := t.Context(), engine.By{Actor: "test"}, dlq.New(k.Store())
	owner, err := store.New(k.db.Pool, k.db.Schema)
	require.NoError(t, err)
	_, err = retention.EnsurePartitions(ctx, pgdb.Of(owner)) // partitions that are newer than the grants
	require.NoError(t, err)
	ok := func(_ any, err error) {
		t.Helper()
		require.NoError(t, err)
	}

	const fails, flaky, steps = -1, -2, -3
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		switch {
		case job.Args.N == fails:
			return nil, engine.Fatal(errors.New("broken"))
		case job.Args.N == flaky && job.Attempt == 1:
			return nil, engine.RetryAfter(time.Millisecond, errors.New("flaky"))
		case job.Args.N == steps:
			return nil, errors.Join(job.SetProgress(ctx, 0.5, "half"),
				job.Effect(ctx, engine.Once, "step", func(context.Context) error { return nil }))
		}
		return job.Args.N, nil
	})
	k.onRoll(func(ctx context.Context, _ *engine.Job[roll], kids *engine.Children) (_ any, failed error) {
		for _, err := range engine.Results[int](ctx, kids) {
			failed = errors.Join(failed, err)
		}
		for _, err := range kids.DeadJobs(ctx) {
			failed = errors.Join(failed, err)
		}
		return nil, failed
	})
	engine.MustWork(k.reg, func(_ context.Context, job *engine.Job[grower]) (any, error) {
		return nil, engine.FanOut(job.Args.children(0)...)
	})
	engine.MustFinalize(k.reg, func(_ context.Context, job *engine.Job[grower], _ *engine.Children) (any, error) {
		if job.Round < len(job.Args.Sizes) {
			return nil, engine.FanOut(job.Args.children(job.Round)...)
		}
		return nil, nil
	})
	require.NoError(t, k.Store().SetLimit(ctx, "l", store.Limit{MaxRunning: 1}, by))
	w := k.begin(engine.WorkerConfig{Queues: slots(50), PollInterval: 20 * time.Millisecond})
	for _, node := range []*tree.Node{
		tree.New(grower{Sizes: []int{2, 1_500}, Keyed: true}),
		tree.New(task{flaky}), tree.New(task{steps}, tree.MaxAttempts(1)),
		tree.New(roll{}).Add(numberedTasks(6,
			func(i int) []tree.Option { return []tree.Option{tree.Group(fmt.Sprint(i % 2)), tree.Limit("l")} })...),
		tree.New(roll{}, tree.OnDead(tree.Proceed)).Add(tree.New(task{fails})),
	} {
		ok(engine.Wait[any](ctx, k.Client, k.insert(node).ID))
	}
	streamed, err := k.Stream(ctx, tree.New(roll{}),
		func(yield func(*tree.Node, error) bool) { yield(tree.New(task{}, tree.Key("a")), nil) })
	require.NoError(t, err)
	k.await(streamed.ID, tree.Completed)
	failing := k.insert(tree.New(roll{}, tree.OnDead(tree.Fail)).Add(tree.New(task{fails}), tree.New(task{}, tree.Delay(time.Hour))))
	k.await(failing.ID, tree.Dead)
	require.NoError(t, w.Health().Err())
	require.NoError(t, w.Stop(ctx))

	ok(letters.RetryMatching(ctx, by, dlq.Options{Reopen: true}, dlq.Filter{Queue: tree.DefaultQueue}, nil))
	for _, driver := range []string{"pgx", "lib/pq"} {
		open := k.insert(tree.New(roll{}, tree.Open(0))).ID
		ok(k.DeadLetter(ctx, failing.ID, engine.ScopeTree, by))
		tx := k.beginAs(driver, url)
		require.NoError(t, tx.letters.Edit(ctx, by, failing.ID, dlq.Edit{Priority: new(1)}))
		ok(tx.letters.Retry(ctx, by, dlq.Options{Again: true}, failing.ID))
		ok(tx.AddChildren(ctx, open, numberedTasks(1_200, func(i int) []tree.Option { return []tree.Option{tree.Key(fmt.Sprint(i))} })...))
		require.NoError(t, tx.Seal(ctx, open))
		tx.commit()
		ok(k.Cancel(ctx, open, engine.ScopeTree, by))
	}
	ok(k.DeadLetter(ctx, failing.ID, engine.ScopeTree, by))
	bulk, err := letters.Start(ctx, by, dlq.BulkSpec{Kind: dlq.BulkRetry, IDs: []tree.ID{failing.ID}, Options: dlq.Options{Again: true}})
	require.NoError(t, err)
	ok(letters.Run(ctx, bulk.ID, nil))
	require.Equal(t, tree.Waiting, k.state(failing.ID))
	testroles.AssertNothingDenied(t, k.db)
}

func TestReaperRoleRunsEveryPass(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k, _ := newRoleFixture(t, testroles.Reaper)
	ctx, by := t.Context(), engine.By{Actor: "test"}
	lost, dead := k.insert(tree.New(task{})).ID, k.insert(tree.New(task{})).ID
	_, err := k.DeadLetter(ctx, dead, engine.ScopeJob, by)
	require.NoError(t, err)
	_, err = dlq.New(k.Store()).SetRetention(ctx, by, tree.DefaultQueue, time.Hour)
	require.NoError(t, err)
	k.exec(`UPDATE coppice.dead_jobs SET failed_at = now() - interval '400 days';
		INSERT INTO coppice.workers (id, expires_at, pid, name, host, queues, kinds)
		VALUES (9, now() - interval '1 hour', 1, 'w', 'h', '{default}', '{}');
		UPDATE coppice.jobs SET state = 'running', worker_id = 9, attempt = 1, started_at = now()`)
	r, err := reaper.New(k.Store(), reaper.Config{})
	require.NoError(t, err)
	require.NoError(t, r.Pass(ctx))
	require.NotEqual(t, tree.Running, k.state(lost))
	require.Zero(t, one[int](k, `SELECT count(*) FROM coppice.dead_jobs`))
	require.Greater(t, one[int](k, `SELECT count(*) FROM pg_inherits WHERE inhparent = 'coppice.history'::regclass`), 1)
	testroles.AssertNothingDenied(t, k.db)
}

func TestMigratingRoleNeedsOnlyCreate(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	db := testroles.New(t)
	newFixtureOn(t, db, db.Pool)
	for schema, grants := range map[string]string{
		"created":  `GRANT CREATE ON DATABASE {database} TO {role}`,
		"existing": `CREATE SCHEMA existing; GRANT USAGE, CREATE ON SCHEMA existing TO {role}`,
	} {
		m, err := migrations.New(testroles.URL(t, db, grants), schema)
		require.NoError(t, err)
		_, err = m.Up(t.Context())
		require.NoError(t, err, schema)
		_, err = m.DownTo(t.Context(), 0)
		require.NoError(t, err, schema)
	}
}

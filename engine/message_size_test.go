package engine_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// largestMessage is the store's 4 MiB for a statement, plus the array headers.
const largestMessage = 4<<20 + 512<<10

type padded struct {
	Text string `json:"text"`
}

func (padded) Kind() string { return "padded" }

// paddedJobs returns jobs whose args take 5 MB in all. With a prefix they have dedup keys.
func paddedJobs(prefix, letter string, options ...tree.Option) []*tree.Node {
	nodes := make([]*tree.Node, 23)
	for i := range nodes {
		nodes[i] = tree.New(padded{strings.Repeat(letter, 220_000)}, options...)
		if prefix != "" {
			nodes[i] = nodes[i].With(tree.Dedup(fmt.Sprint(prefix, i)))
		}
	}
	return nodes
}

func newMeteredFixture(t *testing.T) (*fixture, *writeMeter) {
	t.Helper()
	db, meter := testdb.New(t), &writeMeter{}
	config := db.Pool.Config()
	config.ConnConfig.DialFunc = meter.DialContext
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	return newFixtureOn(t, db, pool), meter
}

func TestInsertsOfLargeJobsAreSentInBoundedMessages(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, driver := range []string{"pgx", "lib/pq", "own transaction"} {
		t.Run(driver, func(t *testing.T) {
			t.Parallel()
			k, meter := newMeteredFixture(t)
			ctx, open := t.Context(), k.insert(tree.New(roll{}, tree.Open(0))).ID
			in, commit := k.Inserter, func() {}
			if driver != "own transaction" {
				tx := k.beginAs(driver, k.db.URL)
				in, commit, meter = tx.Inserter, tx.commit, tx.meter
			}
			bounded := func(what string, _ any, err error) {
				require.NoError(t, err, what)
				if size := meter.largest.Swap(0); size > largestMessage {
					t.Errorf("%s: a message of %d bytes", what, size)
				}
			}
			root, err := in.Insert(ctx, tree.New(roll{}).Add(paddedJobs("", "t")...))
			bounded("tree", root, err)
			added, err := in.AddChildren(ctx, open, paddedJobs("", "c")...)
			bounded("children", added, err)
			first, err := in.InsertMany(ctx, paddedJobs("key", "k")...)
			bounded("dedup keys", first, err)
			second, err := in.InsertMany(ctx, paddedJobs("key", "r", tree.OnDuplicate(tree.Replace))...)
			bounded("replace", second, err)
			for i := range second {
				require.True(t, second[i].Replaced)
				require.Equal(t, first[i].ID, second[i].ID)
			}
			commit()
			require.Equal(t, "c 23, r 23, t 23", one[string](k, `SELECT string_agg(letter || ' ' || n, ', ' ORDER BY letter) FROM (
				SELECT left(args ->> 'text', 1) AS letter, count(*) AS n FROM coppice.jobs WHERE kind = 'padded' GROUP BY 1) j`))
		})
	}
}

func TestFanOutOfLargeJobsIsSentInBoundedMessages(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k, meter := newMeteredFixture(t)
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) {
		return nil, engine.FanOut(paddedJobs(strings.Repeat("key", job.Args.N), "f")...)
	})
	k.work(engine.WorkerConfig{})
	for keyed := range 2 {
		require.Equal(t, 23, k.await(k.insert(tree.New(task{keyed})).ID, tree.Waiting).Pending)
		require.LessOrEqual(t, meter.largest.Load(), int64(largestMessage))
	}
}

func TestLongKeysAreSentInBoundedMessages(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	k, meter := newMeteredFixture(t)
	ctx, open := t.Context(), k.insert(tree.New(roll{}, tree.Open(0))).ID
	var jobs, children []*tree.Node
	for n := range 10_000 {
		key := fmt.Sprintf("%0*d", tree.MaxKeyBytes, n)
		jobs = append(jobs, tree.New(task{}, tree.Dedup(key), tree.OnDuplicate(tree.Replace)))
		children = append(children, tree.New(task{}, tree.Key(key)))
	}
	var ids []tree.ID
	for again := range 2 {
		receipts, err := k.InsertMany(ctx, jobs...)
		require.NoError(t, err)
		for _, r := range receipts {
			require.Equal(t, again == 1, r.Replaced)
		}
		added, err := k.AddChildren(ctx, open, children...)
		require.NoError(t, err)
		require.Equal(t, again*len(children), added.Found)
		if again == 1 {
			require.Equal(t, ids, added.IDs)
		}
		ids = added.IDs
	}
	require.LessOrEqual(t, meter.largest.Load(), int64(largestMessage))
}

func TestFailedLaterStatementOfALargeInsertLeavesNothing(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.exec(`ALTER TABLE coppice.jobs ADD CHECK (queue <> 'forbidden')`)
	nodes := append(paddedJobs("", "x"), tree.New(task{}, tree.Queue("forbidden")))
	tx := k.beginAs("pgx", k.db.URL)
	for _, in := range []engine.Inserter{k.Inserter, tx.Inserter} {
		_, err := in.InsertMany(t.Context(), nodes...)
		require.ErrorContains(t, err, "23514")
	}
	tx.commit()
	require.Zero(t, one[int](k, `SELECT count(*) FROM coppice.jobs`))
}

func TestFanOutThatKeepsFailingFailsItsAttempt(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	k := newFixture(t)
	k.exec(`CREATE FUNCTION exhaust() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE out_of_memory; END $$;
		CREATE TRIGGER exhaust BEFORE INSERT ON coppice.jobs FOR EACH ROW WHEN (new.parent_id IS NOT NULL) EXECUTE FUNCTION exhaust()`)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, engine.FanOut(tree.New(task{})) })
	k.work(engine.WorkerConfig{Lease: 3 * time.Second})
	require.Contains(t, k.await(k.insert(tree.New(task{}, tree.MaxAttempts(1))).ID, tree.Dead).Error, "53200")
}

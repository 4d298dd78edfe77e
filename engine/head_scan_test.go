package engine_test

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgtype"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// isFrontClaim reports whether a statement claims plain jobs from the front of the queue.
func isFrontClaim(sql string) bool {
	return strings.Contains(sql, "picked AS") && !strings.Contains(sql, "only_id")
}

// isHeadSearch reports whether a statement is one of a head scan's searches for ready jobs.
func isHeadSearch(sql string, args []any) bool {
	return strings.HasPrefix(sql, "SELECT false, j.priority") && args[3] != int32(0)
}

// isScanTimeout reports whether a statement sets the timeout of a head scan's search.
func isScanTimeout(sql string) bool {
	return strings.HasPrefix(sql, "SELECT set_config('statement_timeout'")
}

// slowStep stands in for dead index entries. In place of the statement that sets the timeout, it makes a head scan slow.
const slowStep = `SELECT pg_sleep(0.01)`

// intercepted returns the fixture on a pool of n connections whose statements pass through intercept.
func (k *fixture) intercepted(n int32, intercept testdb.Intercept) *fixture {
	k.t.Helper()
	config := k.db.Pool.Config()
	config.MaxConns, config.ConnConfig.Tracer = n, intercept
	pool, err := pgxpool.NewWithConfig(k.t.Context(), config)
	require.NoError(k.t, err)
	k.t.Cleanup(pool.Close)
	return newFixtureOn(k.t, k.db, pool)
}

func TestWorkerFindsEveryJobWhileClaimsFromTheFrontTimeOut(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	var vacuumed, atFront atomic.Bool
	k := newFixture(t).intercepted(1, func(_ context.Context, sql string, _ []any) string {
		switch {
		case vacuumed.Load() && sql == pgdb.AddTime(nil).SQL:
			return `SELECT 0::bigint` // on a busy machine, no real scan is fast enough to reset the cursor
		case vacuumed.Load():
			atFront.CompareAndSwap(false, isFrontClaim(sql))
		case isFrontClaim(sql):
			return testdb.CutOff
		case isScanTimeout(sql):
			return slowStep
		}
		return ""
	})
	started := k.starts()
	k.insert(tree.New(task{1}))
	late := k.insert(tree.New(task{2}, tree.Delay(time.Hour)))
	k.work(engine.WorkerConfig{PollInterval: time.Hour})
	require.Equal(t, 1, receive(t, started))
	k.exec(`UPDATE coppice.jobs SET state = 'ready', run_at = now() - interval '1 day' WHERE id = $1`, int64(late.ID))
	require.Equal(t, 2, receive(t, started), "before the cursor")
	k.insert(tree.New(task{3}, tree.Priority(-7)))
	require.Equal(t, 3, receive(t, started), "of an untracked priority")
	vacuumed.Store(true)
	k.eventually(atFront.Load, "claims do not return to the front")
}

func TestWorkerRunsEveryDueJobWhilePromotionFromTheFrontTimesOut(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t).intercepted(8, func(_ context.Context, sql string, args []any) string {
		front := pgtype.Timestamptz{InfinityModifier: pgtype.NegativeInfinity, Valid: true}
		if strings.Contains(sql, "(j.run_at, j.id) >") && args[2] == front {
			return testdb.CutOff
		}
		if isScanTimeout(sql) {
			return slowStep
		}
		return ""
	})
	started := k.starts()
	late := k.insert(tree.New(task{2}, tree.Delay(time.Hour)))
	k.work(engine.WorkerConfig{PollInterval: time.Hour})
	k.insert(tree.New(task{1}, tree.Delay(time.Millisecond)))
	require.Equal(t, 1, receive(t, started))
	k.exec(`UPDATE coppice.jobs SET run_at = now() - interval '1 day' WHERE id = $1`, int64(late.ID))
	require.Equal(t, 2, receive(t, started), "before the cursor")
}

// Once head scans hang, only the index of unparked jobs can lead a claim to a job before its cursor.
func TestGroupsAndLimitsProgressWithoutHeadScans(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const jobs = 20
	for name, key := range map[string]tree.Option{"group": tree.Group("one"), "limit": tree.Limit("one")} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var hang atomic.Bool
			held, release := context.WithCancel(t.Context())
			defer release()
			k := newFixture(t).intercepted(8, func(_ context.Context, sql string, _ []any) string {
				switch {
				case isScanTimeout(sql):
					return slowStep
				case strings.HasPrefix(sql, "SELECT false, j.priority"):
					if hang.Load() {
						<-held.Done()
					}
				case strings.Contains(sql, "ORDER BY j.priority") && strings.Contains(sql, "j.kind = ANY ($") &&
					!strings.Contains(sql, "only_id"):
					return testdb.CutOff
				}
				return ""
			})
			require.NoError(t, k.Store().SetLimit(t.Context(), "one", store.Limit{MaxRunning: 1}, store.By{Actor: "test"}))
			started, first := make(chan int, jobs+2), make(chan struct{})
			engine.MustWork(k.reg, func(ctx context.Context, job *engine.Job[task]) (engine.None, error) {
				if started <- job.Args.N; job.Args.N == 0 {
					select {
					case <-first:
					case <-ctx.Done():
					}
				}
				return engine.None{}, nil
			})
			queues := []string{"a", "b"}
			for n := range jobs {
				k.insert(tree.New(task{n}, key, tree.Queue(queues[n%2])))
			}
			work := func(queue string) {
				k.work(engine.WorkerConfig{Queues: map[string]engine.QueueConfig{queue: {}}, PollInterval: time.Hour})
			}
			work("a")
			require.Zero(t, receive(t, started))
			work("b")
			parked := func() bool { return one[int](k, `SELECT count(*) FROM coppice.jobs WHERE parked`) == jobs-1 }
			k.eventually(parked, "the others are not parked")
			hang.Store(true)
			close(first)
			for n := 1; n < jobs; n++ {
				if got := receive(t, started); name == "group" {
					require.Equal(t, n, got)
				}
			}
		})
	}
}

func TestDueJobThatTheServerRejectsInAHeadScanIsLogged(t *testing.T) {
	t.Parallel()
	k := newFixture(t).intercepted(8, func(_ context.Context, sql string, _ []any) string {
		if strings.Contains(sql, "(j.run_at, j.id) >") { // no claim reaches the job
			return testdb.CutOff
		}
		return ""
	})
	k.starts()
	k.insert(tree.New(task{1}, tree.Delay(time.Hour)))
	k.exec(`UPDATE coppice.jobs SET run_at = now()`)
	k.exec(`CREATE FUNCTION reject() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			IF current_query() LIKE '%WITH promoted AS%' THEN RAISE 'not in a head scan'; END IF;
			RETURN NULL;
		END $$;
		CREATE TRIGGER reject BEFORE UPDATE ON coppice.jobs FOR EACH ROW EXECUTE FUNCTION reject()`)
	var log logText
	k.work(engine.WorkerConfig{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	k.eventually(func() bool { return log.count("not in a head scan") > 0 }, "nothing is logged")
}

// The pool has one connection, so a scan that used it would block the claims.
func TestLongHeadScanBlocksNeitherClaimsNorStop(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	var long atomic.Bool
	scans := make(chan context.Context, 1)
	held, release := context.WithCancel(t.Context())
	defer release()
	k := newFixture(t).intercepted(1, func(ctx context.Context, sql string, args []any) string {
		switch {
		case isFrontClaim(sql):
			return testdb.CutOff
		case isScanTimeout(sql):
			return slowStep
		case isHeadSearch(sql, args) && long.Swap(false):
			scans <- ctx
			<-held.Done() // outlasts the scan's own deadline
			return `SELECT pg_sleep(100)`
		}
		return ""
	})
	started := k.starts()
	k.insert(tree.New(task{1}))
	w := k.work(engine.WorkerConfig{})
	require.Equal(t, 1, receive(t, started))
	long.Store(true)
	scan := receive(t, scans)
	k.insert(tree.New(task{2}))
	require.Equal(t, 2, receive(t, started))
	release()
	deadline, _ := scan.Deadline()
	early := time.Until(deadline) > 5*time.Second
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	require.NoError(t, w.Stop(ctx))
	if early {
		require.ErrorIs(t, scan.Err(), context.Canceled, "Stop waited for the scan's deadline")
	}
}

// A trigger stands in for dead index entries: claims from the front are slow, but do not fail.
func TestSlowClaimsMakeAFetcherUseItsCursor(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	var fromCursor atomic.Bool
	k := newFixture(t).intercepted(8, func(_ context.Context, sql string, _ []any) string {
		fromCursor.CompareAndSwap(false, strings.Contains(sql, "only_id"))
		if isScanTimeout(sql) {
			return slowStep
		}
		return ""
	})
	started := k.starts()
	k.exec(`CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			IF current_query() LIKE '%picked AS%' AND current_query() NOT LIKE '%only_id%' THEN PERFORM pg_sleep(0.3); END IF;
			RETURN NULL;
		END $$;
		CREATE TRIGGER slow BEFORE UPDATE ON coppice.jobs EXECUTE FUNCTION slow()`)
	k.insert(tree.New(task{1}))
	k.work(engine.WorkerConfig{PollInterval: time.Hour})
	require.Equal(t, 1, receive(t, started))
	k.eventually(fromCursor.Load, "no claim uses the cursor")
	k.insert(tree.New(task{2}))
	require.Equal(t, 2, receive(t, started))
}

// A queue at its limit shows no job to a claim, so a cursor would keep passing over the first job.
func TestLimitedQueueKeepsItsOrderWhenItsClaimsAreSlow(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const jobs = 8
	k := newFixture(t).intercepted(8, func(_ context.Context, sql string, _ []any) string {
		if isScanTimeout(sql) {
			return slowStep
		}
		return ""
	})
	_, err := k.Store().LimitQueue(t.Context(), tree.DefaultQueue, 1, store.By{Actor: "test"})
	require.NoError(t, err)
	k.exec(`CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			IF current_query() LIKE '%WITH capacity AS%' AND current_query() NOT LIKE '%only_id%' THEN PERFORM pg_sleep(0.1); END IF;
			RETURN NULL;
		END $$;
		CREATE TRIGGER slow BEFORE UPDATE ON coppice.jobs EXECUTE FUNCTION slow()`)
	started, resume := make(chan int, jobs), make(chan struct{})
	defer close(resume)
	engine.MustWork(k.reg, func(_ context.Context, job *engine.Job[task]) (engine.None, error) {
		started <- job.Args.N
		<-resume
		return engine.None{}, nil
	})
	for n := range jobs {
		k.insert(tree.New(task{n}))
	}
	k.work(engine.WorkerConfig{PollInterval: time.Hour})
	require.Zero(t, receive(t, started))
	for n := jobs - 1; n > 0; n-- {
		k.exec(`UPDATE coppice.jobs SET run_at = now() - interval '1 day' WHERE (args ->> 'n')::int = $1`, n)
		resume <- struct{}{}
		require.Equal(t, n, receive(t, started))
	}
}

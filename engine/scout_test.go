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
	"github.com/coppicehq/coppice/internal/testdb"
	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// longFront returns the kit on a pool of one connection, where instead replaces each statement that walks the queue from its front.
func (k *fixture) longFront(instead func(ctx context.Context, claim bool) string) *fixture {
	k.t.Helper()
	return k.intercepted(1, func(ctx context.Context, sql string, _ []any) string {
		claim := strings.Contains(sql, "picked AS") && !strings.Contains(sql, "only_id")
		if claim || strings.HasPrefix(sql, "SELECT false, j.priority") {
			return instead(ctx, claim)
		}
		return ""
	})
}

// intercepted returns the kit on a pool of n connections whose statements pass through intercept.
func (k *fixture) intercepted(n int32, intercept testdb.Intercept) *fixture {
	k.t.Helper()
	config := k.db.Pool.Config()
	config.MaxConns, config.ConnConfig.Tracer = n, intercept
	pool, err := pgxpool.NewWithConfig(k.t.Context(), config)
	require.NoError(k.t, err)
	k.t.Cleanup(pool.Close)
	return newFixtureOn(k.t, k.db, pool)
}

func TestAWorkerThatCannotLookFromTheFrontFindsEveryJob(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	var short, back atomic.Bool
	k := newFixture(t).longFront(func(_ context.Context, claim bool) string {
		if !short.Load() {
			return testdb.CutOff
		}
		back.CompareAndSwap(false, claim)
		return ""
	})
	started := k.starts()
	k.insert(tree.New(task{1}))
	late := k.insert(tree.New(task{2}, tree.Delay(time.Hour)))
	k.work(engine.WorkerConfig{PollInterval: time.Hour})
	require.Equal(t, 1, receive(t, started))
	k.exec(`UPDATE coppice.jobs SET state = 'ready', run_at = now() - interval '1 day' WHERE id = $1`, int64(late.ID))
	require.Equal(t, 2, receive(t, started), "in front of the cursor")
	k.insert(tree.New(task{3}, tree.Priority(-7)))
	require.Equal(t, 3, receive(t, started), "of a priority without a cursor")
	short.Store(true)
	k.eventually(back.Load, "claims do not return to the front")
}

func TestAWorkerThatCannotLookForDueJobsFromTheFrontRunsThemAll(t *testing.T) {
	t.Parallel()
	k := newFixture(t).intercepted(8, func(_ context.Context, sql string, args []any) string {
		front := pgtype.Timestamptz{InfinityModifier: pgtype.NegativeInfinity, Valid: true}
		if strings.Contains(sql, "(j.run_at, j.id) >") && args[2] == front || strings.HasPrefix(sql, "SELECT true, j.priority") {
			return testdb.CutOff
		}
		return ""
	})
	started := k.starts()
	late := k.insert(tree.New(task{2}, tree.Delay(time.Hour)))
	k.work(engine.WorkerConfig{PollInterval: time.Hour})
	k.insert(tree.New(task{1}, tree.Delay(time.Millisecond)))
	require.Equal(t, 1, receive(t, started))
	k.exec(`UPDATE coppice.jobs SET run_at = now() - interval '1 day' WHERE id = $1`, int64(late.ID))
	require.Equal(t, 2, receive(t, started), "in front of the cursor")
}

// Once the scouts hang, only the index of unparked jobs can lead a claim to a job before its cursor.
func TestGroupsAndLimitsGoOnWithoutLookingFromTheFront(t *testing.T) {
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
				if strings.HasPrefix(sql, "SELECT false, j.priority") && hang.Load() {
					<-held.Done()
				}
				if strings.Contains(sql, "ORDER BY j.priority") && strings.Contains(sql, "j.kind = ANY") && !strings.Contains(sql, "only_id") {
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
			k.eventually(func() bool { return one[int](k, `SELECT count(*) FROM coppice.jobs WHERE parked`) == jobs-1 }, "the others are not parked")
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

func TestADueJobThatTheServerRefusesToAScoutIsLogged(t *testing.T) {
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
	k.exec(`CREATE FUNCTION object() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			IF current_query() LIKE '%WITH promoted AS%' THEN RAISE 'not for a scout'; END IF;
			RETURN NULL;
		END $$;
		CREATE TRIGGER object BEFORE UPDATE ON coppice.jobs FOR EACH ROW EXECUTE FUNCTION object()`)
	var log logText
	k.work(engine.WorkerConfig{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	k.eventually(func() bool { return log.count("not for a scout") > 0 }, "nothing is logged")
}

func TestALongLookFromTheFrontHoldsUpNeitherClaimsNorStop(t *testing.T) {
	t.Parallel()
	var long atomic.Bool
	looks := make(chan context.Context, 1)
	held, release := context.WithCancel(t.Context())
	defer release()
	k := newFixture(t).longFront(func(ctx context.Context, claim bool) string {
		if claim || !long.Swap(false) {
			return testdb.CutOff
		}
		looks <- ctx
		<-held.Done() // outlasts the scout's own deadline
		return `SELECT pg_sleep(100)`
	})
	started := k.starts()
	k.insert(tree.New(task{1}))
	w := k.work(engine.WorkerConfig{})
	require.Equal(t, 1, receive(t, started))
	long.Store(true)
	look := receive(t, looks)
	k.insert(tree.New(task{2}))
	require.Equal(t, 2, receive(t, started))
	release()
	deadline, _ := look.Deadline()
	early := time.Until(deadline) > 5*time.Second
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	require.NoError(t, w.Stop(ctx))
	if early {
		require.ErrorIs(t, look.Err(), context.Canceled, "Stop waited for the look's deadline")
	}
}

//go:build unix

package chaos_test

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// schedulerProcess runs a schedule that inserts a tree of three jobs every second.
func schedulerProcess(ctx context.Context, url string) error {
	config, err := pgxpool.ParseConfig(url)
	if err != nil {
		return err
	}
	config.ConnConfig.RuntimeParams["application_name"] = strconv.Itoa(os.Getpid())
	pool, err := pgxpool.NewWithConfig(ctx, config)
	if err != nil {
		return err
	}
	defer pool.Close()
	client, err := engine.NewClient(pool, engine.ClientConfig{})
	if err != nil {
		return err
	}
	s, err := schedule.New(client, schedule.Config{
		Logger: slog.New(slog.NewTextHandler(os.Stderr, nil)),
		Schedules: []schedule.Definition{{
			Name: "second", Cron: "* * * * * *", Job: tree.New(sum{}).Add(tree.New(leaf{}), tree.New(leaf{})),
			Missed: schedule.MissedAll, Overlap: schedule.OverlapAllow,
		}},
	})
	if err != nil {
		return err
	}
	return s.Run(ctx)
}

// slowTicksSQL makes every tick pause after it has inserted its jobs, and again while it commits, so that faults hit both.
const slowTicksSQL = `
	CREATE FUNCTION coppice.pause() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(0.15); RETURN NULL; END';
	CREATE TRIGGER inserted AFTER INSERT ON coppice.jobs FOR EACH STATEMENT EXECUTE FUNCTION coppice.pause();
	CREATE CONSTRAINT TRIGGER committing AFTER INSERT ON coppice.schedule_runs INITIALLY DEFERRED
		FOR EACH ROW EXECUTE FUNCTION coppice.pause()`

// Of every three kills, one hits a random process, one a process that has inserted a tick's jobs, and one a process whose
// commit is under way.
func TestEveryTickHappensOnceWhenSchedulersAndTheServerAreKilled(t *testing.T) {
	testspeed.Long(t)
	t.Parallel()
	s := newServer(t)
	url := s.up.URL()
	watch := open(t, url, 2)
	_, err := watch.Exec(t.Context(), slowTicksSQL)
	require.NoError(t, err)
	processes := make([]*process, 5)
	for i := range processes {
		processes[i] = spawn(t, url, schedulerEnv+"=1")
	}
	// inTick waits for a process to pause in a tick, and returns its index.
	inTick := func(committing bool) (i int) {
		require.True(t, waitFor(2*time.Minute, func() bool {
			pid := queryInt(t, watch, `SELECT coalesce(max(application_name::int), 0) FROM pg_stat_activity
				WHERE wait_event = 'PgSleep' AND (query = 'COMMIT') = $1`, committing)
			i = slices.IndexFunc(processes, func(p *process) bool { return p.cmd.Process.Pid == pid })
			return i >= 0
		}), "ticks have stopped")
		return i
	}

	signals := []syscall.Signal{syscall.SIGQUIT, syscall.SIGINT, syscall.SIGKILL}
	restarts, kills := byMode(2, 12), 0
	for n := range restarts {
		for range byMode(3, 6) {
			victim := rand.IntN(len(processes))
			if kills++; kills%3 == 0 {
				time.Sleep(rand.N(time.Second)) // kill at a random moment
			} else {
				victim = inTick(kills%3 == 2)
			}
			processes[victim].kill()
			processes[victim] = spawn(t, url, schedulerEnv+"=1")
		}
		inTick(n%2 == 1)
		s.end(signals[n%3])
		time.Sleep(rand.N(2 * time.Second)) // the length of the outage
		s.start()
	}

	end := queryInt(t, watch, `SELECT extract(epoch FROM now())::bigint`)
	require.True(t, waitFor(2*time.Minute, func() bool {
		return queryInt(t, watch, `SELECT count(*) FROM coppice.schedules WHERE cursor_at >= to_timestamp($1)`, end) == 1
	}), "the schedule catches up")
	var ticks, wrong, recorded int
	require.NoError(t, watch.QueryRow(t.Context(), `WITH jobs AS (
			SELECT (meta ->> 'coppice.scheduled_at')::timestamptz AS tick, count(*) AS n, count(DISTINCT root_id) AS trees
			FROM coppice.jobs GROUP BY 1
		), expected AS (
			SELECT generate_series(date_trunc('second', created_at) + interval '1 second', cursor_at, interval '1 second') AS tick
			FROM coppice.schedules
		) SELECT count(*), count(*) FILTER (WHERE expected.tick IS NULL OR n IS DISTINCT FROM 3 OR trees <> 1),
			(SELECT runs_started FROM coppice.schedules)
		FROM expected FULL JOIN jobs ON jobs.tick = expected.tick`).Scan(&ticks, &wrong, &recorded))
	t.Logf("chaos: schedulers are killed and the server is restarted: %d kills, %d restarts, %d ticks", kills, restarts, ticks)
	require.Zero(t, wrong, "ticks without exactly one tree")
	require.Equal(t, ticks, recorded)
	require.Greater(t, ticks, restarts)
	st, err := store.New(open(t, url, 2), "")
	require.NoError(t, err)
	testcheck.AssertInvariants(t, st)
}

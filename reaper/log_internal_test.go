package reaper

import (
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
)

// An outage of an hour fails about a thousand passes.
func TestRepeatedFailuresAndTheRecoveryAreLoggedOnce(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	db := testdb.New(t)
	db.PastMidnight(t)
	st, err := store.New(db.Pool, db.Schema)
	require.NoError(t, err)
	var out strings.Builder
	r, err := New(st, Config{Logger: slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelInfo}))})
	require.NoError(t, err)
	passes := r.tasks()
	all := func() {
		for _, p := range passes {
			r.runScheduled(p)
		}
		r.runBulks()
	}
	rename := func(from, to string) {
		_, err := db.Pool.Exec(t.Context(), "ALTER SCHEMA "+from+" RENAME TO "+to)
		require.NoError(t, err)
	}
	all()
	require.NotContains(t, out.String(), "level=WARN")
	out.Reset()

	rename(db.Schema, "renamed")
	for range 20 {
		all()
	}
	require.Equal(t, len(passes)+1, strings.Count(out.String(), "\n"), out.String())
	for _, p := range passes {
		require.Equal(t, 1, strings.Count(out.String(), "pass="+p.name), out.String())
	}

	out.Reset()
	rename("renamed", db.Schema)
	for range 20 {
		all()
	}
	require.Equal(t, len(passes)+1, strings.Count(out.String(), "\n"), out.String())
	require.Equal(t, len(passes)+1, strings.Count(out.String(), "again"), out.String())
}

// The operator may no longer be watching.
func TestBulkOperationStoppedByItsCanaryIsLogged(t *testing.T) {
	t.Parallel()
	db := testdb.New(t)
	st, err := store.New(db.Pool, db.Schema)
	require.NoError(t, err)
	var out strings.Builder
	r, err := New(st, Config{Logger: slog.New(slog.NewTextHandler(&out, nil))})
	require.NoError(t, err)
	exec := func(sql string) {
		_, err := db.Pool.Exec(t.Context(), sql)
		require.NoError(t, err)
	}
	const dead = `INSERT INTO coppice.dead_jobs (id, root_id, state, kind, queue, reason, args, bulk_id) VALUES `
	exec(dead + `(1, 1, 'dead', 'k', 'q', 'fatal', '1', NULL), (2, 2, 'dead', 'k', 'q', 'fatal', '1', NULL)`)
	spec := bulk.Spec{Kind: dlq.BulkRetry, Filter: deadletter.DeadFilter{All: true}, Canary: &bulk.Canary{Trees: 1}}
	b, err := bulk.Start(t.Context(), pgdb.Of(st), spec, store.By{Actor: "ann"})
	require.NoError(t, err)
	require.NoError(t, r.stepBulks(t.Context()))
	exec(`DELETE FROM coppice.jobs WHERE id = 1`)
	exec(dead + `(1, 1, 'dead', 'k', 'q', 'fatal', '1', ` + strconv.FormatInt(int64(b.ID), 10) + `)`)
	for range 2 {
		require.NoError(t, r.stepBulks(t.Context()))
	}
	require.Equal(t, 1, strings.Count(out.String(), "\n"), out.String())
	require.Contains(t, out.String(), "level=WARN")
	require.Contains(t, out.String(), "canary failed")
}

func TestPanicInOnPassIsLoggedAndPassesContinue(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	db := testdb.New(t)
	st, err := store.New(db.Pool, db.Schema)
	require.NoError(t, err)
	var out strings.Builder
	calls := 0
	r, err := New(st, Config{Rescue: defaultRescue, Logger: slog.New(slog.NewTextHandler(&out, nil)), OnPass: func(Pass) {
		calls++
		panic("callback failed")
	}})
	require.NoError(t, err)
	for range 2 {
		for _, e := range r.cron.Entries() { // as the schedule does
			e.WrappedJob.Run()
		}
	}
	require.Equal(t, 2*len(r.tasks()), calls)
	require.Equal(t, calls, strings.Count(out.String(), "reaper pass panicked"), out.String())
	require.Contains(t, out.String(), `error="callback failed"`)
	require.Contains(t, out.String(), "log_internal_test.go", "with its stack")
}

func TestPassesContinueWhileOnPassHangs(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	db := testdb.New(t)
	st, err := store.New(db.Pool, db.Schema)
	require.NoError(t, err)
	var out strings.Builder
	called, release := make(chan string, 10), make(chan struct{})
	r, err := New(st, Config{Rescue: defaultRescue, Logger: slog.New(slog.NewTextHandler(&out, nil)), OnPass: func(p Pass) {
		called <- p.Name
		<-release
	}})
	require.NoError(t, err)
	r.hook.timeout = time.Millisecond
	for range 2 {
		for _, e := range r.cron.Entries() { // as the schedule does
			e.WrappedJob.Run()
		}
	}
	passes, err := st.Passes(t.Context(), "", 100)
	require.NoError(t, err)
	require.Len(t, passes, 2*len(r.tasks()))
	require.Len(t, called, 1, "it is not called again while it hangs")
	require.Equal(t, 1, strings.Count(out.String(), "OnPass"), out.String())
	close(release)
	r.hook.timeout = time.Minute
	require.NoError(t, r.Pass(t.Context()))
	require.Len(t, called, 1+len(r.tasks()))
}

func TestScheduleUsesTheConfiguredTimeZone(t *testing.T) {
	t.Parallel()
	next := func(c Config) time.Time {
		r, err := New(&store.Store{}, c)
		require.NoError(t, err)
		noon := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
		return r.cron.Entries()[2].Schedule.Next(noon.In(r.cron.Location())).UTC()
	}
	require.Equal(t, time.Date(2026, 1, 2, 3, 30, 0, 0, time.UTC), next(Config{Purge: "30 3 * * *"}))
	tokyo := time.FixedZone("Tokyo", 9*60*60)
	require.Equal(t, time.Date(2026, 1, 1, 18, 30, 0, 0, time.UTC), next(Config{Purge: "30 3 * * *", Location: tokyo}))
}

package schedule_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/needs"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testroles"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
)

// beforeRelease completes the run of s, and begins a transaction. No releaser has seen the completion.
func (f *feeds) beforeRelease() pgx.Tx {
	f.firstNight(sumOfLoad)
	for _, kind := range []string{"load", "mail", "pipeline:s"} {
		f.jobs.MustSettle(f.worker, storetest.Completed(f.claim(kind)))
	}
	tx, err := f.db.Pool.Begin(f.t.Context())
	require.NoError(f.t, err)
	f.t.Cleanup(func() { _ = tx.Rollback(context.Background()) })
	return tx
}

func (f *feeds) releaseIn(tx pgx.Tx) error {
	db := pgdb.Of(f.client.Store())
	batch, err := needs.Take(f.t.Context(), db, pgdb.PgxTx(tx), 10)
	if err != nil {
		return err
	}
	return storetest.ErrorOf(batch.Release(f.t.Context(), db, pgdb.PgxTx(tx)))
}

// startBlocked calls do, and returns once n statements wait for locks.
func (f *feeds) startBlocked(n int, do func() error) <-chan error {
	done := make(chan error, 1)
	go func() { done <- do() }()
	f.jobs.WaitBlocked(n)
	return done
}

func (f *feeds) startBlockedRerun() <-chan error {
	root := f.newest("pipeline:s")
	return f.startBlocked(1, func() error {
		return storetest.ErrorOf(f.client.Store().RerunTree(f.t.Context(), root, store.RerunOptions{}, ann()))
	})
}

// inBackground runs do until the scenario ends.
func (f *feeds) inBackground(do func(context.Context) error) {
	var running sync.WaitGroup
	running.Go(func() { _ = do(f.t.Context()) })
	f.t.Cleanup(running.Wait)
}

func (f *feeds) awaitRelease() {
	f.t.Helper()
	require.Eventually(f.t, func() bool {
		return f.jobs.QueryInt(`SELECT count(released_at) FROM coppice.need_steps`) == 1
	}, time.Minute, 5*time.Millisecond)
}

func TestAReleaseMeetsOtherTransactions(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	feedScenarios(t, map[string]func(*feeds){
		"a rerun waits for it": func(f *feeds) {
			tx := f.beforeRelease()
			require.NoError(f.t, f.releaseIn(tx))
			rerun := f.startBlockedRerun()
			require.NoError(f.t, tx.Commit(f.t.Context()))
			require.NoError(f.t, <-rerun)
			f.requireUnblocked()
			f.complete("load sum")
			f.requireOutdated()
		},
		"it waits for a rerun": func(f *feeds) {
			tx := f.beforeRelease()
			unlock := f.jobs.Lock(`SELECT FROM coppice.period_runs WHERE schedule = 's' FOR UPDATE`) // the rerun stops with its period locked
			rerun := f.startBlockedRerun()
			release := f.startBlocked(2, func() error { return f.releaseIn(tx) })
			unlock()
			require.NoError(f.t, <-rerun)
			require.NoError(f.t, <-release)
			require.NoError(f.t, tx.Commit(f.t.Context()))
			f.requireUnblocked()
		},
		"a rerun does not wait for a locked step": func(f *feeds) {
			f.firstNight(sumOfLoad)
			f.complete("load mail pipeline:s")
			unlock := f.jobs.Lock(`SELECT FROM coppice.jobs WHERE kind = 'sum' FOR UPDATE`)
			f.rerun("s", store.RerunOptions{})
			f.requireOutdated("sum")
			unlock()
			f.runDue(f.Scheduler)
			f.requireUnblocked()
		},
		"a locked run holds up no other": func(f *feeds) {
			f.pipeline("locked", `{"kind": "late", `+ofLoad+`}`)
			f.firstNight(sumOfLoad)
			unlock := f.jobs.Lock(`SELECT FROM coppice.jobs WHERE kind = 'pipeline:locked' FOR UPDATE`)
			f.complete("load sum")
			unlock()
			f.exec(`UPDATE coppice.need_checks SET due_at = now()`)
			f.complete("late")
		},
		"after a crash, a scheduler with a worker's privileges and no listener repeats it": func(f *feeds) {
			tx := f.beforeRelease()
			require.NoError(f.t, f.releaseIn(tx))
			require.NoError(f.t, tx.Rollback(f.t.Context()))
			pool, err := pgxpool.New(f.t.Context(), testroles.URL(f.t, f.db, testroles.Worker))
			require.NoError(f.t, err)
			f.t.Cleanup(pool.Close)
			client, err := engine.NewClient(pool, engine.ClientConfig{})
			require.NoError(f.t, err)
			f.inBackground(schedule.ForStore(client.Store(), nil).Run)
			f.awaitRelease()
		},
		"any listener of the process hears of a completion": func(f *feeds) {
			f.firstNight(sumOfLoad)
			heard := make(chan string, 100)
			defer notify.OnNeeds(pgdb.Of(f.client.Store()), func() { heard <- "needs" })()
			other := pgdb.Of(f.newClient(engine.ClientConfig{}).Store())
			f.inBackground(func(ctx context.Context) error {
				return notify.Listen(ctx, other, notify.Handlers{Ready: func() { heard <- "ready" }, Wake: func(string) {}})
			})
			require.Equal(f.t, "ready", <-heard)
			f.jobs.MustSettle(f.worker, storetest.Completed(f.claim("load")))
			require.Eventually(f.t, func() bool { return len(heard) > 0 }, time.Minute, time.Millisecond)
		},
	})
}

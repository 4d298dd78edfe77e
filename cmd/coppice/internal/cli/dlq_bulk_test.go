package cli

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
)

// startBulk adds n dead letters and starts a bulk operation on all of them.
func (f *fixture) startBulk(n int, spec bulk.Spec) dlqtype.BulkID {
	f.t.Helper()
	f.exec(fmt.Sprintf(`INSERT INTO {s}.dead_jobs (id, root_id, state, kind, queue, reason, args)
		SELECT i, i, 'dead', 'k', 'q', 'fatal', '1' FROM generate_series(1, %d) i`, n))
	spec.Filter.Queue = "q"
	b, err := bulk.Start(f.t.Context(), pgdb.Of(f.store), spec, store.By{Actor: "ann", Reason: "storm"})
	require.NoError(f.t, err)
	return b.ID
}

func TestBulkOperationsAreListedPausedResumedAndCancelled(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	require.Contains(t, f.run("bulk", "list").err, "no bulk operations found")
	require.Equal(t, "[]\n", f.run("bulk", "list", "--json").ok())
	f.startBulk(1500, bulk.Spec{
		Kind: dlq.BulkRetry, Pace: 0.01, Canary: &bulk.Canary{Trees: 5, Share: 0.5}, Stop: &bulk.Stop{Share: 0.2},
		Options: deadletter.RestoreOptions{Only: true, Again: true, Priority: new(3)},
	})
	got := lines(f.run("bulk", "list").ok())
	require.Regexp(t, `^ID +KIND +STATE +MATCHED +LEFT +JOBS +REFUSED +DIED +DURATION +ACTOR$`, got[0])
	require.Regexp(t, `^ *1 +retry +canary +1,500 +1,500 +0 +0 +0\+ +\S+ +ann$`, got[1])

	require.Equal(t, "bulk 1 paused, with 1,500 of 1,500 left\n", f.run("bulk", "pause", "1", "--actor", "bob", "--why", "hot").ok())
	require.Equal(t, "bulk 1 unchanged: paused\n", f.run("bulk", "pause", "1").ok())
	require.Equal(t, "bulk 1 resumed, with 1,500 of 1,500 left\n", f.run("bulk", "resume", "1").ok())
	_, err := bulk.Step(t.Context(), pgdb.Of(f.store), 1)
	require.NoError(t, err)
	shown := f.run("bulk", "show", "1").ok()
	for _, words := range []string{
		"bulk      1 (retry)", "state     canary", `filter    {"queue":"q"}`,
		"options   only, again, priority 3", "actor     ann", "reason    storm",
		"rate      36 dead letters/h", "50% must succeed within 10m", "when more than 20% fail again, after 100 jobs finished",
		"1,500 entries at the start, 1,499 left", "1 dead letter restored in 1 tree",
	} {
		require.Contains(t, shown, words)
	}
	b := readJSON[view.Bulk](f.run("bulk", "show", "1", "--json"))
	require.Equal(t, dlq.BulkCanary, b.State)
	require.EqualValues(t, 1, b.Jobs)
	require.Len(t, b.Canary.Restored, 1)
	require.Equal(t, "q", b.Filter.Queue)
	f.run("bulk", "cancel", "1").fails(exitUsage, "stdin is not a terminal")
	ended := readJSON[struct {
		Changed bool      `json:"changed"`
		Bulk    view.Bulk `json:"bulk"`
	}](f.run("bulk", "cancel", "1", "--yes", "--json"))
	require.True(t, ended.Changed)
	require.Equal(t, dlq.BulkCancelled, ended.Bulk.State)
	got = lines(f.run("bulk", "watch", "1").out)
	require.Equal(t, []string{
		"bulk 1 cancelled: 1 dead letter restored in 1 tree", "outcomes: 0 completed, 0 died again, 0 cancelled, 1 still live (provisional)",
	}, got)

	f.run("bulk", "show", "9").fails(exitFailed, "bulk operation 9 not found")
	f.run("bulk", "pause", "9").fails(exitFailed, "bulk operation 9 not found")
	f.run("bulk", "watch", "9").fails(exitFailed, "bulk operation 9 not found")
	f.run("bulk", "show", "x").fails(exitUsage, `invalid ID "x"`)
	f.run("bulk", "list", "--limit", "0").fails(exitUsage, "--limit")
}

func TestBulkWatchRunsTheOperationToCompletion(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.insert("jobs", row{"id": 9000, "state": "waiting", "round": 1, "dead": 1, "stalled_at": "now"})
	f.exec(`INSERT INTO {s}.dead_jobs (id, root_id, parent_id, state, kind, queue, reason, args) VALUES (9001, 9000, 9000, 'dead', 'k', 'q', 'fatal', '1')`)
	f.startBulk(2499, bulk.Spec{Kind: dlq.BulkDelete})
	var done []int64
	out := f.run("bulk", "watch", "1", "--json").ok()
	for _, line := range lines(out) {
		done = append(done, parseJSON[view.Bulk](t, line).Done)
	}
	require.Equal(t, []int64{1000, 2500}, done, "each step may take twice as many as the one before")
	require.Equal(t, []string{"bulk 1 done: 2,500 dead letters deleted, 1 finalizer resumed"},
		lines(f.run("bulk", "watch", "1").ok()))
}

func TestDeleteCanBeABulkOperation(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addDeadTrees()
	require.Equal(t, "bulk 1 of 4 dead letters started\n", f.run("dlq", "delete", "--text", "IS FULL", "--no-wait", "--yes").out)
	require.Equal(t, "bulk 1 done: 4 dead letters deleted\n", f.run("bulk", "watch", "1").out)
	got := readJSON[view.Delete](f.run("dlq", "delete", "--all", "--rate", "1000", "--yes", "--json"))
	require.Equal(t, 3, got.Deleted)
	require.Equal(t, dlq.BulkDelete, got.Bulk.Kind)
	f.run("dlq", "delete", "--all", "--rate", "-1").fails(exitUsage, "a pace of -1")
}

func TestBulkRetryWarnsOfAStopThatCannotApply(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addDeadTrees()
	const warning = "--stop applies only after"
	require.Contains(t, f.run("dlq", "retry", "--all", "--stop", "20%", "--dry-run").err, warning+" 100 jobs have ended")
	require.NotContains(t, f.run("dlq", "retry", "--all", "--stop", "20%", "--stop-after", "1", "--dry-run").err, warning)
	require.Contains(t, f.run("dlq", "retry", "--all", "--stop", "20%", "--stop-after", "1", "--dry-run").err, "without --rate")
}

// A trigger rejects every restore.
func TestBulkRetryFailsIfNothingIsRestored(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.addDeadTrees()
	f.exec(`CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''not this one''; END';
		CREATE TRIGGER refuse BEFORE INSERT ON {s}.jobs FOR EACH ROW EXECUTE FUNCTION refuse()`)
	got := f.run("dlq", "retry", "--queue", "mail", "--stop", "0.1", "--stop-after", "5", "--yes")
	require.Equal(t, exitFailed, got.code, got.out)
	require.Contains(t, got.out, "bulk 1 done: 0 dead letters restored")
	got = f.run("dlq", "retry", "--queue", "mail", "--yes", "--json")
	require.Equal(t, exitFailed, got.code, got.out)
	require.Equal(t, 5, readJSON[view.Bulk](f.run("bulk", "show", "1", "--json")).Stop.After)
	f.run("dlq", "retry", "--all", "--stop-after", "5").fails(exitUsage, "--stop-after requires --stop")
}

// Another transaction locks two of the four trees.
func TestBulkWatchReportsALockWait(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	id := f.startBulk(4, bulk.Spec{Kind: dlq.BulkRetry})
	lock, err := f.Pool.Begin(t.Context())
	require.NoError(t, err)
	_, err = lock.Exec(t.Context(), `SELECT FROM `+f.Schema+`.dead_jobs WHERE id IN (2, 3) FOR UPDATE`)
	require.NoError(t, err)
	done := make(chan result, 1)
	go func() { done <- f.run("bulk", "watch", "1", "--json") }()
	require.Eventually(t, func() bool {
		b, err := bulk.Get(t.Context(), pgdb.Of(f.store), id)
		return err == nil && b.Why != ""
	}, 2*time.Minute, 5*time.Millisecond)
	require.NoError(t, lock.Rollback(t.Context()))
	var waits int
	for _, line := range lines((<-done).ok()) {
		if parseJSON[view.Bulk](t, line).Why != "" {
			waits++
		}
	}
	require.Equal(t, 1, waits, "one report for all polls and all locked trees")
}

func TestBulkWatchSaysHowToResumeAfterAConnectionError(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	id := f.startBulk(1000, bulk.Spec{Kind: dlq.BulkRetry, Pace: 10})
	done := make(chan result)
	go func() { done <- f.run("bulk", "watch", "1") }()
	require.Eventually(t, func() bool {
		b, err := bulk.Get(t.Context(), pgdb.Of(f.store), id)
		return err == nil && b.Done >= 2
	}, 2*time.Minute, 5*time.Millisecond)
	var got result
	for got.t == nil { // the pool checks and replaces a connection that has been idle for a second
		f.exec(`SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'coppice'`)
		select {
		case got = <-done:
		case <-time.After(10 * time.Millisecond):
		}
	}
	got.fails(exitDatabase, "bulk 1 continues in the background if a reaper is running")
	require.Contains(t, got.err, "coppice bulk watch 1")
}

func TestBulkWatchDrawsABarAndCtrlCLeavesTheBulkAlone(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	id := f.startBulk(1000, bulk.Spec{Kind: dlq.BulkRetry, Pace: 10})
	f.terminal, f.columns = true, 100
	f.env["NO_COLOR"] = "1"
	ctx, interrupt := context.WithCancel(t.Context())
	done := make(chan result)
	go func() { done <- f.runUntil(ctx, "bulk", "watch", "1") }()
	require.Eventually(t, func() bool {
		b, err := bulk.Get(t.Context(), pgdb.Of(f.store), id)
		return err == nil && b.Done >= 2
	}, 2*time.Minute, 5*time.Millisecond)
	interrupt()
	got := <-done
	require.Equal(t, exitInterrupted, got.code)
	require.Contains(t, got.err, "running")
	require.Contains(t, got.err, "of 1,000")
	require.Contains(t, got.err, "bulk 1 continues in the background if a reaper is running")
	require.Contains(t, got.err, "coppice bulk watch 1")
	require.Contains(t, got.err, "coppice bulk pause 1")
	require.Contains(t, got.err, "coppice bulk cancel 1")
	require.NotContains(t, got.err, "context canceled")
	b, err := bulk.Get(t.Context(), pgdb.Of(f.store), id)
	require.NoError(t, err)
	require.Equal(t, dlq.BulkRunning, b.State)
}

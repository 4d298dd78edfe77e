package cli

import (
	"context"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// addLargeTree inserts a tree that is large enough for a progress bar. It returns the root and the job that a cascade
// reaches last.
func (f *fixture) addLargeTree() (root, last tree.ID) {
	f.t.Helper()
	node := tree.New(testJob{})
	for range app.MinProgressJobs {
		node.Add(tree.New(testJob{}))
	}
	plan, err := tree.NewPlan(node)
	require.NoError(f.t, err)
	rows, err := f.store.Insert(f.t.Context(), plan)
	require.NoError(f.t, err)
	return rows[0].ID, rows[1].ID
}

func TestCancellingALargeTreeShowsProgress(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.terminal, f.columns = true, 100
	root, _ := f.addLargeTree()
	got := f.run("tree", "cancel", root.String(), "--yes")
	require.Contains(t, got.ok(), "10,001 of 10,001 jobs cancelled\n")
	require.Contains(t, got.err, "cancel done [10,001 of 10,001 in ")
	root, _ = f.addLargeTree()
	quiet := f.run("tree", "cancel", root.String(), "--yes", "--json")
	require.Equal(t, 10_001, readJSON[view.JobAction](quiet).Changed)
	require.NotContains(t, quiet.err, "done")
}

// runInterrupted runs a command while a row of the table is locked, and interrupts it once it waits for the lock.
func (f *fixture) runInterrupted(table string, locked tree.ID, args ...string) result {
	f.t.Helper()
	f.exec(`ALTER DATABASE ` + pgx.Identifier{f.Name}.Sanitize() + ` SET lock_timeout = '2min'`) // so that the command keeps waiting
	lock, err := f.Pool.Begin(f.t.Context())
	require.NoError(f.t, err)
	defer func() { require.NoError(f.t, lock.Rollback(f.t.Context())) }()
	_, err = lock.Exec(f.t.Context(), fmt.Sprintf(`SELECT FROM %s.%s WHERE id = $1 FOR UPDATE`, f.Schema, table), int64(locked))
	require.NoError(f.t, err)
	ctx, interrupt := context.WithCancel(f.t.Context())
	defer interrupt()
	done := make(chan result, 1)
	go func() { done <- f.runUntil(ctx, args...) }()
	require.Eventually(f.t, func() bool {
		var waits bool
		err := f.Pool.QueryRow(f.t.Context(), `SELECT EXISTS (SELECT FROM pg_stat_activity
			WHERE datname = current_database() AND wait_event_type = 'Lock')`).Scan(&waits)
		return err == nil && waits
	}, 2*time.Minute, 5*time.Millisecond)
	interrupt()
	return <-done
}

func TestInterruptedCancellationIsReportedAndFinishedByAReaper(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	root, last := f.addLargeTree()
	id := root.String()
	got := f.runInterrupted("jobs", last, "tree", "cancel", id, "--yes")
	require.Contains(t, got.out, " of 10,001 jobs cancelled\n")
	got.fails(exitInterrupted, "interrupted: workers or the next reaper pass will close the remaining jobs; "+
		`see "coppice tree show `+id+`", or run the command again to finish now`)
	require.Contains(t, f.run("tree", "explain", id).ok(), "it is being closed")
	trees, _, err := control.TerminatingTrees(t.Context(), pgdb.Of(f.store), 0, 10)
	require.NoError(t, err)
	require.Equal(t, []tree.ID{root}, trees, "a reaper finds it")
	_, err = control.Cascade(t.Context(), pgdb.Of(f.store), root)
	require.NoError(t, err)
	f.run("tree", "cancel", id, "--yes").fails(1, "no job of tree "+id+" is live")
}

func TestCancellationInterruptedBeforeItStartsChangesNothing(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	root, _ := f.addLargeTree()
	f.runInterrupted("jobs", root, "tree", "cancel", root.String(), "--yes").fails(exitInterrupted, "interrupted: no changes made; see")
	trees, _, err := control.TerminatingTrees(t.Context(), pgdb.Of(f.store), 0, 10)
	require.NoError(t, err)
	require.Empty(t, trees)
}

func TestInterruptedActionsPrintPartialResults(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	root, _ := f.addLargeTree()
	got := f.runInterrupted("jobs", root+app.MinProgressJobs, "tree", "hold", root.String())
	got.fails(exitInterrupted, "interrupted: run the command again to continue\n")
	require.Equal(t, "10,000 of 10,001 jobs held\n", got.out)
	require.Contains(t, f.run("tree", "hold", root.String()).ok(), "1 of 10,001 jobs held")

	f.exec(`INSERT INTO {s}.dead_jobs (id, root_id, state, kind, queue, reason, args) SELECT i, i, 'dead', 'k', 'q', 'fatal', ` +
		`'1' FROM generate_series(20001, 25001) i`)
	retry := []string{"dlq", "retry", "--json"}
	for id := 20_001; id <= 25_001; id++ {
		retry = append(retry, strconv.Itoa(id))
	}
	got = f.runInterrupted("dead_jobs", 25_001, retry...)
	got.fails(exitInterrupted, "interrupted: run the command again to continue\n")
	require.Equal(t, 5_000, parseJSON[view.Retry](t, got.out).Jobs)
}

func TestLockTimeoutsNameTheBlockingTransaction(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.addDeadTrees()
	f.insert("jobs", row{"id": 40})
	tx, err := f.Pool.Begin(t.Context())
	require.NoError(t, err)
	defer func() { require.NoError(t, tx.Rollback(t.Context())) }()
	var pid int
	require.NoError(t, tx.QueryRow(t.Context(),
		fmt.Sprintf(`SELECT pg_backend_pid() FROM %s.jobs, %[1]s.dead_jobs d WHERE d.id = 12 FOR UPDATE`, f.Schema)).Scan(&pid))
	f.exec(`ALTER DATABASE ` + pgx.Identifier{f.Name}.Sanitize() + ` SET lock_timeout = '1ms'`)
	ends := fmt.Sprintf("; SELECT pg_terminate_backend(%d) ends it", pid)
	for _, command := range [][]string{
		{"dlq", "retry", "11"},
		{"dlq", "delete", "12", "--yes"},
		{"dlq", "edit", "12", "--priority", "1"},
		{"dlq", "keep", "12"},
		{"job", "hold", "40"},
	} {
		got := f.run(command...)
		got.fails(exitFailed, " is locked by the transaction that ")
		require.Contains(t, got.err, ends)
	}
}

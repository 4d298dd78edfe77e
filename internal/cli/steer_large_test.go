package cli

import (
	"context"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testcheck"
	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// forest inserts a tree that is large enough for a bar, and answers its root and the job that is closed last.
func (w *world) forest() (st *store.Store, root, last tree.ID) {
	w.t.Helper()
	st, err := store.New(w.Pool, w.Schema)
	require.NoError(w.t, err)
	w.t.Cleanup(func() { testcheck.AssertInvariants(w.t, st) })
	node := tree.New(chore{})
	for range meterFrom {
		node.Add(tree.New(chore{}))
	}
	plan, err := tree.NewPlan(node)
	require.NoError(w.t, err)
	rows, err := st.Insert(w.t.Context(), plan)
	require.NoError(w.t, err)
	return st, rows[0].ID, rows[1].ID
}

func TestTheCancellationOfALargeTreeShowsHowFarItIs(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	w := newWorld(t)
	w.terminal, w.columns = true, 100
	_, root, _ := w.forest()
	got := w.run("tree", "cancel", root.String(), "--yes")
	require.Contains(t, got.ok(), "10,001 of 10,001 jobs cancelled\n")
	require.Contains(t, got.err, "cancel done [10,001 of 10,001 in ")
	_, root, _ = w.forest()
	quiet := w.run("tree", "cancel", root.String(), "--yes", "--json")
	require.Equal(t, 10_001, readJSON[view.Steer](quiet).Changed)
	require.NotContains(t, quiet.err, "done")
}

// interrupted runs a command while a row of one of the tables is locked, and interrupts it where it waits for the lock.
func (w *world) interrupted(table string, locked tree.ID, args ...string) said {
	w.t.Helper()
	w.exec(`ALTER DATABASE ` + pgx.Identifier{w.Name}.Sanitize() + ` SET lock_timeout = '2min'`) // which is how long it waits
	lock, err := w.Pool.Begin(w.t.Context())
	require.NoError(w.t, err)
	defer func() { require.NoError(w.t, lock.Rollback(w.t.Context())) }()
	_, err = lock.Exec(w.t.Context(), fmt.Sprintf(`SELECT FROM %s.%s WHERE id = $1 FOR UPDATE`, w.Schema, table), int64(locked))
	require.NoError(w.t, err)
	ctx, interrupt := context.WithCancel(w.t.Context())
	defer interrupt()
	done := make(chan said, 1)
	go func() { done <- w.runUntil(ctx, args...) }()
	require.Eventually(w.t, func() bool {
		var waits bool
		err := w.Pool.QueryRow(w.t.Context(), `SELECT EXISTS (SELECT FROM pg_stat_activity
			WHERE datname = current_database() AND wait_event_type = 'Lock')`).Scan(&waits)
		return err == nil && waits
	}, 2*time.Minute, 5*time.Millisecond)
	interrupt()
	return <-done
}

func TestAnInterruptedCancellationSaysWhatIsLeftAndOthersEndIt(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	w := newWorld(t)
	st, root, last := w.forest()
	id := root.String()
	got := w.interrupted("jobs", last, "tree", "cancel", id, "--yes")
	require.Contains(t, got.out, " of 10,001 jobs cancelled\n")
	got.fails(exitInterrupted, "interrupted: workers or the next reaper pass will close the remaining jobs; "+
		`see "coppice tree show `+id+`", or run the command again to finish now`)
	require.Contains(t, w.run("tree", "explain", id).ok(), "it is being closed")
	trees, _, err := st.ClosingTrees(t.Context(), 0, 10)
	require.NoError(t, err)
	require.Equal(t, []tree.ID{root}, trees, "a reaper finds it")
	_, err = st.Sweep(t.Context(), root)
	require.NoError(t, err)
	w.run("tree", "cancel", id, "--yes").fails(1, "no job of tree "+id+" is live")
}

func TestACancellationThatIsInterruptedBeforeItBeginsSaysSo(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	st, root, _ := w.forest()
	w.interrupted("jobs", root, "tree", "cancel", root.String(), "--yes").fails(exitInterrupted, "interrupted: no changes made; see")
	trees, _, err := st.ClosingTrees(t.Context(), 0, 10)
	require.NoError(t, err)
	require.Empty(t, trees)
}

func TestActsThatAreInterruptedHalfWaySayWhatTheyDid(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	w := newWorld(t)
	_, root, _ := w.forest()
	got := w.interrupted("jobs", root+meterFrom, "tree", "hold", root.String())
	got.fails(exitInterrupted, "interrupted: run the command again to continue\n")
	require.Equal(t, "10,000 of 10,001 jobs held\n", got.out)
	require.Contains(t, w.run("tree", "hold", root.String()).ok(), "1 of 10,001 jobs held")

	w.exec(`INSERT INTO {s}.dead_jobs (id, root_id, state, kind, queue, reason, args) SELECT i, i, 'dead', 'k', 'q', 'fatal', '1' FROM generate_series(20001, 25001) i`)
	retry := []string{"dlq", "retry", "--json"}
	for id := 20_001; id <= 25_001; id++ {
		retry = append(retry, strconv.Itoa(id))
	}
	got = w.interrupted("dead_jobs", 25_001, retry...)
	got.fails(exitInterrupted, "interrupted: run the command again to continue\n")
	require.Equal(t, 5_000, parseJSON[view.Retry](t, got.out).Jobs)
}

// TestActsSayWhoKeepsWhatTheyNeedLocked and do not wait for ever.
func TestActsSayWhoKeepsWhatTheyNeedLocked(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	w := newWorld(t)
	w.deadWood()
	w.put("jobs", row{"id": 40})
	tx, err := w.Pool.Begin(t.Context())
	require.NoError(t, err)
	defer func() { require.NoError(t, tx.Rollback(t.Context())) }()
	var pid int
	require.NoError(t, tx.QueryRow(t.Context(), fmt.Sprintf(`SELECT pg_backend_pid() FROM %s.jobs, %[1]s.dead_jobs d WHERE d.id = 12 FOR UPDATE`, w.Schema)).Scan(&pid))
	w.exec(`ALTER DATABASE ` + pgx.Identifier{w.Name}.Sanitize() + ` SET lock_timeout = '1ms'`)
	ends := fmt.Sprintf("; SELECT pg_terminate_backend(%d) ends it", pid)
	for _, act := range [][]string{{"dlq", "retry", "11"}, {"dlq", "delete", "12", "--yes"}, {"dlq", "edit", "12", "--priority", "1"}, {"dlq", "keep", "12"}, {"job", "hold", "40"}} {
		got := w.run(act...)
		got.fails(exitFailed, " is locked by the transaction that ")
		require.Contains(t, got.err, ends)
	}
}

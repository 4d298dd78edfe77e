package cli

import (
	"context"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// onTicks makes the clock of a watch tick immediately, and runs one step before each tick.
func (f *fixture) onTicks(steps ...func()) {
	f.after = func(time.Duration) <-chan time.Time {
		tick := make(chan time.Time, 1)
		if len(steps) == 0 {
			return tick // never again
		}
		step := steps[0]
		steps = steps[1:]
		step()
		tick <- time.Time{}
		return tick
	}
}

func (f *fixture) finish(state string) func() {
	return func() {
		f.exec(`DELETE FROM {s}.jobs; DELETE FROM {s}.dead_jobs`)
		f.insert("history", row{"id": 1, "state": state, "round": 1})
	}
}

func TestTreeWatchPrintsChangesUntilTheTreeEnds(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addAlbumTree()
	nothing := func() {}
	f.onTicks(nothing, func() { f.exec(`UPDATE {s}.jobs SET state = 'scheduled' WHERE id = 5`) }, nothing, f.finish("completed"))
	require.Equal(t, []string{
		`tree 1: 8 jobs: 2 dead, 1 running, 2 waiting, 1 ready, 2 completed`,
		`tree 1: 8 jobs: 2 dead, 1 running, 2 waiting, 1 scheduled, 2 completed`,
		`tree 1: 3 jobs: 3 completed`,
	}, lines(f.run("tree", "watch", "1").ok()))
}

func TestTreeWatchExitCodeReflectsTheOutcome(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addAlbumTree()
	f.onTicks(f.finish("cancelled"))
	got := f.run("tree", "watch", "1", "--json")
	require.Equal(t, exitFailed, got.code)
	require.Empty(t, got.err)
	objects := lines(got.out)
	require.Len(t, objects, 2)
	require.Equal(t, tree.Cancelled, parseJSON[view.TreeDetail](t, objects[1]).Job.State)

	f.run("tree", "watch", "1000").fails(exitFailed, "job 1000 not found")
}

func TestTreeWatchSucceedsIfNoHistoryIsKept(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addAlbumTree()
	f.onTicks(func() { f.exec(`TRUNCATE {s}.jobs, {s}.dead_jobs, {s}.history`) })
	got := f.run("tree", "watch", "1")
	got.ok()
	require.Contains(t, got.err, "its history is not kept")
}

func TestTreeWatchRedrawsOnATerminal(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addAlbumTree()
	f.terminal, f.columns = true, 200
	f.env["NO_COLOR"] = "1"
	f.onTicks(func() {}, f.finish("completed"))
	drawings := strings.Split(f.run("tree", "watch", "1").ok(), "\x1b[10A\x1b[J") // ten lines up
	require.Len(t, drawings, 3)
	require.Contains(t, drawings[0], "7 stalled chapter")
	require.Contains(t, drawings[2], "1 completed")
}

// brokenPipe is a writer whose reader exits after the first write, like "| head -1".
type brokenPipe struct{ strings.Builder }

func (c *brokenPipe) Write(text []byte) (int, error) {
	if c.Len() > 0 {
		return 0, &os.PathError{Op: "write", Path: "|1", Err: syscall.EPIPE}
	}
	return c.Builder.Write(text)
}

func TestBrokenPipeInterruptsTheCommand(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addAlbumTree()
	var output strings.Builder
	a := f.app(&brokenPipe{}, &output)
	require.Equal(t, exitInterrupted, a.Run(t.Context(), []string{"tree", "show", "1", "--all"}))
	require.Empty(t, output.String())

	// A failed write must also end a command that would otherwise keep running.
	_, err := bulk.Start(t.Context(), pgdb.Of(f.store),
		bulk.Spec{Kind: dlq.BulkDelete, Filter: deadletter.DeadFilter{All: true}, Pace: 1.0 / 3600}, store.By{Actor: "ann"})
	require.NoError(t, err)
	require.Equal(t, exitInterrupted, a.Run(t.Context(), []string{"bulk", "watch", "1", "--json"}))
	require.Contains(t, output.String(), "bulk 1 continues in the background if a reaper is running")
}

func TestInterruptingAWatchLeavesTheTreeAlone(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addAlbumTree()
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	f.after = func(time.Duration) <-chan time.Time {
		interrupt()
		return nil
	}
	got := f.runUntil(ctx, "tree", "watch", "1")
	require.Equal(t, exitInterrupted, got.code)
	require.Empty(t, got.err)
	require.Contains(t, f.run("tree", "show", "1").ok(), "8 jobs")
}

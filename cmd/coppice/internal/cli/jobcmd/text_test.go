package jobcmd

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store"
)

func TestBulkWatcherReportsAWaitOnce(t *testing.T) {
	t.Parallel()
	b := &bulk.Bulk{State: dlq.BulkRunning, Why: "a tree is locked"}
	var stderr strings.Builder
	watcher := &bulkWatcher{app: &app.App{}}
	watcher.app.Out, watcher.app.Err, watcher.app.Env = io.Discard, &stderr, func(string) string { return "" }
	watcher.progress = watcher.app.NewProgress("running", 4)
	watcher.update(*b)
	watcher.update(*b)
	require.Equal(t, "waiting", watcher.label)
	require.Equal(t, b.Why+"\n", stderr.String())
	b.Why = ""
	watcher.update(*b)
	require.Equal(t, "running", watcher.label)
}

func TestRetryOptionsAreDescribed(t *testing.T) {
	t.Parallel()
	require.Equal(t, "delay 1m, spread 30m", describeOptions(deadletter.RestoreOptions{Delay: time.Minute, Spread: 30 * time.Minute}))
}

func TestTreeExplainSaysWhenItExaminedASample(t *testing.T) {
	t.Parallel()
	require.Equal(t, "5,000 live jobs examined (the first and the last); 0 running; the rest by reason:",
		summaryHeading(view.TreeExplanation{Examined: 5_000, AtLeast: true}))
}

func TestAttemptsIncludeLossesAndSnoozes(t *testing.T) {
	t.Parallel()
	require.Equal(t, "2 of 10, lost 1 time, snoozed 3 times",
		describeAttempts(&store.JobRow{Attempt: 2, MaxAttempts: 10, Lost: 1, Snoozes: 3}))
}

func TestTreeListNamesTheHoldOfAStalledTree(t *testing.T) {
	t.Parallel()
	var r store.TreeRow
	r.StalledAt, r.StalledBy = new(time.Now()), 7
	require.NotContains(t, treeNote(r), "held")
	r.Held = true
	require.Regexp(t, `^held; stalled for \S+ by dead letter 7`, treeNote(r))
}

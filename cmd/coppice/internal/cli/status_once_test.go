//go:build unix

package cli

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	rows "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestStatusShowsAFailedStepOnce(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFeeders(t)
	f.define("orders", "fetch")
	f.define("report", "total orders:fetch")
	f.start("orders", 1)
	dead := f.jobs.KillWithError(f.worker, "orders", "the export is empty")
	f.start("report", 1)

	text := f.run("status").ok()
	require.Regexp(t, `(?m)^dead letters +1, in the problems below$`, text)
	require.Contains(t, text, fmt.Sprint("this blocks 1 step in 1 run of report\n    error: the export is empty\n    coppice dlq retry ", dead, "\n"))
	for _, repetition := range []string{"stalled trees", "waiting", "missing period", "causes:"} {
		require.NotContains(t, text, repetition)
	}
	require.Equal(t, exitFailed, f.run("status", "--exit-code").code)

	status := readJSON[view.Status](f.run("status", "--json"))
	require.Equal(t, view.StatusExplained{DeadLetters: 1, StalledTrees: 1, WaitingSteps: 1, Causes: []string{status.Causes[0].ID}}, status.Explained)
	require.EqualValues(t, 1, status.WaitingSteps, "health checks still read the whole counts")
	blocked := f.problems("blocked_steps")[0]
	require.Equal(t, []tree.Remedy{{Action: tree.RemedyRetry, Jobs: []tree.ID{dead}}}, blocked.Remedies)
	require.Equal(t, "2025-03-01", blocked.Period)

	// A dead letter that no problem describes keeps its line and its cause.
	f.jobs.MustInsert(tree.New(storetest.Task{}, tree.Queue("mail")))
	f.jobs.KillWithError(f.worker, "mail", "no such mailbox")
	text = f.run("status").ok()
	require.Regexp(t, `(?m)^dead letters +2; `, text)
	require.Regexp(t, `(?s)causes:.*no such mailbox`, text)
	require.Equal(t, 1, strings.Count(text, "the export is empty"), text)

	// A cause that has other dead letters too is counted without the one that the problem describes.
	f.jobs.MustInsert(tree.New(storetest.Task{}, tree.Queue("mail")))
	f.jobs.KillWithError(f.worker, "mail", "the export is empty")
	require.Regexp(t, `(?m)^ +1  \S+ in 1 tree, besides 1 above `, f.run("status").ok())
	require.Equal(t, map[string]int64{status.Causes[0].ID: 1}, readJSON[view.Status](f.run("status", "--json")).Explained.Shared)

	// A problem has room for one error, so several stay in the list of causes.
	f.start("orders", 2)
	f.jobs.KillWithError(f.worker, "orders", "access denied")
	f.start("report", 2)
	text = f.run("status").ok()
	_, causes, _ := strings.Cut(text, "causes:")
	require.Contains(t, causes, "the export is empty")
	require.Contains(t, causes, "access denied")
	require.NotContains(t, text, "error: ")
}

func TestStatusShowsABlockedScheduleOnce(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	f := fixtureOn(t, k.DB)
	createDated(t, k, "sales")
	passDay := func() {
		require.NoError(t, rows.SkipTime(t.Context(), pgdb.Of(k.Store), 24*time.Hour))
		f.schedule("run --once").ok()
	}
	passDay()
	k.KillWithError(k.Worker(), "sales", "no data")
	f.schedule("run --once").ok()
	const blocked, missing = `schedule sales starts nothing while its run 1 is stalled.*\n`, `schedule sales has \d missing period.*\n`
	require.Regexp(t, `problems:\n  `+missing+`    `+blocked+`    error: no data\n    coppice dlq retry --dry-run --tree 1\n$`, f.run("status").ok())

	// The next period is skipped, and cannot be made up while the run is in the way.
	passDay()
	require.Regexp(t, `problems:\n  `+blocked+`    `+missing+`    error: no data\n    coppice tree explain 1\n$`, f.run("status").ok())
}

//go:build unix

package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestAnotherUploadDoesNotSkipAnAlert(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := newServedDir(t, "name: p\nsteps: {load: {command: [sh, do, load]}}\non_failure: {command: [sh, do, alert], queue: alerts}\n")
	d.write("broken", "load\nalert\n")
	d.insertRun()
	d.serveFile()
	d.write("broken", "")
	d.insertRun()
	d.serveFile().ok()
	d.ran("alert load load")
	d.do("dlq retry --queue alerts --yes")
	d.serveFile().ok()
	d.ran("alert")
}

func TestUploadsOfOneDayDoNotOutdateEachOther(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := newServedDir(t, "name: p\nparams: {day: {date: 0d}}\nsteps:\n  extract: {script: sh do extract && echo 1}\n"+
		"  load: {after: extract, command: [sh, do, load]}\n")
	d.serveFile()
	for _, repair := range []string{"dlq retry --tree ", "tree rerun --from load --replace --downstream "} {
		for _, broken := range []string{"load\n", ""} {
			d.write("broken", broken)
			d.insertRun()
			d.serveFile()
			d.ran("extract load")
		}
		d.do("%s%s --yes", repair, d.column("SELECT root_id FROM {s}.dead_jobs"))
		d.serveFile().ok()
		d.ran("load")
		require.Empty(t, d.outdatedSteps())
		require.Equal(t, "0", d.column("SELECT count(*) FROM {s}.jobs"), "the failed upload is no longer stalled")
	}
}

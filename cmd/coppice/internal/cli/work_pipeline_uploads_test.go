//go:build unix

package cli

import (
	"testing"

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

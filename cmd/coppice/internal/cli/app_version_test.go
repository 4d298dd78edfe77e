//go:build unix

package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestDeadLettersShowAndKeepTheirVersion(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	f := newFixture(t)
	f.run("work", "--kind", "k", "--app-version", "a\nb", "--", "true").fails(exitUsage, "invalid version")
	var id string
	for _, release := range [][2]string{{"7.30", "true"}, {"7.31", "echo no >&2; exit 1"}} {
		for range 2 {
			id = f.insertDocument(`{"kind": "k", "max_attempts": 1}`)
		}
		f.workUntilIdle(release[1], "--kind", "k", "--app-version", release[0])
	}
	require.Regexp(t, `(?s)version:? +7\.31\n.*attempt 1.*, version 7\.31\n`, f.do("job show %s", id))
	require.Contains(t, f.do("job logs %s", id), ", version 7.31\n")
	require.Contains(t, f.do("dlq causes"), "version: 7.31 (2)\n")
	require.Equal(t, []view.VersionCount{{Version: "7.31", Count: 2}}, readJSON[view.DeadCauses](f.run("dlq", "causes", "--json")).Causes[0].Versions)
	require.Regexp(t, `version 7\.31: 100% of dead, 0% of completed\n.* 7\.30 \(2\)\n +--where .?version=`, f.do("dlq compare"))
	require.NotContains(t, f.do("dlq retry --all --dry-run"), "warning")
	require.Regexp(t, `("version":"7\.31".*){3}`, f.do("dlq export %s", id))
	for _, action := range []string{"dismiss", "undismiss", "complete --result null"} {
		f.do("dlq %s %s --why checked --yes", action, id)
		require.Equal(t, "7.31", f.shownJob(id).Version, action)
	}
}

func TestTheGridShowsTheVersionsOfRowsAndReusedSteps(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	k := storetest.New(t)
	f := fixtureOn(t, k.DB)
	f.stdin = `{"kind": "task", "children": [{"kind": "task", "key": "extract", "children": [{"kind": "task"}]},
		{"kind": "task", "key": "load", "after": ["extract"]}]}`
	f.schedule("create sales --job @- --cron @manual").ok()
	f.schedule("trigger sales").ok()
	k.CompleteNext(k.WorkerOfVersion("7.30"), "default", 1)
	k.CompleteNext(k.WorkerOfVersion("7.31"), "default", 1)
	k.FinishAll(k.WorkerOfVersion("7.32"), "default")
	f.do("tree rerun 1 --from load --yes")
	k.FinishAll(k.WorkerOfVersion("7.33"), "default")
	require.Regexp(t, `VERSION.*\n.* 7\.30,7\.31,7\.32 .*\n.*rerun.* 7\.30,7\.31,7\.33 `, f.schedule("show sales").ok())
	require.Contains(t, f.do("worker list"), "version 7.33")
}

//go:build unix

package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

const stallingPipeline = `name: sales
schedule: {cron: '@daily', end: 2024-12-31, overlap: allow, pace: 1000/s}
params:
  region: eu
  target: prod
steps:
  fetch: {script: 'true'}
  load: {after: fetch, script: 'false'}
  report: {after: load, script: 'true'}
`

func TestARefusedEditSuggestsOnlyParamsThatTheFileStillHas(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := newServedDir(t, stallingPipeline)
	root := d.insertRun()
	d.edit("  target: prod\n", "")
	d.serveFile()
	d.runWords("job edit --set target=staging "+root).fails(exitFailed, "no longer has that param")
	d.followRefusal(d.runWords("job edit --set region=us "+root), "schedule trigger sales --param region=us")
}

func TestARetryOfATreeIsSuggestedOnlyIfItRestoresSomething(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := newServedDir(t, stallingPipeline)
	root := d.insertRun()
	d.serveFile()
	d.runWords("dlq retry "+root).fails(exitFailed, "coppice dlq retry --tree "+root+"\n")
	d.do("tree cancel --yes %s", root)
	d.followRefusal(d.runWords("dlq retry "+root), "dlq retry --tree "+root+" --dry-run")

	orphan := d.column(`SELECT id FROM {s}.dead_jobs`)
	preview := "dlq retry --id " + orphan + " --dry-run"
	require.Contains(t, d.runWords("dlq complete --result 1 --why done --yes "+orphan).out, "coppice "+preview)
	require.Contains(t, d.runWords(preview).ok(), "coppice tree rerun "+root)
}

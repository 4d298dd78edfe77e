//go:build unix

package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
)

func TestNewRunWithTheSameParamsSupersedesADeadCleanup(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, cleanedPipeline)
	d.env[app.KeysEnv] = "k1:" + strings.Repeat("A", 43) + "="
	for _, day := range []string{"2020-01-01", "2021-01-01", "2022-01-01"} {
		d.write("broken", "load-"+day+"\nclean-"+day+"\n")
		d.insertRun("day=" + day)
		d.serveFile()
	}
	d.exec("UPDATE {s}.failures SET kind = NULL, args = NULL, created_at = NULL") // as in release 0.4.0
	d.write("broken", "")
	d.write("ran", "")
	d.write("p.yaml", strings.Replace(cleanedPipeline, "params: {", "params: {region: eu, ", 1))
	d.insertRun("day=2020-01-01")
	d.do("tree insert %s --param day=2021-01-01 --param region=us --allow pending", d.path("p.yaml"))
	d.serveFile().ok()
	d.exec("DELETE FROM {s}.history")
	d.do("tree insert %s --param day=2022-01-01 --allow pending", d.path("p.yaml")) // this repair is still live when its cleanup is retried

	refusal := d.do("dlq retry --queue cleanup --yes")
	assert.Contains(t, refusal, "belongs to an earlier failure")
	assert.NotContains(t, strings.ToLower(refusal), "by id")
	assert.Contains(t, d.do("dlq retry --yes %s", d.column("SELECT id FROM {s}.dead_jobs WHERE queue = 'cleanup'")), "workers skip")
	d.serveFile("--kind", "p:on_failure").ok()
	d.ran("clean-2021-01-01 load-2020-01-01 load-2021-01-01")
}

func TestCancellingAReplacedRunCleansNothing(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, cleanedPipeline)
	hung := d.insertRun("day=2020-01-01")
	d.do("tree hold --yes %s", hung)
	d.insertRun("day=2020-01-01")
	d.serveFile().ok()
	d.do("tree cancel --yes %s", hung)
	d.serveFile().ok()
	d.ran("load-2020-01-01")

	d.do("tree cancel --yes %s", d.insertRun("day=2020-01-01")) // now the failure is the latest outcome
	d.serveFile().ok()
	d.ran("clean-2020-01-01")
}

func TestAnotherTickDoesNotSupersedeAFailureJob(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, strings.Replace(cleanedPipeline, "{date: 0d}", "all", 1))
	d.write("broken", "load-all\nclean-all\n")
	d.serveFile().ok()
	d.do("schedule backfill p --from 2020-01-01 --to 2020-01-01 --yes")
	d.serveFile()
	d.write("broken", "")
	d.do("schedule backfill p --from 2021-01-01 --to 2021-01-01 --yes")
	d.serveFile().ok()
	d.do("dlq retry --queue cleanup --yes")
	d.serveFile().ok()
	d.ran("clean-all clean-all load-all load-all")
}

func TestRerunOfACancelledRunNamesItsRejection(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "name: p\nsteps: {ok: {wait_for: approval}}\n")
	run := d.insertRun()
	d.do("signal reject %s --why fraud --yes", d.column("SELECT max(id) FROM {s}.jobs"))
	d.do("tree cancel --yes %s", run)
	d.run("tree", "rerun", run, "--dry-run").fails(exitFailed, "fraud (use --allow decided)")
}

package cli

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestTheStatusReportsFilesThatAWorkerOrAScheduleHasNotTakenUp(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const first = "steps:\n  load: {script: ':'}\n  approve: {wait_for: go}\n"
	w := startReloading(t, newFixture(t))
	w.deploy("sales", first)
	w.run("schedule", "create", "yearly", "--cron", "@yearly", "--job", w.path("p/sales.yaml")).ok()
	awaitStatus := func(text string, has bool) {
		t.Helper()
		require.Eventually(t, func() bool { return strings.Contains(w.run("status").out, text) == has }, time.Minute, 200*time.Millisecond, text)
	}

	w.put("sales", first+"  check: {script: ':'}\n")
	awaitStatus("the files on disk have differed", true)
	w.run("status", "--exit-code").ok()
	w.reload()
	awaitStatus("the files on disk have differed", false)
	awaitStatus("schedule yearly was created from an older file, and runs without sales:check;", true)
	assert.Equal(t, exitFailed, w.run("status", "--exit-code").code)
	w.run("schedule", "update", "yearly", "--job", w.path("p/sales.yaml"), "--yes").ok()
	awaitStatus("older file", false)
	w.run("status", "--exit-code").ok()
}

func TestARollbackByRestartAppliesAtOnce(t *testing.T) {
	t.Parallel()
	const first = yearlyPeriodsHeader + "  load: {command: [sh, do, load]}\n"
	d := newServedDir(t, first)
	d.serveFile()
	d.write("p.yaml", first+"  extra: {command: [sh, do, extra]}\n")
	d.serveFile()
	d.write("p.yaml", first)
	d.serveFile()
	assert.Equal(t, "false", d.column(`SELECT job::text LIKE '%extra%' FROM {s}.schedules`))
}

func TestARollbackAfterACrashAppliesAtOnce(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const first = "steps:\n  load: {script: ':'}\n"
	w := startReloading(t, newFixture(t), "--lease", "1h")
	w.deploy("p", first)
	w.deploy("p", first+"  extra: {script: ':'}\n")
	w.awaitColumn("true", `SELECT job::text LIKE '%extra%' FROM {s}.schedules`)
	require.NoError(t, w.process.Process.Kill())
	_ = w.process.Wait()
	w.put("p", first)
	w.run("work", "--config", w.path("p"), "--until-idle").ok()
	assert.Equal(t, "false", w.column(`SELECT job::text LIKE '%extra%' FROM {s}.schedules`))
}

func TestTheSalesExampleKeepsItsTotalsThroughADeployedFix(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, data := range map[string]string{"outside the folder": "$1/data", "beside the programs": "."} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := &reloadingWorker{pipelineDir: &pipelineDir{newFixture(t), t.TempDir()}}
			require.NoError(t, exec.CommandContext(t.Context(), "sh", "-ec", `cp -R ../../../../examples/sales "$1/v2"; cd "$1"; rm v2/report.yaml
				sed -i 's/Berlin}/Berlin, end: 2025-04-01}/; s/max_attempts: 2/max_attempts: 1/' v2/sales.yaml
				echo "defaults: {env: {DATA: '`+data+`'}}" >> v2/sales.yaml
				cp -R v2 v1; sed -i '2i [ $1 != rome ] || exit 1' v1/extract; ln -s v1 p`, "sh", w.dir).Run())
			w.launch()
			w.awaitColumn("sales", `SELECT name FROM {s}.schedules`)
			w.run("schedule", "backfill", "sales", "--period", "2025-03-02", "--yes").ok()
			w.awaitColumn("2", `SELECT count(*) FROM {s}.history WHERE kind = 'sales:extract'`)
			w.awaitColumn("stalled", `SELECT state FROM {s}.periods`)

			require.NoError(t, os.Remove(w.path("p")))
			require.NoError(t, os.Symlink("v2", w.path("p")))
			log := w.reload()
			if data == "." {
				assert.Contains(t, log, "warning: sales has unfinished runs")
				return
			}
			assert.NotContains(t, log, "warning")
			w.run("dlq", "retry", "--queue", "sales", "--yes").ok()
			w.awaitColumn("true", `SELECT result::text LIKE '%in 3 shops%' FROM {s}.history WHERE kind = 'sales:load'`)
		})
	}
}

package cli

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestStepIsNotRepeatedAfterAnOutageThatOutlastsItsLease(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := onOwnServer(t)
	d.write("p.yaml", "name: p\nsteps: {pay: {script: 'echo pay >> ran; exec sleep 600'}}\non_failure: {script: echo alert >> ran}\n")
	d.insertRun()
	worker := d.spawnWorker("p.yaml", "--lease", "3s")
	d.awaitText("ran", "pay", 1)
	d.exec(`ALTER ROLE app NOLOGIN`)
	d.exec(`SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE usename = 'app'`)
	d.awaitText("p.yaml.log", "handlers are cancelled", 1)
	d.exec(`ALTER ROLE app LOGIN`)
	d.awaitColumn("p:on_failure", "SELECT kind FROM {s}.history")
	d.shutDown(worker)
	d.ran("alert pay")
	assert.Equal(t, "p:pay", d.column("SELECT kind FROM {s}.dead_jobs WHERE reason = 'lost'"))
}

package cli

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFanOutOfAChildSurvivesBrokenConnections(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, `name: p
steps:
  parent:
    script: echo '{"kind":"child"}' > "$COPPICE_FAN_OUT_FILE"
    finalizer: ["true"]
    max_running: 2
kinds:
  child:
    script: sh do child; until [ -e go ]; do sleep 0.02; done; echo '{"kind":"leaf"}' > "$COPPICE_FAN_OUT_FILE"
    finalizer: ["true"]
  leaf: {command: [sh, do, leaf]}
`)
	d.insertRun()
	worker := d.spawnWorker("p.yaml", "--lease", "2m")
	d.awaitText("ran", "child", 1)
	tx, err := d.Pool.Begin(t.Context())
	require.NoError(t, err)
	defer tx.Rollback(context.Background())
	_, err = tx.Exec(t.Context(), "LOCK TABLE "+d.Schema+".jobs")
	require.NoError(t, err)
	d.write("go", "")
	for range 3 { // the worker looks for the child's step
		d.awaitColumn("true", `SELECT coalesce(bool_or(pg_terminate_backend(pid, 60000)), false) FROM pg_stat_activity
			WHERE datname = current_database() AND wait_event = 'relation' AND query LIKE 'WITH RECURSIVE up AS%'`)
	}
	require.NoError(t, tx.Rollback(t.Context()))
	d.awaitColumn("", "SELECT id FROM {s}.jobs")
	d.shutDown(worker)
	d.ran("child leaf")
}

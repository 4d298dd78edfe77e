//go:build unix

package cli

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestALogThatASuccessLostDoesNotSelectItsJob(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, `kinds:
  silent: {command: ["true"]}
  completes: {command: [sh, -c, 'echo paid >&2']}
  snoozes: {command: [sh, -c, 'echo paid >&2; echo snooze 48h > "$COPPICE_OUTCOME_FILE"']}
  parent: {command: [sh, -c, 'echo paid >&2; cp child "$COPPICE_FAN_OUT_FILE"'], finalizer: ["true"]}`)
	d.write("child", `{"kind": "silent"}`)
	d.exec(`INSERT INTO {s}.queues (name, keep_logs) VALUES ('default', 'all') ON CONFLICT (name) DO UPDATE SET keep_logs = 'all';
		ALTER TABLE {s}.job_logs ADD CONSTRAINT refused CHECK (false)`)
	for _, kind := range []string{"completes", "snoozes", "parent"} {
		d.insertDocument(`{"kind": "` + kind + `"}`)
	}
	d.serveFile().ok()
	d.do("reaper run --drain")
	found := d.runWords("job search --where log!~paid")
	require.Contains(t, found.ok(), "silent")
	require.Contains(t, found.err, "left out 3 jobs")

	d.exec(`DELETE FROM {s}.history`)
	d.do("reaper run --drain")
	require.Equal(t, "1", d.column(`SELECT count(*) FROM {s}.expected_logs`), "only that of the live job stays")
}

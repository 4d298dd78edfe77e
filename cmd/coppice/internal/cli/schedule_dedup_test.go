package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestScheduleCommandsWarnOfAKeyThatOutlastsATick(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	const warning = "a job keeps its dedup key for 2d"
	created := f.run("schedule", "create", "s", "--cron", "@daily", "--job", `{"kind": "sync", "dedup_key": "k", "dedup_for": "48h"}`)
	created.ok()
	require.Contains(t, created.err, "warning: "+warning)
	require.Equal(t, 1, strings.Count(created.err, warning))
	require.NotContains(t, f.run("schedule", "update", "s", "--cron", "@weekly").err, warning)
	f.exec(`INSERT INTO {s}.queues (name, hidden) VALUES ('default', true)`)
	require.Contains(t, f.run("schedule", "update", "s", "--cron", "@hourly", "--dry-run", "--json").ok(), warning)
}

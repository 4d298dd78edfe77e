package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
)

func TestMissingPeriodsAreListedGivenUpAndBackfilled(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.schedule("create s --kind k --zone Europe/Berlin --missed skip --cron @daily").ok()
	f.exec(`UPDATE {s}.schedules SET params = '[{"name": "day", "date": "-1d"}]', cursor_at = '2025-03-01', due_at = '2025-03-02', end_at = '2025-03-05'`)
	f.schedule("run --once").ok()
	require.Regexp(t, `2025-03-04 +Wed 2025-03-05 00:00:00 \+01:00 +skipped \(missing\)`, f.schedule("periods s --missing").ok())

	for words, want := range map[string]string{
		"give-up s --period 2025-03-02":              "pass --why",
		"give-up s --why closed":                     "pass --period",
		"give-up s --missing --period= --why closed": "--period is empty",
		"give-up s --missing --why closed":           "This gives up 4 periods of s (2025-03-01 to 2025-03-04)",
		"periods s --cursor x":                       "invalid cursor",
		"backfill s --period March":                  "YYYY-MM-DD",
		"backfill s --missing --skip=":               "--skip is empty",
		"backfill s --cancel --period 2025-03-02":    "--cancel cannot be used",
	} {
		f.schedule(words).fails(exitUsage, want)
	}
	require.Equal(t, "gave up 1 period of s (2025-03-02)\n", f.schedule("give-up s --period 2025-03-02 --why closed --yes").ok())
	require.Contains(t, f.run("audit", "--action", "give-up").ok(), "closed")
	require.Equal(t, "given_up", readJSON[[]view.SchedulePeriod](f.schedule("periods s --period 2025-03-02 --json"))[0].State)

	const days = "(day=2025-03-01, day=2025-03-03 to day=2025-03-04)"
	f.schedule("backfill s --from 2025-03-02 --dry-run").fails(exitOK, "day=2025-03-02: left out as given up")
	require.Equal(t, "backfill of 3 ticks started "+days+"\n", f.schedule("backfill s --missing --yes").ok())
	require.Contains(t, f.schedule("show s").ok(), "running: 0 of 3 ticks "+days)
}

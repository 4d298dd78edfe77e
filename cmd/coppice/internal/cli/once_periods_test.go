//go:build unix

package cli

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestOnceOnlyStepOfAnExpiredPeriodAsks(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := newPayroll(t, payrollPipeline)
	d.runAndServe(backfillPayday)
	d.ran("book-pay load pay")
	d.expireHistory()
	d.exec(`UPDATE {s}.periods SET changed_at = changed_at - interval '401 days'; UPDATE {s}.once_work SET due_at = now()`)
	_, _, err := period.Purge(t.Context(), pgdb.Of(d.store), period.DefaultRetention)
	require.NoError(t, err)
	removed, _, err := retention.PurgeOnceWork(t.Context(), pgdb.Of(d.store))
	require.NoError(t, err)
	require.EqualValues(t, 1, removed)

	assert.Contains(t, d.runAndServe(backfillPayday), "the record of its period has expired")
	d.ran("load")
	require.Len(t, d.undecided(), 1)
	d.runAndServe("dlq retry --yes " + d.undecided()[0])
	d.ran("book-pay pay")
	d.runAndServe(backfillPayday)
	d.ran("book-pay load")
	d.runAndServe("schedule backfill p --period 2024-01-01 --yes")
	d.ran("book-pay load pay")
}

func TestOnceOnlyStepAsksAfterItsTickHasMoved(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct {
		before, ran, after, next, later string
		asks                            bool
	}{
		"monthly":              {"0 0 25 * *", "2024-12-25..2025-01-25", "0 0 28 * *", "2025-01-28", "2025-02-28", true},
		"weekly":               {"0 0 * * 1", "2025-01-06", "0 0 * * 3", "2025-01-08", "2025-01-15", true},
		"to another hour":      {"0 0 25 * *", "2025-01-25", "0 6 25 * *", "2025-02-25", "2025-03-25", false},
		"without the weekends": {"0 0 * * *", "2025-01-03..2025-01-05", "0 0 * * 1-5", "2025-01-06", "2025-01-07", false},
		"twice as often":       {"0 0 1 * *", "2025-01-01", "0 0 1,15 * *", "2025-01-15", "2025-02-01", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newServedDir(t, "name: p\nschedule: '"+c.before+"'\nparams: {day: {date: 0d}}\nsteps:\n  pay: {once: true, command: [sh, do, pay]}\n")
			d.serveFile()
			d.runAndServe("schedule backfill p --yes --period " + c.ran)
			d.write("ran", "")
			d.edit(c.before, c.after)
			d.serveFile()

			d.runAndServe("schedule backfill p --yes --period " + c.next)
			if c.asks {
				d.ran("")
				require.Len(t, d.undecided(), 1)
				d.runAndServe("dlq complete --yes --why paid --result null " + d.undecided()[0])
			} else {
				d.ran("pay")
			}
			d.runAndServe("schedule backfill p --yes --period " + c.later)
			d.ran("pay")
		})
	}
}

//go:build unix

package cli

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/reaper"
)

func TestOperatorsRetentionLastsUntilTheProgramsSettingChanges(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	audit := func() view.ReaperRetention {
		return readJSON[[]view.ReaperRetentionDetail](f.run("reaper", "retention", "--json"))[0].ReaperRetention
	}
	program := func(keep time.Duration) *reaper.Reaper {
		r, err := reaper.New(f.store, reaper.Config{KeepAudit: &keep, Rescue: "@yearly", Upkeep: "@yearly"})
		require.NoError(t, err)
		return r
	}
	require.Equal(t, view.ReaperRetention{Name: "audit", Seconds: new(reaper.DefaultKeepAudit.Seconds()), Default: true}, audit())
	r := program(time.Hour)
	require.NoError(t, r.Start())
	require.Eventually(t, testdb.Paced(func() bool { return !audit().Default }), time.Minute, time.Millisecond, "before any pass")
	require.NoError(t, r.Stop(t.Context()))

	f.run("reaper", "retention", "--keep-audit", "30s").fails(exitUsage, "--yes")
	require.Regexp(t, `audit +forever\n`, f.run("reaper", "retention", "--keep-audit", "forever").ok())
	require.NoError(t, program(time.Hour).Pass(t.Context()))
	require.Nil(t, audit().Seconds)
	require.NoError(t, program(time.Minute).Pass(t.Context()))
	require.Equal(t, new(60.0), audit().Seconds)
	require.Equal(t, "3", f.text(`SELECT count(*)::text FROM coppice.audit WHERE action = 'audit_retention'`))
}

func TestAnExpiredLocalRunIsAbandonedAndCanRunAgain(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := failInRow(t)
	const left = `SELECT ((SELECT count(*) FROM coppice.jobs) + (SELECT count(*) FROM coppice.dead_jobs) + (SELECT count(*) FROM coppice.queues))::text`
	before := d.text(left)
	d.run("reaper", "retention", "--yes", "--keep-local-runs", "1d").ok()
	d.run("reaper", "run").ok()
	require.Equal(t, before, d.text(left))
	d.exec(`UPDATE {s}.retentions SET keep = '1 microsecond'`)
	d.run("reaper", "run").ok()
	require.Equal(t, "0", d.text(left))
	d.write("broken", "")
	d.start().ok()
}

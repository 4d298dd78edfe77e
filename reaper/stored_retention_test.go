package reaper_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/reaper"
)

const (
	addOldRecords = `INSERT INTO coppice.audit (at, action, actor) VALUES (now() - interval '500 days', 'old', 'ann');
		INSERT INTO coppice.job_errors (at, job_id, root_id, attempt, round, outcome, error)
		VALUES (now() - interval '500 days', 1, 1, 1, 0, 'error', 'old');
		INSERT INTO coppice.bulks (kind, state, actor, options, matched, chunk, filter, finished_at)
		VALUES ('retry', 'done', 'y', '{}', 0, 1, '{}', now() - interval '500 days');
		INSERT INTO coppice.queues (name, idle_since) VALUES ('old', now() - interval '500 days')`
	countOldRecords = `SELECT (SELECT count(*) FROM coppice.audit WHERE action = 'old') + (SELECT count(*) FROM coppice.job_errors)
		+ (SELECT count(*) FROM coppice.bulks) + (SELECT count(*) FROM coppice.queues)`
)

func TestReaperWithoutASettingAppliesAnothersRetention(t *testing.T) {
	t.Parallel()
	s, db := newStore(t)
	drain := func(keep *time.Duration) int {
		r := newReaper(t, s, reaper.Config{KeepAudit: keep, KeepErrors: keep, KeepIdle: keep})
		require.NoError(t, r.Drain(t.Context(), reaper.DrainOptions{}))
		return queryInt(t, db, countOldRecords)
	}
	exec(t, db, addOldRecords)
	for _, keep := range []time.Duration{0, 600 * 24 * time.Hour} {
		require.Equal(t, 4, drain(&keep))
		require.Equal(t, 4, drain(nil))
	}
	require.Zero(t, drain(new(time.Hour)))
}

func TestDefaultRetentionWaitsWhileReapersOfAnOlderReleaseRun(t *testing.T) {
	t.Parallel()
	s, db := newStore(t)
	exec(t, db, addOldRecords+`; INSERT INTO coppice.passes (name, host, pid) VALUES ('history', 'older', 1)`)
	r := newReaper(t, s, reaper.Config{})
	require.NoError(t, r.Drain(t.Context(), reaper.DrainOptions{}))
	require.Equal(t, 4, queryInt(t, db, countOldRecords))
	exec(t, db, `UPDATE coppice.passes SET started_at = now() - interval '8 days' WHERE host = 'older'`)
	require.NoError(t, r.Drain(t.Context(), reaper.DrainOptions{}))
	require.Zero(t, queryInt(t, db, countOldRecords))
}

// The deprecated methods run the statements of older reapers.
func TestOlderReapersCannotShortenAStoredRetention(t *testing.T) {
	t.Parallel()
	s, db := newStore(t)
	exec(t, db, addOldRecords)
	forever := new(time.Duration)
	require.NoError(t, newReaper(t, s, reaper.Config{KeepAudit: forever, KeepErrors: forever, KeepIdle: forever}).Pass(t.Context()))
	_, err := retention.PurgeAudit(t.Context(), pgdb.Of(s), reaper.DefaultKeepAudit)
	require.NoError(t, err)
	_, err = bulk.Purge(t.Context(), pgdb.Of(s), reaper.DefaultKeepAudit)
	require.NoError(t, err)
	_, _, err = retention.PurgeErrors(t.Context(), pgdb.Of(s), reaper.DefaultKeepErrors, 0)
	require.NoError(t, err)
	require.Equal(t, 4, queryInt(t, db, countOldRecords))
	exec(t, db, `DELETE FROM coppice.audit; DELETE FROM coppice.job_errors; DELETE FROM coppice.bulks`)
	require.Equal(t, 1, queryInt(t, db, countOldRecords), "other deletes are not affected")
}

package reaper_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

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

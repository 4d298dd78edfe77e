package reaper_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/reaper"
)

func TestPurgeWarnsThatItIsBehind(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	k.Exec(`INSERT INTO coppice.queues (name, dead_retention) VALUES ('mail', '1 day');
		INSERT INTO coppice.dead_jobs (id, root_id, state, reason, kind, queue, args, failed_at, kept)
		SELECT id, id, 'dead', 'fatal', 'k', 'mail', '{}', now() - interval '2 days', id = 1
		FROM (SELECT nextval('coppice.job_ids') AS id FROM generate_series(1, 3001)) i`)
	var log strings.Builder
	config := reaper.Config{Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))}
	r := newReaper(t, k.Store, config)
	require.NoError(t, r.Pass(t.Context()))
	require.Regexp(t, `is behind.* queue=mail limit_per_pass=1000 left_at_least=2000`, log.String())

	log.Reset()
	require.NoError(t, r.Pass(t.Context()))
	require.Empty(t, log.String(), "it has just warned")
	require.NoError(t, newReaper(t, k.Store, config).Pass(t.Context()))
	require.Empty(t, log.String(), "the pass reached its limit, but left only the kept one")
	require.Equal(t, 1, k.QueryInt(`SELECT count(*) FROM coppice.dead_jobs`))
}

package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestReaperRunWarnsThatThePurgeIsBehind(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.exec(`INSERT INTO {s}.queues (name, dead_retention) VALUES ('mail', '1 day');
		INSERT INTO {s}.dead_jobs (id, root_id, state, reason, kind, queue, args, failed_at, kept)
		SELECT id, id, 'dead', 'fatal', 'k', 'mail', '{}', now() - interval '2 days', id = 1
		FROM (SELECT nextval('{s}.job_ids') AS id FROM generate_series(1, 1003)) i`)
	first := f.run("reaper", "run", "--json")
	first.ok()
	require.Contains(t, first.err, "warning: the purge of queue mail is behind by at least 2 expired dead letters")
	require.NotContains(t, f.run("reaper", "run").err, "behind")
}

package migrations_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/migrations"
)

func TestTheUpgradeSparesTheTreesOfUnfinishedRetries(t *testing.T) {
	t.Parallel()
	ctx, pool := t.Context(), database(t)
	m := migrator(t, pool, migrations.DefaultSchema)
	require.NoError(t, second(m.UpTo(ctx, 151)))
	exec(t, pool, `GRANT SELECT, DELETE ON coppice.dead_jobs TO pg_monitor;
		INSERT INTO coppice.dead_jobs (id, root_id, queue, kind, args, state, reason, failed_at)
		SELECT i, i, 'q' || i, 'k', '{}', 'dead', 'fatal', now() - interval '1 day' FROM generate_series(1, 5) i;
		INSERT INTO coppice.bulks (kind, state, actor, options, matched, chunk, ids, filter, finished_at) VALUES
			('retry', 'paused', 'ann', '{}', 1, 1, '{1}', NULL, NULL),
			('retry', 'paused', 'ann', '{}', 1, 1, NULL, '{"all": true}', NULL),
			('retry', 'paused', 'ann', '{}', 1, 1, NULL, '{"queue": "q3"}', NULL),
			('delete', 'paused', 'ann', '{}', 1, 1, '{4}', NULL, NULL),
			('retry', 'cancelled', 'ann', '{}', 1, 1, '{5}', NULL, now());
		INSERT INTO coppice.job_bulk_entries (bulk_id, list, ids) VALUES (2, 0, '{2}')`)
	require.NoError(t, second(m.Up(ctx)))

	var spared string
	require.NoError(t, pool.QueryRow(ctx, `SELECT string_agg(bulk_id || '=' || roots::text, ' ' ORDER BY bulk_id) FROM coppice.selected_trees`).Scan(&spared))
	require.Equal(t, "1={1} 2={2} 3={3}", spared)
	for _, table := range []string{"selected_trees", "archive_batches"} {
		var got []bool
		require.NoError(t, pool.QueryRow(ctx, `SELECT array_agg(has_table_privilege('pg_monitor', $1::text, p) ORDER BY n)
			FROM unnest(ARRAY['SELECT', 'INSERT', 'DELETE']) WITH ORDINALITY AS u(p, n)`, "coppice."+table).Scan(&got))
		require.Equal(t, []bool{true, false, true}, got, table)
	}
}

package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestSearchFillsItsPageOnASlowServer(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	// Reading job 900 takes longer than one call of a search may, so the first call ends with one of the four matches.
	f.exec(`INSERT INTO coppice.history (id, root_id, state, queue, kind, args)
			SELECT i, i, 'completed', 'q', CASE WHEN i IN (1, 300, 600, 900) THEN 'rare' ELSE 'usual' END, '{}' FROM generate_series(1, 1000) i;
		SELECT setval('coppice.job_ids', 1000);
		ALTER TABLE coppice.history ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
		CREATE POLICY slow ON coppice.history USING (CASE WHEN id = 900 THEN pg_sleep(0.26) IS NOT NULL ELSE true END)`)
	first := readJSON[view.SearchResult](f.runWords("job search --kind rare --limit 3 --json"))
	f.exec(`ALTER TABLE coppice.history DISABLE ROW LEVEL SECURITY`)
	require.Len(t, first.Jobs, 3)

	rest := readJSON[view.SearchResult](f.runWords("job search --kind rare --json --before " + first.Next.String()))
	require.Len(t, rest.Jobs, 1)
	require.EqualValues(t, 1, rest.Jobs[0].ID)
	require.Zero(t, rest.Next)
}

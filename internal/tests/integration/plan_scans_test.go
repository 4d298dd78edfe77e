package integration_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/attempt"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// In a row comparison PostgreSQL ends an index scan only by the first column, and reads all later entries. That shows in the page
// count, but not in the rows read or removed.
func TestIndexScansStopAtEndOfRange(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := storetest.NewTables(t)
	// One tree: a thousand parents below its root, with twenty children each in every table. Most of it sorts after the first parent.
	f.Exec(storetest.DisableAutovacuumSQL + `
		CREATE TEMP TABLE seed AS SELECT i AS id, CASE WHEN i = 1 THEN NULL WHEN i <= 1001 THEN 1 ELSE 2 + (i - 1002) / 60 END AS parent FROM generate_series(1, 61001) i;
		INSERT INTO {s}.jobs (id, root_id, parent_id, state, kind, queue, round, pending, dead, args)
			SELECT id, 1, parent, CASE WHEN id <= 1001 THEN 'waiting' ELSE 'ready' END, 'k', 'q', (id <= 1001)::int,
				CASE WHEN id = 1 THEN 1000 WHEN id <= 1001 THEN 20 ELSE 0 END, CASE WHEN id BETWEEN 2 AND 1001 THEN 20 ELSE 0 END, '1'
			FROM seed WHERE id <= 1001 OR id % 3 = 0;
		INSERT INTO {s}.dead_jobs (id, root_id, parent_id, state, kind, queue, reason, args, failed_at)
			SELECT id, 1, parent, 'dead', 'k', 'q', 'fatal', '1', now() - interval '1 hour' - id * interval '1 second' FROM seed WHERE id > 1001 AND id % 3 = 1;
		INSERT INTO {s}.history (id, root_id, parent_id, state, kind, queue, args) SELECT id, 1, parent, 'completed', 'k', 'q', '1' FROM seed WHERE id > 1001 AND id % 3 = 2;
		UPDATE {s}.jobs SET completed = 20 WHERE id BETWEEN 2 AND 1001;
		INSERT INTO {s}.queues (name, dead_retention) VALUES ('q', interval '1 year') ON CONFLICT (name) DO UPDATE SET dead_retention = interval '1 year';
		SELECT setval('{s}.job_ids', 100000);
		DROP TABLE seed`)
	scans := map[string]struct {
		watch string
		scan  func() (rows int, err error)
		rows  int
		pages int
	}{
		"children": {"last_error", func() (int, error) {
			got, _, err := f.Children(t.Context(), 1, 2, 0, 100)
			return len(got), err
		}, 60, 60},
		"dead children": {"child_key", func() (int, error) {
			got, err := attempt.DeadChildren(t.Context(), pgdb.Of(f), 1, 2, 0, 100)
			return len(got), err
		}, 20, 40},
		"purge with nothing due": {"is nothing", func() (int, error) {
			got, err := deadletter.PurgeDead(t.Context(), pgdb.Of(f), "q", deadletter.PurgeLimit)
			return got.Entries, err
		}, 0, 20},
	}
	for _, statistics := range []string{"never analysed", "analysed"} {
		for name, w := range scans {
			f.Watch = w.watch
			rows, err := w.scan()
			f.Watch = ""
			require.NoError(t, err, name)
			require.Equal(t, w.rows, rows, name)
			custom, generic := f.AnalyzeLast()
			for mode, p := range map[string]*storetest.Node{"custom": custom, "generic": generic} {
				t.Logf("%s, %s, %s: %d pages", name, statistics, mode, p.Hit+p.Read)
				require.LessOrEqual(t, p.Hit+p.Read, w.pages, "%s, %s, %s", name, statistics, mode)
			}
		}
		f.Exec(`ANALYZE`)
	}
	testcheck.AssertInvariants(t, f.Store)
}

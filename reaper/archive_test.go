package reaper_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

type archiverFunc func(reaper.Batch) error

func (f archiverFunc) Archive(_ context.Context, b reaper.Batch) error { return f(b) }

// expireAll makes every dead letter expired, and queue a require archiving.
func expireAll(t *testing.T, s *store.Store, db *testdb.DB) {
	t.Helper()
	retain(t, s, "a", time.Minute)
	retain(t, s, "b", time.Minute)
	exec(t, db, `UPDATE coppice.queues SET archive = true WHERE name = 'a'; UPDATE coppice.dead_jobs SET failed_at = now() - interval '1 day'`)
}

func passWith(t *testing.T, s *store.Store, f archiverFunc) error {
	t.Helper()
	return newReaper(t, s, reaper.Config{Archiver: f}).Pass(t.Context())
}

const countDead = `SELECT count(*) FROM coppice.dead_jobs`

func TestPurgeRemovesOnlyWhatTheArchiverAccepted(t *testing.T) {
	t.Parallel()
	s, db := newStore(t)
	var nodes []*tree.Node
	for range 1001 {
		nodes = append(nodes, tree.New(job{}, tree.Queue("a")))
	}
	insertAndFail(t, s, "a", nodes...)
	insertAndFail(t, s, "b", tree.New(job{}, tree.Queue("b")))
	expireAll(t, s, db)
	require.ErrorContains(t, passWith(t, s, func(reaper.Batch) error { return errors.New("no bucket") }), "no bucket")
	require.ErrorContains(t, passWith(t, s, func(reaper.Batch) error { panic("broken") }), "panicked: broken")
	require.NoError(t, newReaper(t, s, reaper.Config{KeepErrors: new(time.Microsecond)}).Drain(t.Context(), reaper.DrainOptions{}))
	require.ErrorContains(t, newReaper(t, s, reaper.Config{Archiver: reaper.Directory(t.TempDir() + "/gone")}).Pass(t.Context()), "gone")
	require.Equal(t, 1001, queryInt(t, db, countDead))

	var records string
	require.NoError(t, passWith(t, s, func(b reaper.Batch) error {
		records += string(b.Records)
		return passWith(t, s, func(reaper.Batch) error { return errors.New("a second reaper archives the same") })
	}))
	require.Equal(t, 1000, strings.Count(records, `"error":"no such file"}]`))
	require.Equal(t, 1, queryInt(t, db, countDead))
}

func TestEntryThatChangesWhileItIsArchivedStaysWithItsParent(t *testing.T) {
	t.Parallel()
	s, db := newStore(t)
	for _, change := range []string{
		`UPDATE coppice.dead_jobs SET args = '"later"' WHERE id = 2`,
		`INSERT INTO coppice.job_logs VALUES (2, 1, 1, 5, now(), 1, 0, false, 'failed', 'k', '{"text":"later"}')`,
	} {
		exec(t, db, `INSERT INTO coppice.dead_jobs (id, root_id, parent_id, round, dead, queue, kind, args, state, reason)
			VALUES (1, 1, NULL, 1, 1, 'a', 'k', '{}', 'dead', 'fatal'), (2, 1, 1, 0, 0, 'a', 'k', '{}', 'dead', 'fatal')`)
		expireAll(t, s, db)
		require.NoError(t, passWith(t, s, func(reaper.Batch) error {
			_, err := db.Pool.Exec(t.Context(), change)
			return err
		}))
		require.Equal(t, 2, queryInt(t, db, countDead))
		var records string
		require.NoError(t, passWith(t, s, func(b reaper.Batch) error { records += string(b.Records); return nil }))
		require.Contains(t, records, "later")
		require.Zero(t, queryInt(t, db, countDead))
	}
}

func TestTreeAcrossQueuesIsArchivedOnceAndInBoundedBatches(t *testing.T) {
	t.Parallel()
	s, db := newStore(t)
	// A chain whose ends are in queue b.
	exec(t, db, `INSERT INTO coppice.dead_jobs (id, root_id, parent_id, round, dead, kept, queue, kind, args, state, reason)
		SELECT i, 1, nullif(i - 1, 0), (i < 9)::int, (i < 9)::int, i = 9, CASE WHEN i IN (1, 9) THEN 'b' ELSE 'a' END, 'k',
			to_json(repeat('x', 1000000)), 'dead', 'fatal' FROM generate_series(1, 9) i`)
	expireAll(t, s, db)
	var batches [][]tree.ID
	r := newReaper(t, s, reaper.Config{Archiver: archiverFunc(func(b reaper.Batch) error { batches = append(batches, b.IDs); return nil })})
	require.NoError(t, r.Pass(t.Context()))
	exec(t, db, `UPDATE coppice.dead_jobs SET kept = false`)
	require.NoError(t, newReaper(t, s, reaper.Config{}).Drain(t.Context(), reaper.DrainOptions{}))
	require.Equal(t, 8, queryInt(t, db, countDead))
	require.NoError(t, r.Drain(t.Context(), reaper.DrainOptions{}))
	require.Equal(t, [][]tree.ID{{8, 7, 6, 5, 4}, {3, 2}}, batches)
	require.Zero(t, queryInt(t, db, countDead))
}

func TestTheArchiveDoesNotGrowWhileDeletesFail(t *testing.T) {
	t.Parallel()
	s, db := newStore(t)
	insertAndFail(t, s, "a", tree.New(job{}, tree.Queue("a")), tree.New(job{}, tree.Queue("a")))
	expireAll(t, s, db)
	exec(t, db, `CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'no deletes'; END $$;
		CREATE TRIGGER refuse BEFORE DELETE ON coppice.dead_jobs FOR EACH ROW EXECUTE FUNCTION refuse()`)
	var written []tree.ID
	archive := func(b reaper.Batch) error { written = append(written, b.IDs...); return nil }
	for range 2 { // each pass has a new reaper
		require.ErrorContains(t, passWith(t, s, archive), "no deletes")
		require.Equal(t, []tree.ID{2, 1}, written)
	}
	exec(t, db, `DROP TRIGGER refuse ON coppice.dead_jobs; UPDATE coppice.dead_jobs SET args = '"later"' WHERE id = 2`)
	require.NoError(t, passWith(t, s, archive))
	require.Equal(t, []tree.ID{2, 1, 2}, written, "a changed entry is written again")
	require.Zero(t, queryInt(t, db, countDead))
	require.NoError(t, passWith(t, s, archive))
	require.Zero(t, queryInt(t, db, `SELECT count(*) FROM coppice.archived_jobs`))
}

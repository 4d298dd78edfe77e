package reaper_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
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

func TestABrokenArchiveHoldsUpThePurgeAndLosesNoRecord(t *testing.T) {
	t.Parallel()
	s, db := newStore(t)
	var nodes []*tree.Node
	for range 1001 {
		nodes = append(nodes, tree.New(job{}, tree.Queue("a")))
	}
	insertAndFail(t, s, "a", nodes...)
	insertAndFail(t, s, "b", tree.New(job{}, tree.Queue("b")))
	expireAll(t, s, db)
	require.NoError(t, newReaper(t, s, reaper.Config{KeepErrors: new(time.Microsecond)}).Drain(t.Context(), reaper.DrainOptions{}))
	require.ErrorContains(t, newReaper(t, s, reaper.Config{Archiver: reaper.Directory(t.TempDir() + "/gone")}).Pass(t.Context()), "gone")
	require.Equal(t, 1001, queryInt(t, db, countDead))

	require.ErrorContains(t, passWith(t, s, func(reaper.Batch) error { return errors.New("no bucket") }), "no bucket")
	require.ErrorContains(t, passWith(t, s, func(reaper.Batch) error { panic("broken") }), "panicked: broken")
	require.Equal(t, 1, queryInt(t, db, countDead), "only one batch is purged before the archive works")
	exec(t, db, `UPDATE coppice.archive_batches SET purged_at = now() - interval '1 hour'; DELETE FROM coppice.passes`)
	status, err := dlq.New(s).Status(t.Context(), dlq.StatusFilter{})
	require.NoError(t, err)
	require.Equal(t, "no_archive", status.Problems[0].Type)
	require.Contains(t, status.Problems[0].Text, "the archive has not accepted 1,000 purged dead letters of queue a")

	var records string
	require.NoError(t, passWith(t, s, func(b reaper.Batch) error {
		records += string(b.Records)
		return passWith(t, s, func(reaper.Batch) error { return errors.New("a second reaper archives the same") })
	}))
	require.Equal(t, 1001, strings.Count(records, `"error":"no such file"}]`))
	require.Zero(t, queryInt(t, db, countDead))
	require.Zero(t, queryInt(t, db, `SELECT count(*) FROM coppice.archive_batches`))
}

func TestTheArchiveGetsOnlyDeadLettersThatAreGone(t *testing.T) {
	t.Parallel()
	s, db := newStore(t)
	insertAndFail(t, s, "a", tree.New(job{}, tree.Queue("a")), tree.New(job{}, tree.Queue("a")))
	expireAll(t, s, db)
	var written []tree.ID
	restored := -1
	require.NoError(t, passWith(t, s, func(b reaper.Batch) error {
		written = append(written, b.IDs...)
		got, err := dlq.New(s).Retry(t.Context(), dlq.By{Actor: "ann"}, dlq.Options{}, b.IDs...)
		restored = got.Jobs
		return err
	}))
	require.Equal(t, []tree.ID{2, 1}, written)
	require.Zero(t, restored, "a retry during the write comes too late")
}

func TestRecordsOutliveAReaperThatEndsDuringTheWrite(t *testing.T) {
	t.Parallel()
	s, db := newStore(t)
	insertAndFail(t, s, "a", tree.New(job{}, tree.Queue("a")))
	expireAll(t, s, db)
	ctx, crash := context.WithCancel(t.Context())
	defer crash()
	first := make(chan string, 1)
	r := newReaper(t, s, reaper.Config{Archiver: archiverFunc(func(b reaper.Batch) error {
		first <- b.Name + string(b.Records)
		crash()
		<-t.Context().Done()
		return nil
	})})
	require.ErrorIs(t, r.Pass(ctx), context.Canceled)
	exec(t, db, `UPDATE coppice.queues SET archive = NULL, dead_retention = NULL`)
	require.Eventually(t, func() bool { // the server releases the lock of the closed session a moment later
		return queryInt(t, db, `SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'
			AND database = (SELECT oid FROM pg_database WHERE datname = current_database())`) == 0
	}, time.Minute, 5*time.Millisecond)
	var again string
	require.NoError(t, passWith(t, s, func(b reaper.Batch) error { again += b.Name + string(b.Records); return nil }))
	require.Equal(t, <-first, again, "the record is written, although the queue has lost its retention")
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

func TestTheArchiveGetsNothingWhileDeletesFail(t *testing.T) {
	t.Parallel()
	s, db := newStore(t)
	insertAndFail(t, s, "a", tree.New(job{}, tree.Queue("a")), tree.New(job{}, tree.Queue("a")))
	expireAll(t, s, db)
	exec(t, db, `CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'no deletes'; END $$;
		CREATE TRIGGER refuse BEFORE DELETE ON coppice.dead_jobs FOR EACH ROW EXECUTE FUNCTION refuse()`)
	var written []tree.ID
	archive := func(b reaper.Batch) error { written = append(written, b.IDs...); return nil }
	require.ErrorContains(t, passWith(t, s, archive), "no deletes")
	require.Empty(t, written)
	exec(t, db, `DROP TRIGGER refuse ON coppice.dead_jobs`)
	for range 2 {
		require.NoError(t, passWith(t, s, archive))
		require.Equal(t, []tree.ID{2, 1}, written)
	}
	require.Zero(t, queryInt(t, db, countDead))
}

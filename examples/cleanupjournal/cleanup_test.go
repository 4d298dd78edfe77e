package cleanupjournal

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testcheck"
	"github.com/coppicehq/coppice/internal/testdb"
	"github.com/coppicehq/coppice/tree"
)

func TestMain(m *testing.M) { testdb.Main(m) }

// fixture is a library with its own database.
type fixture struct {
	*Library
	*engine.Client
	t  *testing.T
	db *testdb.DB
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	db := testdb.New(t)
	client, err := engine.NewClient(db.Pool, engine.ClientConfig{Schema: db.Schema})
	require.NoError(t, err)
	f := &fixture{Library: &Library{Folder: t.TempDir(), Pool: db.Pool}, Client: client, t: t, db: db}
	require.NoError(t, f.Prepare(t.Context()))
	t.Cleanup(func() { testcheck.AssertInvariants(t, client.Store()) })
	return f
}

func (f *fixture) add(album string) {
	f.t.Helper()
	require.NoError(f.t, f.Add(f.t.Context(), album,
		map[string][]byte{"a.png": []byte("a"), "b.png": []byte("b"), "small/c.png": []byte("c")}))
}

func (f *fixture) has(path string) bool {
	_, err := os.Lstat(filepath.Join(f.Folder, path))
	return err == nil
}

func (f *fixture) work() {
	f.t.Helper()
	reg := engine.NewRegistry()
	require.NoError(f.t, f.Register(reg))
	fast := tree.Backoff{Base: 20 * time.Millisecond, Factor: 1.5, Cap: time.Second}
	w, err := engine.NewWorker(f.Client, reg, engine.WorkerConfig{Backoff: &fast, PollInterval: 10 * time.Millisecond})
	require.NoError(f.t, err)
	require.NoError(f.t, w.Start(f.t.Context()))
	f.t.Cleanup(func() { require.NoError(f.t, w.Stop(context.Background())) })
}

func TestRemovingAnAlbumDeletesItsFiles(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.add("summer")
	f.add("winter")
	id, err := f.Remove(t.Context(), f.Client, "summer")
	require.NoError(t, err)
	exists, err := f.Has(t.Context(), "summer")
	require.NoError(t, err)
	require.False(t, exists)
	require.True(t, f.has("summer/a.png"), "until the job runs")
	f.work()
	removed, err := engine.Wait[int](t.Context(), f.Client, id)
	require.NoError(t, err)
	require.Equal(t, 5, removed)
	require.False(t, f.has("summer"))
	require.True(t, f.has("winter/small/c.png"))
}

func TestAlbumRemainsIfItsJobCannotBeInserted(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.add("summer")
	_, err := f.db.Pool.Exec(t.Context(), `ALTER TABLE coppice.jobs RENAME TO gone`)
	require.NoError(t, err)
	_, err = f.Remove(t.Context(), f.Client, "summer")
	require.ErrorContains(t, err, "remove summer")
	_, err = f.db.Pool.Exec(t.Context(), `ALTER TABLE coppice.gone RENAME TO jobs`)
	require.NoError(t, err)
	exists, err := f.Has(t.Context(), "summer")
	require.NoError(t, err)
	require.True(t, exists)
	require.True(t, f.has("summer/small/c.png"))
}

func TestObsoleteCleanupIsSkippedAndRecorded(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.add("summer")
	id, err := f.Remove(t.Context(), f.Client, "summer")
	require.NoError(t, err)
	f.add("summer")
	f.work()
	_, err = engine.Wait[int](t.Context(), f.Client, id)
	var skipped *engine.SkippedError
	require.ErrorAs(t, err, &skipped)
	require.Equal(t, "album summer is there again", skipped.Why)
	require.True(t, f.has("summer/a.png"))
	row, err := f.Store().Job(t.Context(), id)
	require.NoError(t, err)
	require.True(t, row.Skipped)
}

func TestInterruptedCleanupCanBeRepeated(t *testing.T) {
	t.Parallel()
	for done := range 6 {
		f := newFixture(t)
		f.add("summer")
		plan, err := f.plan("summer")
		require.NoError(t, err)
		require.Len(t, plan.Effects, 5)
		_, err = f.apply(Cleanup{Effects: plan.Effects[:done]}) // and the process died
		require.NoError(t, err)
		for _, want := range []int{5 - done, 0} {
			removed, err := f.apply(plan)
			require.NoError(t, err)
			require.Equal(t, want, removed)
			require.False(t, f.has("summer"))
		}
	}
}

func TestFailedCleanupIsRetriedUntilItSucceeds(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.add("summer")
	id, err := f.Remove(t.Context(), f.Client, "summer")
	require.NoError(t, err)
	// A file that is not in the plan keeps its folder from being removed.
	stray := filepath.Join(f.Folder, "summer", "small", "stray.png")
	require.NoError(t, os.WriteFile(stray, nil, 0o600))
	f.work()
	require.Eventually(t, func() bool {
		errs, err := f.Store().Errors(t.Context(), id, 0)
		return err == nil && len(errs) > 1
	}, 2*time.Minute, time.Millisecond, "it fails, and is tried again")
	require.NoError(t, os.Remove(stray))
	_, err = engine.Wait[int](t.Context(), f.Client, id)
	require.NoError(t, err)
	require.False(t, f.has("summer"))
}

func TestEitherTheAlbumOrItsJobExistsAfterACrash(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.add("summer")
	exec := func(sql string) {
		_, err := f.db.Pool.Exec(t.Context(), sql)
		require.NoError(t, err)
	}
	expect := func(album bool, jobs int) {
		exists, err := f.Has(t.Context(), "summer")
		require.NoError(t, err)
		require.Equal(t, album, exists)
		var n int
		require.NoError(t, f.db.Pool.QueryRow(t.Context(), `SELECT count(*) FROM coppice.jobs`).Scan(&n))
		require.Equal(t, jobs, n)
	}
	exec(`CREATE FUNCTION die() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
		PERFORM pg_terminate_backend(pg_backend_pid()), pg_sleep(60); RETURN NULL; END $$`)
	// The session of Remove ends after its insert, after its delete, and in its commit.
	for _, at := range [][2]string{{"coppice.jobs", "IMMEDIATE"}, {"cleanupjournal_albums", "IMMEDIATE"}, {"coppice.jobs", "DEFERRED"}} {
		exec(`CREATE CONSTRAINT TRIGGER die AFTER INSERT OR DELETE ON ` + at[0] + `
			INITIALLY ` + at[1] + ` FOR EACH ROW EXECUTE FUNCTION die()`)
		_, err := f.Remove(t.Context(), f.Client, "summer")
		require.ErrorContains(t, err, "remove summer")
		exec(`DROP TRIGGER die ON ` + at[0])
		expect(true, 0)
	}
	_, err := f.Remove(t.Context(), f.Client, "summer")
	require.NoError(t, err)
	expect(false, 1)
}

func TestPathOutsideTheLibraryIsNeverTouched(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	outside := filepath.Join(t.TempDir(), "a.png")
	require.NoError(t, os.WriteFile(outside, nil, 0o600))
	path, err := filepath.Rel(f.Folder, outside)
	require.NoError(t, err)
	_, err = f.apply(Cleanup{Effects: []Effect{{Remove: filepath.ToSlash(path)}}})
	require.FileExists(t, outside)
	require.ErrorContains(t, err, "is outside of the library")
	require.ErrorContains(t, f.Add(t.Context(), "../up", nil), "invalid album name")
}

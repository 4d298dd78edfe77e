package cleanupjournal

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// fixture is a library with its own schema.
type fixture struct {
	*Library
	t   *testing.T
	env *enginetest.Env
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	handlers := engine.NewRegistry()
	env := enginetest.New(t, handlers, enginetest.Config{})
	f := &fixture{Library: &Library{Folder: t.TempDir(), Pool: env.Pool()}, t: t, env: env}
	require.NoError(t, f.Prepare(t.Context()))
	require.NoError(t, f.Register(handlers))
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

func TestRemovingAnAlbumDeletesItsFiles(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.add("summer")
	f.add("winter")
	id, err := f.Remove(t.Context(), f.env.Client(), "summer")
	require.NoError(t, err)
	exists, err := f.Has(t.Context(), "summer")
	require.NoError(t, err)
	require.False(t, exists)
	require.True(t, f.has("summer/a.png"), "until the job runs")
	f.env.Drain(t)
	require.Equal(t, 5, enginetest.Result[int](t, f.env.Tree(t, id)))
	require.False(t, f.has("summer"))
	require.True(t, f.has("winter/small/c.png"))
}

func TestAlbumRemainsIfItsJobCannotBeInserted(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.add("summer")
	_, err := f.Pool.Exec(t.Context(), `ALTER TABLE `+f.env.Schema()+`.jobs RENAME TO gone`)
	require.NoError(t, err)
	_, err = f.Remove(t.Context(), f.env.Client(), "summer")
	require.ErrorContains(t, err, "remove summer")
	_, err = f.Pool.Exec(t.Context(), `ALTER TABLE `+f.env.Schema()+`.gone RENAME TO jobs`)
	require.NoError(t, err)
	exists, err := f.Has(t.Context(), "summer")
	require.NoError(t, err)
	require.True(t, exists)
	require.True(t, f.has("summer/small/c.png"))
}

func TestObsoleteCleanupIsSkippedAndRecorded(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.add("summer")
	id, err := f.Remove(t.Context(), f.env.Client(), "summer")
	require.NoError(t, err)
	f.add("summer")
	require.Equal(t, "album summer is there again", f.env.Step(t, id).Require(t, engine.StatusSkipped).Message)
	require.True(t, f.has("summer/a.png"))
	row, err := f.env.Client().Store().Job(t.Context(), id)
	require.NoError(t, err)
	require.True(t, row.Skipped)
}

func TestInterruptedCleanupCanBeRepeated(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for done := range 6 {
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
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.add("summer")
	id, err := f.Remove(t.Context(), f.env.Client(), "summer")
	require.NoError(t, err)
	// A file that is not in the plan keeps its folder from being removed.
	stray := filepath.Join(f.Folder, "summer", "small", "stray.png")
	require.NoError(t, os.WriteFile(stray, nil, 0o600))
	f.env.RunFor(t, time.Hour)
	require.Greater(t, f.env.Tree(t, id).Attempt, 1)
	require.NoError(t, os.Remove(stray))
	f.env.Inject(t, enginetest.OfKind(Cleanup{}.Kind()), enginetest.DeliverTwice())
	f.env.Drain(t)
	f.env.Tree(t, id).RequireShape(t, "cleanupjournal.cleanup completed")
	require.False(t, f.has("summer"))
}

func TestEitherTheAlbumOrItsJobExistsAfterACrash(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.add("summer")
	exec := func(sql string) {
		_, err := f.Pool.Exec(t.Context(), sql)
		require.NoError(t, err)
	}
	expect := func(album bool, jobs int) {
		exists, err := f.Has(t.Context(), "summer")
		require.NoError(t, err)
		require.Equal(t, album, exists)
		f.env.Jobs(t).RequireCount(t, jobs, enginetest.OfKind(Cleanup{}.Kind(), tree.MaxAttempts(maxAttempts)))
	}
	exec(`CREATE FUNCTION die() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
		PERFORM pg_terminate_backend(pg_backend_pid()), pg_sleep(60); RETURN NULL; END $$`)
	jobs := f.env.Schema() + ".jobs"
	// The session of Remove ends after its insert, after its delete, and in its commit.
	for _, at := range [][2]string{{jobs, "IMMEDIATE"}, {"cleanupjournal_albums", "IMMEDIATE"}, {jobs, "DEFERRED"}} {
		exec(`CREATE CONSTRAINT TRIGGER die AFTER INSERT OR DELETE ON ` + at[0] + `
			INITIALLY ` + at[1] + ` FOR EACH ROW EXECUTE FUNCTION die()`)
		_, err := f.Remove(t.Context(), f.env.Client(), "summer")
		require.ErrorContains(t, err, "remove summer")
		exec(`DROP TRIGGER die ON ` + at[0])
		expect(true, 0)
	}
	_, err := f.Remove(t.Context(), f.env.Client(), "summer")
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

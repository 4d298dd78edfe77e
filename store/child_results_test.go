package store_test

import (
	"bytes"
	"os"
	"regexp"
	"runtime"
	"runtime/debug"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/internal/util/export"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// seedResults stores a finished tree whose results have the given size.
func seedResults(k *storetest.Fixture, children, size int) tree.ID {
	root := k.QueryInt(`SELECT nextval('coppice.job_ids')`)
	k.Exec(`INSERT INTO coppice.history (id, root_id, state, queue, kind, args, round, completed)
		VALUES ($1, $1, 'completed', 'q', 'k', '{}', 1, $2)`, root, children)
	k.Exec(`INSERT INTO coppice.history (id, root_id, parent_id, child_key, state, queue, kind, args, result)
		SELECT nextval('coppice.job_ids'), $1, $1, 'row' || n, 'completed', 'q', 'k', json_build_object('n', n), to_json(repeat('x', $3))
		FROM generate_series(1, $2::integer) n`, root, children, size)
	return tree.ID(root)
}

func TestChildResultsHasEachChildOnceWhileTheyMove(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids, w := k.MustInsert(storetest.Tree(storetest.Tasks(60, tree.Queue("q"))...)), k.Worker()
	var got []tree.ID
	states := map[tree.State]bool{}
	for child, err := range k.ChildResults(t.Context(), ids[0]) {
		require.NoError(t, err)
		got, states[child.State] = append(got, child.ID), true
		if len(got)%30 == 1 {
			k.CompleteNext(w, "q", 20)
			k.Kill(w, "q", 5)
		}
	}
	require.Len(t, got, 60)
	require.IsIncreasing(t, got)
	require.Len(t, states, 3)
}

func TestChildResultsEndsWithAnErrorAfterAPurge(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	root := seedResults(k, 20, 300_000) // a page ends at its size
	for _, when := range []string{"during the read", "before it"} {
		var errs []error
		for _, err := range k.ChildResults(t.Context(), root) {
			k.Exec(`DELETE FROM coppice.history WHERE child_key = 'row19'`)
			errs = append(errs, err)
		}
		require.Len(t, errs, 20, when)
		require.ErrorIs(t, errs[19], store.ErrIncomplete, when)
	}
}

func TestRerunCopiesALargeTreeInChunks(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	root := seedResults(k, 12_000, 10)
	for from, live := range map[string]int{"": 12_001, "row7": 2} {
		start := time.Now()
		done, err := k.RerunTree(t.Context(), root, store.RerunOptions{FromKey: from}, storetest.Actor())
		require.NoError(t, err)
		t.Logf("%d repeated and %d reused in %v", done.Repeated, done.Reused, time.Since(start))
		require.Equal(t, live, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE root_id = $1`, done.Tree))
		require.Equal(t, 12_001-live, k.QueryInt(`SELECT count(*) FROM coppice.results WHERE parent_id = $1`, done.Tree))
	}
}

type lineCounter int

func (n *lineCounter) Write(data []byte) (int, error) {
	*n += lineCounter(bytes.Count(data, []byte("\n")))
	return len(data), nil
}

// TestAMillionResultsAreExportedInLittleMemory needs COPPICE_MILLION=1. Its figures are in the log.
func TestAMillionResultsAreExportedInLittleMemory(t *testing.T) {
	if os.Getenv("COPPICE_MILLION") == "" || runtime.GOOS != "linux" {
		t.Skip("it stores a million results, and reads /proc: set COPPICE_MILLION on Linux")
	}
	k := storetest.New(t)
	many, large := seedResults(k, 1_000_000, 100), seedResults(k, 300, 1_000_000)
	for _, c := range []struct {
		root   tree.ID
		format export.Format
		lines  lineCounter
	}{{many, export.JSONLines, 1_000_000}, {many, export.CSV, 1_000_001}, {large, export.JSONLines, 300}} {
		debug.FreeOSMemory()
		require.NoError(t, os.WriteFile("/proc/self/clear_refs", []byte("5"), 0)) // resets the peak
		start, lines := time.Now(), lineCounter(0)
		results, err := (&ops.Session{Store: k.Redacted()}).OpenResults(t.Context(), c.root)
		require.NoError(t, err)
		require.NoError(t, results.Write(t.Context(), &lines, c.format))
		require.Equal(t, c.lines, lines)
		status, err := os.ReadFile("/proc/self/status")
		require.NoError(t, err)
		peakKiB, err := strconv.Atoi(string(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status)[1]))
		require.NoError(t, err)
		t.Logf("%d lines of %s in %v, with a peak of %d MB", lines, c.format, time.Since(start), peakKiB*1024/1e6)
		require.Less(t, peakKiB*1024, 100_000_000)
	}
}

package integration_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// newSeededTables returns tables of some 50,000 rows: trees of a hundred, whose children are live, dead and finished in turn, one
// tree of 20,000, standalone jobs, and a history of four partitions.
func newSeededTables(t *testing.T) *storetest.Tables {
	t.Helper()
	f := storetest.NewTables(t)
	f.Exec(`
		CREATE TABLE {s}.history_a PARTITION OF {s}.history FOR VALUES FROM ('2026-01-01') TO ('2026-01-02');
		CREATE TABLE {s}.history_b PARTITION OF {s}.history FOR VALUES FROM ('2026-01-02') TO ('2026-01-03');
		CREATE TABLE {s}.history_c PARTITION OF {s}.history FOR VALUES FROM ('2026-01-03') TO ('2026-01-04');
		` + storetest.DisableAutovacuumSQL + `
		CREATE TEMP TABLE seed AS
			SELECT i AS id, i - i % 100 AS root, nullif(i - i % 100, i) AS parent FROM generate_series(100, 29999) i
			UNION ALL SELECT i, 30000, nullif(30000, i) FROM generate_series(30000, 49999) i;
		INSERT INTO {s}.jobs (id, root_id, parent_id, state, kind, queue, round, pending, args)
			SELECT id, root, parent, CASE WHEN parent IS NULL THEN 'waiting' ELSE 'ready' END, 'k', 'q',
				(parent IS NULL)::int, 0, '{"some":"arguments"}' FROM seed WHERE id % 3 = 0 OR parent IS NULL;
		INSERT INTO {s}.dead_jobs (id, root_id, parent_id, state, kind, queue, reason, args)
			SELECT id, root, parent, 'dead', 'k', 'q', 'fatal', '1' FROM seed WHERE id % 3 = 1 AND parent IS NOT NULL;
		INSERT INTO {s}.history (id, root_id, parent_id, state, kind, queue, args, finished_at)
			SELECT id, root, parent, 'completed', 'k', 'q', '1', timestamptz '2026-01-01' + id % 4 * interval '1 day'
			FROM seed WHERE id % 3 = 2 AND parent IS NOT NULL;
		INSERT INTO {s}.jobs (id, root_id, state, kind, queue, args)
			SELECT i, i, 'ready', 'k', 'q', '1' FROM generate_series(50000, 54999) i;
		INSERT INTO {s}.job_errors (job_id, root_id, attempt, round, outcome, error)
			SELECT id, root, 1, 0, 'error', 'e' FROM seed WHERE id % 5 = 0;
		UPDATE {s}.jobs SET dead = 1, stalled_at = now() WHERE id IN (100, 5000, 30000);
		DROP TABLE seed`)
	return f
}

// TestReadsUseTheirIndexes holds for tables that were never analysed and for those that were, for plans that know
// their parameters and for generic ones.
func TestReadsUseTheirIndexes(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newSeededTables(t)
	ofIncomplete := []string{"audit_tree", "dismissed_jobs_tree", "history_tree", "period_runs_pkey", "reruns_pkey"}
	reads := []struct {
		name string
		run  func() error
		want []string
	}{
		{
			"a job", func() error { _, err := f.Job(t.Context(), 303); return err },
			[]string{"jobs_pkey", "dead_jobs_pkey", "origins_pkey", "history_id", "job_errors_job", "workers_pkey"},
		},
		{
			"a job's errors", func() error { _, err := f.Errors(t.Context(), 305, 10); return err },
			[]string{"job_errors_job", "jobs_pkey", "dead_jobs_pkey", "history_id", "audit_tree", "audit_shared_restores"},
		},
		{"a page of a small tree's children", func() error {
			_, _, err := f.Children(t.Context(), 300, 300, 310, 10)
			return err
		}, []string{"jobs_tree", "dead_jobs_tree", "history_tree", "job_errors_job"}},
		{"a page of a large tree's children", func() error {
			_, _, err := f.Children(t.Context(), 30000, 30000, 40000, 100)
			return err
		}, []string{"jobs_tree", "dead_jobs_tree", "history_tree", "job_errors_job"}},
		{
			"the counts of a tree", func() error { _, err := f.TreeCounts(t.Context(), 30000); return err },
			[]string{"jobs_pkey", "dead_jobs_pkey", "history_id", "jobs_tree", "dead_jobs_tree", "history_tree"},
		},
		{"a page of trees", func() error {
			_, _, err := f.Trees(t.Context(), store.TreeFilter{Finished: true, After: tree.ID(20000)})
			return err
		}, append([]string{"jobs_roots", "dead_jobs_roots", "history_roots", "jobs_stalled", "dead_jobs_tree"}, ofIncomplete...)},
		{"a page of stalled trees", func() error {
			_, _, err := f.Trees(t.Context(), store.TreeFilter{StalledOnly: true, After: tree.ID(20000)})
			return err
		}, append([]string{"jobs_stalled", "jobs_pkey", "dead_jobs_tree"}, ofIncomplete...)},
	}
	check := func(statistics string) {
		for _, r := range reads {
			require.NoError(t, r.run())
			custom, generic := f.ExplainLast()
			for kind, p := range map[string]*storetest.Node{"custom": custom, "generic": generic} {
				got := p.Scans()
				for scan := range got {
					require.NotContains(t, scan, " of ", "%s, %s, %s plan: %v", r.name, statistics, kind, got)
				}
				for _, index := range r.want {
					require.Contains(t, got, index, "%s, %s, %s plan", r.name, statistics, kind)
				}
				require.Len(t, got, len(r.want), "%s, %s, %s plan: %v", r.name, statistics, kind, got)
			}
		}
	}
	check("never analysed")
	f.Exec(`ANALYZE {s}.jobs, {s}.dead_jobs, {s}.history, {s}.job_errors`)
	check("analysed")
}

func TestCheckProbesTheHistoryByItsIndex(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newSeededTables(t)
	probe := func(statistics string) {
		f.Watch = "h.finished_at >= j.created_at"
		_, err := f.Check(t.Context(), store.CheckOptions{})
		require.NoError(t, err)
		at := slices.IndexFunc(*f.Last.Load(), func(st storetest.Statement) bool { return strings.Contains(st.SQL, f.Watch) })
		f.Last.Store(&[]storetest.Statement{(*f.Last.Load())[at]}) // one statement of the batch
		f.Watch = ""
		custom, generic := f.ExplainLast()
		for kind, p := range map[string]*storetest.Node{"custom": custom, "generic": generic} {
			got := p.Scans()
			require.Contains(t, got, "history_id", "%s, %s plan", statistics, kind)
			for scan := range got {
				require.NotContains(t, scan, " of history", "%s, %s plan", statistics, kind)
			}
		}
	}
	probe("never analysed")
	f.Exec(`ANALYZE {s}.jobs, {s}.dead_jobs, {s}.history`)
	probe("analysed")
}

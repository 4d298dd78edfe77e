package retention_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// TestPurgeStepsUseIndexes holds for tables that were never analysed and for those that were, for plans
// that know their parameters and for generic ones.
func TestPurgeStepsUseIndexes(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := storetest.NewTables(t)
	f.Exec(storetest.DisableAutovacuumSQL + `INSERT INTO {s}.history (id, root_id, parent_id, state, kind, queue, args, round, finished_at)
		SELECT i, i - i % 10, CASE WHEN i % 10 > 0 THEN i - i % 10 END, 'completed', 'k', 'q' || i % 7, '1', CASE WHEN i % 10 = 0 THEN 1 ELSE 0 END,
			now() - interval '8 days' FROM generate_series(10, 40009) i`)
	f.Exec(`INSERT INTO {s}.jobs (id, root_id, state, kind, queue, args) SELECT i, i, 'ready', 'k', 'q', '1' FROM generate_series(100000, 120000) i`)
	f.Exec(`INSERT INTO {s}.dead_jobs (id, root_id, state, kind, queue, reason, args) SELECT i, i, 'dead', 'k', 'q', 'fatal', '1' FROM generate_series(200000, 220000) i`)
	f.Exec(`INSERT INTO {s}.job_errors (job_id, root_id, at, attempt, round, outcome, error)
		SELECT i, i, now() - interval '60 days', 1, 0, 'error', 'no' FROM generate_series(1, 20000) i`)
	f.Exec(`INSERT INTO {s}.queues (name, history_retention) SELECT 'q' || i, NULL FROM generate_series(1, 1000) i`)
	f.Exec(`INSERT INTO {s}.audit (at, action, actor) SELECT now() - interval '500 days', 'x', 'y' FROM generate_series(1, 10000)`)
	steps := []struct {
		name, watch string
		run         func() error
		scans       []string
	}{
		{
			"history", "h.ctid < $2", func() error { _, err := retention.PurgeHistory(t.Context(), pgdb.Of(f), 32); return err },
			[]string{
				"tid range scan of history_default", "tid scan of history_default", "jobs_pkey", "jobs_tree", "dead_jobs_tree", "queues_pkey",
				"bulk_outcomes_pkey", "selected_trees_pkey", "rerun_bulks_pkey", "period_runs_pkey", "period_runs_period", "dead_jobs_pkey", "dismissed_jobs_pkey",
			},
		},
		{
			"errors", "FROM {s}.job_errors e WHERE e.job_id >", func() error { _, _, err := retention.PurgeErrors(t.Context(), pgdb.Of(f), time.Hour, 0); return err },
			[]string{"job_errors_job", "tid scan of job_errors", "jobs_pkey", "dead_jobs_pkey", "history_id", "history_parts_pkey"},
		},
		{
			"audit", "DELETE FROM {s}.audit a", func() error { _, err := retention.PurgeAudit(t.Context(), pgdb.Of(f), time.Hour); return err },
			[]string{
				"audit_pkey", "jobs_pkey", "dead_jobs_pkey", "bulks_open", "rerun_bulks_open",
				"queues_pkey", "schedules_pkey", "bulks_pkey", "job_bulks_pkey", "rerun_bulks_pkey",
			},
		},
	}
	check := func(statistics string) {
		for _, st := range steps {
			f.Watch = f.SQL(st.watch)
			require.NoError(t, st.run())
			f.Watch = ""
			sent := *f.Last.Load()
			last := storetest.Statement{}
			for _, one := range sent {
				if len(one.Args) > 0 {
					last = one
				}
			}
			for _, mode := range []string{"force_custom_plan", "force_generic_plan"} {
				got := f.MustExplain([]storetest.Statement{{SQL: storetest.FixedPlan()}, last}, "", mode).Scans()
				for scan := range got {
					if !strings.HasPrefix(scan, "modifytable of ") {
						require.Contains(t, st.scans, scan, "%s, %s, %s", st.name, statistics, mode)
					}
				}
			}
		}
	}
	check("never analysed")
	f.Exec(`ANALYZE {s}.jobs, {s}.dead_jobs, {s}.history, {s}.job_errors, {s}.audit, {s}.queues`)
	f.Exec(`UPDATE {s}.history_parts SET due_at = '-infinity'`)
	check("analysed")
}

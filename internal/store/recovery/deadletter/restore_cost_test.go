package deadletter_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Small trees are restored in every way among thousands of dead letters and live jobs, with any statistics. Every statement is
// run again with a generic plan.
func TestRestoreTxCostIsIndependentOfTableSize(t *testing.T) {
	testspeed.Long(t)
	t.Parallel()
	for _, analyzed := range []string{"never", "when empty", "when full"} {
		t.Run(analyzed, func(t *testing.T) {
			t.Parallel()
			k := storetest.NewSparse(t)
			w := k.Worker()
			if analyzed == "when empty" {
				k.Exec(`ANALYZE`)
			}
			k.SeedJobs(5_000)
			if analyzed == "when full" {
				k.Exec(`ANALYZE`)
			}
			whole := k.InsertDeadTree(w, 5)
			half := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("half")).Add(
				tree.New(storetest.Task{}), tree.New(storetest.Task{}, tree.Queue("slow"))))
			k.Kill(w, tree.DefaultQueue, 1)
			orphan := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("over"), tree.OnDead(tree.Proceed)).Add(
				tree.New(storetest.Task{})))
			k.Kill(w, tree.DefaultQueue, 1)
			k.CompleteNext(w, "over", 1)
			alone := k.InsertDead(w, 1)
			s, r := k.WithRecorder()
			for name, how := range map[string]struct {
				o   deadletter.RestoreOptions
				ids []tree.ID
			}{
				"whole":    {deadletter.RestoreOptions{}, []tree.ID{whole[1], half[1], alone[0]}},
				"spread":   {deadletter.RestoreOptions{Spread: time.Minute}, []tree.ID{whole[1]}},
				"only":     {deadletter.RestoreOptions{Only: true}, []tree.ID{whole[2], half[1]}},
				"refused":  {deadletter.RestoreOptions{}, []tree.ID{orphan[1], 1 << 60}},
				"detached": {deadletter.RestoreOptions{Detach: true}, []tree.ID{orphan[1]}},
				"reopened": {deadletter.RestoreOptions{Reopen: true}, []tree.ID{orphan[1]}},
			} {
				tx, err := s.Pool().Begin(t.Context())
				require.NoError(t, err)
				r.Sent = nil
				got, err := deadletter.RestoreTx(t.Context(), pgdb.Of(s), store.PgxTx(tx), how.ids, how.o, storetest.Actor())
				require.NoError(t, err)
				require.Equal(t, name == "refused", len(got.Refused) > 0, name)
				require.NoError(t, tx.Rollback(t.Context()))
				sent := []storetest.Statement{{SQL: "BEGIN"}, {SQL: storetest.FixedPlan()}}
				for _, st := range r.Sent {
					word, _, _ := strings.Cut(strings.TrimSpace(st.SQL), " ")
					if strings.Contains("SELECT WITH INSERT UPDATE DELETE", word) && !strings.Contains(st.SQL, "_setting(") && !strings.Contains(st.SQL, "set_config") {
						sent = append(sent, st)
					}
				}
				require.Greater(t, len(sent), 5, name)
				for sql, pages := range k.PagesOf(sent) {
					require.Less(t, pages, 400, "%s: pages of %s", name, sql)
				}
			}
			require.Greater(t, k.QueryInt(`SELECT least(pg_relation_size('coppice.jobs'),
				pg_relation_size('coppice.dead_jobs')) / 8192`), 400)
			require.Greater(t, k.QueryInt(`SELECT pg_relation_size('coppice.dead_jobs_pkey') / 8192`), 60)
		})
	}
}

// The rows are found once by index, and then by ctid.
func TestRestoreMovesRowsByLocation(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.InsertDeadTree(w, 5)
	s, r := k.WithRecorder()
	for _, spread := range []time.Duration{0, time.Minute} {
		tx, err := s.Pool().Begin(t.Context())
		require.NoError(t, err)
		r.Sent = nil
		_, err = deadletter.RestoreTx(t.Context(), pgdb.Of(s), store.PgxTx(tx), ids[1:2], deadletter.RestoreOptions{Spread: spread}, storetest.Actor())
		require.NoError(t, err)
		require.NoError(t, tx.Rollback(t.Context()))
		moves := 0
		for _, st := range r.Sent {
			if !strings.Contains(st.SQL, "DELETE FROM") {
				continue
			}
			moves++
			for _, mode := range []string{"force_custom_plan", "force_generic_plan"} {
				scans := map[string]int{}
				k.ExplainFixed(st, mode).Walk(func(n *storetest.Node) {
					if n.Table == "dead_jobs" {
						scans[n.Type]++
					}
				})
				require.Equal(t, 2, scans["Tid Scan"], "%s: %v", mode, scans)
				require.Zero(t, scans["Seq Scan"]+scans["Bitmap Heap Scan"], "%s: %v", mode, scans)
			}
		}
		require.Equal(t, 1, moves)
	}
}

// It checks the generic plans that a connection caches.
func TestNoRestorePlanScansWholeIndex(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, analyzed := range []string{"never", "when empty", "when full"} {
		t.Run(analyzed, func(t *testing.T) {
			t.Parallel()
			k := storetest.NewWithoutAutovacuum(t)
			w := k.Worker()
			if analyzed == "when empty" {
				k.Exec(`ANALYZE`)
			}
			k.SeedJobs(5_000)
			if analyzed == "when full" {
				k.Exec(`ANALYZE`)
			}
			ids, singles := k.InsertDeadTree(w, 5), k.InsertDead(w, 3)
			half := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("half")).Add(
				tree.New(storetest.Task{}), tree.New(storetest.Task{}, tree.Queue("slow"))))
			k.Kill(w, tree.DefaultQueue, 1)
			s, r := k.WithRecorder()
			for _, entries := range [][]tree.ID{{ids[1], half[1]}, singles} {
				_, err := deadletter.Restore(t.Context(), pgdb.Of(s), entries, deadletter.RestoreOptions{}, storetest.Actor())
				require.NoError(t, err)
			}
			checked := 0
			for _, st := range r.Sent {
				if !strings.Contains(st.SQL, "coppice") {
					continue
				}
				k.ExplainFixed(st, "force_generic_plan").Walk(func(n *storetest.Node) {
					if n.Table != "jobs" && n.Table != "dead_jobs" || n.Type == "ModifyTable" || n.Type == "Tid Scan" {
						return
					}
					checked++
					require.NotEmpty(t, n.Cond, "a %s of all of %s %s in\n%s", n.Type, n.Table, n.Index, st.SQL)
				})
			}
			require.Greater(t, checked, 10)
		})
	}
}

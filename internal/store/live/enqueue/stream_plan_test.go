package enqueue_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// A restarted stream finds all its earlier children. A generic plan that scans the parent's results for each chunk takes ten
// seconds with 400,000 of them.
func TestChildKeysAreLookedUpByIndexWithAnyStatistics(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const existing, chunk = 4_000, 500
	for _, analyzed := range []string{"never", "when empty", "when full"} {
		t.Run(analyzed, func(t *testing.T) {
			t.Parallel()
			k := storetest.NewSparse(t)
			if analyzed == "when empty" {
				k.Exec(`ANALYZE`)
			}
			id := k.MustInsert(storetest.OpenParent())[0]
			k.Exec(`INSERT INTO coppice.results (parent_id, child_id, round, kind, child_key)
				SELECT $1, 1000000 + i, 1, 'task', 'ended ' || i FROM generate_series(1, $2::bigint) i`, int64(id), existing)
			k.Exec(`INSERT INTO coppice.dead_jobs (id, root_id, parent_id, state, kind, queue, reason, child_key, args)
				SELECT 2000000 + i, $1, $1, 'dead', 'task', 'crowd', 'fatal', 'dead ' || i, '1'
				FROM generate_series(1, $2::bigint) i`, int64(id), existing)
			k.Exec(`INSERT INTO coppice.jobs (id, root_id, parent_id, state, kind, queue, child_key, args)
				SELECT 3000000 + i, $1, $1, 'ready', 'task', 'crowd', 'live ' || i, '1'
				FROM generate_series(1, $2::bigint) i`, int64(id), existing)
			k.Exec(`UPDATE coppice.jobs SET pending = $2, dead = $2 WHERE id = $1`, int64(id), existing)
			k.Exec(`SELECT setval('coppice.job_ids', 9000000)`)
			if analyzed == "when full" {
				k.Exec(`ANALYZE`)
			}
			var nodes []*tree.Node
			for i := range chunk {
				nodes = append(nodes, tree.New(storetest.Task{}, tree.Key(fmt.Sprint([]string{"new ", "live ", "ended "}[i%3], 1+i))))
			}
			s, r := k.WithRecorder()
			got, err := enqueue.AddChildren(t.Context(), pgdb.Of(s), id, k.MustFanOut(nodes...))
			require.NoError(t, err)
			require.Equal(t, [2]int{(chunk + 2) / 3, chunk - (chunk+2)/3}, [2]int{got.Made, got.Found})
			sent := slices.DeleteFunc(r.Sent, func(st storetest.Statement) bool {
				return storetest.StatementName(st.SQL) == "insert preallocated" // running it again would reuse its ids
			})
			for _, mode := range []string{"force_generic_plan", "force_custom_plan"} {
				p := k.MustExplain(sent, mode, true)["existing children"]
				require.NotNil(t, p)
				storetest.RequirePlan(t, p, []string{"dead_jobs_child", "jobs_child", "results_child"}, mode)
				require.Less(t, p.Buffers(), 20*chunk, "pages: three indexes and one row per key")
			}
		})
	}
}

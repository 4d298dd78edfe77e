package schedule

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// treesSQL is runColumns for the trees $1 of runs that another node records, last seen in the states $2.
var treesSQL = sync.OnceValue(func() string {
	return `SELECT ` + runColumns + ` FROM (
		SELECT *, now() AS scheduled_at, now() AS through_at, now() AS started_at, 1 AS ticks, '' AS schedule, '' AS cause, '' AS reason,
			'' AS on_overlap, NULL::json AS params, '' AS period_value, 0 AS period_position, NULL::timestamptz AS resumed_at
		FROM unnest($1::bigint[], $2::text[]) WITH ORDINALITY AS u(job_id, state, id)) r ORDER BY r.id`
})

// readElsewhere corrects the runs whose trees are on a cluster's former home node. While that cannot be read, they stay as they were
// last seen, so no tick overlaps them. Once it is retired, they have ended.
func readElsewhere(ctx context.Context, db *pgdb.DB, runs []*run) {
	coordinator := cluster.Coordinator(db)
	if coordinator == nil {
		return
	}
	nodes, _ := cluster.Known(coordinator)
	for _, node := range nodes {
		there := slices.DeleteFunc(slices.Clone(runs), func(r *run) bool {
			return r.StartedAt.IsZero() || cluster.NumberOf(r.JobID) != node.Number || cluster.NumberOf(r.ID) == node.Number
		})
		if len(there) == 0 {
			continue
		}
		limited, cancel := context.WithTimeout(ctx, 2*time.Second)
		trees, err := pgdb.QueryAll(limited, node.DB, pgdb.TxOptions{Retry: pgdb.NoRetry, PoolWait: pgdb.ShortPoolWait}, rowToRun, treesSQL(),
			pgdb.Column(there, func(r *run) int64 { return int64(r.JobID) }), pgdb.Column(there, func(r *run) string { return string(r.State) }))
		cancel()
		for i, r := range there {
			r.current = r.State
			if err == nil {
				r.current, r.closing, r.undoing, r.stopped = trees[i].current, trees[i].closing, trees[i].undoing, trees[i].stopped
			}
		}
	}
}

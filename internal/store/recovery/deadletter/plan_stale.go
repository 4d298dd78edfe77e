package deadletter

import (
	"context"
	"encoding/json"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// A retry repeats nothing that has completed. The plan names two cases in which the tree then completes with stale data.

// stalledKeysSQL selects the topmost stalled key of each of the trees $1.
var stalledKeysSQL = `SELECT DISTINCT ON (root_id) * FROM (` + jobsql.StalledKeys(jobsql.StalledInTrees) + `) k ORDER BY root_id, id`

// addStalledKeys notes the restored trees that have kept newer work from being inserted.
func (p *batchPlanner) addStalledKeys(ctx context.Context) error {
	if len(p.rs.live) == 0 {
		return nil
	}
	var k tree.StalledKey
	return pgdb.QueryTx(ctx, p.tx, p.db.SQL(stalledKeysSQL), []any{p.rs.chosen}, pgdb.ScanEach([]any{&k.Tree, &k.Job, &k.Key, &k.Since}, func() {
		p.plan.TreesWithStalledKeys++
		p.plan.StalledKeys = append(p.plan.StalledKeys, k)
	}))
}

// laterRoundsSQL is a part of planSQL. It selects a [tree.LaterRounds] for each parent that gets back a child of an earlier round,
// whether the parent is live, dead or among the jobs @reopened. A paged job has none, since its pages do not depend on results.
// It uses the primary keys and history_id.
//
// A rerun from that child repeats the least. It needs the checkpoint of the child's round, and only the last one is stored, so a parent
// with a checkpoint has to start again. A rerun starts from one job, so several such parents need a rerun of their whole tree.
const laterRoundsSQL = `SELECT json_build_object('tree', c.root_id, 'finalizer', c.parent_id, 'first', c.round + 1, 'last', f.round,
		'rerun_from', CASE WHEN count(*) OVER (PARTITION BY c.root_id) > 1 THEN c.root_id WHEN f.has_checkpoint THEN c.parent_id ELSE c.id END)::text
	FROM (SELECT root_id, parent_id, min(id) AS id, min(greatest(parent_round, 1)) AS round FROM planned WHERE parent_id IS NOT NULL GROUP BY 1, 2) c
	CROSS JOIN LATERAL (
		SELECT round, round_checkpoint IS NOT NULL AS has_checkpoint, more_pages FROM {s}.jobs WHERE id = c.parent_id
		UNION ALL SELECT round, round_checkpoint IS NOT NULL, more_pages FROM {s}.dead_jobs WHERE id = c.parent_id
		UNION ALL SELECT round, round_checkpoint IS NOT NULL, more_pages FROM {s}.history
			WHERE id = c.parent_id AND c.parent_id IN (SELECT unnest(@reopened::bigint[]))
		LIMIT 1) f
	WHERE f.round > c.round AND f.more_pages IS NULL`

// addLaterRounds notes the rows of laterRoundsSQL.
func (p *planner) addLaterRounds(rows []string) error {
	for _, row := range rows {
		var rounds tree.LaterRounds
		if err := json.Unmarshal([]byte(row), &rounds); err != nil {
			return err
		}
		p.plan.FinalizersWithLaterRounds++
		p.plan.LaterRounds = append(p.plan.LaterRounds, rounds)
	}
	return nil
}

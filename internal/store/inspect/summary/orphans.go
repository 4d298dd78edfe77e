package summary

import (
	"context"
	"math"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// maxWindows is the number of windows of dead letters in which orphans are looked for.
const maxWindows = 20

// windowSQL reads the $3 entries of dead_jobs_tree before the children of parent $2 in tree $1, and probes jobs_pkey
// and dead_jobs_pkey once for each parent. It returns the numbers of entries and parents, the last tree and parent, and
// the trees and parents that are neither live nor dead. Backwards, a root comes before its tree's other entries.
const windowSQL = `WITH siblings AS MATERIALIZED (
	SELECT root_id, parent_id, count(*) AS n FROM (
		SELECT root_id, parent_id FROM {s}.dead_jobs WHERE (root_id, parent_id) < ($1::bigint, $2::bigint)
		ORDER BY root_id DESC, parent_id DESC LIMIT $3::integer) d
	GROUP BY root_id, parent_id
), gone AS MATERIALIZED (
	SELECT root_id, parent_id FROM siblings s WHERE CASE WHEN parent_id IS NULL THEN false
		WHEN (SELECT true FROM {s}.jobs WHERE id = s.parent_id) THEN false
		ELSE (SELECT true FROM {s}.dead_jobs WHERE id = s.parent_id) IS NULL END
)
SELECT (SELECT sum(n)::bigint FROM siblings), (SELECT count(parent_id) FROM siblings), root_id, coalesce(parent_id, 9223372036854775807),
	ARRAY(SELECT root_id FROM gone ORDER BY parent_id), ARRAY(SELECT parent_id FROM gone ORDER BY parent_id)
FROM siblings ORDER BY root_id, parent_id LIMIT 1`

// orphansSQL counts the dead children of the parents $4 in the trees $3, and their dead descendants, using dead_jobs_tree.
// The recursion runs only as far as the limit reads.
const orphansSQL = `WITH RECURSIVE orphans AS (
	SELECT d.* FROM unnest($3::bigint[], $4::bigint[]) p (root_id, id) CROSS JOIN LATERAL ` + deadChildren + ` WHERE NOT d.outlives
	UNION ALL
	SELECT d.* FROM orphans p CROSS JOIN LATERAL ` + deadChildren + ` WHERE p.round > 0
)
SELECT count(*) FILTER (WHERE wanted), count(DISTINCT root_id) FILTER (WHERE wanted), count(*) > $2::integer
FROM (SELECT root_id, row_number() OVER () <= $2::integer AND ` + inQueues + ` AS wanted
	FROM (SELECT * FROM orphans LIMIT $2::integer + 1) d) o`

const deadChildren = `(SELECT root_id, id, round, queue, ` + jobsql.OutlivesRun + ` AS outlives
	FROM {s}.dead_jobs WHERE root_id = p.root_id AND parent_id = p.id
	ORDER BY root_id, parent_id, id OFFSET 0) d`

// Orphans counts the dead letters whose parents are gone, as [Read] does for all queues.
func (r Gauges) Orphans(ctx context.Context) (Count, error) {
	s := Status{DeadLetters: 1} // not known to be none
	err := s.readOrphans(ctx, r.DB, nil, r.Limit)
	return s.Orphans, err
}

// readOrphans counts the orphans of the newest trees. No index lists orphans, because a dead letter becomes one without
// being written. So it walks the dead letters by parent, and skips the rest of a parent's children at the end of each
// window: a million siblings then cost one window, and do not hide the orphans of older trees.
func (s *Status) readOrphans(ctx context.Context, db *pgdb.DB, queues []string, limit int) error {
	if s.DeadLetters == 0 {
		return nil
	}
	var roots, parents []int64
	root, parent, window, complete := int64(math.MaxInt64), int64(math.MaxInt64), limit/2, false
	for i, probed := 0, 0; i < maxWindows && probed < limit && !complete; i++ {
		var entries, found int
		var moreRoots, moreParents []int64
		if err := db.Batch(ctx, pgdb.TxOptions{}, pgdb.Step{
			SQL: db.SQL(windowSQL), Args: []any{root, parent, int32(window)},
			Rows: pgdb.ScanRow(&entries, &found, &root, &parent, &moreRoots, &moreParents),
		}); err != nil {
			return err
		}
		roots, parents = append(roots, moreRoots...), append(parents, moreParents...)
		probed, complete = probed+found, entries < window
	}
	var capped bool
	err := db.Batch(ctx, pgdb.TxOptions{}, pgdb.Step{
		SQL: db.SQL(orphansSQL), Args: []any{queues, int32(limit), roots, parents}, Rows: pgdb.ScanRow(&s.Orphans.N, &s.OrphanTrees.N, &capped),
	})
	s.Orphans.AtLeast = capped || !complete
	s.OrphanTrees.AtLeast = s.Orphans.AtLeast
	return err
}

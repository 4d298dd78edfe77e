package deadletter

import (
	"context"
	"sync"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/tree"
)

// Unrepeated is a superseded run of a pipeline file whose dead letters still stand for missing work. A step tolerated a dead row,
// and the latest run reused that step, with a cancelled copy of the row.
type Unrepeated struct {
	Tree, Latest tree.ID
	Copy         tree.ID // of one such row, in Latest
}

// unrepeatedSQL examines the trees $1, and those of the dead letters $2. It uses the primary keys, reruns_original, history_tree,
// dead_jobs_tree and the indexes of [endstate.PeriodOf], without locks.
var unrepeatedSQL = sync.OnceValue(func() string {
	return `SELECT u.root, latest.root_id, found.id FROM (SELECT unnest($1::bigint[]) AS root
		UNION SELECT (SELECT root_id FROM {s}.dead_jobs WHERE id = wanted) FROM unnest($2::bigint[]) AS wanted) u
	CROSS JOIN LATERAL (SELECT '' AS queue, greatest((SELECT p.superseded_by FROM ` + endstate.PeriodOf("u.root") + ` p),
		(SELECT max(root_id) FROM {s}.reruns WHERE original_id = (SELECT original_id FROM {s}.reruns WHERE root_id = u.root))) AS root_id OFFSET 0) latest
	CROSS JOIN LATERAL (SELECT c.id FROM (SELECT id FROM {s}.history WHERE ` + jobsql.InPipelineFile("latest") + `
			AND root_id = latest.root_id AND parent_id BETWEEN latest.root_id AND latest.root_id
			AND state = 'completed' AND NOT skipped AND cancelled > 0 OFFSET 0) step
		CROSS JOIN LATERAL (SELECT id FROM {s}.history WHERE root_id = latest.root_id AND parent_id BETWEEN step.id AND step.id AND state = 'cancelled'
			AND ((kind, child_key) IN (SELECT kind, child_key FROM {s}.dead_jobs WHERE root_id = u.root)) IS TRUE LIMIT 1) c LIMIT 1) found
	ORDER BY u.root`
})

// FindUnrepeated examines superseded trees, which are given by their roots or by their dead letters.
func FindUnrepeated(ctx context.Context, db *pgdb.DB, roots, letters []tree.ID) ([]Unrepeated, error) {
	if len(roots)+len(letters) == 0 {
		return nil, nil
	}
	return pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowToStructByPos[Unrepeated], unrepeatedSQL(), pgdb.Bigints(roots), pgdb.Bigints(letters))
}

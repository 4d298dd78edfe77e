package browse

import (
	"context"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// passedNeedsSQL uses the primary keys and the index of need_steps by root, without locks.
const passedNeedsSQL = `SELECT n.name, n.declared FROM {s}.period_runs r JOIN {s}.need_steps n USING (root_id)
	LEFT JOIN {s}.period_steps s USING (root_id, job_id)
	WHERE r.root_id = $2::bigint AND r.schedule = $1::text
		AND (n.released_at IS NOT NULL OR s.state IN ('completed', 'skipped') OR n.name = ANY ($3::text[]))`

// PassedNeeds returns the encoded needs, by step, that no longer hold back a run of a schedule. Those of the optional steps always
// count, since the run may continue without them.
func PassedNeeds(ctx context.Context, db *pgdb.DB, schedule string, root tree.ID, optional []string) (map[string]string, error) {
	passed := map[string]string{}
	var name, declared string
	scan := pgdb.ScanEach([]any{&name, &declared}, func() { passed[name] = declared })
	if err := pgdb.QueryTx(ctx, db.Autocommit(), db.SQL(passedNeedsSQL), []any{schedule, int64(root), optional}, scan); err != nil {
		return nil, fmt.Errorf("read the needs of tree %d: %w", root, err)
	}
	return passed, nil
}

package enqueue

import (
	"context"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// toleratedOf is the most of some children whose share does not exceed a ratio, when it is rounded as in [jobsql.Tolerated].
func toleratedOf(children, ratio string) string {
	nearest := `round(` + ratio + `::float8 * ` + children + `)`
	return `(` + nearest + ` - ((` + nearest + ` / greatest(` + children + `, 1))::real > ` + ratio + `)::integer)`
}

const itemCount = `greatest(` + jobsql.ChildCount + ` - 1, 1)`

// excludeProducerSQL locks open job $1 (jobs_pkey). If no item is tolerated it stores the ratio of half a child, because a seal
// fails only a job that has a ratio.
var excludeProducerSQL = `UPDATE {s}.jobs p SET tolerate_ratio = greatest(` + toleratedOf(itemCount, `$2::real`) + `, 0.5) / (` + itemCount + ` + 1),
		stalled_at = CASE WHEN p.on_dead = 'wait' AND p.dead > greatest(p.tolerate_count, ` + toleratedOf(itemCount, `$2::real`) + `)
			THEN coalesce(p.stalled_at, now()) END
	WHERE p.id = $1::bigint AND (NOT p.sealed AND p.closing IS NULL) IS TRUE`

// ExcludeProducer makes an open job tolerate a ratio of its items, which are all its children but the one that added them. That child
// calls it before the seal. It stores the ratio of all children that allows as many deaths, so that a settle needs no rule for
// the producer. It is safe to repeat.
func ExcludeProducer(ctx context.Context, db *pgdb.DB, parent tree.ID, ratio float64) error {
	err := db.Batch(ctx, pgdb.TxOptions{Retry: pgdb.RetryLockTimeouts},
		pgdb.Step{SQL: db.SQL(excludeProducerSQL), Args: []any{int64(parent), float32(ratio)}})
	if err != nil {
		return fmt.Errorf("set the tolerance of job %d: %w", parent, err)
	}
	return nil
}

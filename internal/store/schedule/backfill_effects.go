package schedule

import (
	"context"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// effectSQL finds an ended job of the trees $1 that has completed or begun an effect, apart from the steps $2. It uses history_id, history_tree
// and dead_jobs_tree, without locks.
const effectSQL = `SELECT j.id, j.name, j.effects FROM unnest($1::bigint[]) AS u(root) CROSS JOIN LATERAL (
	SELECT id, coalesce(child_key, kind) AS name, ` + jobsql.EffectNames + ` AS effects FROM (
		SELECT id, child_key, kind, steps, effect FROM {s}.history WHERE id = u.root
		UNION ALL SELECT id, child_key, kind, steps, effect FROM {s}.history WHERE root_id = u.root AND parent_id IS NOT NULL
		UNION ALL SELECT id, child_key, kind, steps, effect FROM {s}.dead_jobs WHERE root_id = u.root) ended OFFSET 0) j
	WHERE j.effects <> '' AND j.name NOT IN (SELECT unnest($2::text[])) LIMIT 1`

// checkEffects refuses to run a period from the start if a stored job of an earlier run has an effect, as a rerun of that tree would be refused.
func (s *Selection) checkEffects(ctx context.Context, db *pgdb.DB, o BackfillOptions) error {
	var roots []int64
	for _, c := range pgdb.Without(s.Periods, func(c *BackfillPeriod) bool { return !c.Runs() || c.Continues() }) {
		for _, run := range c.runs {
			roots = append(roots, int64(run.Root))
		}
	}
	if o.RepeatOnceOnly || len(roots) == 0 {
		return nil
	}
	var id int64
	var name, effects string
	err := pgdb.QueryTx(ctx, db.Autocommit(), db.SQL(effectSQL), []any{roots, SplitList(o.Skip)}, pgdb.ScanEach([]any{&id, &name, &effects}, func() {}))
	if err != nil || id == 0 {
		return err
	}
	example := fmt.Sprintf("%s in job %d (%s)", effects, id, name)
	return conflictf("once-only effects that have happened, or may have, would run again, such as %s; skip that step, or accept this with the option "+
		"repeat-once-only", example)
}

package gate

import (
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/needs"
	"github.com/coppicehq/coppice/tree"
)

// stepKey is a step of a run. The name "" is the whole run.
type stepKey struct {
	tree tree.ID
	name string
}

// waits lists, for each step or whole run, the steps that wait for it by after, if or needs.
type waits map[stepKey][]stepKey

// behind returns the steps that wait for some others, directly or not. It leaves out those in seen, and adds the rest to it.
func (w waits) behind(from []stepKey, seen map[stepKey]bool) (found []stepKey) {
	for todo := slices.Clone(from); len(todo) > 0; todo = todo[1:] {
		for _, s := range slices.Concat(w[todo[0]], w[stepKey{tree: todo[0].tree}]) {
			if !seen[s] {
				seen[s] = true
				found = append(found, s)
				todo = append(todo, s)
			}
		}
	}
	return found
}

// needingSQL selects the live steps s with an unmet need e of the period of the run u.root. It uses need_edges_upstream and the primary keys.
const needingSQL = `SELECT e.step, s.root_id, s.name FROM (SELECT * FROM {s}.period_runs WHERE root_id = u.root OFFSET 0) r
	CROSS JOIN LATERAL (SELECT * FROM {s}.need_edges e WHERE upstream = r.schedule AND starts_at = r.starts_at AND e.position = r.position
		AND CASE WHEN (SELECT released_at IS NULL FROM {s}.need_steps WHERE job_id = e.job_id) THEN ` + needs.Unmet + ` END OFFSET 0) e
	CROSS JOIN LATERAL (SELECT * FROM {s}.need_steps WHERE job_id = e.job_id OFFSET 0) s
	WHERE (SELECT closing IS NULL FROM {s}.jobs WHERE id = e.job_id)`

// waitsSQL lists the waits in the runs $1, and in all runs that wait for them. It also uses period_steps_pkey, and takes no locks.
const waitsSQL = `WITH RECURSIVE runs(root) AS (
	SELECT unnest($1::bigint[]) UNION SELECT n.root_id FROM runs u CROSS JOIN LATERAL (` + needingSQL + ` OFFSET 0) n
) SELECT u.root, w.* FROM runs u CROSS JOIN LATERAL (` + needingSQL + `
	UNION ALL SELECT json_array_elements_text(dependencies::json), root_id, name FROM {s}.period_steps
	WHERE root_id = u.root AND state = 'pending' OFFSET 0) w ORDER BY 3, 4`

func (r *reader) readWaits(ctx context.Context, roots []tree.ID) (waits, error) {
	w := waits{}
	var awaited, waiting stepKey
	return w, r.query(ctx, waitsSQL, []any{pgdb.Bigints(roots)}, []any{&awaited.tree, &awaited.name, &waiting.tree, &waiting.name}, func() {
		w[awaited] = append(w[awaited], waiting)
	})
}

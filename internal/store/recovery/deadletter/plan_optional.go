package deadletter

import (
	"context"
	"sync"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// Once an optional step has died, its dependents no longer wait for it. A retry of the step then comes too late for them, and a retry of
// their rows can overtake it. This reads jobs, and not records like the gate, because it also concerns files without a schedule.

// OptionalStep is an optional step that has not completed, with a step that has gone on without it.
type OptionalStep struct {
	ID, Tree        tree.ID
	Name, Dependent string
}

// optionalSQL selects such pairs in @trees, by optional step. It also tells whether pickedSQL has that step, whether it has the dependent
// or a job below it, and whether the dependent is dead. It uses the primary keys and the indexes of trees, without locks.
// Few trees have such a step. The CASE and the last OFFSET keep the server from reading the root and the history of the others.
var optionalSQL = sync.OnceValue(func() statement {
	const steps = ` WHERE root_id = u.root_id AND parent_id BETWEEN u.root_id AND u.root_id AND `
	const unblocked = `NOT ` + jobsql.Blocked
	return named(`WITH RECURSIVE ` + pickedSQL + `, above(id) AS (
	SELECT unnest(ARRAY[id, parent_id]) FROM subtree UNION SELECT (SELECT parent_id FROM {s}.jobs WHERE id = above.id) FROM above
)
SELECT o.id, u.root_id, o.child_key, d.name, o.id IN (SELECT id FROM subtree), (d.id IN (SELECT id FROM above)) IS TRUE, d.state = 'dead'
FROM (SELECT unnest(@trees::bigint[]) AS root_id, '' AS queue) u
CROSS JOIN LATERAL (SELECT id, child_key FROM {s}.dead_jobs` + steps + jobsql.IsOptional + `
	UNION ALL SELECT id, child_key FROM {s}.jobs` + steps + `
		CASE WHEN ` + jobsql.IsOptional + ` THEN ` + jobsql.InPipelineFile("u") + ` END OFFSET 0) o
CROSS JOIN LATERAL (SELECT id, coalesce(child_key, kind) AS name, state FROM (
		SELECT id, child_key, kind, state, meta FROM {s}.history` + steps + `state = 'completed'
		UNION ALL SELECT id, child_key, kind, state, meta FROM {s}.jobs` + steps + unblocked + `
		UNION ALL SELECT id, child_key, kind, state, meta FROM {s}.dead_jobs` + steps + unblocked + ` OFFSET 0) j
	WHERE o.child_key = ANY (` + jobsql.After + `) OFFSET 0) d
ORDER BY o.id, d.id`)
})

// addOptional finds the optional steps that would run after their dependents.
func (p *batchPlanner) addOptional(ctx context.Context) error {
	trees := p.entries.branched(p.entries.roots)
	if len(trees) == 0 {
		return nil
	}
	mayReturnApart := p.o.Only && p.o.limits.Least() > 0
	var step OptionalStep
	var lastBypassed tree.ID
	var returns, dependentReturns, dependentIsDead bool
	targets := []any{&step.ID, &step.Tree, &step.Name, &step.Dependent, &returns, &dependentReturns, &dependentIsDead}
	return optionalSQL().query(ctx, p.db, p.tx, pgdb.ScanEach(targets, func() {
		if p.rs.skip.has(int64(step.ID)) {
			return
		}
		if returns && !dependentIsDead && step.ID != lastBypassed {
			lastBypassed = step.ID
			p.effects.Bypassed++
			p.effects.BypassedSteps = append(p.effects.BypassedSteps, step)
		}
		if dependentReturns && (!returns || mayReturnApart) { // jobs that return with the step wait for it again
			p.effects.Overtaken = append(p.effects.Overtaken, step)
		}
	}), p.picked, params{"trees": trees})
}

// findOptionalWithDependents returns the trees in which an optional step would return together with a dependent, or a job below one.
// These wait for the step again only if one statement restores them, so such a tree is never divided.
func findOptionalWithDependents(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, picked params, trees []int64) (map[int64]bool, error) {
	found := map[int64]bool{}
	var root int64
	var returns, dependentReturns bool
	return found, optionalSQL().query(ctx, db, tx, pgdb.ScanEach([]any{nil, &root, nil, nil, &returns, &dependentReturns, nil}, func() {
		found[root] = found[root] || returns && dependentReturns
	}), picked, params{"trees": trees})
}

package deadletter

import (
	"context"
	"sync"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// BypassedStep is a dead optional step whose dependents have gone on without it. Its retry does not repeat them.
type BypassedStep struct {
	ID, Tree tree.ID
}

// bypassedSQL selects the optional steps in pickedSQL that have a dependent which has started or completed. It does nothing unless
// @trees have a dead optional step. It uses dead_jobs_pkey and the indexes of trees, without locks.
var bypassedSQL = sync.OnceValue(func() statement {
	return named(`WITH RECURSIVE ` + pickedSQL + `
SELECT d.id, d.root_id FROM subtree b
CROSS JOIN LATERAL (SELECT id, root_id, child_key FROM {s}.dead_jobs WHERE id = b.id AND parent_id = root_id AND ` + jobsql.IsOptional + ` OFFSET 0) d
WHERE (SELECT true FROM unnest(@trees::bigint[]) AS u(root) WHERE ` + jobsql.HasDeadOptionalStep("u.root") + ` LIMIT 1)
	AND (SELECT true FROM (
			SELECT meta FROM {s}.history WHERE root_id = d.root_id AND parent_id = d.root_id AND state = 'completed'
			UNION ALL SELECT meta FROM {s}.jobs WHERE root_id = d.root_id AND parent_id BETWEEN d.root_id AND d.root_id
				AND (` + jobsql.Blocked + `) IS NOT TRUE OFFSET 0) j
		WHERE d.child_key = ANY (` + jobsql.After + `) LIMIT 1)`)
})

// findBypassed examines the optional steps that would be restored.
func (p *planner) findBypassed(ctx context.Context, rs *readSet, e *entrySet, s *SideEffects) error {
	trees := e.branched(e.roots)
	if len(trees) == 0 || len(rs.chosen) == 0 {
		return nil
	}
	picked, _ := rs.pickedParams()
	var step BypassedStep
	return bypassedSQL().query(ctx, p.db, p.tx, pgdb.ScanEach([]any{&step.ID, &step.Tree}, func() {
		if !rs.skip.has(int64(step.ID)) {
			s.Bypassed++
			s.BypassedSteps = append(s.BypassedSteps, step)
		}
	}), picked, params{"trees": trees})
}

package gate

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// The rows of a step keep the inner steps that the file had when they were listed. Suppose that "pay" has failed for some rows, and the fix
// gives it "if: valid". Those rows have no step "valid", so a retry would pay them all. Runs have no records of inner steps, so their jobs
// are compared with the definition.

// innerStep is an inner step of the definition that has dependencies.
type innerStep struct {
	outer, name, kind string
	inputs            []string
}

func (s innerStep) String() string { return s.outer + "/" + s.name }

// innerStepsOf returns those of a step, sorted by name.
func innerStepsOf(outer *tree.Spec) (steps []innerStep) {
	var after map[string][]string
	_ = json.Unmarshal([]byte(outer.Meta[reserved.InnerAfter]), &after) // most steps have none
	for name, inputs := range after {
		steps = append(steps, innerStep{outer.ChildKey, name, outer.Kind + "/" + name, inputs})
	}
	slices.SortFunc(steps, func(a, b innerStep) int { return strings.Compare(a.name, b.name) })
	return steps
}

// unfinishedInnerSQL lists the dependencies of the unfinished jobs of the kinds $3 in the trees $2, for the cases $1. It uses jobs_tree and
// dead_jobs_tree, without locks.
const unfinishedInnerSQL = `SELECT DISTINCT u.i, j.kind, ` + jobsql.DeclaredAfter + `
	FROM unnest($1::bigint[], $2::bigint[]) AS u(i, root) CROSS JOIN LATERAL (
		SELECT kind, meta FROM {s}.jobs WHERE root_id = u.root AND parent_id IS NOT NULL
		UNION ALL SELECT kind, meta FROM {s}.dead_jobs WHERE root_id = u.root AND parent_id IS NOT NULL OFFSET 0) j
	WHERE j.kind = ANY ($3::text[])`

// readInnerInputs sets [Intent.InnerInputs] for the retries.
func (r *reader) readInnerInputs(ctx context.Context) error {
	var indexes, roots []int64
	var kinds []string
	for i, c := range r.cases {
		if steps := c.runningInner(); c.Path == Retry && c.mayDiffer() && len(steps) > 0 {
			c.InnerInputs = map[string][]string{}
			indexes = append(indexes, int64(i))
			roots = append(roots, int64(c.Tree))
			kinds = append(kinds, pgdb.Column(steps, func(s innerStep) string { return s.kind })...)
		}
	}
	if len(roots) == 0 {
		return nil
	}
	var i int
	var kind string
	var inputs []string
	return r.query(ctx, unfinishedInnerSQL, []any{indexes, roots, pgdb.SortedUnique(kinds)}, []any{&i, &kind, &inputs}, func() {
		r.cases[i].InnerInputs[kind] = slices.Clone(inputs)
	})
}

// runningInner returns the inner steps of the steps that run.
func (c *runCase) runningInner() []innerStep {
	return pgdb.Without(c.schedule.inner, func(s innerStep) bool {
		action, known := c.actions[s.outer]
		return !known || action != Run
	})
}

// innerLackingInputs returns the inner steps whose jobs would run without a dependency that the definition gives them.
func (c *runCase) innerLackingInputs() []innerStep {
	return pgdb.Without(c.runningInner(), func(s innerStep) bool {
		had, runs := c.InnerInputs[s.kind]
		return !runs || !slices.ContainsFunc(s.inputs, func(input string) bool { return !slices.Contains(had, input) })
	})
}

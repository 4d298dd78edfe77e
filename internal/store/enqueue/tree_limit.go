package enqueue

import (
	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// treeLimitColumns are a parent's values for parentLink.treeLimit and level.
const treeLimitColumns = `coalesce(tree_limit, 0), coalesce(tree_level + 1, 0)`

// treeLimits gives the specs of a plan the columns of a limited tree (tree.MaxRunning), from their root in the plan or
// from the job that they are added to.
type treeLimits struct {
	plan *tree.Plan
	link *parentLink
}

func (t treeLimits) covers(s *tree.Spec) bool {
	if t.link != nil {
		return t.link.level > 0
	}
	return t.plan.Specs[s.Root].MaxRunning > 0
}

// limit returns a spec's tree_limit.
func (t treeLimits) limit(s *tree.Spec) *int32 {
	switch {
	case !t.covers(s):
		return nil
	case t.link != nil:
		return new(t.link.treeLimit)
	}
	return new(int32(t.plan.Specs[s.Root].MaxRunning))
}

// level returns a spec's tree_level.
func (t treeLimits) level(s *tree.Spec) *int32 {
	switch {
	case !t.covers(s):
		return nil
	case t.link != nil:
		return new(t.link.level + int32(s.Depth))
	}
	return new(int32(s.Depth))
}

// key returns a spec's limit_key.
func (t treeLimits) key(s *tree.Spec) *string {
	if s.LimitKey == "" && t.covers(s) {
		return new(jobsql.TreeOnlyKey)
	}
	return pgdb.OrNull(s.LimitKey)
}

package enqueue

import (
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// insertPlainSQL is insertAllocatingSQL for standalone jobs with only the most common options. The server binds and sets up
// every array and expression on each execution, which is much of the cost of a small insert. It returns the ids in plan
// order and locks only the new rows. In the same select list as the unnests, nextval would allocate an extra id.
const insertPlainSQL = `WITH n AS MATERIALIZED (
	SELECT nextval({seq}) AS id, * FROM (SELECT unnest($1::text[]) AS kind, unnest($2::text[]) AS args, unnest($3::text[]) AS queue,
		unnest($4::integer[]) AS priority, unnest($5::integer[]) AS max_attempts,
		unnest($6::text[]) AS tags, unnest($7::text[]) AS meta) AS u
), inserted AS (
	INSERT INTO {s}.jobs (id, root_id, state, kind, args, queue, priority, max_attempts, tags, meta)
	SELECT id, id, 'ready', kind, args::json, queue, priority, max_attempts, tags::text[], meta::json FROM n
)
SELECT array(SELECT id FROM n), ` + pgdb.TxIDExpr

// isPlain reports whether insertPlainSQL supports every option that the plan uses.
func isPlain(plan *tree.Plan) bool {
	for i := range plan.Specs {
		s := &plan.Specs[i]
		inTree := s.Parent >= 0 || s.Children != 0 || s.Finalizes || s.SealBy != 0 || s.Tolerate != 0 || s.TolerateRatio != 0
		timed := s.Delay != 0 || !s.DueAt.IsZero() || s.Timeout != 0 || s.MaxAge != 0 || s.Deadline != 0 ||
			s.Backoff != nil || s.KeepFor != nil || s.SkipOnTimeout || s.DedupFor != 0
		keyed := s.DedupKey != "" || s.ChildKey != "" || s.GroupKey != "" || s.LimitKey != "" || s.MaxRunning != 0
		isOnce := s.Once || s.OnceFor != 0
		hasPolicy := isOnce || s.OnDead != tree.Wait || s.OnLost != tree.LostRetry
		if slices.Contains([]bool{inTree, timed, keyed, hasPolicy}, true) {
			return false
		}
	}
	return true
}

// plainArgs are the parameters of insertPlainSQL.
func plainArgs(plan *tree.Plan) []any {
	specs := pgdb.Pointers(plan.Specs)
	return []any{
		pgdb.Column(specs, func(s *tree.Spec) string { return s.Kind }),
		pgdb.Column(specs, func(s *tree.Spec) string { return string(s.Args) }),
		pgdb.Column(specs, func(s *tree.Spec) string { return s.Queue }),
		pgdb.Column(specs, func(s *tree.Spec) int32 { return int32(s.Priority) }),
		pgdb.Column(specs, func(s *tree.Spec) int32 { return int32(s.MaxAttempts) }),
		pgdb.SparseColumn(specs, func(s *tree.Spec) *string { return arrayLiteral(s.Tags) }),
		pgdb.SparseColumn(specs, func(s *tree.Spec) *string { return metaJSON(s.Meta) }),
	}
}

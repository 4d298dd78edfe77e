package enqueue

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// indexes returns the indexes of a plan's specs, in order.
func indexes(plan *tree.Plan) []int {
	all := make([]int, len(plan.Specs))
	for i := range all {
		all[i] = i
	}
	return all
}

// parentLink identifies the existing job under which a fan-out's roots are inserted. With nil, they start new trees.
type parentLink struct {
	parent int64
	root   int64 // the root of the parent's tree
	round  int32 // the parent's round that the children belong to
	held   bool  // the new jobs inherit the parent's hold
	bulk   int64 // the parent's bulk operation; 0: none

	subject, origin string // the parent's, which the new jobs inherit
	level           int32  // the tree_level of its children; 0: the tree has no limit
	treeLimit       int32  // the parent's tree_limit
	requires        required
}

// specRows turns the arrays of specArgs into rows n, one per spec. In a select list, unnest streams its elements; in
// FROM, it would first materialize each array.
const specRows = `(SELECT unnest($1::integer[]) AS children, unnest($2::boolean[]) AS finalizes, unnest($3::text[]) AS kind,
		unnest($4::text[]) AS args, unnest($5::text[]) AS queue, unnest($6::integer[]) AS priority, unnest($7::bigint[]) AS delay_ms,
		unnest($8::timestamptz[]) AS due_at, unnest($9::integer[]) AS max_attempts, unnest($10::bigint[]) AS timeout_ms,
		unnest($11::bigint[]) AS max_age_ms, unnest($12::bigint[]) AS backoff_base_ms, unnest($13::bigint[]) AS backoff_cap_ms,
		unnest($14::real[]) AS backoff_factor, unnest($15::real[]) AS backoff_jitter, unnest($16::text[]) AS dedup_key,
		unnest($17::text[]) AS child_key, unnest($18::text[]) AS tags, unnest($19::text[]) AS meta, unnest($20::bigint[]) AS keep_ms,
		unnest($21::text[]) AS on_dead, unnest($22::text[]) AS on_lost, unnest($23::bigint[]) AS id, unnest($24::bigint[]) AS parent,
		unnest($25::bigint[]) AS root, unnest($26::integer[]) AS parent_round, unnest($27::integer[]) AS tolerate_count,
		unnest($28::real[]) AS tolerate_ratio, unnest($29::text[]) AS group_key, unnest($30::text[]) AS limit_key,
		unnest($31::bigint[]) AS deadline_ms, unnest($32::bigint[]) AS seal_ms,
		unnest($34::integer[]) AS tree_limit, unnest($35::integer[]) AS tree_level) AS n`

// parentOf returns the id of a spec's parent, or nil for a root. ids has one element per spec of the plan.
func (l *parentLink) parentOf(s *tree.Spec, ids []int64) *int64 {
	switch {
	case s.Parent >= 0:
		return &ids[s.Parent]
	case l != nil:
		return &l.parent
	}
	return nil
}

// rootOf is the id of a spec's tree.
func (l *parentLink) rootOf(s *tree.Spec, ids []int64) int64 {
	if l != nil {
		return l.root
	}
	return ids[s.Root]
}

// roundOf returns the parent's round that a spec belongs to, or nil for the first round.
func (l *parentLink) roundOf(s *tree.Spec) *int32 {
	if l == nil || s.Parent >= 0 {
		return nil
	}
	return &l.round
}

// placement holds the columns of a new job that depend on its place in a tree.
type placement struct {
	id, root                int64
	parent                  *int64
	round, treeLimit, level *int32
	limitKey, meta          *string
}

// newRows are the jobs of one INSERT, which may come from several plans.
type newRows struct {
	specs  []*tree.Spec
	places []placement
}

// add adds the specs at the given indexes. ids has one element per spec of the plan.
func (r *newRows) add(plan *tree.Plan, at []int, ids []int64, link *parentLink) {
	r.specs, r.places = slices.Grow(r.specs, len(at)), slices.Grow(r.places, len(at))
	limited := treeLimits{plan, link}
	for _, i := range at {
		s := &plan.Specs[i]
		r.specs = append(r.specs, s)
		r.places = append(r.places, placement{
			id: ids[i], root: link.rootOf(s, ids), parent: link.parentOf(s, ids), round: link.roundOf(s),
			treeLimit: limited.limit(s), level: limited.level(s), limitKey: limited.key(s), meta: link.metaOf(s),
		})
	}
}

// specArgs returns the parameters of specRows for the specs at the given indexes. ids has one element per spec of the plan.
func specArgs(plan *tree.Plan, at []int, ids []int64, link *parentLink) []any {
	var rows newRows
	rows.add(plan, at, ids, link)
	return rows.args(link != nil && link.held)
}

// args returns the parameters of specRows. $33 is whether the jobs are held.
func (r *newRows) args(held bool) []any {
	specs, places := r.specs, r.places
	return []any{
		pgdb.Column(specs, func(s *tree.Spec) int32 { return int32(s.Children) }),
		pgdb.Column(specs, func(s *tree.Spec) bool { return s.Finalizes }),
		pgdb.Column(specs, func(s *tree.Spec) string { return s.Kind }),
		pgdb.Column(specs, func(s *tree.Spec) string { return string(s.Args) }),
		pgdb.Column(specs, func(s *tree.Spec) string { return s.Queue }),
		pgdb.Column(specs, func(s *tree.Spec) int32 { return int32(s.Priority) }),
		pgdb.SparseColumn(specs, func(s *tree.Spec) *int64 { return orNullMillis(s.Delay) }),
		pgdb.SparseColumn(specs, dueAt),
		pgdb.Column(specs, func(s *tree.Spec) int32 { return int32(s.MaxAttempts) }),
		pgdb.SparseColumn(specs, func(s *tree.Spec) *int64 { return orNullMillis(s.Timeout) }),
		pgdb.SparseColumn(specs, func(s *tree.Spec) *int64 { return orNullMillis(s.MaxAge) }),
		pgdb.SparseColumn(specs, backoffBase), pgdb.SparseColumn(specs, backoffCap),
		pgdb.SparseColumn(specs, backoffFactor), pgdb.SparseColumn(specs, backoffJitter),
		pgdb.SparseColumn(specs, func(s *tree.Spec) *string { return pgdb.OrNull(s.DedupKey) }),
		pgdb.SparseColumn(specs, func(s *tree.Spec) *string { return pgdb.OrNull(s.ChildKey) }),
		pgdb.SparseColumn(specs, func(s *tree.Spec) *string { return arrayLiteral(s.Tags) }),
		pgdb.SparseColumn(places, func(p placement) *string { return p.meta }),
		pgdb.SparseColumn(specs, keepFor),
		pgdb.Column(specs, func(s *tree.Spec) string { return string(s.OnDead) }),
		pgdb.Column(specs, func(s *tree.Spec) string { return string(s.OnLost) }),
		pgdb.Column(places, func(p placement) int64 { return p.id }),
		pgdb.SparseColumn(places, func(p placement) *int64 { return p.parent }),
		pgdb.Column(places, func(p placement) int64 { return p.root }),
		pgdb.SparseColumn(places, func(p placement) *int32 { return p.round }),
		pgdb.Column(specs, func(s *tree.Spec) int32 { return int32(s.Tolerate) }),
		pgdb.Column(specs, func(s *tree.Spec) float32 { return float32(s.TolerateRatio) }),
		pgdb.SparseColumn(specs, func(s *tree.Spec) *string { return pgdb.OrNull(s.GroupKey) }),
		pgdb.SparseColumn(places, func(p placement) *string { return p.limitKey }),
		pgdb.SparseColumn(specs, func(s *tree.Spec) *int64 { return orNullMillis(s.Deadline) }),
		pgdb.SparseColumn(specs, func(s *tree.Spec) *int64 { return orNullMillis(s.SealBy) }),
		held,
		pgdb.SparseColumn(places, func(p placement) *int32 { return p.treeLimit }),
		pgdb.SparseColumn(places, func(p placement) *int32 { return p.level }),
	}
}

func backoffBase(s *tree.Spec) *int64 {
	return backoffField(s, func(b *tree.Backoff) int64 { return pgdb.MillisUp(b.Base) })
}

func backoffCap(s *tree.Spec) *int64 {
	return backoffField(s, func(b *tree.Backoff) int64 { return pgdb.MillisUp(b.Cap) })
}

func backoffFactor(s *tree.Spec) *float32 {
	return backoffField(s, func(b *tree.Backoff) float32 { return float32(b.Factor) })
}

func backoffJitter(s *tree.Spec) *float32 {
	return backoffField(s, func(b *tree.Backoff) float32 { return float32(b.Jitter) })
}

func backoffField[T any](s *tree.Spec, f func(*tree.Backoff) T) *T {
	if s.Backoff == nil {
		return nil
	}
	return new(f(s.Backoff))
}

// orNullMillis converts d to milliseconds, mapping zero to NULL (unset) and any negative duration to -1 (none).
func orNullMillis(d time.Duration) *int64 {
	if d == 0 {
		return nil
	}
	if d < 0 {
		return new(int64(-1))
	}
	return new(pgdb.MillisUp(d))
}

func keepFor(s *tree.Spec) *int64 {
	if s.KeepFor == nil {
		return nil
	}
	return new(pgdb.MillisUp(*s.KeepFor))
}

func dueAt(s *tree.Spec) pgtype.Timestamptz {
	if s.DueAt.IsZero() {
		return pgtype.Timestamptz{}
	}
	return pgtype.Timestamptz{Time: s.DueAt, Valid: true} // truncated to microseconds when sent
}

// arrayLiteral writes elements as a PostgreSQL array, for a parameter that is itself an element of one.
func arrayLiteral(elements []string) *string {
	if len(elements) == 0 {
		return nil
	}
	var b strings.Builder
	b.WriteByte('{')
	for i, w := range elements {
		if i > 0 {
			b.WriteByte(',')
		}
		b.WriteByte('"')
		for j := range len(w) {
			if w[j] == '"' || w[j] == '\\' {
				b.WriteByte('\\')
			}
			b.WriteByte(w[j])
		}
		b.WriteByte('"')
	}
	b.WriteByte('}')
	return new(b.String())
}

func metaJSON(meta map[string]string) *string {
	if len(meta) == 0 {
		return nil
	}
	raw, _ := json.Marshal(meta) // a map of strings always encodes
	return new(string(raw))
}

package enqueue

import (
	"context"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// minCopyRows is the size from which a plan without dedup keys is inserted with COPY.
const minCopyRows = 400

// copyIn allocates ids and streams the plan with COPY, which is faster than arrays but cannot handle dedup keys.
// Durations count from a time read from the database.
func copyIn(ctx context.Context, db *pgdb.DB, tx pgx.Tx, plan *tree.Plan, link *parentLink) ([]Inserted, error) {
	var ids []int64
	var txStart, now time.Time
	const query = `SELECT now(), statement_timestamp(), array(SELECT nextval({seq}) FROM generate_series(1, $1::integer))`
	err := tx.QueryRow(ctx, db.SQL(query), int32(len(plan.Specs))).Scan(&txStart, &now, &ids)
	if err != nil {
		return nil, err
	}
	columns := copyRows{plan: plan, ids: ids, txStart: txStart, now: now, link: link}.columns()
	row := make([]any, len(columns))
	_, err = tx.CopyFrom(ctx, pgx.Identifier{db.Schema(), "jobs"}, pgdb.Column(columns, func(c copyColumn) string { return c.name }),
		pgx.CopyFromSlice(len(ids), func(i int) ([]any, error) {
			for n, c := range columns {
				row[n] = c.value(i)
			}
			return row, nil
		}))
	return newResults(ids), err
}

// copyColumn is a column of a COPY.
type copyColumn struct {
	name  string
	value func(i int) any // nil: the column is left out
}

// column returns a copyColumn that is sent for every plan.
func column[T any](plan *tree.Plan, name string, f func(*tree.Spec) T) copyColumn {
	return copyColumn{name, func(i int) any { return f(&plan.Specs[i]) }}
}

// optional returns a column that is omitted if all specs have the table's default, since each column has a per-row cost.
func optional[T comparable](plan *tree.Plan, name string, defaultValue T, f func(*tree.Spec) T) copyColumn {
	for i := range plan.Specs {
		if f(&plan.Specs[i]) != defaultValue {
			return column(plan, name, f)
		}
	}
	return copyColumn{}
}

// copyRows is a plan being converted to COPY rows.
type copyRows struct {
	plan    *tree.Plan
	ids     []int64
	txStart time.Time // the transaction's start, which is the due time of jobs that may run immediately
	now     time.Time
	link    *parentLink
}

// columns returns the columns that the plan needs.
func (r copyRows) columns() []copyColumn {
	p, now, limited := r.plan, any(r.now), treeLimits{r.plan, r.link}
	held := func(*tree.Spec) bool { return r.link != nil && r.link.held }
	return slices.DeleteFunc([]copyColumn{
		{"id", func(i int) any { return r.ids[i] }},
		{"created_at", func(int) any { return now }},
		column(p, "root_id", func(s *tree.Spec) int64 { return r.link.rootOf(s, r.ids) }),
		column(p, "state", func(s *tree.Spec) string { return string(r.state(s)) }),
		column(p, "queue", func(s *tree.Spec) string { return s.Queue }),
		column(p, "kind", func(s *tree.Spec) string { return s.Kind }),
		column(p, "args", func(s *tree.Spec) []byte { return s.Args }),
		column(p, "max_attempts", func(s *tree.Spec) int32 { return int32(s.MaxAttempts) }),
		optional(p, "run_at", r.txStart, r.runAt),
		optional(p, "parent_id", nil, func(s *tree.Spec) *int64 { return r.link.parentOf(s, r.ids) }),
		optional(p, "parent_round", nil, r.link.roundOf),
		optional(p, "pending", 0, func(s *tree.Spec) int32 { return int32(s.Children) }),
		optional(p, "round", 0, firstRound),
		optional(p, "priority", 0, func(s *tree.Spec) int16 { return int16(s.Priority) }),
		optional(p, "timeout_ms", nil, func(s *tree.Spec) *int64 { return orNullMillis(s.Timeout) }),
		optional(p, "max_age_ms", nil, func(s *tree.Spec) *int64 { return orNullMillis(s.MaxAge) }),
		optional(p, "backoff_base_ms", nil, backoffBase),
		optional(p, "backoff_cap_ms", nil, backoffCap),
		optional(p, "backoff_factor", nil, backoffFactor),
		optional(p, "backoff_jitter", nil, backoffJitter),
		optional(p, "child_key", nil, func(s *tree.Spec) *string { return pgdb.OrNull(s.ChildKey) }),
		optional(p, "group_key", nil, func(s *tree.Spec) *string { return pgdb.OrNull(s.GroupKey) }),
		optional(p, "limit_key", nil, limited.key),
		optional(p, "tree_limit", nil, limited.limit),
		optional(p, "tree_level", nil, limited.level),
		optional(p, "tags", nil, tagsOf),
		optional(p, "meta", nil, r.link.metaOf),
		optional(p, "keep_ms", nil, keepFor),
		optional(p, "on_dead", string(tree.Wait), func(s *tree.Spec) string { return string(s.OnDead) }),
		optional(p, "on_lost", string(tree.LostRetry), func(s *tree.Spec) string { return string(s.OnLost) }),
		optional(p, "tolerate_count", 0, func(s *tree.Spec) int32 { return int32(s.Tolerate) }),
		optional(p, "tolerate_ratio", 0, func(s *tree.Spec) float32 { return float32(s.TolerateRatio) }),
		optional(p, "deadline_at", nil, func(s *tree.Spec) *time.Time { return r.after(s.Deadline) }),
		optional(p, "seal_by", nil, func(s *tree.Spec) *time.Time { return r.after(s.SealBy) }),
		optional(p, "sealed", true, func(s *tree.Spec) bool { return s.SealBy == 0 }),
		optional(p, "held", false, held),
		optional(p, "hold_below", false, held),
	}, func(c copyColumn) bool { return c.value == nil })
}

func (r copyRows) state(s *tree.Spec) tree.State {
	switch {
	case s.Children > 0 || s.SealBy > 0:
		return tree.Waiting
	case r.runAt(s).After(r.txStart):
		return tree.Scheduled
	}
	return tree.Ready
}

// runAt is when a spec is due.
func (r copyRows) runAt(s *tree.Spec) time.Time {
	switch {
	case s.Delay > 0:
		return *r.after(s.Delay)
	case s.DueAt.After(r.txStart):
		return s.DueAt.Truncate(time.Microsecond) // the unit of timestamptz
	}
	return r.txStart
}

// after returns the time d after the insert, or nil if d is not positive.
func (r copyRows) after(d time.Duration) *time.Time {
	if d <= 0 {
		return nil
	}
	return new(r.now.Add(time.Duration(pgdb.MillisUp(d)) * time.Millisecond))
}

func firstRound(s *tree.Spec) int32 {
	if s.Finalizes {
		return 1
	}
	return 0
}

func tagsOf(s *tree.Spec) *[]string {
	if len(s.Tags) == 0 {
		return nil
	}
	return &s.Tags
}

package enqueue

import (
	"context"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// insertBulk streams a plan with COPY, which is faster than arrays but cannot handle dedup keys. Durations count from a
// time read from the database.
func insertBulk(ctx context.Context, db *pgdb.DB, plan *tree.Plan) ([]Inserted, error) {
	var ids []int64
	err := db.Transact(ctx, pgdb.TxOptions{Retry: pgdb.RetryLockTimeouts}, func(tx pgx.Tx) (err error) {
		ids, err = copyIn(ctx, db, tx, plan, nil)
		return err
	})
	if err != nil {
		return nil, wrapInsert(db, err)
	}
	return fresh(ids), nil
}

// copyIn allocates ids and streams the plan with COPY.
func copyIn(ctx context.Context, db *pgdb.DB, tx pgx.Tx, plan *tree.Plan, on *graft) (ids []int64, err error) {
	var began, now time.Time
	err = tx.QueryRow(ctx, db.SQL(`SELECT now(), statement_timestamp(), array(SELECT nextval({seq}) FROM generate_series(1, $1::integer))`),
		int32(len(plan.Specs))).Scan(&began, &now, &ids)
	if err != nil {
		return nil, err
	}
	columns := bulkRows{plan: plan, ids: ids, began: began, now: now, on: on}.columns()
	row := make([]any, len(columns))
	_, err = tx.CopyFrom(ctx, pgx.Identifier{db.Schema(), "jobs"}, pgdb.Column(columns, func(c copyColumn) string { return c.name }),
		pgx.CopyFromSlice(len(ids), func(i int) ([]any, error) {
			for n, c := range columns {
				row[n] = c.value(i)
			}
			return row, nil
		}))
	return ids, err
}

// copyColumn is a column of a COPY.
type copyColumn struct {
	name  string
	value func(place int) any // nil: the column is left out
}

// always is a column that is sent for every plan.
func always[T any](plan *tree.Plan, name string, f func(*tree.Spec) T) copyColumn {
	return copyColumn{name, func(i int) any { return f(&plan.Specs[i]) }}
}

// unless returns a column that is omitted if all specs have the table's default, since each column has a per-row cost.
func unless[T comparable](plan *tree.Plan, name string, byDefault T, f func(*tree.Spec) T) copyColumn {
	for i := range plan.Specs {
		if f(&plan.Specs[i]) != byDefault {
			return always(plan, name, f)
		}
	}
	return copyColumn{}
}

// bulkRows is a plan being converted to COPY rows.
type bulkRows struct {
	plan  *tree.Plan
	ids   []int64
	began time.Time // the transaction's start, which is the due time of jobs that may run immediately
	now   time.Time
	on    *graft
}

// columns returns the columns that the plan needs.
func (b bulkRows) columns() []copyColumn {
	p, now := b.plan, any(b.now)
	held := func(*tree.Spec) bool { return b.on != nil && b.on.held }
	return slices.DeleteFunc([]copyColumn{
		{"id", func(i int) any { return b.ids[i] }},
		{"created_at", func(int) any { return now }},
		always(p, "root_id", func(s *tree.Spec) int64 { return b.on.rootOf(s, b.ids) }),
		always(p, "state", func(s *tree.Spec) string { return string(b.state(s)) }),
		always(p, "queue", func(s *tree.Spec) string { return s.Queue }),
		always(p, "kind", func(s *tree.Spec) string { return s.Kind }),
		always(p, "args", func(s *tree.Spec) []byte { return s.Args }),
		always(p, "max_attempts", func(s *tree.Spec) int32 { return int32(s.MaxAttempts) }),
		unless(p, "run_at", b.began, b.runAt),
		unless(p, "parent_id", nil, func(s *tree.Spec) *int64 { return b.on.parentOf(s, b.ids) }),
		unless(p, "parent_round", nil, b.on.roundOf),
		unless(p, "pending", 0, func(s *tree.Spec) int32 { return int32(s.Children) }),
		unless(p, "round", 0, firstRound),
		unless(p, "priority", 0, func(s *tree.Spec) int16 { return int16(s.Priority) }),
		unless(p, "timeout_ms", nil, func(s *tree.Spec) *int64 { return orNullMillis(s.Timeout) }),
		unless(p, "max_age_ms", nil, func(s *tree.Spec) *int64 { return orNullMillis(s.MaxAge) }),
		unless(p, "backoff_base_ms", nil, backoffBase),
		unless(p, "backoff_cap_ms", nil, backoffCap),
		unless(p, "backoff_factor", nil, backoffFactor),
		unless(p, "backoff_jitter", nil, backoffJitter),
		unless(p, "child_key", nil, func(s *tree.Spec) *string { return pgdb.OrNull(s.ChildKey) }),
		unless(p, "group_key", nil, func(s *tree.Spec) *string { return pgdb.OrNull(s.GroupKey) }),
		unless(p, "limit_key", nil, func(s *tree.Spec) *string { return pgdb.OrNull(s.LimitKey) }),
		unless(p, "tags", nil, tagsOf),
		unless(p, "meta", nil, func(s *tree.Spec) *string { return metaJSON(s.Meta) }),
		unless(p, "keep_ms", nil, keepFor),
		unless(p, "on_dead", string(tree.Wait), func(s *tree.Spec) string { return string(s.OnDead) }),
		unless(p, "on_lost", string(tree.LostRetry), func(s *tree.Spec) string { return string(s.OnLost) }),
		unless(p, "tolerate_count", 0, func(s *tree.Spec) int32 { return int32(s.Tolerate) }),
		unless(p, "tolerate_ratio", 0, func(s *tree.Spec) float32 { return float32(s.TolerateRatio) }),
		unless(p, "deadline_at", nil, func(s *tree.Spec) *time.Time { return b.after(s.Deadline) }),
		unless(p, "seal_by", nil, func(s *tree.Spec) *time.Time { return b.after(s.SealBy) }),
		unless(p, "sealed", true, func(s *tree.Spec) bool { return s.SealBy == 0 }),
		unless(p, "held", false, held),
		unless(p, "hold_below", false, held),
	}, func(c copyColumn) bool { return c.value == nil })
}

func (b bulkRows) state(s *tree.Spec) tree.State {
	switch {
	case s.Children > 0 || s.SealBy > 0:
		return tree.Waiting
	case b.runAt(s).After(b.began):
		return tree.Scheduled
	}
	return tree.Ready
}

// runAt is when a spec is due.
func (b bulkRows) runAt(s *tree.Spec) time.Time {
	switch {
	case s.Delay > 0:
		return *b.after(s.Delay)
	case s.DueAt.After(b.began):
		return s.DueAt.Truncate(time.Microsecond) // the unit of timestamptz
	}
	return b.began
}

// after returns the time d after the insert, or nil if d is not positive.
func (b bulkRows) after(d time.Duration) *time.Time {
	if d <= 0 {
		return nil
	}
	return new(b.now.Add(time.Duration(pgdb.MillisUp(d)) * time.Millisecond))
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

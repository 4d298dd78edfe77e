package store

import (
	"cmp"
	"context"
	"fmt"

	sq "github.com/Masterminds/squirrel"
	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/where"
	"github.com/coppicehq/coppice/internal/store/live/signals"
)

// UnevaluatedJobs counts the live jobs that [Store.LiveJobs] leaves out only because f.Where cannot be evaluated for them: a value
// is encrypted or hidden, or a log was not kept. It ignores Limit, and may read all live jobs. Errors: [ErrBadFilter].
func (s *Store) UnevaluatedJobs(ctx context.Context, f LiveFilter) (int64, error) {
	selection, invalid := where.Parse(f.Where)
	f.Where = nil
	others, err := liveConditions(f)
	if err := cmp.Or(invalid, err); err != nil || !selection.CanBeUnevaluated() {
		return 0, err
	}
	return s.countRows(ctx, sq.Select("1").From("{s}.jobs r").Where(others).Where(selection.Unevaluated(where.Jobs, "r")))
}

// UnevaluatedTrees is [Store.UnevaluatedJobs] for [Store.Trees]. With Quick, it examines only the roots that a page does, and
// reports whether there may be more.
func (s *Store) UnevaluatedTrees(ctx context.Context, f TreeFilter) (n int64, more bool, err error) {
	if err := f.check(); err != nil || !where.Texts(f.root().Where).Selection().CanBeUnevaluated() {
		return 0, false, err
	}
	lowest, err := s.lowestQuickRoot(ctx, f)
	if err != nil {
		return 0, false, fmt.Errorf("count unevaluated trees: %w", err)
	}
	n, err = s.countRows(ctx, treeRoots(f, lowest, where.Texts.Unevaluated)...)
	return n, lowest != 0, err
}

// UnevaluatedSignals is [Store.UnevaluatedJobs] for [Store.WaitingSignals].
func (s *Store) UnevaluatedSignals(ctx context.Context, f SignalFilter) (int64, error) {
	return signals.CountUnevaluated(ctx, s.db, signals.Filter(f))
}

// countRows counts the rows of some queries in one snapshot. It takes no locks.
func (s *Store) countRows(ctx context.Context, queries ...sq.SelectBuilder) (n int64, err error) {
	var sum []any
	for _, q := range queries {
		sum = append(sum, " + ", "(SELECT count(*) FROM (", q, ") u)")
	}
	text, args, err := sq.Select().Column(sq.ConcatExpr(sum[1:]...)).PlaceholderFormat(sq.Dollar).ToSql()
	if err == nil {
		n, err = pgdb.QueryOne(ctx, s.db, pgdb.TxOptions{Plan: pgdb.FreePlan}, pgx.RowTo[int64], text, args...)
	}
	if err != nil {
		return 0, fmt.Errorf("count unevaluated jobs: %w", err)
	}
	return n, nil
}

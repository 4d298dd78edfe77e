package signals

import (
	"context"
	"fmt"

	sq "github.com/Masterminds/squirrel"
	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/where"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Filter selects waiting steps. Package store documents the fields.
type Filter struct {
	RootID tree.ID
	Name   string
	Queues []string
	After  tree.ID
	Limit  int
	Where  []string
}

// Waits is true of a live job that waits for a signal.
const Waits = isStep + ` AND ` + jobsql.Open

// NameSQL is the name of the signal that a job waits for, or the empty string.
const NameSQL = `CASE WHEN ` + isStep + ` THEN coalesce(` + nameOf + `, '') ELSE '' END`

// TimesOut is true of a waiting step whose timeout is running.
const TimesOut = `NOT held AND isfinite(seal_by)`

// smallTree is the number of live jobs up to which a tree is read instead of all open jobs.
const smallTree = 2_000

// stepColumns selects a [storetype.WaitingSignal] from job j. It looks up the root by jobs_pkey.
var stepColumns = `id, root_id, coalesce(parent_id, 0), coalesce(` + nameOf + `, ''),
	coalesce(` + jobsql.RedactText(`(meta ->> '`+reserved.Prompt+`')`, "j.queue") + `, ''), queue,
	coalesce((SELECT kind FROM {s}.jobs r WHERE r.id = j.root_id), ''), greatest(created_at, age_from),
	CASE WHEN ` + TimesOut + ` THEN seal_by END, held`

// treeSizeSQL counts up to $2 entries of jobs_tree.
const treeSizeSQL = `SELECT count(*) FROM (SELECT FROM {s}.jobs WHERE root_id = $1::bigint AND parent_id IS NOT NULL LIMIT $2::integer) t`

func (f Filter) check() error {
	if err := checkName(f.Name); err != nil && f.Name != "" {
		return fmt.Errorf("%w: the name %w", jobsql.ErrBadFilter, err)
	}
	for _, queue := range f.Queues {
		if err := validate.Queue(queue); err != nil {
			return fmt.Errorf("%w: the queue %w", jobsql.ErrBadFilter, err)
		}
	}
	return where.Texts(f.Where).Check()
}

// readSteps runs the query that finish makes of the waiting steps j which match f, except for its Where. It reads a small tree by
// jobs_pkey and jobs_tree, and otherwise all of jobs_unsealed. It takes no locks.
func readSteps[T any](
	ctx context.Context, db *pgdb.DB, f Filter, scan pgx.RowToFunc[T], finish func(steps sq.SelectBuilder) sq.SelectBuilder,
) ([]T, error) {
	jobs, root := sq.Select("*").From("{s}.jobs"), int64(f.RootID)
	source := jobs.Where(jobsql.Open)
	if root != 0 {
		size, err := pgdb.QueryOne(ctx, db, pgdb.TxOptions{}, pgx.RowTo[int], treeSizeSQL, root, int32(smallTree))
		if err != nil {
			return nil, err
		}
		if size < smallTree {
			source = jobs.Where("id = ?::bigint AND parent_id IS NULL", root).Suffix("UNION ALL").
				SuffixExpr(jobs.Where("root_id = ?::bigint AND parent_id IS NOT NULL", root))
		}
	}
	steps := sq.Select().FromSelect(source.Suffix("OFFSET 0"), "j").Where(Waits).
		Where(`?::bigint IN (0, root_id) AND ?::text IN ('', `+nameOf+`) AND id > ?::bigint`, root, f.Name, int64(f.After))
	if f.Queues != nil {
		steps = steps.Where("queue = ANY (?::text[])", f.Queues)
	}
	text, args, err := finish(steps).PlaceholderFormat(sq.Dollar).ToSql()
	if err != nil {
		return nil, err
	}
	return pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, scan, text, args...)
}

// List returns a page of waiting steps by ascending id, and the After of the next page, or 0.
func List(ctx context.Context, db *pgdb.DB, f Filter) (steps []storetype.WaitingSignal, next tree.ID, err error) {
	if err := f.check(); err != nil {
		return nil, 0, err
	}
	f.Limit = jobsql.PageSize(f.Limit)
	steps, err = readSteps(ctx, db, f, pgx.RowToStructByPos[storetype.WaitingSignal], func(q sq.SelectBuilder) sq.SelectBuilder {
		page := q.Column("*").Where(where.Texts(f.Where).Matches(where.Jobs, "j")).Suffix("ORDER BY id LIMIT ?::integer", int32(f.Limit+1))
		return sq.Select(stepColumns).FromSelect(page, "j").OrderBy("id")
	})
	if err != nil {
		return nil, 0, fmt.Errorf("list waiting signals: %w", db.ExplainMissing(err))
	}
	steps, next = jobsql.Page(steps, f.Limit, func(s storetype.WaitingSignal) tree.ID { return s.ID })
	return steps, next, nil
}

// CountUnevaluated counts the steps that [List] leaves out only because the filter's Where cannot be evaluated for them.
func CountUnevaluated(ctx context.Context, db *pgdb.DB, f Filter) (int64, error) {
	selection := where.Texts(f.Where).Selection()
	if err := f.check(); err != nil || !selection.CanBeUnevaluated() {
		return 0, err
	}
	counts, err := readSteps(ctx, db, f, pgx.RowTo[int64], func(q sq.SelectBuilder) sq.SelectBuilder {
		return q.Column("count(*)").Where(selection.Unevaluated(where.Jobs, "j"))
	})
	if err != nil {
		return 0, fmt.Errorf("count unevaluated steps: %w", err)
	}
	return counts[0], nil
}

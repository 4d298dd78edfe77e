package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	sq "github.com/Masterminds/squirrel"
	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/where"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// TreeFilter selects trees. The zero value selects those whose root is live or dead.
type TreeFilter struct {
	StalledOnly bool    // only trees stalled by a dead child; Finished is then ignored
	Finished    bool    // also those whose root is in the history
	Queue       string  // the root's; "": any
	Kind        string  // the root's; "": any
	After       tree.ID // the id returned with the previous page; zero: from the newest
	Limit       int     // 1 to MaxPage; zero: DefaultPage
	Totals      bool    // also set [TreeRow.Totals]

	OneOf *TreeLists // further conditions with several values each; nil: none

	Held          bool      // only trees whose root is live and on hold
	Incomplete    bool      // only trees for which [TreeRow.Incomplete] is set; implies Finished
	CreatedAfter  time.Time // the root was inserted at or after this time; zero: any
	CreatedBefore time.Time // the root was inserted before this time; zero: any

	// Quick examines at most 5,000 dead and 5,000 finished roots for the first page, and 100,000 for each later one. A page may
	// then be short or empty although another follows.
	Quick bool
}

// root returns the conditions on the root that trees share with jobs.
func (f TreeFilter) root() storetype.JobFilter {
	root := storetype.JobFilter{Held: f.Held, CreatedAfter: f.CreatedAfter, CreatedBefore: f.CreatedBefore}
	if l := f.OneOf; l != nil {
		root.Queues, root.Kinds, root.States, root.Tags = l.Queues, l.Kinds, l.States, l.Tags
		root.Where = l.Where
	}
	return root
}

func (f TreeFilter) check() error {
	return errors.Join(jobsql.CheckSearchTerm("queue", f.Queue), jobsql.CheckSearchTerm("kind", f.Kind), control.CheckTerms(f.root()))
}

// admitsEnded reports whether a root in this state, which is not live, can match.
func (f TreeFilter) admitsEnded(state tree.State) bool {
	states := f.root().States
	return !f.Held && (states == nil || slices.Contains(states, state))
}

func (f TreeFilter) admitsFinished() bool {
	return (f.Finished || f.Incomplete) && (f.admitsEnded(tree.Completed) || f.admitsEnded(tree.Cancelled))
}

// TreeLists selects the trees whose root has one of the values in each list. Nil matches any, and an empty non-nil list
// matches none.
type TreeLists struct {
	Queues []string
	Kinds  []string
	States []tree.State
	Tags   []string // unlike the other lists: all must be present, and empty matches any
	Where  []string // conditions on the root such as "args.site=7", all of which must hold; see also [Store.UnevaluatedTrees]
}

// TreeRow is one tree in a list, seen from its root.
type TreeRow struct {
	Place              storetype.Place `db:"place"`
	RootID             tree.ID         `db:"id"`
	Kind               string          `db:"kind"`
	Queue              string          `db:"queue"`
	State              tree.State      `db:"state"`
	Held               bool            `db:"held"`
	Round              int             `db:"round"`
	Sealed             bool            `db:"sealed"`  // no more children will come
	Closing            string          `db:"closing"` // its outcome once its last child settles; "": not terminating
	CreatedAt          time.Time       `db:"created_at"`
	Age                time.Duration   `db:"age"`      // since CreatedAt
	EndedAt            *time.Time      `db:"ended_at"` // when the root died or finished; nil: it is live
	Reason             tree.Reason     `db:"reason"`   // why the root is dead
	storetype.Counters                 // of the root's own children

	StalledAt  *time.Time    `db:"stalled_at"` // when a dead child began to block the root or a descendant
	StalledFor time.Duration `db:"stalled_for"`
	// StalledBy is the oldest dead child of that finalizer, and StalledReason why it is dead; zero: nothing is stalled.
	StalledBy     tree.ID     `db:"stalled_by"`
	StalledReason tree.Reason `db:"stalled_reason"`

	// Incomplete means that the root completed without some of its own children, or after dead letters had been deleted, purged or
	// dismissed at any depth.
	Incomplete bool `db:"incomplete"`

	Totals TreeTotals `db:"-"` // of the whole tree; zero unless [TreeFilter.Totals] is set
}

// treeColumns are the root's columns that the three tables share.
const treeColumns = `r.id, r.kind, r.queue, r.state, r.held, r.round, r.sealed, coalesce(r.closing, '') AS closing,
	r.created_at, r.pending, r.completed, r.dead, r.cancelled, r.removed`

// Trees lists trees, newest first, and returns the After of the next page, or zero if there is none. Jobs that never
// had children are not trees. Dead children whose root has left the dead-letter queue appear only in dead-letter lists.
// Errors: [ErrBadFilter].
//
// It reads one page from each table, but a selective filter makes it scan past other trees.
//
// Totals take a second query. One-level trees with a live or dead root cost nothing to count. For the others it reads
// up to [TreeCountCap] rows per tree and table, and fewer on a page of over ten trees: a million per table in all.
func (s *Store) Trees(ctx context.Context, f TreeFilter) ([]TreeRow, tree.ID, error) {
	limit := jobsql.PageSize(f.Limit)
	if err := f.check(); err != nil {
		return nil, 0, fmt.Errorf("list trees: %w", err)
	}
	lowest, err := s.lowestQuickRoot(ctx, f)
	if err != nil {
		return nil, 0, fmt.Errorf("list trees: %w", err)
	}
	out, err := queryBuilt[TreeRow](ctx, s.db, treesSQL(f, lowest, limit+1))
	if err != nil {
		return nil, 0, fmt.Errorf("list trees: %w", err)
	}
	out, next := jobsql.Page(out, limit, func(r TreeRow) tree.ID { return r.RootID })
	next = cmp.Or(next, lowest)
	if f.Totals {
		if err := s.countTotals(ctx, out); err != nil {
			return nil, 0, fmt.Errorf("count the jobs of trees: %w", err)
		}
	}
	return out, next, nil
}

// The roots of each table that a quick list examines.
const (
	quickFirstRoots = 5_000
	quickLaterRoots = 100_000
)

// lowestQuickRoot returns the lowest id that a quick page examines, or zero if there is no bound. It reads only dead_jobs_roots
// and history_roots, whereas a filter reads a page of the table for nearly every root. It takes no locks.
func (s *Store) lowestQuickRoot(ctx context.Context, f TreeFilter) (tree.ID, error) {
	if !f.Quick || f.StalledOnly {
		return 0, nil
	}
	roots := int32(quickFirstRoots)
	if f.After != 0 {
		roots = quickLaterRoots
	}
	const last = ` WHERE parent_id IS NULL AND round > 0 AND id < $1::bigint ORDER BY id DESC OFFSET $2::integer - 1 LIMIT 1)`
	return pgdb.QueryOne(ctx, s.db, pgdb.TxOptions{}, pgx.RowTo[tree.ID], `SELECT greatest(0,
		CASE WHEN $3::boolean THEN (SELECT id FROM {s}.dead_jobs`+last+` END,
		CASE WHEN $4::boolean THEN (SELECT id FROM {s}.history`+last+` END)`,
		int64(cmp.Or(f.After, math.MaxInt64)), roots, f.admitsEnded(tree.Dead) && !f.Incomplete, f.admitsFinished())
}

// treesSQL reads at most one page of results per table, in index order: jobs_roots, dead_jobs_roots, and every
// partition's history_roots. It finds a stalled tree using jobs_stalled, its root using jobs_pkey, and the cause using
// dead_jobs_tree. It takes no locks.
func treesSQL(f TreeFilter, lowest tree.ID, limit int) sq.Sqlizer {
	var union []any
	for _, roots := range treeRoots(f, lowest, where.Texts.Matches) {
		union = append(union, " UNION ALL ", "(", roots.Limit(uint64(limit)), ")")
	}
	// Only the rows of the page look up whether they are stalled, and by what.
	return sq.Expr(`SELECT p.*, `+pgdb.Nanos("now() - p.created_at")+` AS age,
		m.stalled_at, coalesce(`+pgdb.Nanos("now() - m.stalled_at")+`, 0) AS stalled_for,
		coalesce(m.cause, 0) AS stalled_by, coalesce(m.reason, '') AS stalled_reason,
		(SELECT `+control.IsIncomplete+` FROM (SELECT p.*, p.ended_at AS finished_at) r) IS TRUE AS incomplete
	FROM (SELECT * FROM (?) u ORDER BY id DESC LIMIT ?) p
	LEFT JOIN LATERAL (SELECT f.stalled_at, d.id AS cause, d.reason
		FROM (SELECT id, root_id, stalled_at FROM {s}.jobs WHERE root_id = p.id AND `+jobsql.Stalled+` ORDER BY root_id, stalled_at LIMIT 1) f
		LEFT JOIN LATERAL (SELECT id, reason FROM {s}.dead_jobs WHERE root_id = f.root_id AND parent_id = f.id
			ORDER BY root_id, parent_id, id LIMIT 1) d ON true) m ON true
	ORDER BY p.id DESC`, sq.ConcatExpr(union[1:]...), limit)
}

// treeRoots selects the matching roots from the id lowest on, with one query for each table. compile turns the filter's Where into
// a condition.
func treeRoots(f TreeFilter, lowest tree.ID, compile func(where.Texts, where.Table, string) sq.Sqlizer) (parts []sq.SelectBuilder) {
	add := func(table where.Table, roots sq.SelectBuilder) {
		if lowest != 0 {
			roots = roots.Where(sq.GtOrEq{"r.id": int64(lowest)})
		}
		roots = roots.Where(filterTrees(f))
		if texts := f.root().Where; len(texts) > 0 {
			if table == where.History {
				// The history's row of a dismissed root describes the dismissal. Conditions are about its death, as in other lists.
				parts = append(parts, roots.Where(sq.Expr(`r.id = ANY (ARRAY(SELECT id FROM {s}.dismissed_jobs d
					WHERE d.root_id > 0 AND d.parent_id IS NULL AND d.round > 0 AND ?))`, compile(texts, where.DismissedJobs, "d"))))
				roots = roots.Where(`(r.state <> 'cancelled' OR NOT EXISTS (SELECT FROM {s}.dismissed_jobs WHERE id = r.id OFFSET 0))`)
			}
			roots = roots.Where(compile(texts, table, "r"))
		}
		parts = append(parts, roots)
	}
	finished := treesIn(storetype.PlaceHistory, "{s}.history r", "r.finished_at", "''")
	switch {
	case f.StalledOnly:
		add(where.Jobs, stalledTrees(f))
	case f.Incomplete:
		add(where.History, finished)
	default:
		add(where.Jobs, treesIn(storetype.PlaceLive, "{s}.jobs r", "NULL::timestamptz", "''"))
		if f.admitsEnded(tree.Dead) {
			add(where.DeadJobs, treesIn(storetype.PlaceDead, "{s}.dead_jobs r", "r.failed_at", "r.reason"))
		}
		if f.admitsFinished() {
			add(where.History, finished)
		}
	}
	return parts
}

// treesIn selects the roots of trees in one table.
func treesIn(place storetype.Place, table, endedAt, reason string) sq.SelectBuilder {
	return sq.Select("'"+string(place)+"' AS place").Columns(treeColumns).
		Columns(endedAt+" AS ended_at", reason+" AS reason").From(table).
		Where("r.parent_id IS NULL AND r.round > 0").OrderBy("r.id DESC")
}

// stalledTrees selects the roots of trees that have a stalled finalizer. Such a tree has a live root, because a
// stalled job keeps every ancestor waiting.
func stalledTrees(f TreeFilter) sq.SelectBuilder {
	roots := sq.Select("DISTINCT root_id").From("{s}.jobs").Where(jobsql.Stalled).OrderBy("root_id DESC")
	if f.After != 0 {
		roots = roots.Where(sq.Lt{"root_id": int64(f.After)})
	}
	return sq.Select("'live' AS place").Columns(treeColumns).
		Columns("NULL::timestamptz AS ended_at", "'' AS reason").
		FromSelect(roots, "st").JoinClause("CROSS JOIN LATERAL (SELECT * FROM {s}.jobs r WHERE r.id = st.root_id OFFSET 0) r").
		OrderBy("st.root_id DESC") // as in jobs_stalled, so that only the roots of the page are read
}

// filterTrees returns the filter's conditions on root r, except for Where, which depends on the table.
func filterTrees(f TreeFilter) sq.And {
	root := f.root()
	root.Where = nil
	all := control.JobConditions(root)
	if f.Incomplete {
		all = append(all, sq.Expr(control.IsIncomplete))
	}
	if f.After != 0 {
		all = append(all, sq.Lt{"r.id": int64(f.After)})
	}
	if f.Queue != "" {
		all = append(all, sq.Eq{"r.queue": f.Queue})
	}
	if f.Kind != "" {
		all = append(all, sq.Eq{"r.kind": f.Kind})
	}
	return all
}

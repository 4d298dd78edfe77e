package control

import (
	"context"
	"slices"

	sq "github.com/Masterminds/squirrel"
	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Selection is the entries of a bulk operation: jobs or, with ScopeTree, the roots of trees.
type Selection struct {
	// With is a WITH clause that defines matched, with the columns id, root_id, pending, state and held. All but id are
	// NULL for a root that is not live. It also defines below, with the same columns: for ScopeBranch the live descendants
	// of the matches, which may be matches too, and otherwise nothing. Its placeholders are question marks, and Args their values.
	With string
	Args []any
	// NotLive lists the named jobs, or trees, that are left out.
	NotLive []storetype.NotLiveError

	scope       storetype.Scope
	childless   sq.Sqlizer // matches the roots that are left out only because they have had no children; nil: none
	unevaluated sq.Sqlizer // matches the jobs for which the filter's Where cannot be evaluated; nil: none
}

// namedSQL looks up named jobs in any state, and whether their trees have live jobs. It uses jobs_pkey, dead_jobs_pkey,
// history_id and jobs_tree, and takes no locks.
const namedSQL = `SELECT u.id, coalesce(j.root_id, u.id), coalesce(j.state, ''),
		(SELECT true FROM {s}.jobs r WHERE r.id = coalesce(j.root_id, u.id) AND r.parent_id IS NULL
		UNION ALL SELECT true FROM {s}.jobs c WHERE c.root_id = coalesce(j.root_id, u.id) AND c.parent_id IS NOT NULL LIMIT 1) IS TRUE
	FROM unnest($1::bigint[]) AS u(id) LEFT JOIN LATERAL (
		SELECT root_id, state FROM {s}.jobs WHERE id = u.id
		UNION ALL SELECT root_id, state FROM {s}.dead_jobs WHERE id = u.id
		UNION ALL SELECT root_id, state FROM {s}.history WHERE id = u.id LIMIT 1) j ON true`

// childrenSQL joins the jobs p to their live children c, using jobs_tree.
const childrenSQL = ` CROSS JOIN LATERAL (
	SELECT id, root_id, pending, state, held FROM {s}.jobs WHERE root_id = p.root_id AND parent_id = p.id OFFSET 0) c WHERE p.pending > 0`

// Select returns the selection of the given jobs or, if there are none, of the filter's matches. A tree may be named
// by any of its jobs. A filter reads all of jobs, unless a partial index covers it. It takes no locks.
func Select(ctx context.Context, db *pgdb.DB, tx pgx.Tx, scope storetype.Scope, f storetype.JobFilter, ids []tree.ID) (s Selection, err error) {
	query := sq.Select(`r.id, r.root_id, r.pending, r.state, r.held`).From(`{s}.jobs r`)
	s.unevaluated = unevaluatedConditions(scope, f)
	switch s.scope = scope; {
	case len(ids) > 0:
		live, err := s.resolve(ctx, db, tx, ids)
		if err != nil {
			return s, err
		}
		query = sq.Select(`u.id, r.root_id, r.pending, r.state, r.held`).
			Suffix(`FROM unnest(?::bigint[]) AS u(id) LEFT JOIN {s}.jobs r ON r.id = u.id`, live)
	case scope == storetype.ScopeTree:
		query = query.Where(treeConditions(f))
		if needsChildren(f) {
			query, s.childless = query.Where(`r.round > 0`), append(treeConditions(f), sq.Expr(`r.round = 0`))
		}
	default:
		query = query.Where(JobConditions(f))
	}
	below := `SELECT * FROM matched WHERE false`
	if scope == storetype.ScopeBranch {
		below = `SELECT c.* FROM matched p` + childrenSQL + ` UNION SELECT c.* FROM below p` + childrenSQL
	}
	s.With, s.Args, err = query.Prefix(`WITH RECURSIVE matched AS MATERIALIZED (`).Suffix(`), below AS (` + below + `)`).ToSql()
	return s, err
}

// resolve returns the distinct live entries that ids name, and records the others.
func (s *Selection) resolve(ctx context.Context, db *pgdb.DB, tx pgx.Tx, ids []tree.ID) (live []int64, err error) {
	var id, root tree.ID
	var state tree.State
	var treeIsLive bool
	seen, live := map[tree.ID]bool{}, []int64{}
	read := pgdb.EachRow(func(row pgdb.RowScanner) error {
		if err := row.Scan(&id, &root, &state, &treeIsLive); err != nil {
			return err
		}
		isLive := state.Live()
		if s.scope == storetype.ScopeTree {
			id, isLive = root, treeIsLive
		}
		switch {
		case seen[id]:
		case isLive:
			live = append(live, int64(id))
		default:
			s.NotLive = append(s.NotLive, storetype.NotLiveError{ID: id, State: state, Tree: s.scope == storetype.ScopeTree && state != ""})
		}
		seen[id] = true
		return nil
	})
	err = pgdb.ReadWithFixedPlan(ctx, pgdb.PgxTx(tx), func(tx pgdb.Tx) error {
		return pgdb.QueryTx(ctx, tx, db.SQL(namedSQL), []any{pgdb.Bigints(ids)}, read)
	})
	return live, err
}

// Scan runs the statement that With and rest make up, and scans its one row.
func (s Selection) Scan(ctx context.Context, db *pgdb.DB, tx pgx.Tx, rest string, args []any, into ...any) error {
	text, err := sq.Dollar.ReplacePlaceholders(s.With + rest)
	if err != nil {
		return err
	}
	return tx.QueryRow(ctx, db.SQL(text), slices.Concat(s.Args, args)...).Scan(into...)
}

// SelectionCounts counts what a bulk operation would apply to.
type SelectionCounts struct {
	Matched int64 // jobs or, with ScopeTree, trees
	Parents int64 // matches that have live children
	// Jobs counts the matching jobs, or all live jobs of the matching branches or trees. It is the total of the next four.
	Jobs, Ready, Scheduled, Running, Waiting int64
	Held                                     int64                    // jobs on hold, in any state
	NotLive                                  []storetype.NotLiveError // named jobs or trees that are not live
	Above                                    FinalizersAbove          // only for a cancellation of jobs or branches
	// Childless counts the roots that a filter for trees leaves out, because it names no kind and they have had no children.
	Childless      int64
	ChildlessKinds []ChildlessKind   // the same by kind, most frequent first
	Lifts          []storetype.Pause // the holds that a release would lift
	Findings       []tree.Finding    // only for a release: the steps that it would let run on outdated work
	// Unevaluated counts the jobs or trees that are left out because the filter's Where cannot be evaluated for them.
	Unevaluated int64

	Runs      []tree.ID // the first ten runs of pipeline files to which the matches belong
	Pipelines int64     // only for a move to another queue: the runs of Go pipelines that have begun

	FailureJobs     *tree.FailurePreview // those that a cancellation would start
	FailureJobsLeft *tree.FailurePreview // those that a move would leave in other queues
}

// ChildlessKind counts the childless roots of one kind that a filter for trees leaves out.
type ChildlessKind struct {
	Kind string    `json:"kind"`
	Jobs int64     `json:"jobs"`
	IDs  []tree.ID `json:"ids"` // the first three
}

// jobsSQL continues With. It lists the live jobs that the selection reaches.
func (s Selection) jobsSQL() string {
	jobs := `SELECT id, state, held FROM matched WHERE state IS NOT NULL`
	switch s.scope {
	case storetype.ScopeJob:
	case storetype.ScopeBranch:
		jobs = `SELECT * FROM matched WHERE state IS NOT NULL UNION SELECT * FROM below`
	case storetype.ScopeTree:
		jobs += ` UNION ALL SELECT id, state, held FROM {s}.jobs WHERE parent_id IS NOT NULL AND root_id IN (SELECT id FROM matched)`
	}
	return jobs
}

// Held returns, in order, the jobs whose holds a release of the selection would lift. It also uses jobs_pkey, and takes no locks.
func (s Selection) Held(ctx context.Context, db *pgdb.DB, tx pgx.Tx, byFilter bool) (ids []int64, err error) {
	err = s.Scan(ctx, db, tx, ` SELECT array_agg(id ORDER BY id) FROM {s}.jobs WHERE id IN (SELECT id FROM (`+s.jobsSQL()+`) j WHERE held)
		AND `+releaseUpdate(s.scope, byFilter).where, nil, &ids)
	return ids, err
}

// childlessKinds groups the roots that are left out for having had no children. It may read all of jobs, and takes no locks.
func (s Selection) childlessKinds(ctx context.Context, db *pgdb.DB, tx pgx.Tx) ([]ChildlessKind, error) {
	text, args, err := sq.Select(`r.kind, count(*), (array_agg(r.id ORDER BY r.id))[:3]`).From(`{s}.jobs r`).Where(s.childless).
		GroupBy(`1`).OrderBy(`2 DESC, 1`).PlaceholderFormat(sq.Dollar).ToSql()
	if err != nil {
		return nil, err
	}
	rows, err := tx.Query(ctx, db.SQL(text), args...)
	if err != nil {
		return nil, err
	}
	return pgx.AppendRows([]ChildlessKind(nil), rows, pgx.RowToStructByPos[ChildlessKind])
}

// runsSQL lists the first runs of pipeline files to which matches belong, or is NULL. It uses jobs_pkey, except for plain jobs.
const runsSQL = `(SELECT array_agg(root_id) FROM (
	SELECT root_id FROM (SELECT DISTINCT root_id FROM matched WHERE root_id <> id OR state = 'waiting' ORDER BY 1 LIMIT 1000) t
	WHERE starts_with((SELECT kind FROM {s}.jobs WHERE id = t.root_id), '` + params.RootKindPrefix + `') ORDER BY 1 LIMIT 10) r)`

// Pipelines counts the runs of Go pipelines that the selection reaches, and that have begun. It also uses jobs_pkey, and takes no locks.
func (s Selection) Pipelines(ctx context.Context, db *pgdb.DB, tx pgx.Tx) (n int64, err error) {
	err = s.Scan(ctx, db, tx, ` SELECT count(*) FROM (`+s.jobsSQL()+`) j
		WHERE j.state = 'waiting' AND (SELECT `+jobsql.IsBegunRun+` FROM {s}.jobs p WHERE p.id = j.id)`, nil, &n)
	return n, err
}

// Count counts the selection. For branches and trees it reads each of their live jobs.
func (s Selection) Count(ctx context.Context, db *pgdb.DB, tx pgx.Tx) (SelectionCounts, error) {
	n := SelectionCounts{NotLive: s.NotLive}
	err := s.Scan(ctx, db, tx, ` SELECT (SELECT count(*) FROM matched), (SELECT count(*) FROM matched WHERE pending > 0), count(*),
			count(*) FILTER (WHERE state = 'ready'), count(*) FILTER (WHERE state = 'scheduled'), count(*) FILTER (WHERE state = 'running'),
			count(*) FILTER (WHERE state = 'waiting'), count(*) FILTER (WHERE held), `+runsSQL+`
		FROM (`+s.jobsSQL()+`) j`, nil, &n.Matched, &n.Parents, &n.Jobs, &n.Ready, &n.Scheduled, &n.Running, &n.Waiting, &n.Held, &n.Runs)
	if err == nil && s.childless != nil {
		n.ChildlessKinds, err = s.childlessKinds(ctx, db, tx)
		for _, kind := range n.ChildlessKinds {
			n.Childless += kind.Jobs
		}
	}
	if err == nil {
		n.Unevaluated, err = countJobs(ctx, db, tx, s.unevaluated)
	}
	return n, err
}

// countJobs counts the live jobs r that meet a condition, or none if that is nil. It may read all of jobs, and takes no locks.
func countJobs(ctx context.Context, db *pgdb.DB, tx pgx.Tx, condition sq.Sqlizer) (n int64, err error) {
	if condition == nil {
		return 0, nil
	}
	text, args, err := sq.Select(`count(*)`).From(`{s}.jobs r`).Where(condition).PlaceholderFormat(sq.Dollar).ToSql()
	if err == nil {
		err = tx.QueryRow(ctx, db.SQL(text), args...).Scan(&n)
	}
	return n, err
}

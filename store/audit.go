package store

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	sq "github.com/Masterminds/squirrel"
	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// AuditFilter selects the audit rows that match every field that is set. The zero value selects the newest DefaultPage
// rows.
type AuditFilter struct {
	RootID tree.ID // zero: any
	JobID  tree.ID // zero: any
	Action string  // as in the table of docs/reference/schema.md; "": any
	Actor  string  // "": any
	Queue  string  // "": any
	Before int64   // only rows with lower ids; zero: from the newest
	Limit  int     // 1 to MaxPage; zero: DefaultPage

	// Since (inclusive) and Until (exclusive) bound [AuditRow.At]. Zero: no bound.
	Since, Until time.Time

	OneOf *AuditLists // further conditions with several values each; nil: none
}

// AuditLists selects the audit rows that have one of the values in each list. Nil matches any, and an empty non-nil
// list matches none.
type AuditLists struct {
	RootIDs []tree.ID
	JobIDs  []tree.ID
	Actions []string
	Actors  []string
	Queues  []string
}

// lists returns the filter's single values as lists, and OneOf. Both must hold.
func (f AuditFilter) lists() []AuditLists {
	all := []AuditLists{{
		pgdb.SliceOf(f.RootID), pgdb.SliceOf(f.JobID), pgdb.SliceOf(f.Action), pgdb.SliceOf(f.Actor), pgdb.SliceOf(f.Queue),
	}}
	if f.OneOf != nil {
		all = append(all, *f.OneOf)
	}
	return all
}

// AuditRow records an action. It is written in the same transaction as the action.
type AuditRow struct {
	ID     int64           `db:"id"` // in write order, not commit order: poll with [Store.AuditAfter]
	At     time.Time       `db:"at"`
	Age    time.Duration   `db:"age"`     // since At
	RootID tree.ID         `db:"root_id"` // zero: none, or a restore of several standalone jobs, which Detail lists in ids
	JobID  tree.ID         `db:"job_id"`  // zero: no specific job
	Action string          `db:"action"`
	Queue  string          `db:"queue"`
	Actor  string          `db:"actor"`
	Reason string          `db:"reason"`
	Detail json.RawMessage `db:"detail"` // by action, see docs/reference/schema.md, Audit log; nil: none
}

// formerTreesSQL lists a tree, and those that it was part of before a restore detached it, using audit_tree.
const formerTreesSQL = `WITH RECURSIVE trees AS (
	SELECT $1::bigint AS root
	UNION
	SELECT (a.detail ->> 'from')::bigint FROM trees t
	CROSS JOIN LATERAL (SELECT detail FROM {s}.audit a WHERE a.root_id = t.root AND a.action = 'detach' OFFSET 0) a
	WHERE a.detail ->> 'from' IS NOT NULL
)
SELECT root FROM trees`

// Audit lists audit rows, newest first, and returns the Before of the next page, or 0 if there is none. The rows for a
// job include restores of its tree and actions on its tree or an enclosing branch, since these affect more jobs than
// they name. A filter on a tree, a job or a period of up to 200,000 rows uses an index; any other scans the log backward
// until the page is full.
func (s *Store) Audit(ctx context.Context, f AuditFilter) ([]AuditRow, int64, error) {
	limit := jobsql.PageSize(f.Limit)
	out, err := s.auditRows(ctx, f, 0, "a.id DESC", limit+1)
	if err != nil {
		return nil, 0, fmt.Errorf("read the audit: %w", err)
	}
	if len(out) <= limit {
		return out, 0, nil
	}
	return out[:limit], out[limit-1].ID, nil
}

// auditPeriodRows is the size up to which a period narrows a scan of the log.
const auditPeriodRows = 200_000

// auditPeriodSQL returns the lowest and the highest id of a period (audit_at), zeros if it is empty, or no row if it has more than $3.
// It reads every entry, because a long transaction writes early times under late ids.
const auditPeriodSQL = `SELECT unnest(ARRAY[coalesce(min(id), 0), coalesce(max(id), 0)]) FROM (
	SELECT id FROM {s}.audit WHERE at >= coalesce($1::timestamptz, '-infinity') AND at < coalesce($2::timestamptz, 'infinity')
	ORDER BY at LIMIT $3::integer + 1) p HAVING count(*) <= $3::integer`

// auditRows reads the matching rows with ids above after. It uses audit_tree for a tree, or for a job known to the job
// tables or the audit, and otherwise audit_pkey. It takes no locks.
func (s *Store) auditRows(ctx context.Context, f AuditFilter, after int64, order string, limit int) ([]AuditRow, error) {
	q := sq.Select(`a.id, a.at, ` + pgdb.Nanos("now() - a.at") + ` AS age, coalesce(a.root_id, 0) AS root_id,
		coalesce(a.job_id, 0) AS job_id, a.action, coalesce(a.queue, '') AS queue, a.actor, coalesce(a.reason, '') AS reason,
		CASE WHEN a.action IN ('edit', 'reopen', 'warning') THEN ` + jobsql.RedactJSON("a.detail", "a.queue") + ` ELSE a.detail END AS detail`)
	from := sq.Select("*").From("{s}.audit")
	for _, l := range f.lists() {
		var trees []int64
		if len(l.RootIDs) == 1 {
			root := int64(l.RootIDs[0])
			from = withSharedRestores(sq.Select("*").From("{s}.audit").Where(sq.Eq{"root_id": root}), []int64{root}) // audit_tree has the rows in order
		} else if l.RootIDs != nil {
			trees = pgdb.SortedUnique(pgdb.Bigints(l.RootIDs))
		}
		if l.RootIDs != nil {
			q = q.Where("(a.root_id = ANY (?::bigint[]) OR "+sharedByAny+")", pgdb.Bigints(l.RootIDs), pgdb.Bigints(l.RootIDs))
		}
		if l.JobIDs != nil {
			condition, jobTrees, err := s.auditOfJobs(ctx, l.JobIDs)
			if err != nil {
				return nil, err
			}
			q, trees = q.Where(condition), jobTrees
		}
		if trees != nil {
			from = withSharedRestores(sq.Select("a.*").FromSelect(sq.Select().Column("unnest(?::bigint[]) AS root", trees), "t").
				JoinClause("CROSS JOIN LATERAL (SELECT * FROM {s}.audit WHERE root_id = t.root OFFSET 0) a"), trees)
		}
		for column, values := range map[string][]string{"a.action": l.Actions, "a.actor": l.Actors, "a.queue": l.Queues} {
			if values != nil {
				q = q.Where(sq.Eq{column: pgdb.Column(values, func(v string) string { return tree.CleanText(v, storetype.MaxReasonBytes) })})
			}
		}
	}
	if after != 0 {
		q = q.Where(sq.Gt{"a.id": after})
	}
	if f.Before != 0 {
		q = q.Where(sq.Lt{"a.id": f.Before})
	}
	if !f.Since.IsZero() {
		q = q.Where("a.at >= ?::timestamptz", f.Since)
	}
	if !f.Until.IsZero() {
		q = q.Where("a.at < ?::timestamptz", f.Until)
	}
	if !f.Since.IsZero() || !f.Until.IsZero() {
		ids, err := s.db.QueryIDs(ctx, auditPeriodSQL, pgdb.OrNull(f.Since), pgdb.OrNull(f.Until), int32(auditPeriodRows))
		if err != nil {
			return nil, err
		}
		if len(ids) > 0 {
			q = q.Where("a.id BETWEEN ?::bigint AND ?::bigint", slices.Min(ids), slices.Max(ids))
		}
	}
	return queryBuilt[AuditRow](ctx, s.db, q.FromSelect(from, "a").OrderBy(order).Suffix("LIMIT ?", limit))
}

// sharedByAny is true if audit row a records the restore of several standalone jobs, and one of them is in the parameter.
const sharedByAny = `CASE WHEN a.action = 'restore' AND a.root_id IS NULL
	THEN ARRAY(SELECT json_array_elements_text(a.detail -> 'ids')::bigint) && ?::bigint[] END`

// withSharedRestores adds to the audit rows of some trees those that they share with other standalone jobs. It uses audit_shared_restores.
func withSharedRestores(own sq.SelectBuilder, trees []int64) sq.SelectBuilder {
	return own.Suffix(`UNION ALL (SELECT DISTINCT ON (a.id) a.* FROM unnest(?::bigint[]) AS t(root)
		CROSS JOIN LATERAL (`+jobsql.SharedRestoresOf("t.root")+`) a)`, trees)
}

// auditOfJobs returns the condition that audit row a concerns one of the jobs, and the trees that hold all such rows.
// These are nil if the tree of a job is not known.
func (s *Store) auditOfJobs(ctx context.Context, jobs []tree.ID) (condition sq.Or, trees []int64, err error) {
	condition, known := sq.Or{}, true
	for _, job := range jobs {
		root, ancestors, err := s.jobAncestry(ctx, job)
		if err != nil {
			return nil, nil, err
		}
		if known = known && root != 0; known {
			more, err := s.db.QueryIDs(ctx, formerTreesSQL, root)
			if err != nil {
				return nil, nil, err
			}
			trees = append(trees, more...)
		}
		condition = append(condition, sq.Expr(`(a.job_id = ? OR a.root_id = ? AND (a.action = 'restore' OR a.detail ->> 'scope' = 'tree'
				OR a.job_id = ANY (?::bigint[]) AND (a.action IN ('cancel', 'dead_letter', 'deadline', 'never_sealed')
					OR a.detail ->> 'scope' = 'branch'))
			OR `+listedInAudit(job)+`)`, int64(job), root, ancestors))
	}
	if !known {
		return condition, nil, nil
	}
	return condition, pgdb.SortedUnique(trees), nil
}

// listedInAudit returns the condition that audit row a lists the job in its detail. Actions on named dead letters list
// them in one row per tree.
func listedInAudit(id tree.ID) string {
	return fmt.Sprintf(`CASE WHEN a.action IN ('keep', 'unkeep', 'delete', 'purge', 'dismiss', 'undismiss', 'complete')
		THEN a.detail::jsonb -> 'jobs' @> '%[1]d'
		WHEN a.action = 'restore' THEN (a.detail -> 'ids')::jsonb @> '%[1]d'
		WHEN a.action = 'drop_keys' THEN a.detail::jsonb -> 'keys' @> '[{"job": %[1]d}]' END`, id)
}

// ancestorsSQL lists a job and its ancestors, in any table (jobs_pkey, dead_jobs_pkey, history_id). It takes no locks.
const ancestorsSQL = `WITH RECURSIVE path AS (
		SELECT $1::bigint AS id
		UNION ALL
		SELECT p.parent_id FROM path CROSS JOIN LATERAL (
			SELECT parent_id FROM {s}.jobs WHERE id = path.id
			UNION ALL SELECT parent_id FROM {s}.dead_jobs WHERE id = path.id
			UNION ALL (SELECT parent_id FROM {s}.history WHERE id = path.id LIMIT 1)) p
		WHERE p.parent_id IS NOT NULL
	) SELECT id FROM path`

// jobAncestry finds a job's tree and ancestors. If the job no longer exists, the tree comes from its newest audit row.
func (s *Store) jobAncestry(ctx context.Context, id tree.ID) (root int64, ancestors []int64, err error) {
	root, err = pgdb.QueryOne(ctx, s.db, pgdb.AdHoc(), pgx.RowTo[int64], deadletter.RootSQL, int64(id))
	if err == nil && root == 0 {
		root, err = pgdb.QueryOne(ctx, s.db, pgdb.AdHoc(), pgx.RowTo[int64], `SELECT coalesce(
			(SELECT $1::bigint FROM (`+jobsql.SharedRestoresOf("$1::bigint")+`) a LIMIT 1), (SELECT a.root_id FROM {s}.audit a
			WHERE a.root_id IS NOT NULL AND (a.job_id = $1::bigint OR `+listedInAudit(id)+`) ORDER BY a.id DESC LIMIT 1), 0)`, int64(id))
	}
	if err != nil {
		return 0, nil, err
	}
	ancestors, err = s.db.QueryIDs(ctx, ancestorsSQL, int64(id))
	return root, append(ancestors, root), err
}

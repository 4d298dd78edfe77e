package store

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	sq "github.com/Masterminds/squirrel"

	"github.com/coppicehq/coppice/internal/store/deadletter"
	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// AuditFilter selects the audit rows that match every field that is set. The zero value selects the newest DefaultPage
// rows.
type AuditFilter struct {
	RootID tree.ID // zero: any
	JobID  tree.ID // zero: any
	Action string  // one of AuditActions; "": any
	Actor  string  // "": anybody
	Queue  string  // "": any
	Before int64   // only rows below this number; zero: from the newest
	Limit  int     // 1 to MaxPage; zero: DefaultPage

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
	all := []AuditLists{{pgdb.SliceOf(f.RootID), pgdb.SliceOf(f.JobID), pgdb.SliceOf(f.Action), pgdb.SliceOf(f.Actor), pgdb.SliceOf(f.Queue)}}
	if f.OneOf != nil {
		all = append(all, *f.OneOf)
	}
	return all
}

// AuditRow records an action. It is written in the same transaction as the action.
type AuditRow struct {
	ID     int64           `db:"id"` // in write order, not commit order: poll with [Store.AuditAfter]
	At     time.Time       `db:"at"`
	Age    time.Duration   `db:"age"` // since At
	RootID tree.ID         `db:"root_id"`
	JobID  tree.ID         `db:"job_id"` // zero: no specific job
	Action string          `db:"action"`
	Queue  string          `db:"queue"`
	Actor  string          `db:"actor"`
	Reason string          `db:"reason"`
	Detail json.RawMessage `db:"detail"` // by action, see docs/schema.md, Audit log; nil: none
}

// treesOfSQL lists a tree, and those that it was part of before a restore detached it, by audit_tree.
const treesOfSQL = `WITH RECURSIVE trees AS (
	SELECT $1::bigint AS root
	UNION
	SELECT (a.detail ->> 'from')::bigint FROM trees t
	CROSS JOIN LATERAL (SELECT detail FROM {s}.audit a WHERE a.root_id = t.root AND a.action = 'detach' OFFSET 0) a WHERE a.detail ->> 'from' IS NOT NULL
)
SELECT root FROM trees`

// Audit lists audit rows, newest first, and returns the Before of the next page, or 0 if there is none. The rows for a
// job include restores of its tree and actions on its tree or an enclosing branch, since these affect more jobs than
// they name. It uses audit_tree for a tree or for a job known to the job tables or the audit, and otherwise scans
// audit_pkey backward. It takes no locks.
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

// auditRows reads the matching rows with ids above after, by audit_tree or audit_pkey. No locks.
func (s *Store) auditRows(ctx context.Context, f AuditFilter, after int64, order string, limit int) ([]AuditRow, error) {
	q := sq.Select(`a.id, a.at, ` + pgdb.Nanos("now() - a.at") + ` AS age, coalesce(a.root_id, 0) AS root_id, coalesce(a.job_id, 0) AS job_id,
		a.action, coalesce(a.queue, '') AS queue, a.actor, coalesce(a.reason, '') AS reason,
		CASE WHEN a.action IN ('edit', 'reopen') THEN ` + jobsql.RedactJSON("a.detail", "a.queue") + ` ELSE a.detail END AS detail`).
		PlaceholderFormat(sq.Dollar)
	from := sq.Select("*").From("{s}.audit")
	for _, l := range f.lists() {
		var trees []int64
		if len(l.RootIDs) == 1 {
			q = q.Where(sq.Eq{"a.root_id": int64(l.RootIDs[0])}) // audit_tree then has the rows in order
		} else if l.RootIDs != nil {
			trees = slices.Compact(slices.Sorted(slices.Values(pgdb.Bigints(l.RootIDs))))
			q = q.Where("a.root_id = ANY (?::bigint[])", pgdb.Bigints(l.RootIDs))
		}
		if l.JobIDs != nil {
			concerns, theirs, err := s.jobsInAudit(ctx, l.JobIDs)
			if err != nil {
				return nil, err
			}
			q, trees = q.Where(concerns), theirs
		}
		if trees != nil {
			from = sq.Select("a.*").FromSelect(sq.Select().Column("unnest(?::bigint[]) AS root", trees), "t").
				JoinClause("CROSS JOIN LATERAL (SELECT * FROM {s}.audit WHERE root_id = t.root OFFSET 0) a")
		}
		for column, words := range map[string][]string{"a.action": l.Actions, "a.actor": l.Actors, "a.queue": l.Queues} {
			if words == nil {
				continue
			}
			words = slices.Clone(words)
			for i, word := range words {
				words[i] = tree.CleanText(word, jobsql.MaxReasonBytes)
			}
			q = q.Where(sq.Eq{column: words})
		}
	}
	if after != 0 {
		q = q.Where(sq.Gt{"a.id": after})
	}
	if f.Before != 0 {
		q = q.Where(sq.Lt{"a.id": f.Before})
	}
	text, args, err := q.FromSelect(from, "a").OrderBy(order).Suffix("LIMIT ?", limit).ToSql()
	if err != nil {
		return nil, err
	}
	return pgdb.QueryStructs[AuditRow](ctx, s.db, text, args...)
}

// jobsInAudit returns the condition that audit row a concerns one of the jobs, and the trees that hold all such rows.
// These are nil if the tree of a job is not known.
func (s *Store) jobsInAudit(ctx context.Context, jobs []tree.ID) (concerns sq.Or, trees []int64, err error) {
	concerns, known := sq.Or{}, true
	for _, job := range jobs {
		root, above, err := s.aboveInAudit(ctx, job)
		if err != nil {
			return nil, nil, err
		}
		if known = known && root != 0; known {
			more, err := s.db.QueryIDs(ctx, treesOfSQL, root)
			if err != nil {
				return nil, nil, err
			}
			trees = append(trees, more...)
		}
		concerns = append(concerns, sq.Expr(`(a.job_id = ? OR a.root_id = ? AND (a.action = 'restore' OR a.detail ->> 'scope' = 'tree'
				OR a.job_id = ANY (?::bigint[]) AND (a.action IN ('cancel', 'dead_letter', 'deadline', 'never_sealed') OR a.detail ->> 'scope' = 'branch'))
			OR `+listedInAudit(job)+`)`, int64(job), root, above))
	}
	if !known {
		return concerns, nil, nil
	}
	return concerns, slices.Compact(slices.Sorted(slices.Values(trees))), nil
}

// listedInAudit returns the condition that audit row a lists the job in its detail. Actions on named dead letters list
// them in one row per tree.
func listedInAudit(id tree.ID) string {
	return fmt.Sprintf(`CASE WHEN a.action IN ('keep', 'unkeep', 'delete', 'purge') THEN a.detail::jsonb -> 'jobs' @> '%[1]d'
		WHEN a.action = 'drop_keys' THEN a.detail::jsonb -> 'keys' @> '[{"job": %[1]d}]' END`, id)
}

// ancestorsSQL lists a job and its ancestors, wherever they are, by jobs_pkey, dead_jobs_pkey and history_id. No locks.
const ancestorsSQL = `WITH RECURSIVE up AS (
		SELECT $1::bigint AS id
		UNION ALL
		SELECT p.parent_id FROM up CROSS JOIN LATERAL (
			SELECT parent_id FROM {s}.jobs WHERE id = up.id
			UNION ALL SELECT parent_id FROM {s}.dead_jobs WHERE id = up.id
			UNION ALL (SELECT parent_id FROM {s}.history WHERE id = up.id LIMIT 1)) p
		WHERE p.parent_id IS NOT NULL
	) SELECT id FROM up`

// aboveInAudit finds a job's tree and ancestors. If the job no longer exists, the tree comes from its newest audit row.
func (s *Store) aboveInAudit(ctx context.Context, id tree.ID) (root int64, above []int64, err error) {
	if err := s.db.Batch(ctx, pgdb.AdHoc(), pgdb.Step{SQL: s.db.SQL(deadletter.RootSQL), Args: []any{int64(id)}, Rows: pgdb.ScanValue(&root)}); err != nil {
		return 0, nil, err
	}
	if root == 0 {
		err := s.db.Batch(ctx, pgdb.AdHoc(), pgdb.Step{
			SQL: s.db.SQL(`SELECT coalesce((SELECT a.root_id FROM {s}.audit a
			WHERE a.root_id IS NOT NULL AND (a.job_id = $1::bigint OR ` + listedInAudit(id) + `) ORDER BY a.id DESC LIMIT 1), 0)`),
			Args: []any{int64(id)},
			Rows: pgdb.ScanValue(&root),
		})
		if err != nil {
			return 0, nil, err
		}
	}
	above, err = s.db.QueryIDs(ctx, ancestorsSQL, int64(id))
	return root, append(above, root), err
}

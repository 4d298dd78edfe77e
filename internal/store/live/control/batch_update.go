package control

import (
	"cmp"
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// member is a live job of an entry.
type member struct {
	Entry      int // the entry's index
	Parent, ID int64
	Needed     bool // the update would change it
}

func (m member) after(other member) bool {
	return cmp.Or(cmp.Compare(m.Entry, other.Entry), cmp.Compare(m.Parent, other.Parent), cmp.Compare(m.ID, other.ID)) > 0
}

// membersSQL lists up to $6 live jobs of the entries ($1), with their descendants if $2, in the order of member.after. The first
// entry continues after the parent $4 and the job $5. No index has a branch as a range, so its parents are found by reading all
// of it. It uses jobs_pkey and jobs_tree, and takes no locks. The last condition gives $3 a type for updates without a priority.
func membersSQL(u update, scope storetype.Scope) string {
	below := `SELECT parent_id, id, ` + u.where + ` FROM {s}.jobs
		WHERE $2::boolean AND root_id = u.id AND parent_id IS NOT NULL
			AND (parent_id, id) > (coalesce(u.after_parent, 0), coalesce(u.after_job, 0))
		ORDER BY parent_id, id LIMIT $6::integer`
	if scope == storetype.ScopeBranch {
		below = `WITH RECURSIVE parents AS (
			SELECT id, root_id, pending FROM {s}.jobs WHERE $2::boolean AND id = u.id AND pending > 0
			UNION ALL SELECT c.id, c.root_id, c.pending FROM parents p` + childrenSQL + ` AND c.pending > 0)
		SELECT c.* FROM (SELECT id, root_id FROM parents WHERE id >= coalesce(u.after_parent, 0) ORDER BY id OFFSET 0) p
		CROSS JOIN LATERAL (
			SELECT parent_id, id, ` + u.where + ` FROM {s}.jobs
			WHERE root_id = p.root_id AND parent_id = p.id AND id > CASE WHEN p.id = u.after_parent THEN u.after_job ELSE 0 END
			ORDER BY id LIMIT $6::integer) c`
	}
	return `SELECT (u.n - 1)::integer, j.* FROM unnest($1::bigint[], ARRAY[$4::bigint], ARRAY[$5::bigint])
		WITH ORDINALITY AS u(id, after_parent, after_job, n)
	CROSS JOIN LATERAL (
		SELECT 0::bigint, id, ` + u.where + ` FROM {s}.jobs WHERE id = u.id AND coalesce(u.after_job, 0) = 0
		UNION ALL
		(` + below + `)) j
	WHERE $3::smallint IS NULL OR true LIMIT $6::integer`
}

// auditEntriesSQL audits the update of each entry ($1), which is a job or the root of a tree. It uses jobs_pkey and, for a
// root that is not live, dead_jobs_pkey.
const auditEntriesSQL = `INSERT INTO {s}.audit (root_id, job_id, action, queue, actor, reason, detail)
	SELECT coalesce(j.root_id, u.id), u.id, $2::text, j.queue, $3::text, $4::text,
		json_strip_nulls(json_build_object('scope', $5::text, 'priority', $6::smallint, 'bulk', $7::bigint))
	FROM unnest($1::bigint[]) AS u(id) LEFT JOIN LATERAL (
		SELECT root_id, queue FROM {s}.jobs WHERE id = u.id UNION ALL SELECT root_id, queue FROM {s}.dead_jobs WHERE id = u.id LIMIT 1) j ON true`

// update changes the first jobs of the entries. A hold or release with descendants then lists the same range again, for
// children that were added before their parent was locked. Later children inherit from their parent, or are in a later range.
func (t *batchTry) update(ctx context.Context, u update) error {
	var end *member // the last job of the range; nil: it covers all entries
	changed := make([]bool, len(t.Entries))
	for pass := range maxUpdatePasses {
		var members []member
		err := t.run(ctx, pgdb.Step{SQL: t.db.SQL(membersSQL(u, t.Scope)), Rows: scanStructs(&members), Args: []any{
			t.Entries, t.Scope != storetype.ScopeJob, u.priority, t.Progress.Parent, t.Progress.Job, int32(jobsql.UpdateChunk),
		}})
		if err != nil {
			return err
		}
		if len(members) == jobsql.UpdateChunk && (end == nil || end.after(members[len(members)-1])) {
			end = new(members[len(members)-1])
		}
		members = slices.DeleteFunc(members, func(m member) bool { return !m.Needed || end != nil && m.after(*end) })
		if pass == 0 && len(members) > t.MaxJobs {
			members, end = members[:t.MaxJobs], new(members[t.MaxJobs-1])
		}
		if len(members) == 0 {
			break
		}
		if err := t.write(ctx, u, members, changed); err != nil {
			return err
		}
		if !u.repeat {
			break
		}
	}
	var first []int64 // entries that no earlier step has changed
	for i, id := range t.Entries {
		if earlier := i == 0 && t.Progress.Changed; earlier {
			changed[i] = true
		} else if changed[i] {
			first = append(first, id)
		}
	}
	if end != nil {
		t.result.Remaining, t.result.Progress = t.Entries[end.Entry:], TreeProgress{end.Parent, end.ID, changed[end.Entry]}
	}
	if t.result.Changed = len(first); len(first) == 0 || u.to != nil {
		return nil
	}
	return t.run(ctx, pgdb.Step{SQL: t.db.SQL(auditEntriesSQL), Args: []any{
		first, u.action, t.By.Actor, pgdb.OrNull(t.By.Reason), string(t.Scope), u.priority, t.Bulk,
	}})
}

// write locks and changes the jobs, and marks their entries in changed.
func (t *batchTry) write(ctx context.Context, u update, members []member, changed []bool) error {
	entryOf := make(map[int64]int, len(members))
	for _, m := range members {
		entryOf[m.ID], t.needs[m.ID] = m.Entry, []int64{t.Entries[m.Entry]}
	}
	if u.to != nil {
		return t.move(ctx, entryOf, changed)
	}
	var jobs []struct {
		ID     int64
		Queue  *string
		Worker *tree.WorkerID
	}
	ids := pgdb.SortedKeys(entryOf)
	err := t.run(ctx, append(settle.LockSteps(t.db, ids, nil), pgdb.Step{
		SQL:  t.db.SQL(`WITH ` + u.changeSQL() + ` SELECT id, CASE WHEN $2::boolean THEN to_wake END, worker FROM changed`),
		Args: append([]any{ids, u.wakes}, u.args()...), Rows: scanStructs(&jobs),
	})...)
	var woken storetype.Swept
	for _, j := range jobs {
		changed[entryOf[j.ID]] = true
		if j.Queue != nil {
			woken.Woken = append(woken.Woken, *j.Queue)
		}
		if j.Worker != nil {
			woken.Workers = append(woken.Workers, *j.Worker)
		}
	}
	t.result.Jobs += len(jobs)
	t.result.swept.Add(woken)
	return err
}

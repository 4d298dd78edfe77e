package rerun

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/tree"
)

// Reuse returns the metadata with which a new child is replaced by a copy of a completed job of the same queue, and of that job's
// descendants. It has this effect on a step in [Reshape], and on the child of a fan-out after [ReuseInFanOuts].
func Reuse(completed tree.ID) map[string]string {
	return map[string]string{reserved.ReusedFrom: completed.String()}
}

func reusesAny(plan *tree.Plan) bool {
	return slices.ContainsFunc(plan.Specs, func(s tree.Spec) bool { return s.Meta[reserved.ReusedFrom] != "" })
}

// ReuseInFanOuts applies [Reuse] in the fan-outs of the workers that use db. copied gets the number of jobs that were copied below a
// parent. It is called again if the transaction is repeated.
func ReuseInFanOuts(db *pgdb.DB, copied func(parent tree.ID, jobs int)) {
	enqueue.AfterFanOut(db, func(ctx context.Context, tx pgdb.Tx, root, parent tree.ID, children *tree.Plan) error {
		if !reusesAny(children) {
			return nil
		}
		var parents []tree.ID
		var id tree.ID
		err := pgdb.QueryTx(ctx, tx, db.SQL(markedParentsSQL), []any{int64(root), int64(parent)}, pgdb.ScanEach([]any{&id}, func() { parents = append(parents, id) }))
		var total, n int
		for i := 0; i < len(parents) && err == nil; i++ {
			n, err = substitute(ctx, db, tx, root, parents[i])
			total += n
		}
		copied(parent, total)
		return err
	})
}

const (
	// markedParentsSQL lists job $2 of tree $1, and those of its children whose own children name a job to reuse. It uses jobs_tree.
	markedParentsSQL = `SELECT $2::bigint UNION ALL SELECT c.id FROM {s}.jobs c WHERE c.root_id = $1::bigint AND c.parent_id = $2::bigint AND c.pending > 0
		AND (SELECT true FROM {s}.jobs j WHERE root_id = $1::bigint AND parent_id = c.id AND ` + jobsql.ReusedFrom + ` IS NOT NULL LIMIT 1)`

	// removeMarkedSQL deletes the children of job $2 in tree $1 that name a job to reuse. It uses jobs_tree, and locks only rows that the
	// transaction has inserted.
	removeMarkedSQL = `DELETE FROM {s}.jobs j WHERE root_id = $1::bigint AND parent_id = $2::bigint AND pending = 0
			AND ` + jobsql.ReusedFrom + ` IS NOT NULL
		RETURNING id, ` + jobsql.ReusedFrom + `, queue, coalesce(child_key, ''), coalesce(parent_round, 0), coalesce(meta ->> '` + reserved.After + `', '')`

	// countCopiesSQL counts $2 children of job $1 as completed. It uses jobs_pkey, and the transaction has inserted or locked the row.
	countCopiesSQL = `UPDATE {s}.jobs SET pending = pending - $2::integer, completed = completed + $2::integer,
		state = CASE WHEN pending = $2::integer AND sealed THEN 'ready' ELSE state END WHERE id = $1::bigint`

	selectFinished = `SELECT ` + jobsql.JobColumns + `, state, dedup_key, actor, ` + endstate.OfHistoryRow + ` AS end_state FROM {s}.history j`
)

var (
	// substituteSQL keeps no copy for longer than its queue says, so that the time that renew has added does not pass from tree to tree.
	// It also uses queues_pkey.
	substituteSQL = sync.OnceValue(func() string {
		return reuseText(fmt.Sprintf(`CASE WHEN p.keep_ms <= coalesce(
		(SELECT 1000 * extract(epoch FROM history_retention) FROM {s}.queues WHERE name = p.queue), %d)
		THEN p.keep_ms END`, tree.DefaultHistoryRetention.Milliseconds()))
	})

	// finishedSQL reads the shapes of the jobs $1. It uses history_id, without locks.
	finishedSQL = `SELECT ` + shapeColumns + ` FROM unnest($1::bigint[]) AS u(job) CROSS JOIN LATERAL (` + selectFinished + ` WHERE id = u.job LIMIT 1) j`

	// endedChildrenSQL reads the shapes of the children of the ended jobs $1. It uses history_id, dead_jobs_pkey, history_tree and
	// dead_jobs_tree, without locks.
	endedChildrenSQL = `SELECT ` + shapeColumns + ` FROM unnest($1::bigint[]) AS u(job)
		CROSS JOIN LATERAL (SELECT root_id FROM {s}.history WHERE id = u.job UNION ALL SELECT root_id FROM {s}.dead_jobs WHERE id = u.job LIMIT 1) t(root)
		CROSS JOIN LATERAL (` + selectFinished + ` WHERE root_id = t.root AND parent_id = u.job
			UNION ALL SELECT ` + jobsql.JobColumns + `, state, dropped_key, NULL, ` + endstate.OfDeadRow + `
			FROM {s}.dead_jobs WHERE root_id = t.root AND parent_id = u.job OFFSET 0) j`
)

// substitute applies [Reuse] to the children that tx has just given a job, and returns the number of copies. Nobody has seen those
// children yet, so they are simply deleted. The copies get their ids, and their rows in results unblock the siblings that need them.
func substitute(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, root, parent tree.ID) (int, error) {
	jobs, err := takePlaces(ctx, db, tx, root, parent)
	if err != nil || len(jobs) == 0 {
		return 0, err
	}
	below, err := readDescendants(ctx, db, tx, jobs)
	if err != nil {
		return 0, err
	}
	if err := assignIDs(ctx, db, tx, below); err != nil {
		return 0, err
	}
	if err := db.ExecTx(ctx, tx, countCopiesSQL, int64(parent), int32(len(jobs))); err != nil {
		return 0, err
	}
	jobs = append(jobs, below...)
	return len(jobs), copyJobs(ctx, db, tx, substituteSQL(), &job{next: successor{id: root}}, jobs)
}

// takePlaces deletes the marked children of a job, and returns the jobs that they name, by id. Each has its new place as its successor.
func takePlaces(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, root, parent tree.ID) ([]*job, error) {
	var marked []*job
	err := pgdb.QueryTx(ctx, tx, db.SQL(removeMarkedSQL), []any{int64(root), int64(parent)}, pgdb.EachRow(func(row pgdb.RowScanner) error {
		m := &job{}
		marked = append(marked, m)
		return row.Scan(&m.ID, &m.copyOf, &m.queue, &m.Key, &m.parentRound, &m.next.after)
	}))
	if err != nil {
		return nil, err
	}
	jobs, err := readShapes(ctx, db, tx, finishedSQL, pgdb.Column(marked, func(m *job) int64 { return int64(m.copyOf) }))
	if err != nil {
		return nil, err
	}
	newParent := &job{next: successor{id: parent, action: resume}}
	for _, m := range marked {
		j := byID(jobs, m.copyOf)
		if j == nil || j.parent != nil || j.queue != m.queue || !isReusable(j.end) {
			return nil, fmt.Errorf("%w: the history has no result of job %d to reuse", tree.ErrInvalid, m.copyOf)
		}
		j.parent, j.parentRound, j.next = newParent, m.parentRound, successor{id: m.ID, action: reuse, key: &m.Key, after: m.next.after}
		if j.hasInputs {
			j.next.after = cmp.Or(j.next.after, "[]")
		}
	}
	return jobs, nil
}

// withLatest replaces the reused steps that take the results of other runs, together with their descendants.
func withLatest(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, jobs []*job) ([]*job, error) {
	for _, old := range those(jobs, func(j *job) bool { return j.latest != 0 && j.next.action == reuse }) {
		found, err := readShapes(ctx, db, tx, finishedSQL, []int64{int64(old.latest)})
		if err != nil || len(found) == 0 {
			return nil, cmp.Or(err, refuseChanged())
		}
		j := found[0]
		j.parent = old.parent
		j.depth = old.depth
		j.next.action = reuse
		if j.hasInputs || old.hasInputs { // the other run may have had another definition
			after, _ := json.Marshal(append([]string{}, old.after...)) // strings always encode
			j.next.after = string(after)
		}
		below, err := readDescendants(ctx, db, tx, found)
		if err != nil {
			return nil, err
		}
		jobs[slices.Index(jobs, old)] = j
		jobs = append(slices.DeleteFunc(jobs, func(j *job) bool { return j.step() == old }), below...)
	}
	return jobs, nil
}

// readDescendants returns the jobs below some that are sorted by id, each after its parent. All of them are reused.
func readDescendants(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, level []*job) (all []*job, err error) {
	for {
		parents := those(level, func(j *job) bool { return j.counted > 0 })
		if len(parents) == 0 {
			return all, nil
		}
		if level, err = readShapes(ctx, db, tx, endedChildrenSQL, pgdb.Column(parents, func(j *job) int64 { return int64(j.ID) })); err != nil {
			return nil, err
		}
		for _, j := range level {
			j.parent, j.next.action = byID(parents, j.parentID), reuse
			j.depth = j.parent.depth + 1
			j.parent.children = append(j.parent.children, j)
		}
		all = append(all, level...)
	}
}

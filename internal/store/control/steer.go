package control

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/notify"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/internal/store/settle"
	"github.com/coppicehq/coppice/tree"
)

// steerPasses bounds an operation's passes over a tree to catch jobs that were added meanwhile.
const steerPasses = 10

// UpdateResult is the result of [Hold], [Release], [RunNow] and [SetPriority].
type UpdateResult struct {
	RootID  tree.ID
	Changed int      // jobs
	Woken   []string // queues in which something became ready, ascending
}

// act describes a steering operation: which jobs in a scope it applies to, and what it changes.
type act struct {
	action string // the audit action
	want   string // condition on a row of scopeSQL, rechecked on jobs under the lock
	set    string
	woken  bool // changed jobs may be claimable now, or have a due time that workers do not know
	again  bool // also applies to jobs added during the operation
}

// Hold keeps live jobs from starting until they are released. Running jobs continue, and are held if they return to
// their queue. Claimed but unstarted jobs are returned without consuming an attempt. A held finalizer stays held after
// its children have settled. With [ScopeBranch] and [ScopeTree], descendants added later are held too.
//
// Locks: jobs by ascending id, in chunks. Errors: [*NotLiveError]; [*jobsql.LockedError] if another transaction keeps a job
// locked for two seconds, in which case earlier chunks remain held.
func Hold(ctx context.Context, db *pgdb.DB, id tree.ID, scope Scope, by jobsql.By) (UpdateResult, error) {
	a := act{action: "hold", want: `NOT held`, set: `held = true`}
	if scope != ScopeJob {
		a = act{action: "hold", want: `NOT (held AND hold_below)`, set: `held = true, hold_below = true`, again: true}
	}
	return steer(ctx, db, id, scope, by, a, nil)
}

// Release lifts holds. An open job's time to be sealed restarts, for at most a day. Locks and errors: as Hold.
func Release(ctx context.Context, db *pgdb.DB, id tree.ID, scope Scope, by jobsql.By) (UpdateResult, error) {
	return steer(ctx, db, id, scope, by, act{
		action: "release", want: `(held OR hold_below)`, woken: true, again: scope != ScopeJob,
		set: `held = false, hold_below = false, parked = false, seal_by = CASE WHEN sealed THEN seal_by ELSE ` + jobsql.ExtendedSealBy + ` END`,
	}, nil)
}

// RunNow makes scheduled jobs ready immediately, including those waiting for a retry. A waiting finalizer with a later
// due time will run as soon as its children have settled. Holds, pauses, groups and limits still apply. Locks and
// errors: as Hold.
func RunNow(ctx context.Context, db *pgdb.DB, id tree.ID, scope Scope, by jobsql.By) (UpdateResult, error) {
	return steer(ctx, db, id, scope, by, act{
		action: "run_now", want: `(state = 'scheduled' OR state = 'waiting' AND run_at > now())`,
		set:   `run_at = now(), state = CASE state WHEN 'scheduled' THEN 'ready' ELSE state END`,
		woken: true,
	}, nil)
}

// SetPriority changes the priority of jobs to a value from [tree.MinPriority] to [tree.MaxPriority]. For a running job
// it takes effect if the job returns to its queue. Locks and errors: as Hold.
func SetPriority(ctx context.Context, db *pgdb.DB, id tree.ID, scope Scope, priority int, by jobsql.By) (UpdateResult, error) {
	if priority < tree.MinPriority || priority > tree.MaxPriority {
		return UpdateResult{}, fmt.Errorf("coppice: priority %d is outside %d to %d", priority, tree.MinPriority, tree.MaxPriority)
	}
	return steer(ctx, db, id, scope, by, act{
		action: "priority", want: `priority <> $3::smallint`, set: `priority = $3::smallint`, woken: true,
	}, &priority)
}

func steer(ctx context.Context, db *pgdb.DB, id tree.ID, scope Scope, by jobsql.By, a act, priority *int) (UpdateResult, error) {
	out := UpdateResult{}
	if err := by.Check(); err != nil {
		return out, err
	}
	reach, err := reached(ctx, db, id, scope)
	out.RootID = reach.RootID
	if err != nil {
		return out, err
	}
	held := map[tree.WorkerID]struct{}{}
	var before []int64 // the jobs in the scope on the previous pass
	for pass := 1; ; pass++ {
		rows, all, err := wanted(ctx, db, id, reach.RootID, scope, a, priority)
		if err == nil && pass == 1 && len(all) == 0 {
			err = &NotLiveError{ID: reach.RootID, Tree: true}
		}
		if err != nil {
			return out, err
		}
		if len(rows) == 0 {
			break
		}
		if _, undone := slices.BinarySearch(before, rows[0]); undone {
			// A job is not new, so the opposite operation is in progress. If each changed only the jobs that it had
			// listed, they could swap two halves of the scope on every pass.
			rows = all
		}
		before = all
		for chunk := range slices.Chunk(rows, jobsql.UpdateChunk) {
			err := pgdb.InBatches(&pgdb.StateOf[updateSizes](db).jobs, chunk, func(part []int64) error {
				noted := out.Changed == 0
				workers, err := steerRows(ctx, db, id, scope, by, a, part, priority, noted, &out)
				for _, w := range workers {
					held[w] = struct{}{}
				}
				if pgdb.IsLockTimeout(err) {
					err = settle.WhoLocks(ctx, db, err, part)
				}
				return err
			}, func(_ int64, err error) error { return err })
			if err != nil {
				return out, fmt.Errorf("%s job %d: %w", a.action, id, err)
			}
		}
		if !a.again || pass >= steerPasses {
			break
		}
	}
	notify.Directives(ctx, db, slices.Collect(maps.Keys(held)))
	return out, nil
}

// wanted lists the jobs in the scope that a would change, and all jobs in the scope, both by ascending id. It takes
// no locks; the jobs are rechecked later.
func wanted(ctx context.Context, db *pgdb.DB, id, root tree.ID, scope Scope, a act, priority *int) (rows, all []int64, err error) {
	args := []any{int64(id), int64(root)}
	if priority != nil {
		args = append(args, int16(*priority))
	}
	err = db.Batch(ctx, pgdb.TxOptions{}, pgdb.Step{
		SQL: db.SQL(`SELECT id, ` + a.want + ` FROM (` + scopeSQL[scope] + `) AS reached`), Args: args,
		Rows: func(r pgx.Rows) error {
			rows, all = nil, nil
			var id int64
			var want bool
			_, err := pgx.ForEachRow(r, []any{&id, &want}, func() error {
				if all = append(all, id); want {
					rows = append(rows, id)
				}
				return nil
			})
			return err
		},
	})
	slices.Sort(rows)
	slices.Sort(all)
	if err != nil {
		err = fmt.Errorf("list jobs: %w", err)
	}
	return rows, all, err
}

// steerRows changes one chunk, locking the rows by ascending id and rechecking each (jobs_pkey). The first chunk that
// changes anything writes the audit row, with the queue of the named job, which may be any job in the tree, even an
// ended one (dead_jobs_pkey, history_id). It returns the workers that are running jobs now on hold.
func steerRows(ctx context.Context, db *pgdb.DB, id tree.ID, scope Scope, by jobsql.By, a act, rows []int64, priority *int, noted bool, out *UpdateResult) ([]tree.WorkerID, error) {
	args := []any{rows, noted, priority, int64(id), int64(out.RootID), a.action, string(scope), by.Actor, pgdb.OrNull(by.Reason)}
	var changed int
	var woken []string
	var workers []tree.WorkerID
	err := db.Batch(ctx, pgdb.TxOptions{LockWait: pgdb.InteractiveWait}, pgdb.Step{SQL: db.SQL(settle.LockSQL), Args: []any{rows}}, pgdb.Step{
		SQL: db.SQL(`WITH changed AS (
				UPDATE {s}.jobs j SET ` + a.set + `
				FROM unnest($1::bigint[]) AS u(id)
				WHERE j.id = ANY (ARRAY[u.id]) AND ` + a.want + `
				RETURNING CASE WHEN j.state IN ('ready', 'scheduled') AND NOT j.held THEN j.queue END AS queue,
					CASE WHEN j.held THEN j.worker_id END AS worker, j.queue AS of, j.group_key, j.limit_key
			), marked AS (
				INSERT INTO {s}.marks (queue, group_keys, limit_keys)
				SELECT of, ` + jobsql.UnparkKeys + ` FROM changed WHERE group_key IS NOT NULL OR limit_key IS NOT NULL GROUP BY of
			), noted AS (
				INSERT INTO {s}.audit (root_id, job_id, action, queue, actor, reason, detail)
				SELECT $5::bigint, $4::bigint, $6::text, coalesce((SELECT queue FROM {s}.jobs WHERE id = $4::bigint),
						(SELECT queue FROM {s}.dead_jobs WHERE id = $4::bigint), (SELECT queue FROM {s}.history WHERE id = $4::bigint LIMIT 1)), $8::text, $9::text,
					json_strip_nulls(json_build_object('scope', $7::text, 'priority', $3::smallint))
				WHERE $2::boolean AND EXISTS (SELECT FROM changed)
			)
			SELECT queue, worker, count(*) FROM changed GROUP BY queue, worker`),
		Args: args,
		Rows: func(r pgx.Rows) error {
			changed, woken, workers = 0, nil, nil
			var queue *string
			var worker *int64
			var n int
			_, err := pgx.ForEachRow(r, []any{&queue, &worker, &n}, func() error {
				changed += n
				if queue != nil && a.woken {
					woken = append(woken, *queue)
				}
				if worker != nil {
					workers = append(workers, tree.WorkerID(*worker))
				}
				return nil
			})
			return err
		},
	})
	if err != nil {
		return nil, err
	}
	slices.Sort(woken)
	out.Changed += changed
	out.Woken = pgdb.Union(out.Woken, slices.Compact(woken))
	return workers, nil
}

// updateSizes holds the batch size for updating jobs.
type updateSizes struct{ jobs pgdb.BatchSize }

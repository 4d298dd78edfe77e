package control

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// maxUpdatePasses bounds an operation's passes over a tree to catch jobs that were added meanwhile.
const maxUpdatePasses = 10

// update describes a change to the jobs of a scope.
type update struct {
	action   string // the audit action
	where    string // the condition on a row of scopeSQL, rechecked on jobs under the lock
	set      string // the assignments
	priority *int16 // $3 of where and set; nil if they have none
	wakes    bool   // changed jobs may be claimable now, or have a due time that workers do not know
	repeat   bool   // it also applies to jobs added during the operation

	to *storetype.MoveTarget // if set, a MoveRequest changes and audits the jobs
}

// Hold keeps live jobs from starting until they are released. Running jobs continue, and are held if they return to
// their queue. Claimed but unstarted jobs are returned without consuming an attempt. A held finalizer stays held after
// its children have settled. With [storetype.ScopeBranch] and [storetype.ScopeTree], descendants added later are held too.
//
// Locks: jobs by ascending id, in chunks. Errors: [*storetype.NotLiveError]; [*storetype.LockedError] if another transaction keeps a job
// locked for two seconds, in which case earlier chunks remain held.
func Hold(ctx context.Context, db *pgdb.DB, id tree.ID, scope storetype.Scope, by storetype.By) (storetype.Steered, error) {
	return apply(ctx, db, id, scope, by, holdUpdate(scope))
}

// awaitsTurn is true for the jobs of a retried run that its schedule holds. Only hold_below tells an operator's hold from that one.
const awaitsTurn = `(root_id IN (SELECT w.root_id FROM {s}.schedule_waits w WHERE w.schedule > ''))`

// hasOtherHolder is true for the jobs that a schedule, a repair or a bulk retry may be holding.
const hasOtherHolder = `(` + awaitsTurn + ` OR ` + AwaitsRepair + ` OR ` + awaitsParts + `)`

func holdUpdate(scope storetype.Scope) update {
	if scope == storetype.ScopeJob {
		return update{
			action: ActionHold, where: `(NOT held OR NOT hold_below AND ` + hasOtherHolder + `)`,
			set: `held = true, hold_below = hold_below OR ` + hasOtherHolder,
		}
	}
	return update{action: ActionHold, where: `NOT (held AND hold_below)`, set: `held = true, hold_below = true`, repeat: true}
}

// Release lifts holds. An open job's time to be sealed restarts, for at most a day. Locks and errors: as Hold.
func Release(ctx context.Context, db *pgdb.DB, id tree.ID, scope storetype.Scope, by storetype.By) (storetype.Steered, error) {
	return apply(ctx, db, id, scope, by, releaseUpdate(scope, false))
}

// releaseUpdate lifts holds. A run that waits its turn starts early only if it is named, and not matched by a filter.
func releaseUpdate(scope storetype.Scope, byFilter bool) update {
	stays := `(` + AwaitsRepair + ` OR ` + awaitsParts + `)`
	if byFilter {
		stays = hasOtherHolder
	}
	return update{
		action: ActionRelease, where: `(hold_below OR held AND NOT ` + stays + `)`, wakes: true, repeat: scope != storetype.ScopeJob,
		set: `held = ` + stays + `, ` + jobsql.AfterHold,
	}
}

// RunNow makes scheduled jobs ready immediately, including those waiting for a retry. A waiting finalizer with a later
// due time will run as soon as its children have settled. Holds, pauses, groups and limits still apply. Locks and
// errors: as Hold.
func RunNow(ctx context.Context, db *pgdb.DB, id tree.ID, scope storetype.Scope, by storetype.By) (storetype.Steered, error) {
	return apply(ctx, db, id, scope, by, runNowUpdate())
}

func runNowUpdate() update {
	return update{
		action: ActionRunNow, where: `(state = 'scheduled' OR state = 'waiting' AND run_at > now())`,
		set:   `run_at = now(), state = CASE state WHEN 'scheduled' THEN 'ready' ELSE state END`,
		wakes: true,
	}
}

// SetPriority changes the priority of jobs to a value from [tree.MinPriority] to [tree.MaxPriority]. For a running job
// it takes effect if the job returns to its queue. Locks and errors: as Hold.
func SetPriority(ctx context.Context, db *pgdb.DB, id tree.ID, scope storetype.Scope, priority int, by storetype.By) (storetype.Steered, error) {
	if err := CheckPriority(priority); err != nil {
		return storetype.Steered{}, err
	}
	return apply(ctx, db, id, scope, by, priorityUpdate(priority))
}

// CheckPriority returns an error if the priority is out of range.
func CheckPriority(priority int) error {
	if priority < tree.MinPriority || priority > tree.MaxPriority {
		return fmt.Errorf("coppice: priority %d is outside %d to %d", priority, tree.MinPriority, tree.MaxPriority)
	}
	return nil
}

func priorityUpdate(priority int) update {
	return update{
		action: ActionPriority, where: `priority <> $3::smallint`, set: `priority = $3::smallint`, priority: new(int16(priority)), wakes: true,
	}
}

// args returns the parameters of where and set, from $3 on.
func (u update) args() []any {
	if u.priority == nil {
		return nil
	}
	return []any{*u.priority}
}

// changeSQL defines changed, which updates those of the locked jobs ($1) that still need it (jobs_pkey), and requests the
// unparking of their groups and limits.
func (u update) changeSQL() string {
	return `changed AS (
		UPDATE {s}.jobs j SET ` + u.set + `
		FROM unnest($1::bigint[]) AS u(job)
		WHERE j.id = ANY (ARRAY[u.job]) AND ` + u.where + `
		RETURNING j.id, CASE WHEN j.state IN ('ready', 'scheduled') AND NOT j.held THEN j.queue END AS to_wake,
			CASE WHEN j.held THEN j.worker_id END AS worker, j.queue, j.group_key, j.limit_key, j.root_id, j.tree_limit
	), unpark_requests AS (
		INSERT INTO {s}.marks (queue, group_keys, limit_keys, tree_ids)
		SELECT queue, ` + jobsql.UnparkKeys + ` FROM changed WHERE group_key IS NOT NULL OR limit_key IS NOT NULL GROUP BY queue
	)`
}

// apply lists the jobs to change without locks, then changes them in chunks.
func apply(ctx context.Context, db *pgdb.DB, id tree.ID, scope storetype.Scope, by storetype.By, change update) (storetype.Steered, error) {
	if err := by.Check(); err != nil {
		return storetype.Steered{}, err
	}
	root, err := scopeRoot(ctx, db, id, scope)
	u := updater{update: change, db: db, id: id, scope: scope, by: by, result: storetype.Steered{RootID: root}}
	if err != nil {
		return u.result, err
	}
	var previous []int64 // the jobs in the scope on the previous pass
	for pass := range maxUpdatePasses {
		ids, all, err := u.list(ctx)
		if err != nil {
			return u.result, fmt.Errorf("list jobs: %w", err)
		}
		if pass == 0 && len(all) == 0 {
			return u.result, &storetype.NotLiveError{ID: root, Tree: true}
		}
		if len(ids) == 0 {
			break
		}
		if _, undone := slices.BinarySearch(previous, ids[0]); undone {
			// A job is not new, so the opposite operation is in progress. If each changed only the jobs that it had
			// listed, they could swap two halves of the scope on every pass.
			ids = all
		}
		previous = all
		for chunk := range slices.Chunk(ids, jobsql.UpdateChunk) {
			err := pgdb.InBatches(&pgdb.StateOf[batchSizes](db).update, chunk, func(batch []int64) error {
				return settle.ExplainLockTimeout(ctx, db, u.write(ctx, batch), batch)
			}, func(_ int64, err error) error { return err })
			if err != nil {
				return u.result, fmt.Errorf("%s job %d: %w", u.action, id, err)
			}
		}
		if !u.repeat {
			break
		}
	}
	notify.Directives(ctx, db, u.workers)
	return u.result, nil
}

// updater is an update in progress.
type updater struct {
	update
	db    *pgdb.DB
	id    tree.ID
	scope storetype.Scope
	by    storetype.By

	result  storetype.Steered
	workers []tree.WorkerID // those that are running jobs now on hold
}

// list returns the jobs in the scope that need the update, and all jobs in the scope, both by ascending id.
func (u *updater) list(ctx context.Context) (ids, all []int64, err error) {
	args := append([]any{int64(u.id), int64(u.result.RootID)}, u.args()...)
	err = u.db.Batch(ctx, pgdb.TxOptions{}, pgdb.Step{
		SQL: u.db.SQL(`SELECT id, ` + u.where + ` FROM (` + scopeSQL[u.scope] + `) AS in_scope`), Args: args,
		Rows: func(rows pgx.Rows) error {
			ids, all = nil, nil
			var id int64
			var matches bool
			return pgdb.ScanEach([]any{&id, &matches}, func() {
				if all = append(all, id); matches {
					ids = append(ids, id)
				}
			})(rows)
		},
	})
	slices.Sort(ids)
	slices.Sort(all)
	return ids, all, err
}

// write changes one batch, locking the rows by ascending id and rechecking each (jobs_pkey). The first batch that
// changes anything writes the audit row, with the queue of the named job, which may be any job in the tree, even an
// ended one (dead_jobs_pkey, history_id).
func (u *updater) write(ctx context.Context, ids []int64) error {
	if u.to != nil {
		return u.move(ctx, ids)
	}
	type group struct {
		Queue  *string        // nil: the jobs cannot be claimed
		Worker *tree.WorkerID // nil: they are not both running and on hold
		Jobs   int
	}
	var groups []group
	steps := append(settle.LockSteps(u.db, ids, nil), pgdb.Step{
		SQL: u.db.SQL(`WITH ` + u.changeSQL() + `, audited AS (
				INSERT INTO {s}.audit (root_id, job_id, action, queue, actor, reason, detail)
				SELECT $5::bigint, $4::bigint, $6::text, coalesce((SELECT queue FROM {s}.jobs WHERE id = $4::bigint),
						(SELECT queue FROM {s}.dead_jobs WHERE id = $4::bigint),
						(SELECT queue FROM {s}.history WHERE id = $4::bigint LIMIT 1)),
					$8::text, $9::text, json_strip_nulls(json_build_object('scope', $7::text, 'priority', $3::smallint))
				WHERE $2::boolean AND EXISTS (SELECT FROM changed)
			)
			SELECT to_wake, worker, count(*) FROM changed GROUP BY to_wake, worker`),
		Args: []any{
			ids, u.result.Changed == 0, u.priority, int64(u.id), int64(u.result.RootID),
			u.action, string(u.scope), u.by.Actor, pgdb.OrNull(u.by.Reason),
		},
		Rows: pgdb.ScanRows(&groups, pgx.RowToStructByPos[group]),
	})
	if err := u.db.Batch(ctx, pgdb.TxOptions{LockWait: pgdb.InteractiveWait}, steps...); err != nil {
		return err
	}
	for _, g := range groups {
		u.result.Changed += g.Jobs
		if g.Queue != nil && u.wakes {
			u.result.Woken = pgdb.Union(u.result.Woken, []string{*g.Queue})
		}
		if g.Worker != nil {
			u.workers = pgdb.Union(u.workers, []tree.WorkerID{*g.Worker})
		}
	}
	return nil
}

package deadletter

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Restore makes dead letters live again, together with the other restorable dead letters of their trees: the dead root,
// and every dead letter whose ancestors are live or also restored (docs/internals/dead-letters.md, Restore). Jobs keep their
// definition and start afresh. Attempts, errors and age are cleared, the jobs are due immediately, and dedup keys are
// dropped, because newer jobs may hold them. Jobs restored into a held branch are held. A finalizer that regains pending
// children waits for them, even if it was ready or running. A running finalizer loses its claim without consuming an
// attempt.
//
// [restoreSQL], below, makes these changes, and [restoreTrees] is the transaction around it. [restoreSinglesSQL] is the fast path
// for jobs without a parent or children.
//
// Entries that cannot be restored are refused with a reason and do not affect the others. Repeated entries, and entries
// restored along with another, count once. Each tree is restored atomically; small trees share a transaction. A tree
// that the database rejects is skipped ([Skipped]): the others are restored, and the error names the first skipped
// tree. The same applies to a tree in which another transaction holds a lock for two seconds, or for the session's own
// lock_timeout ([*storetype.LockedError]). After any other error, the result reports the trees restored so far. The call
// is safe to repeat.
//
// Locks: the schedules of scheduled runs; then, each set by ascending id, live jobs that may regain children, dead parents,
// ended ancestors in the history, the dead letters to restore, and finally the records of failures and reruns.
func Restore(ctx context.Context, db *pgdb.DB, ids []tree.ID, o RestoreOptions, by storetype.By) (*Restored, error) {
	if o.Strict && !o.previewed {
		if _, err := Preview(ctx, db, ids, o); err != nil {
			return &Restored{}, err
		}
	}
	var skipped Skipped
	out, err := restoreInBatches(ctx, db, ids, o, by, &skipped)
	err = StrictOutcome(o.Strict, out.Jobs+out.Skipped, out.Refused, err)
	return out, errors.Join(err, skipped.Err("restore dead letters"))
}

// restoreSQL is the restore itself. In one statement, it restores the subtree, suspends the finalizers that have pending
// children again, and drops dedup keys. restore_move.go builds its parameters and reads its result, and sql/restore.sql has
// its whole text, with the parameters numbered.
//
// It locks the dead letters by ascending id. Their parents are already locked, so a parent regains exactly the children that it
// counts as dead.
var restoreSQL = sync.OnceValue(func() statement {
	return named(`WITH RECURSIVE ` + pickedSQL + `, ` + restoreSubtreeSQL() + `, ` + suspendFinalizersSQL + `, ` + dropKeysSQL +
		`, ` + restoreReportSQL())
})

// restoreSubtreeSQL moves the dead letters that [pickedSQL] lists from dead_jobs to jobs. A job without children becomes ready,
// or scheduled if it is delayed. A finalizer that was dead itself is inserted as waiting, unless it can run: it is sealed, has no
// pending children, and tolerates those that stay dead.
//
// As jobsql's conditions expect, p is the job and m the change to its children: m.n stop being pending, and m.dead die. A restore
// undoes deaths, so both are negative. The column judged marks the jobs that a bulk operation monitors. Durations count from
// the start of the statement, because the transaction may be the caller's, and has waited for locks.
//
// The DELETE returns the ctid of the version it deleted, not of the one that was seen. Older minor versions of
// PostgreSQL, such as 14.5, delete the newer version of a row they waited for. This statement cannot see that version,
// so the row counts as not moved.
var restoreSubtreeSQL = sync.OnceValue(func() string {
	return `ordered AS MATERIALIZED (
	SELECT tid, regained, inherited_hold, 0::bigint AS spread_us FROM subtree ORDER BY id
), deleted AS (
	DELETE FROM {s}.dead_jobs d USING ordered o WHERE d.ctid = o.tid
	RETURNING d.ctid AS tid, d.id, d.root_id, d.claim_seq, d.queue, d.parent_id, d.round, d.dropped_key, d.once_key, d.created_at AS inserted_at, d.deadline_at,
		o.regained, o.inherited_hold, @delay_us::bigint + o.spread_us AS delay_us
), ` + jobsql.SaveDeadlines("(SELECT id, inserted_at AS created_at, deadline_at FROM deleted) d") + `, ` + keepCompletionsSQL + `, restored AS (
	INSERT INTO {s}.jobs (` + jobsql.JobColumns + `, dropped_key, dedup_ms, judged, state)
	SELECT ` + jobsql.RestartedColumns(map[string]string{
		"run_at":     `CASE WHEN can_run AND g.delay_us > 0 THEN statement_timestamp() + g.delay_us * interval '1 microsecond' ELSE now() END`,
		"bulk_id":    `@bulk_id::bigint`,
		"stalled_at": `CASE WHEN NOT can_run AND NOT ` + jobsql.Tolerated + ` THEN now() END`,
		"seal_by":    `CASE WHEN p.sealed THEN p.seal_by ELSE statement_timestamp() + ` + jobsql.TimeToSeal + ` END`,
		"pending":    jobsql.PendingAfter,
		"dead":       jobsql.DeadAfter,
		"checkpoint": `CASE WHEN ` + jobsql.PendingAfter + ` > 0 THEN p.round_checkpoint ELSE p.checkpoint END`,
		"restores":   restoreCountExpr,
		"priority":   `coalesce(@priority::smallint, p.priority)`,
		"held":       `g.inherited_hold`,
		"hold_below": `g.inherited_hold`,
		"effect":     `CASE WHEN @keep_effect::boolean THEN ` + handlersEffects + ` END`, // kept for an edit that resolves the step
	}) + `, ` + rememberedKey + `,
		@monitored::boolean, CASE WHEN NOT can_run THEN 'waiting' WHEN g.delay_us > 0 THEN 'scheduled' ELSE 'ready' END
	FROM deleted g JOIN {s}.dead_jobs p ON p.ctid = g.tid
	CROSS JOIN LATERAL (SELECT -g.regained AS n, -g.regained AS dead) m
	CROSS JOIN LATERAL (SELECT p.round = 0 OR (p.sealed AND ` + jobsql.PendingAfter + ` = 0 AND ` + jobsql.Tolerated + `) AS can_run) o
	RETURNING state, queue, held, id, root_id, parent_id, ` + jobsql.Blocked + ` AS blocked, ` + jobsql.MissingChild("jobs") + ` AS missing
)`
})

// rememberedKey is the values of dropped_key and dedup_ms after dead letter p is restored. A job with tree.DedupFor holds no key while it is
// live, like any other, but its completion is kept under that key. A once-only job has once_key for that.
const rememberedKey = `CASE WHEN p.dedup_ms > 0 AND p.once_ms IS NULL THEN p.dropped_key END,
	CASE WHEN p.dropped_key IS NOT NULL AND p.once_ms IS NULL THEN p.dedup_ms END`

// restoreCountExpr is the value of the restores column after dead letter p is restored.
var restoreCountExpr = `p.restores + (` + strings.ReplaceAll(failedItself, "d.", "p.") + `)::integer`

// suspendFinalizersSQL makes the live parents of restored jobs count them as pending instead of dead, and wait for them. A
// finalizer that tolerates dead children may be ready or running by now, and would otherwise complete without their results.
// The parents of reopened ancestors are suspended by [reopenParentsSQL]. It uses jobs_pkey.
const suspendFinalizersSQL = `suspended_finalizers AS (
	UPDATE {s}.jobs p
	SET pending = p.pending - m.n, dead = p.dead + m.dead, stalled_at = CASE WHEN ` + jobsql.Tolerated + ` THEN NULL ELSE p.stalled_at END,
		` + SuspendFinalizer + `
	FROM (SELECT id, -regained AS n, -regained AS dead
		FROM unnest(@finalizer_ids::bigint[], @finalizer_regained::integer[]) AS u(id, regained)) m
	WHERE p.id = ANY (ARRAY[m.id])
)`

// SuspendFinalizer returns live finalizer p to waiting. If it had been made ready, its round restarts. If it is
// running, its claim is voided and the attempt is not counted.
const SuspendFinalizer = `state = 'waiting', worker_id = NULL, parked = false, checkpoint = p.round_checkpoint,
	claim_seq = p.claim_seq + (p.state <> 'waiting')::integer, attempt = p.attempt - (p.state = 'running')::integer`

// dropKeysSQL records the dedup keys that the restored jobs lose. A job frees its key when it dies, and its dead letter remembers
// the key as dropped_key. A newer job may hold it by now, so the restore does not take it back: dedup_key is not among the
// columns that restoreSubtreeSQL inserts ([jobsql.JobColumns]), and so is NULL. The audit log keeps the key.
var dropKeysSQL = `dropped_keys AS (
	SELECT root_id, queue, id, dropped_key,
		(row_number() OVER (PARTITION BY root_id, queue ORDER BY id) - 1) / ` + fmt.Sprint(maxKeysPerAudit) + ` AS chunk
	FROM deleted WHERE dropped_key IS NOT NULL
), audited AS (
	INSERT INTO {s}.audit (root_id, action, queue, actor, reason, detail)
	SELECT root_id, 'drop_keys', queue, @actor::text, @reason::text,
		json_build_object('keys', json_agg(json_build_object('job', id, 'key', dropped_key) ORDER BY id))
	FROM dropped_keys GROUP BY root_id, queue, chunk
)`

// maxKeysPerAudit bounds the dropped keys that one row of the audit names.
const maxKeysPerAudit = 1_000

// restoreSpreadSQL is restoreSQL with a spread: each job is delayed by its share of @spread_us, in id order.
var restoreSpreadSQL = sync.OnceValue(func() statement {
	return named(strings.Replace(restoreSQL().source, `0::bigint AS spread_us`,
		`div((row_number() OVER (ORDER BY id) - 1)::numeric * @spread_us::bigint, count(*) OVER ())::bigint AS spread_us`, 1))
})

// restorer holds the state of one transaction of a restore.
type restorer struct {
	db *pgdb.DB
	tx pgdb.Tx
	o  RestoreOptions
	by storetype.By

	entries entrySet // may include those of other transactions
	rs      *readSet // the locked rows, and the decision on each entry
	stopped stopped
	out     *Restored
}

// restoreTrees restores as much of the given trees as it can, in one transaction. Every kind of retry calls it.
// Scheduled runs that would overlap are held, so that they take turns. After an error, the result is meaningless.
func restoreTrees(ctx context.Context, db *pgdb.DB, tx pgdb.Tx,
	e entrySet, roots []int64, o RestoreOptions, by storetype.By,
) (*Restored, error) {
	e, joined, err := joinEntries(ctx, db, tx, e, roots, o)
	if err != nil {
		return nil, joinedError{err} // even listing the joined entries may time out
	}
	r := &restorer{db: db, tx: tx, o: o, by: by, entries: e, out: &Restored{}}
	runs, err := schedule.FindRestoredRuns(ctx, db, tx, roots, true) // schedules come first in the lock order
	if err == nil && o.plainOnly && len(runs) > 0 {                  // an ordinary step puts runs in order
		err = pgdb.ErrRollback
	}
	if err == nil {
		err = r.run(ctx, roots, joined)
		r.out.Refused = append(r.out.Refused, pgdb.Without(r.stopped.refused, func(refusal Refusal) bool { return joined[int64(refusal.ID)] })...)
		r.out.outlook = r.out.outlook.Plus(r.stopped.outlook)
	}
	if err == nil {
		err = schedule.RecordTurns(ctx, db, tx, schedule.Turns{}.Assign(runs, r.out.Roots))
	}
	if err != nil && len(joined) > 0 {
		return nil, joinedError{err}
	}
	return r.out, err
}

// run locks the parents in the trees, accepts or refuses each entry, and restores those that it accepts. It does not report
// the refusal of a joined entry, which a later step processes again.
func (r *restorer) run(ctx context.Context, roots []int64, joined map[int64]bool) (err error) {
	if r.rs, err = loadReadSet(ctx, r.db, r.tx, r.entries, roots, r.o, forUpdate); err != nil {
		return err
	}
	// A bulk has read the versions of its own entries with its filter, and restoreSQL checks these.
	if r.o.entriesMatchFilter() && (r.o.bulk == 0 || len(joined) > 0 || r.o.filter.usesMutableFields()) {
		r.entries, r.out.Refused, err = recheckEntries(ctx, r.db, r.tx, r.entries, roots, r.o)
		if roots = r.entries.roots; err != nil || len(roots) == 0 {
			return err
		}
	}
	isJoined := func(refusal Refusal) bool { return joined[int64(refusal.ID)] }
	states := newStateCheck(r.db, r.tx, r.o)
	roots, refused, err := states.refuse(ctx, r.entries, roots)
	r.out.Refused = append(slices.DeleteFunc(refused, isJoined), r.out.Refused...)
	if err == nil {
		roots, err = r.decide(ctx, states, roots)
	}
	if err != nil || len(roots) == 0 {
		return err
	}
	if r.areSingles(roots) {
		if err := r.moveSingles(ctx, roots); err != nil {
			return err
		}
		return states.confirm(ctx, roots, r.out)
	}
	vanished, err := refuseMissing(ctx, r.db, r.tx, r.rs.vanished)
	if err != nil {
		return err
	}
	r.out.Refused = slices.DeleteFunc(slices.Concat(r.out.Refused, r.rs.refused, vanished), isJoined)
	if slices.ContainsFunc(r.rs.restoredTrees(), func(root int64) bool { return states.onlySkipped[root] }) {
		return pgdb.ErrTreeChanged // its newer jobs were cancelled before it was locked
	}
	changed := r.rs.changedTrees()
	if err := r.write(ctx, roots); err != nil {
		return err
	}
	return states.confirm(ctx, changed, r.out)
}

func (r *restorer) areSingles(roots []int64) bool {
	return r.entries.allSingle(roots) && r.o.allowsSingles()
}

// decide decides about the entries, unless they are singles, and returns the trees that no finding stops.
func (r *restorer) decide(ctx context.Context, states *stateCheck, roots []int64) (rest []int64, err error) {
	if r.areSingles(roots) {
		rest, err = r.admit(ctx, states, &readSet{}, roots, roots)
	} else if err = decideEntries(ctx, r.db, r.tx, r.rs, r.entries, roots, r.o); err == nil {
		rest, err = r.admit(ctx, states, r.rs, nil, roots)
	}
	if err != nil || len(rest) == len(roots) || len(rest) == 0 {
		return rest, err
	}
	if r.rs, err = loadReadSet(ctx, r.db, r.tx, r.entries, rest, r.o, forUpdate); err != nil { // it has these locks already
		return nil, err
	}
	return r.decide(ctx, states, rest)
}

// write carries out the decisions. moveToJobs runs restoreSQL; each of the other steps does nothing without its option.
func (r *restorer) write(ctx context.Context, roots []int64) error {
	if err := r.editKey(ctx, roots); err != nil {
		return err
	}
	if err := r.release(ctx); err != nil {
		return err
	}
	if err := r.cancelSkipped(ctx); err != nil || len(r.rs.chosen) == 0 {
		return err
	}
	if required := r.rs.skip.required.jobs; len(required) > 0 {
		r.entries.roots, r.entries.byTree = r.entries.filter(roots, func(id int64) bool { return required[id] == 0 })
		if err := r.db.ExecTx(ctx, r.tx, declarePartialSQL); err != nil {
			return err
		}
	}
	if r.out.Skipped > 0 {
		r.entries.roots, r.entries.byTree = r.entries.filter(roots, func(id int64) bool { return !r.rs.skip.has(id) })
	}
	for _, step := range []func(context.Context) error{r.detach, r.reopen, r.moveToJobs, r.limitReopened, r.recordDecisions} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	if r.o.edit == nil || len(r.entries.roots) == 0 { // the entry to edit may have been skipped
		return nil
	}
	entries, _ := r.entries.entriesOf(roots)
	r.out.editApplied, r.out.Woken = true, pgdb.Union(r.out.Woken, pgdb.SliceOf(r.o.edit.Move.Queue))
	return applyEdit(ctx, r.db, r.tx, liveTable, tree.ID(entries[0]), *r.o.edit, r.by)
}

// restoreBatchSize is the target number of dead letters per restore transaction. A transaction has fewer than twice as
// many unless a single tree is larger, since a tree is restored atomically.
const restoreBatchSize = 5_000

// restoreInBatches looks up the entries, restores their trees, and notifies the workers whose claims were voided.
func restoreInBatches(ctx context.Context, db *pgdb.DB, ids []tree.ID, o RestoreOptions, by storetype.By, skipped *Skipped) (*Restored, error) {
	out := &Restored{}
	o, err := Compare(ctx, db, byIDs(ids), o, nil)
	if err != nil {
		return out, fmt.Errorf("restore dead letters: %w", err)
	}
	var entries entrySet
	err = db.Retry(ctx, pgdb.RetryConflicts, func() (err error) {
		entries, out.Refused, err = loadEntries(ctx, db, db.Autocommit(), ids, nil, o, by)
		if err != nil || entries.fitOneBatch() {
			return err
		}
		if o.requestedAt, err = Now(ctx, db); err != nil {
			return err
		}
		entries.roots, err = schedule.SortByPeriod(ctx, db, db.Autocommit(), entries.roots)
		return err
	})
	if err == nil {
		err = restoreAll(ctx, db, entries, o, by, skipped, out)
	}
	sortRefusals(out.Refused, entries.order)
	out.noteSelection(o)
	notify.Directives(ctx, db, out.Workers)
	control.FinishCancellations(ctx, db, out.cancelling)
	if err != nil {
		return out, fmt.Errorf("restore dead letters: %w", err)
	}
	return out, nil
}

// restoreAll restores trees, batching small ones into transactions of about restoreBatchSize dead letters.
func restoreAll(ctx context.Context, db *pgdb.DB, e entrySet, o RestoreOptions, by storetype.By, skipped *Skipped, out *Restored) error {
	release, err := spareBatches(ctx, db, e)
	if err != nil {
		return err
	}
	defer release()
	restoreBatch := func(roots []int64) error {
		var batch *Restored
		options := pgdb.TxOptions{Plan: pgdb.CachedPlan, LockWait: pgdb.InteractiveWait}
		err := RetryInTx(ctx, db, options, func(tx pgdb.Tx, try int) (err error) {
			if try == 1 {
				batch, err = restoreTrees(ctx, db, tx, e, roots, o, by)
			} else { // the entries may belong to other trees by now
				entries, _ := e.entriesOf(roots)
				batch, err = loadAndRestore(ctx, db, tx, treeIDs(entries), o, by)
			}
			return err
		})
		if err == nil {
			out.Add(batch)
		}
		return err
	}
	findLocked := func(tx pgx.Tx, roots []int64) (map[int64]int64, error) {
		return lockedTrees(ctx, db, tx, e, roots, o, settle.FindHeldLocks)
	}
	for todo := skipped.remaining(e.roots); len(todo) > 0; {
		n, size := 0, 0
		for n < len(todo) && fitsInBatch(size, e.weight(todo[n])) {
			size += e.weight(todo[n])
			n++
		}
		err := pgdb.InBatches(&pgdb.StateOf[batchSizes](db).restore, todo[:n],
			func(roots []int64) error {
				return skipped.runUnlocked(ctx, db, "tree", roots, restoreBatch, findLocked)
			}, skipped.rejectTree)
		if err != nil {
			return err
		}
		todo = todo[n:]
	}
	return nil
}

// fitsInBatch reports whether a tree may join a transaction, given the number of dead letters in each.
func fitsInBatch(others, tree int) bool {
	return others == 0 || others < restoreBatchSize && tree <= restoreBatchSize
}

// RestoreMatching is Restore for a subset of the dead letters that match f. Trees that the database rejects are recorded in
// skipped rather than in the error; use the same skipped in all calls for the filter.
func RestoreMatching(ctx context.Context, db *pgdb.DB,
	f DeadFilter, ids []tree.ID, o RestoreOptions, by storetype.By, skipped *Skipped,
) (*Restored, error) {
	if err := Prepare(ctx, db, &f); err != nil {
		return &Restored{}, fmt.Errorf("restore dead letters: %w", err)
	}
	o.filter = &f
	return restoreInBatches(ctx, db, ids, o, by, skipped)
}

// RestoreTx is [Restore] in the caller's transaction. It is atomic: an error leaves the transaction as it was
// before the call. Unless the caller calls [AfterRestore] after the commit, workers learn of voided claims only
// at their next heartbeat, and of restored jobs at their next poll.
func RestoreTx(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, ids []tree.ID, o RestoreOptions, by storetype.By) (out *Restored, err error) {
	err = retryInSavepoint(ctx, tx, func(tx pgdb.Tx) (err error) {
		if o, err = compareTx(ctx, db, tx, byIDs(ids), o, nil); err == nil {
			err = checkStrictTx(ctx, db, tx, ids, o)
		}
		if err == nil {
			out, err = loadAndRestore(ctx, db, tx, ids, o, by)
		}
		if err != nil {
			return err
		}
		return StrictOutcome(o.Strict, 0, out.Refused, nil)
	})
	if err != nil {
		return nil, fmt.Errorf("restore dead letters: %w", err)
	}
	return out, nil
}

// loadAndRestore looks up where the entries are and restores them, all in one transaction.
func loadAndRestore(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, ids []tree.ID, o RestoreOptions, by storetype.By) (*Restored, error) {
	e, refused, err := loadEntries(ctx, db, tx, ids, nil, o, by)
	out := &Restored{Refused: refused}
	if err != nil || len(e.roots) == 0 {
		return out, err
	}
	result, err := restoreTrees(ctx, db, tx, e, e.roots, o, by)
	if err != nil {
		return nil, err
	}
	out.Add(result)
	sortRefusals(out.Refused, e.order)
	return out, nil
}

// AfterRestore notifies workers of a restore made in the caller's transaction. Call it after the commit.
func AfterRestore(ctx context.Context, db *pgdb.DB, r *Restored) error {
	notify.Directives(ctx, db, r.Workers)
	control.FinishCancellations(ctx, db, r.cancelling)
	if len(r.Woken) == 0 {
		return nil
	}
	return notify.Wake(ctx, db, r.Woken)
}

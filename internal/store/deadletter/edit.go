package deadletter

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// ErrNotDead is wrapped by the error returned for an id that is not in the dead-letter queue.
var ErrNotDead = errors.New("not in the dead-letter queue")

// DeadEdit describes changes to a dead letter before it is restored. Nil fields are left unchanged.
type DeadEdit struct {
	Args        json.RawMessage // at most tree.MaxArgsBytes
	Tags        *[]string
	Priority    *int
	MaxAttempts *int // 1 to tree.MaxAttemptLimit
	// StepDone, if not empty, marks the named once-only step, during which the job died, as done. A retry then skips
	// it.
	StepDone string
	// StepResult is the result that the handler receives for that step, as JSON of at most tree.MaxCheckpointBytes. Nil
	// means the zero value.
	StepResult json.RawMessage
}

// Empty reports whether the edit changes nothing.
func (e *DeadEdit) Empty() bool {
	return e.Args == nil && e.Tags == nil && e.Priority == nil && e.MaxAttempts == nil && e.StepDone == ""
}

// Check validates the edit without using the database. [EditDead] makes the same check.
func (e *DeadEdit) Check() error { return e.check() }

func (e *DeadEdit) check() error {
	if e.Empty() && e.StepResult == nil {
		return fmt.Errorf("coppice: nothing to edit")
	}
	if e.StepResult != nil {
		if e.StepDone == "" {
			return fmt.Errorf("coppice: a step result needs the name of its step")
		}
		if !json.Valid(e.StepResult) {
			return fmt.Errorf("coppice: the result of the step is not JSON: %q", tree.Clip(string(e.StepResult), 64))
		}
		if err := tree.CheckJSON(e.StepResult, tree.MaxCheckpointBytes); err != nil {
			return fmt.Errorf("coppice: the result of the step: %w", err)
		}
	}
	if e.StepDone != "" {
		if err := tree.CheckStep(e.StepDone); err != nil {
			return fmt.Errorf("coppice: the name of a step %w", err)
		}
	}
	for _, value := range []json.RawMessage{e.Args, e.StepResult} {
		if string(bytes.TrimSpace(value)) == jobsql.HiddenJSON {
			return fmt.Errorf("coppice: %s is the placeholder for a redacted value: show the job with --reveal", jobsql.HiddenJSON)
		}
	}
	if e.Args != nil {
		if err := tree.CheckArgs(e.Args); err != nil {
			return fmt.Errorf("coppice: %w", err)
		}
	}
	if e.Tags != nil {
		if err := tree.CheckTags(*e.Tags); err != nil {
			return fmt.Errorf("coppice: %w", err)
		}
	}
	if p := e.Priority; p != nil && (*p < tree.MinPriority || *p > tree.MaxPriority) {
		return fmt.Errorf("coppice: priority %d is outside %d to %d", *p, tree.MinPriority, tree.MaxPriority)
	}
	if n := e.MaxAttempts; n != nil && (*n < 1 || *n > tree.MaxAttemptLimit) {
		return fmt.Errorf("coppice: max attempts %d is outside 1 to %d", *n, tree.MaxAttemptLimit)
	}
	return nil
}

// ErrNotInStep is wrapped by the error returned for a step that was not in flight when the job died.
var ErrNotInStep = errors.New("the job did not die in the middle of that step")

// editedDetail is the audit detail of an edit, from the old row p and the new row e.
const editedDetail = `
	'before', json_build_object('args', p.args, 'tags', p.tags, 'priority', p.priority, 'max_attempts', p.max_attempts),
	'after', json_build_object('args', e.args, 'tags', e.tags, 'priority', e.priority, 'max_attempts', e.max_attempts)`

// editSQL changes one dead letter (dead_jobs_pkey) and saves its old values in the audit. A step marked as done moves
// from the comma-separated list of steps in flight to the completed steps.
var editSQL = editOf("dead_jobs", `CASE WHEN $9::text IS NULL THEN d.effect ELSE nullif(left(right(
	replace(', ' || d.effect || ', ', ', ' || $9::text || ', ', ', '), -2), -2), '') END`)

// editBackSQL is editSQL for a job that this transaction has restored and no other can see yet (jobs_pkey). A restore
// clears all steps in flight.
var editBackSQL = editOf("jobs", "NULL")

func editOf(table, effect string) string {
	return `WITH p AS MATERIALIZED (
		SELECT * FROM {s}.` + table + ` WHERE id = $1::bigint FOR UPDATE
	), edited AS (
		UPDATE {s}.` + table + ` d SET args = coalesce($2::json, d.args), tags = CASE WHEN $3::boolean THEN $4::text[] ELSE d.tags END,
			priority = coalesce($5::smallint, d.priority), max_attempts = coalesce($6::integer, d.max_attempts),
			effect = ` + effect + `, restores = 0,
			steps = CASE WHEN $9::text IS NULL THEN d.steps ELSE ` + jobsql.AppendStep("d", "$9", "$10") + ` END
		FROM p WHERE d.id = ANY (ARRAY[p.id]) AND ($9::text IS NULL OR strpos(', ' || d.effect || ', ', ', ' || $9::text || ', ') > 0)
		RETURNING d.*
	), noted AS (
		INSERT INTO {s}.audit (root_id, job_id, action, queue, actor, reason, detail)
		SELECT p.root_id, p.id, 'edit', p.queue, $7::text, $8::text, CASE WHEN $9::text IS NULL
			THEN json_build_object(` + editedDetail + `)
			ELSE json_build_object(` + editedDetail + `, 'step_done', $9::text, 'step_result', $10::text::json) END
		FROM p, edited e
	)
	SELECT (SELECT count(*) FROM p), (SELECT count(*) FROM edited)`
}

// EditDead changes a dead letter and records its old and new values in the audit. The error wraps [ErrNotDead] if the
// job is not a dead letter, and [*jobsql.LockedError] if another transaction keeps it locked for two seconds. Invalid edits
// are rejected before anything is written. Locks: the dead letter.
func EditDead(ctx context.Context, db *pgdb.DB, id tree.ID, edit DeadEdit, by jobsql.By) error {
	if err := errors.Join(edit.check(), by.Check()); err != nil {
		return err
	}
	err := db.Transact(ctx, pgdb.TxOptions{Plan: pgdb.CachedPlan, LockWait: pgdb.InteractiveWait}, func(tx pgx.Tx) error {
		return applyEdit(ctx, db, pgdb.PgxTx(tx), editSQL, id, edit, by)
	})
	if pgdb.IsLockTimeout(err) {
		return fmt.Errorf("edit dead letter %d: %w", id, jobsql.NewLockedError(ctx, db, int64(id)))
	}
	return err
}

// EditDeadTx is [EditDead] in the caller's transaction, which may then restore the dead letter. An error leaves
// the transaction as it was before the call.
//
// Locks: those of a restore with any options, since they precede the dead letter in the lock order. To edit several
// dead letters in one transaction, order them by ascending tree id.
func EditDeadTx(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, id tree.ID, edit DeadEdit, by jobsql.By) error {
	if err := errors.Join(edit.check(), by.Check()); err != nil {
		return err
	}
	for try := 1; ; try++ {
		err := pgdb.WithSavepoint(ctx, tx, func(tx pgdb.Tx) error {
			return pgdb.WithFixedPlan(ctx, tx, func() error {
				if err := lockAround(ctx, db, tx, id); err != nil {
					return fmt.Errorf("edit dead letter %d: %w", id, err)
				}
				return applyEdit(ctx, db, tx, editSQL, id, edit, by)
			})
		})
		if !moved(err, try) {
			return err
		}
	}
}

// EditAndRestore edits and restores a dead letter in one transaction. If either is refused, nothing is written. A
// refused restore is reported in the result's Refused. o.Priority overrides the edit's priority. Errors: as EditDead
// and Restore. Locks: as [Restore], since the edit is applied after the restore.
func EditAndRestore(ctx context.Context, db *pgdb.DB, id tree.ID, edit DeadEdit, o RestoreOptions, by jobsql.By) (*Restored, error) {
	if err := edit.check(); err != nil {
		return &Restored{}, err
	}
	if o.Priority != nil {
		edit.Priority = nil
	}
	o.edit, o.Again = &edit, true // earlier deaths do not count against an edited job
	out, err := Restore(ctx, db, []tree.ID{id}, o, by)
	if err == nil && len(out.Refused) > 0 && out.Refused[0].Because == RefusedNotDead {
		err = fmt.Errorf("edit dead letter %d: %w", id, ErrNotDead)
	}
	return out, err
}

// applyEdit changes one job, by editSQL or editBackSQL.
func applyEdit(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, change string, id tree.ID, edit DeadEdit, by jobsql.By) error {
	var args *string
	if edit.Args != nil {
		text := string(edit.Args)
		args = &text
	}
	var tags []string
	if edit.Tags != nil {
		tags = *edit.Tags
	}
	if len(tags) == 0 {
		tags = nil
	}
	var priority *int16
	if edit.Priority != nil {
		p := int16(*edit.Priority)
		priority = &p
	}
	var attempts *int64
	if edit.MaxAttempts != nil {
		n := int64(*edit.MaxAttempts)
		attempts = &n
	}
	result := string(edit.StepResult)
	if result == "" {
		result = "null"
	}
	found, edited := 0, 0
	err := pgdb.QueryTx(ctx, tx, db.SQL(change), []any{
		int64(id), args, edit.Tags != nil, tags, priority, attempts, by.Actor, pgdb.OrNull(by.Reason), pgdb.OrNull(edit.StepDone), result,
	}, pgdb.ScanTxRow(&found, &edited))
	switch {
	case err != nil:
	case found == 0:
		err = ErrNotDead
	case edited == 0:
		err = fmt.Errorf("%w: %q", ErrNotInStep, edit.StepDone)
	}
	if err != nil {
		return fmt.Errorf("edit dead letter %d: %w", id, err)
	}
	return nil
}

// KeepDead exempts dead letters from retention, or removes the exemption, and returns how many changed. It ignores ids
// that are not dead letters or already have that setting. Rows that another transaction keeps locked for two seconds
// are skipped and reported with [*jobsql.LockedError]; the others are still changed, since a purge may be imminent. Locks:
// dead parents by ascending id, then the others.
func KeepDead(ctx context.Context, db *pgdb.DB, ids []tree.ID, keep bool, by jobsql.By) (changed int, err error) {
	if err := by.Check(); err != nil {
		return 0, err
	}
	if len(ids) > MaxRestoreEntries {
		return 0, fmt.Errorf("coppice: %d entries; at most %d at a time", len(ids), MaxRestoreEntries)
	}
	action := "keep"
	if !keep {
		action = "unkeep"
	}
	asked := make([]int64, len(ids))
	for i, id := range ids {
		asked[i] = int64(id)
	}
	change := pgdb.Step{
		// By dead_jobs_pkey.
		SQL: db.SQL(`WITH free AS MATERIALIZED (
				SELECT d.id FROM (SELECT DISTINCT unnest($1::bigint[]) AS id) u
				CROSS JOIN LATERAL (SELECT d.id FROM {s}.dead_jobs d WHERE d.id = u.id FOR UPDATE SKIP LOCKED) d
			), changed AS (
				UPDATE {s}.dead_jobs d SET kept = $2::boolean FROM free u
				WHERE d.id = ANY (ARRAY[u.id]) AND d.kept <> $2::boolean RETURNING d.root_id, d.id, d.queue
			), noted AS (
				INSERT INTO {s}.audit (root_id, action, queue, actor, reason, detail)
				SELECT root_id, $3::text, queue, $4::text, $5::text, json_build_object('jobs', json_agg(id ORDER BY id))
				FROM changed GROUP BY root_id, queue
			)
			SELECT count(*) FROM changed`),
		Args: []any{asked, keep, action, by.Actor, pgdb.OrNull(by.Reason)},
		Rows: func(rows pgx.Rows) (err error) {
			changed, err = pgx.CollectExactlyOneRow(rows, pgx.RowTo[int])
			return err
		},
	}
	var left, first int64
	err = db.Batch(ctx, pgdb.TxOptions{LockWait: pgdb.BriefWait}, pgdb.Step{SQL: db.SQL(lockDeadOrderSQL), Args: []any{asked}}, change)
	if pgdb.IsLockTimeout(err) {
		err = db.Batch(ctx, pgdb.TxOptions{LockWait: pgdb.BriefWait}, change, pgdb.Step{
			SQL:  db.SQL(`SELECT count(*), coalesce(min(d.id), 0) FROM {s}.dead_jobs d WHERE d.id = ANY ($1::bigint[]) AND d.kept <> $2::boolean`), // by dead_jobs_pkey
			Args: []any{asked, keep},
			Rows: pgdb.ScanRow(&left, &first),
		})
	}
	switch {
	case err != nil:
		return 0, fmt.Errorf("%s dead letters: %w", action, err)
	case left > 0:
		return changed, fmt.Errorf("%s dead letters: %d left unchanged: %w", action, left, jobsql.NewLockedError(ctx, db, first))
	}
	return changed, nil
}

// lockDeadOrderSQL locks dead letters in the order of docs/internals.md, Lock order: parents first, each by ascending
// id.
const lockDeadOrderSQL = `SELECT count(*) FROM (
		SELECT d.id FROM (SELECT DISTINCT unnest($1::bigint[]) AS id) u CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs d WHERE d.id = u.id OFFSET 0) d ORDER BY d.dead + d.pending = 0, d.id) u
	CROSS JOIN LATERAL (SELECT FROM {s}.dead_jobs d WHERE d.id = u.id FOR UPDATE) l`

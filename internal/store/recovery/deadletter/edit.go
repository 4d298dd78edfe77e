package deadletter

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// The tables in which a job can be edited.
const (
	deadTable = "dead_jobs"
	liveTable = "jobs"
)

// EditDead changes a dead letter and records its old and new values in the audit. The error wraps [ErrNotDead] if the
// job is not a dead letter, and [*storetype.LockedError] if another transaction keeps it locked for two seconds. Invalid
// edits are rejected before anything is written. Locks: the dead letter.
func EditDead(ctx context.Context, db *pgdb.DB, id tree.ID, edit Edit, by storetype.By) error {
	if err := errors.Join(edit.Check(), by.Check()); err != nil {
		return err
	}
	err := db.Transact(ctx, pgdb.TxOptions{Plan: pgdb.CachedPlan, LockWait: pgdb.InteractiveWait}, func(tx pgx.Tx) error {
		return applyEdit(ctx, db, pgdb.PgxTx(tx), deadTable, id, edit, by)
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
func EditDeadTx(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, id tree.ID, edit Edit, by storetype.By) error {
	if err := errors.Join(edit.Check(), by.Check()); err != nil {
		return err
	}
	return retryInSavepoint(ctx, tx, func(tx pgdb.Tx) error {
		o := RestoreOptions{Again: true, Detach: true, Reopen: true}
		e, _, err := loadEntries(ctx, db, tx, []tree.ID{id}, nil, o, by)
		if err == nil && len(e.roots) > 0 {
			_, err = loadReadSet(ctx, db, tx, e, e.roots, o, forUpdate)
		}
		if err != nil {
			return fmt.Errorf("edit dead letter %d: %w", id, err)
		}
		return applyEdit(ctx, db, tx, deadTable, id, edit, by)
	})
}

// EditAndRestore edits and restores a dead letter in one transaction. If either is refused, nothing is written. A
// refused restore is reported in the result's Refused. o.Priority overrides the edit's priority. Errors: as EditDead
// and Restore. Locks: as [Restore], since the edit is applied after the restore.
func EditAndRestore(ctx context.Context, db *pgdb.DB, id tree.ID, edit Edit, o RestoreOptions, by storetype.By) (*Restored, error) {
	if err := edit.Check(); err != nil {
		return &Restored{}, err
	}
	if o.SupersededBy != "" {
		return &Restored{}, errEditSuperseded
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

// This file validates, previews and writes the edit of one job. edit.go and edit_many.go select the jobs and order their locks.

// ErrNotDead is wrapped by the error returned for an id that is not in the dead-letter queue.
var ErrNotDead = errors.New("not in the dead-letter queue")

// Edit describes changes to a dead letter before it is restored. dlq.Edit documents the fields.
type Edit struct {
	Args        json.RawMessage
	IfArgs      json.RawMessage
	Patch       json.RawMessage
	Fields      []FieldEdit
	Tags        *[]string
	Priority    *int
	MaxAttempts *int
	StepDone    string
	StepResult  json.RawMessage
	Move        storetype.MoveTarget

	resolved bool // it has been checked against the job, and Args includes the patches
}

// Empty reports whether the edit changes nothing.
func (e *Edit) Empty() bool {
	return e.Args == nil && e.Patch == nil && len(e.Fields) == 0 &&
		e.Tags == nil && e.Priority == nil && e.MaxAttempts == nil && e.StepDone == "" && e.Move == storetype.MoveTarget{}
}

// readsArgs reports whether the edit depends on the stored args, or on whether they are encrypted.
func (e *Edit) readsArgs() bool {
	patches := e.Patch != nil || len(e.Fields) > 0
	return patches || e.Args != nil || e.IfArgs != nil || e.StepResult != nil
}

// Check validates the edit without using the database.
func (e *Edit) Check() error {
	if e.Empty() && e.StepResult == nil {
		return fmt.Errorf("coppice: nothing to edit")
	}
	if err := control.CheckMoveTarget(e.Move); err != nil && e.Move != (storetype.MoveTarget{}) {
		return err
	}
	if e.StepResult != nil {
		if e.StepDone == "" {
			return fmt.Errorf("coppice: a step result needs the name of its step")
		}
		if !json.Valid(e.StepResult) {
			return fmt.Errorf("coppice: the result of the step is not JSON: %q", clip.String(string(e.StepResult), 64))
		}
		if err := validate.JSON(e.StepResult, tree.MaxCheckpointBytes); err != nil {
			return fmt.Errorf("coppice: the result of the step: %w", err)
		}
	}
	if e.StepDone != "" {
		if err := validate.Step(e.StepDone); err != nil {
			return fmt.Errorf("coppice: the name of a step %w", err)
		}
	}
	if e.StepDone == reserved.OnceEffect {
		return fmt.Errorf("coppice: %s stands for the whole work of a once-only job; if that happened, complete the dead letter instead", e.StepDone)
	}
	for _, value := range []json.RawMessage{e.Args, e.StepResult} {
		if string(bytes.TrimSpace(value)) == jobsql.HiddenJSON {
			return fmt.Errorf("coppice: %s is the placeholder for a redacted value: show the job with --reveal", jobsql.HiddenJSON)
		}
	}
	if e.Args != nil {
		if err := validate.Args(e.Args); err != nil {
			return fmt.Errorf("coppice: args: %w", err)
		}
	}
	if e.IfArgs != nil && !json.Valid(e.IfArgs) {
		return fmt.Errorf("coppice: the expected args are not JSON: %q", clip.String(string(e.IfArgs), 64))
	}
	if _, err := e.patchOps(); err != nil {
		return err
	}
	if e.Tags != nil {
		if err := validate.Tags(*e.Tags); err != nil {
			return fmt.Errorf("coppice: tags: %w", err)
		}
	}
	if err := checkPriority(e.Priority); err != nil {
		return err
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
	'before', json_build_object('args', coalesce($11::text::json, p.args), 'tags', p.tags, 'priority', p.priority,
		'max_attempts', p.max_attempts),
	'after', json_build_object('args', e.args, 'tags', e.tags, 'priority', e.priority, 'max_attempts', e.max_attempts)`

// editDeadSQL changes one dead letter (dead_jobs_pkey) and saves its old values in the audit. A step marked as done moves
// from the comma-separated list of steps in flight to the completed steps.
var editDeadSQL = editTableSQL(deadTable, `CASE WHEN $9::text IS NULL THEN d.effect ELSE nullif(left(right(
	replace(', ' || d.effect || ', ', ', ' || $9::text || ', ', ', '), -2), -2), '') END`)

// editLiveSQL is editDeadSQL for a live job that is not running, and so has no step in flight (jobs_pkey).
var editLiveSQL = editTableSQL(liveTable, "NULL")

func editTableSQL(table, effect string) string {
	return `WITH p AS MATERIALIZED (
		SELECT * FROM {s}.` + table + ` WHERE id = $1::bigint FOR UPDATE
	), edited AS (
		UPDATE {s}.` + table + ` d SET args = coalesce($2::json, d.args), tags = CASE WHEN $3::boolean THEN $4::text[] ELSE d.tags END,
			priority = coalesce($5::smallint, d.priority), max_attempts = coalesce($6::integer, d.max_attempts),
			effect = ` + effect + `, restores = 0,
			steps = CASE WHEN $9::text IS NULL THEN d.steps ELSE ` + jobsql.AppendStep("d", "$9", "$10") + ` END
		FROM p WHERE d.id = ANY (ARRAY[p.id]) AND ($9::text IS NULL OR strpos(', ' || d.effect || ', ', ', ' || $9::text || ', ') > 0)
		RETURNING d.*
	), audited AS (
		INSERT INTO {s}.audit (root_id, job_id, action, queue, actor, reason, detail)
		SELECT p.root_id, p.id, 'edit', p.queue, $7::text, $8::text, CASE WHEN $9::text IS NULL
			THEN json_build_object(` + editedDetail + `)
			ELSE json_build_object(` + editedDetail + `, 'step_done', $9::text, 'step_result', $10::text::json) END
		FROM p, edited e
	)
	SELECT (SELECT count(*) FROM p), (SELECT count(*) FROM edited)`
}

// applyEdit changes one job in the table dead_jobs or jobs.
func applyEdit(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, table string, id tree.ID, edit Edit, by storetype.By) error {
	if edit.Move != (storetype.MoveTarget{}) {
		r := control.MoveRequest{To: edit.Move, Table: table, IDs: []int64{int64(id)}}
		jobs, err := readEditedJobs(ctx, db, tx, table, forUpdate, r.IDs)
		if err == nil {
			_, _, err = r.Apply(ctx, db, tx, by, 0)
		}
		edit.Move = storetype.MoveTarget{}
		if err != nil || len(jobs) > 0 && edit.Empty() {
			return err
		}
	}
	if err := writeEdit(ctx, db, tx, table, id, edit, by); err != nil {
		return fmt.Errorf("edit dead letter %d: %w", id, err)
	}
	return nil
}

// writeEdit patches, encrypts, stores and audits an edit without a move.
func writeEdit(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, table string, id tree.ID, edit Edit, by storetype.By) error {
	var before []byte
	if c := db.Cipher(); edit.readsArgs() || c.Encrypts() {
		jobs, err := readEditedJobs(ctx, db, tx, table, forUpdate, []int64{int64(id)})
		if err == nil && len(jobs) == 0 {
			err = ErrNotDead
		}
		if err == nil {
			err = edit.checkCurrent(ctx, db, tx, jobs[int64(id)], true)
		}
		if err == nil {
			edit, err = edit.resolve(c, jobs[int64(id)])
		}
		if job := jobs[int64(id)]; err == nil && job.scheduledRoot && edit.Args != nil {
			err = standing.FollowEdit(ctx, db, tx, id, job.kind, edit.Args)
		}
		if err == nil {
			err = writeKey(ctx, db, tx, int64(id), edit.newKey(c, jobs[int64(id)]))
		}
		if err == nil {
			before, err = edit.encrypt(c, jobs[int64(id)])
		}
		if err != nil {
			return err
		}
	}
	change := editDeadSQL
	if table == liveTable {
		change = editLiveSQL
	}
	var tags []string
	if edit.Tags != nil && len(*edit.Tags) > 0 {
		tags = *edit.Tags
	}
	found, edited := 0, 0
	err := pgdb.QueryTx(ctx, tx, db.SQL(change), []any{
		int64(id), pgdb.OrNull(string(edit.Args)), edit.Tags != nil, tags, edit.Priority, edit.MaxAttempts, by.Actor, pgdb.OrNull(by.Reason),
		pgdb.OrNull(edit.StepDone), cmp.Or(string(edit.StepResult), "null"), pgdb.OrNull(string(before)),
	}, pgdb.ScanTxRow(&found, &edited))
	switch {
	case err != nil:
	case found == 0:
		err = ErrNotDead
	case edited == 0:
		err = fmt.Errorf("%w: %q", ErrNotInStep, edit.StepDone)
	}
	return err
}

// checkPriority validates an optional priority.
func checkPriority(p *int) error {
	if p == nil {
		return nil
	}
	return control.CheckPriority(*p)
}

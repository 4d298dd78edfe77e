package deadletter

import (
	"bytes"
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
		return fmt.Errorf("coppice: %s marks the whole work of a once-only job; if that happened, complete the dead letter instead", e.StepDone)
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
	return writeEdits(ctx, db, tx, table, []jobEdit{{Edit: edit, id: int64(id)}}, by)
}

// checkPriority validates an optional priority.
func checkPriority(p *int) error {
	if p == nil {
		return nil
	}
	return control.CheckPriority(*p)
}

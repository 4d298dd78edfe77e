package dlq

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/twin"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Edit describes changes to a dead letter. Nil fields are left unchanged.
type Edit struct {
	Args   json.RawMessage // the new args, in at most [tree.MaxArgsBytes]
	IfArgs json.RawMessage // the args that the edit was made from. If the job has others, it fails with [ErrEditConflict].
	Patch  json.RawMessage // a JSON merge patch (RFC 7386) for the args, applied after Args. It must be an object.
	// Fields lists changes to single fields of the args, applied in order after Patch. Both leave all other bytes as they are, and together change at
	// most 1,000 fields.
	Fields      []FieldEdit
	Tags        *[]string // the new tags
	Priority    *int      // the new priority
	MaxAttempts *int      // the new attempt limit, from 1 to [tree.MaxAttemptLimit]
	StepDone    string    // the once-only effect during which the job died, to be marked as done so that a retry skips it
	// StepResult is the result that the handler receives for that effect, in at most [tree.MaxCheckpointBytes]. Nil means the zero value.
	StepResult json.RawMessage
	Move       storetype.MoveTarget // another queue or kind. It may fail with store.ErrMoveRefused.
}

// Empty reports whether the edit changes nothing.
func (e *Edit) Empty() bool { return new(e.internal()).Empty() }

// Check validates the edit without using the database.
func (e *Edit) Check() error { return new(e.internal()).Check() }

func (e *Edit) internal() deadletter.Edit { return twin.Of[deadletter.Edit](*e) }

// ErrEditConflict is wrapped by the error for an [Edit] that was made from other args than the job has. Without IfArgs, that is
// assumed if Args would undo an earlier edit and also change something else.
var ErrEditConflict = jobsql.ErrEditConflict

// FieldEdit sets or removes one field of the args.
type FieldEdit struct {
	// Path is the field, such as user.name or items[0].sku. A backslash escapes the next character. Missing objects are created, and the index
	// after an array's last appends to it. A path below a field named args needs a leading dot.
	Path       string
	Value      json.RawMessage // the new value. Nil removes the field, if it exists.
	KeepString bool            // if the field holds a string, a Value that is not one is stored as its text
}

// EditSpec describes an edit of any number of dead letters. Either Edits or Filter must be set.
type EditSpec struct {
	Edits  map[tree.ID]Edit // an edit for each of up to [MaxEntries] dead letters
	Filter Filter           // selects the dead letters to which Edit applies
	Edit   Edit             // the edit for all matches of Filter
	// Retry has the options with which to retry the selected dead letters afterward. If nil, they stay dead. With Strict, a finding also prevents the edit.
	Retry      *Options
	DryRun     bool   // writes nothing
	MaxMatched *int64 // if not nil and more entries match, nothing is changed and the error wraps [ErrTooManyMatches]
}

// Check validates the spec without using the database.
func (s *EditSpec) Check() error { return twin.Of[*deadletter.EditSpec](s).Check() }

// Edited is the result of [Letters.EditMany].
type Edited struct {
	Matched int                // the dead letters selected
	Changed int                // those in which the edit changes a value. Hidden args always count as changed.
	Written int                // those that were written. A named dead letter is written even if no value changes.
	Diffs   []dlqtype.EditDiff // the changes to the first 100
	Plan    *Plan              // the plan of the retry, in a dry run
	Retried *Retried           // the result of the retry, if it was tried

	FailureJobsLeft *tree.FailurePreview // the failure jobs that a move leaves in other queues, or nil
}

// Findings returns those of the retry, or of its plan in a dry run.
func (e *Edited) Findings() []tree.Finding {
	switch {
	case e.Plan != nil:
		return e.Plan.Findings()
	case e.Retried != nil:
		return e.Retried.Findings()
	}
	return nil
}

// ErrBadPatch is wrapped by the error returned for an [Edit] whose Patch or Fields do not fit a job's args. A redacted
// store also returns it for any patch to the args of a hidden queue.
// It is also returned for any change to the args of a pipeline's run that has started a stage, or of the run of a
// pipeline file in which a step has made progress.
var ErrBadPatch = deadletter.ErrBadPatch

// ErrEncrypted is wrapped by the error returned for an [Edit] of the args or a step result of an encrypted job, unless the
// store has a codec (store.Store.WithCodec) with the keys that it needs.
var ErrEncrypted = deadletter.ErrEncrypted

// ErrTooManyToRetry is returned for an [EditSpec] with Retry whose filter matches more than [MaxEntries] dead letters.
var ErrTooManyToRetry = deadletter.ErrTooManyToRetry

// ErrNotInStep is wrapped by the error returned for an [Edit] whose StepDone is not a step during which the job died.
var ErrNotInStep = deadletter.ErrNotInStep

// Edit changes a dead letter and records the old and new values in the audit log. Invalid edits are rejected
// before anything is written. For live jobs, see store.Store.EditJobs. If id is not a dead letter, the error wraps
// [ErrNotFound].
func (l *Letters) Edit(ctx context.Context, by By, id tree.ID, edit Edit) error {
	return notFound(id, deadletter.EditDead(ctx, l.db, id, edit.internal(), by))
}

// EditAndRetry edits and retries a dead letter in one transaction. If either part is refused, nothing is
// written. A refused retry is reported in the result's Refused field.
func (l *Letters) EditAndRetry(ctx context.Context, by By, id tree.ID, edit Edit, o Options) (*Retried, error) {
	out, err := deadletter.EditAndRestore(ctx, l.db, id, edit.internal(), o.internal(), by)
	deadletter.Wake(ctx, l.db, out.Woken)
	return newRetried(out), notFound(id, err)
}

// EditMany edits dead letters, reports the differences, and optionally retries them. It first tries the edit on all of
// them, and writes nothing if it fails for any. It then writes them in transactions of up to 1,000. After an error, the result
// reports what was written.
//
// A single named dead letter is edited and retried atomically, as by [Letters.EditAndRetry]. Several are all edited
// before the first is retried, and stay edited if their retry is refused.
//
// Errors: [ErrAll], [ErrBadFilter], [ErrBadPatch], [ErrNotFound], [ErrNotInStep], [ErrTooManyMatches], [ErrTooManyToRetry], and
// store.ErrEditRefused for args that no handler would read.
func (l *Letters) EditMany(ctx context.Context, by By, spec EditSpec) (*Edited, error) {
	got, err := deadletter.EditMany(ctx, l.db, twin.Of[deadletter.EditSpec](spec), by)
	if got.Retried != nil {
		deadletter.Wake(ctx, l.db, got.Retried.Woken)
	}
	out := twin.Of[*Edited](got)
	out.Plan, out.Retried = newPlan(got.Plan), newRetried(got.Retried)
	return out, err
}

func notFound(id tree.ID, err error) error {
	if errors.Is(err, deadletter.ErrNotDead) {
		return fmt.Errorf("job %d: %w", id, ErrNotFound)
	}
	return err
}

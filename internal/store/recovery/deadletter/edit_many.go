package deadletter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/onfailure"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

const maxDiffs = 100

// editBatches sizes the transactions of an edit. Each job may have a megabyte of args, so the trial takes 100 at a time. It finds the
// largest, and the writes then take up to 1,000, since the statements of a small batch cost more than its rows.
type editBatches struct{ largestArgs int }

func (b *editBatches) note(job editedJob, e Edit) {
	b.largestArgs = max(b.largestArgs, len(job.args), len(e.Args))
}

func (b *editBatches) size(write bool) int {
	const least, most, bytes = 100, 1_000, 16 << 20
	if !write {
		return least
	}
	return min(max(bytes/max(b.largestArgs, 1), least), most)
}

// ErrTooManyToRetry is returned for an edit with a retry whose filter matches more than [MaxRestoreEntries].
var ErrTooManyToRetry = fmt.Errorf("coppice: at most %d dead letters can be edited and retried at once; edit them, then retry them",
	MaxRestoreEntries)

// EditSpec describes an edit of any number of dead letters. dlq.EditSpec documents the fields.
type EditSpec struct {
	Edits      map[tree.ID]Edit
	Filter     DeadFilter
	Edit       Edit
	Retry      *RestoreOptions
	DryRun     bool
	MaxMatched *int64
}

// Check validates the spec without using the database. [EditMany] makes the same check.
func (s *EditSpec) Check() error {
	if s.Retry != nil {
		if err := CheckOptions(*s.Retry); err != nil {
			return err
		}
	}
	switch {
	case s.Retry != nil && s.Retry.SupersededBy != "":
		return errEditSuperseded
	case len(s.Edits) == 0 && s.Filter.IsZero():
		return ErrAll
	case len(s.Edits) == 0:
		return s.Edit.Check()
	case !s.Filter.IsZero() || !s.Edit.Empty():
		return errors.New("coppice: an edit has either a filter or an edit for each dead letter")
	}
	for _, id := range slices.Sorted(maps.Keys(s.Edits)) {
		edit := s.Edits[id]
		if err := edit.Check(); err != nil {
			return err
		}
	}
	return checkEntryCount(len(s.Edits))
}

// Edited is the result of [EditMany]. dlq.Edited documents the fields.
type Edited struct {
	Matched int
	Changed int
	Written int
	Diffs   []dlqtype.EditDiff
	Plan    *RestorePlan
	Retried *Restored

	FailureJobsLeft *tree.FailurePreview
}

// EditMany edits dead letters, and optionally restores them. It first tries the edit on all of them without writing, so
// one that does not fit any of them changes nothing. It then writes them in transactions of up to 1,000, applying
// patches to the args as they are under the lock. After an error, the result reports what was written.
//
// A single named dead letter is edited and restored atomically, as by [EditAndRestore]. Several are all edited before
// the first is restored, since they may share a tree, and stay edited if their restore is refused.
//
// Errors: as [EditDead] and [Restore]; [ErrAll], [ErrBadPatch], [ErrTooManyToRetry]. Locks: the dead letters that have
// children, then the others, each by ascending id.
func EditMany(ctx context.Context, db *pgdb.DB, spec EditSpec, by storetype.By) (*Edited, error) {
	e := &editor{EditSpec: spec, db: db, by: by, moving: map[string][]int64{}}
	if err := cmp.Or(spec.Check(), by.Check()); err != nil {
		return &Edited{}, err
	}
	if len(e.Edits) == 0 {
		if err := PrepareUntilNow(ctx, db, &e.Filter); err != nil {
			return &Edited{}, err
		}
		if spec.Retry != nil {
			spec.Retry = new(FoundBy(&spec.Filter, *spec.Retry))
		}
	}
	out, ids, err := e.pass(ctx, false)
	if err == nil {
		err = CheckMatched(int64(out.Matched), spec.MaxMatched)
	}
	var left *tree.FailurePreview
	if err == nil {
		left, err = e.failureJobsLeft(ctx)
	}
	if err != nil {
		return &Edited{}, err
	}
	if spec.Retry != nil && (spec.DryRun || spec.Retry.Strict) {
		o := *spec.Retry
		o.previewed = true
		spec.Retry = new(o)
		o.Again = true // an edit resets the count of restores
		o.stepDone = spec.Edit.StepDone
		out.Plan, err = previewEdited(ctx, db, ids, o, func(id tree.ID) string { return cmp.Or(spec.Edits[id].StepDone, spec.Edit.StepDone) })
	}
	if err == nil && !spec.DryRun {
		out.Plan = nil
	}
	switch {
	case err != nil, spec.DryRun:
	case spec.Retry != nil && len(spec.Edits) == 1:
		out.Retried, err = EditAndRestore(ctx, db, ids[0], spec.Edits[ids[0]], *spec.Retry, by)
		if err == nil && out.Retried.editApplied {
			out.Written = 1
		}
	default:
		if out, ids, err = e.pass(ctx, true); err == nil && spec.Retry != nil {
			out.Retried, err = Restore(ctx, db, ids, *spec.Retry, by)
			out.Retried.Refused = PermanentRefusals(out.Retried.Refused)
			err = StrictOutcome(spec.Retry.Strict, out.Written, nil, err)
		}
	}
	out.FailureJobsLeft = left
	return out, err
}

// editor is an edit in progress.
type editor struct {
	EditSpec
	db *pgdb.DB
	by storetype.By

	batches editBatches
	moving  map[string][]int64 // the dead letters whose moves were tried, by their new queue
}

// pass edits the whole selection, or only tries to. If a retry follows, it returns the dead letters.
func (e *editor) pass(ctx context.Context, write bool) (out *Edited, selected []tree.ID, err error) {
	out = &Edited{}
	ids := slices.Sorted(maps.Keys(e.Edits))
	for after, more := (*DeadKey)(nil), true; more; more = after != nil {
		if len(e.Edits) == 0 {
			if ids, after, err = DeadIDs(ctx, e.db, e.Filter, after, MaxDeadIDs); err != nil {
				return out, nil, err
			}
		}
		if e.Retry != nil && out.Matched+len(ids) > MaxRestoreEntries {
			return out, nil, ErrTooManyToRetry
		}
		for chunk := range slices.Chunk(pgdb.Bigints(ids), e.batches.size(write)) {
			var batch *Edited
			var found []int64
			err := RetryInTx(ctx, e.db, pgdb.TxOptions{Plan: pgdb.CachedPlan, LockWait: pgdb.InteractiveWait}, func(tx pgdb.Tx, _ int) (err error) {
				batch, found, err = e.batch(ctx, tx, chunk, write)
				return err
			})
			if err != nil {
				return out, nil, settle.ExplainLockTimeout(ctx, e.db, err, chunk)
			}
			out.Matched, out.Changed, out.Written = out.Matched+len(found), out.Changed+batch.Changed, out.Written+batch.Written
			out.Diffs = append(out.Diffs, batch.Diffs[:min(len(batch.Diffs), maxDiffs-len(out.Diffs))]...)
			if e.Retry != nil {
				selected = append(selected, treeIDs(found)...)
			}
		}
	}
	return out, selected, nil
}

// batch edits some dead letters, and returns those that are still selected.
func (e *editor) batch(ctx context.Context, tx pgdb.Tx, ids []int64, write bool) (out *Edited, found []int64, err error) {
	jobs, err := e.read(ctx, tx, ids, write)
	if err == nil {
		err = addEarlierArgs(ctx, e.db, tx, jobs, e.Edits)
	}
	if err == nil {
		err = e.move(ctx, tx, pgdb.SortedKeys(jobs), write)
	}
	if err != nil {
		return nil, nil, err
	}
	out = &Edited{}
	var edits []jobEdit
	for _, id := range ids {
		job, dead := jobs[id]
		edit, named := e.Edits[tree.ID(id)]
		switch {
		case !dead && named:
			return nil, nil, fmt.Errorf("job %d: %w", id, ErrNotDead)
		case !dead:
			continue
		case !named:
			edit = e.Edit
		}
		err := edit.checkCurrent(e.db.Cipher(), job)
		if err == nil {
			edit, err = e.resolve(edit, job)
		}
		if err != nil {
			return nil, nil, editError(deadTable, id, err)
		}
		e.batches.note(job, edit)
		diff := edit.diff(job)
		if found = append(found, id); len(diff.Changes) > 0 {
			out.Changed, out.Diffs = out.Changed+1, append(out.Diffs, diff)
		}
		if write && (named || len(diff.Changes) > 0) {
			out.Written++
			locked := &job
			if edit.Move != (storetype.MoveTarget{}) { // it is no longer as it was read
				locked, edit.Move = nil, storetype.MoveTarget{}
			}
			if !edit.Empty() {
				edits = append(edits, jobEdit{Edit: edit, id: id, locked: locked})
			}
		}
	}
	return out, found, writeEdits(ctx, e.db, tx, deadTable, edits, e.by)
}

// resolve returns the edit with the args that the dead letter is to have, if it fits that job and the retry.
func (e *editor) resolve(edit Edit, job editedJob) (Edit, error) {
	edit, err := edit.resolve(e.db.Cipher(), job)
	switch {
	case err != nil:
	case edit.StepDone != "" && !slices.Contains(strings.Split(job.steps, validate.StepSeparator), edit.StepDone):
		err = fmt.Errorf("%w: %q", ErrNotInStep, edit.StepDone)
	case e.Retry != nil && e.Retry.SkipSuperseded && edit.newKey(e.db.Cipher(), job) != "":
		err = errEditChangesKey
	}
	return edit, err
}

// read reads the dead letters. For writing, it locks them in lock order, and leaves out those that no longer match.
func (e *editor) read(ctx context.Context, tx pgdb.Tx, ids []int64, write bool) (map[int64]editedJob, error) {
	lock, order := noLock, ids
	if write {
		inner, leaves, _, err := readPositions(ctx, e.db, tx, ids)
		if err != nil {
			return nil, err
		}
		lock, order = forUpdate, slices.Concat(pgdb.SortedUnique(inner), pgdb.SortedUnique(leaves))
	}
	jobs, err := readEditedJobs(ctx, e.db, tx, deadTable, lock, order)
	if err != nil || !write || len(e.Edits) > 0 {
		return jobs, err
	}
	match, err := matchingIDs(ctx, e.db, tx, &e.Filter, ids)
	maps.DeleteFunc(jobs, func(id int64, _ editedJob) bool { return !match[id] })
	return jobs, err
}

// move makes or tries the moves of a batch, with one statement for all that have the same target.
func (e *editor) move(ctx context.Context, tx pgdb.Tx, ids []int64, write bool) (err error) {
	targets := map[storetype.MoveTarget][]int64{}
	for _, id := range ids {
		edit, named := e.Edits[tree.ID(id)]
		if !named {
			edit = e.Edit
		}
		targets[edit.Move] = append(targets[edit.Move], id)
	}
	delete(targets, storetype.MoveTarget{})
	for to, ids := range targets {
		r := control.MoveRequest{To: to, Table: deadTable, IDs: ids}
		if write {
			_, _, err = r.Apply(ctx, e.db, tx, e.by, 0)
		} else {
			e.moving[to.Queue] = append(e.moving[to.Queue], ids...)
			err = r.Check(ctx, e.db, tx)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// failureJobsLeft names the failure jobs that the tried moves would leave in other queues.
func (e *editor) failureJobsLeft(ctx context.Context) (all *tree.FailurePreview, _ error) {
	for _, queue := range slices.Sorted(maps.Keys(e.moving)) {
		left, err := onfailure.LeftBehind(ctx, e.db, e.db.Autocommit(), e.moving[queue], queue)
		if err != nil {
			return nil, err
		}
		all = onfailure.Sum(all, left)
	}
	return all, nil
}

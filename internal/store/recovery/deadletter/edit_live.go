package deadletter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/backlog"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// ErrRunning is wrapped by the error returned for an edit that names a job which a worker has claimed.
var ErrRunning = errors.New("a worker has claimed the job; hold it, and edit it once it is no longer running")

// ErrEditRefused is wrapped by the error returned for an edit that a job could not follow.
var ErrEditRefused = errors.New("edit refused")

// LiveEditSpec describes an edit of live jobs. store.JobEditSpec documents the fields.
type LiveEditSpec struct {
	Edits           map[tree.ID]Edit
	Filter          storetype.JobFilter
	Edit            Edit
	SkipUnavailable bool
	DryRun          bool
	MaxMatched      *int64
}

// Check validates the spec without using the database.
func (s *LiveEditSpec) Check() error {
	edits := []Edit{s.Edit}
	switch {
	case len(s.Edits) == 0 && control.IsZeroFilter(s.Filter):
		return control.ErrAllJobs
	case len(s.Edits) == 0:
	case !control.IsZeroFilter(s.Filter) || !s.Edit.Empty():
		return errors.New("coppice: an edit has either a filter or an edit for each job")
	default:
		edits = pgdb.Column(slices.Sorted(maps.Keys(s.Edits)), func(id tree.ID) Edit { return s.Edits[id] })
	}
	for _, edit := range edits {
		if edit.StepDone != "" || edit.Move != (storetype.MoveTarget{}) {
			return errors.New("coppice: an edit of a live job cannot complete a step or move the job")
		}
		if err := edit.Check(); err != nil {
			return err
		}
	}
	return control.CheckFilter(s.Filter)
}

// LiveEdited is the result of [EditLive]. store.JobsEdited documents the fields.
type LiveEdited struct {
	Matched, Running, Changed, Written, DedupKeys int
	Diffs                                         []dlqtype.EditDiff
}

func (r *LiveEdited) add(o LiveEdited) {
	r.Matched, r.Running, r.Changed = r.Matched+o.Matched, r.Running+o.Running, r.Changed+o.Changed
	r.Written, r.DedupKeys = r.Written+o.Written, r.DedupKeys+o.DedupKeys
	r.Diffs = append(r.Diffs, o.Diffs[:min(len(o.Diffs), maxDiffs-len(r.Diffs))]...)
}

// EditLive edits live jobs that are not running. Like [EditMany], it tries the edit on all of them first, and then writes them in
// transactions of up to 1,000. A prefetched job counts as running, because its worker already has the args.
//
// Locks: the jobs, and the steps of those that are runs of a pipeline file, by ascending id.
func EditLive(ctx context.Context, db *pgdb.DB, spec LiveEditSpec, by storetype.By) (out LiveEdited, err error) {
	if err := cmp.Or(spec.Check(), by.Check()); err != nil {
		return out, err
	}
	e := &liveEditor{LiveEditSpec: spec, db: db, by: by}
	ids := pgdb.Bigints(slices.Sorted(maps.Keys(e.Edits)))
	if len(ids) == 0 {
		err = db.Read(ctx, func(tx pgx.Tx) (err error) {
			ids, err = control.MatchingIDs(ctx, db, pgdb.PgxTx(tx), e.Filter, nil)
			return err
		})
	}
	if err := cmp.Or(err, CheckMatched(int64(len(ids)), e.MaxMatched)); err != nil {
		return out, err
	}
	if out, err = e.pass(ctx, ids, false); err != nil || e.DryRun {
		return out, err
	}
	return e.pass(ctx, ids, true)
}

// liveEditor is an edit of live jobs in progress.
type liveEditor struct {
	LiveEditSpec
	db *pgdb.DB
	by storetype.By

	batches editBatches
}

// pass edits the jobs, or only tries to.
func (e *liveEditor) pass(ctx context.Context, ids []int64, write bool) (out LiveEdited, _ error) {
	for chunk := range slices.Chunk(ids, e.batches.size(write)) {
		var batch LiveEdited
		var queues []string
		err := RetryInTx(ctx, e.db, pgdb.TxOptions{Plan: pgdb.CachedPlan, LockWait: pgdb.InteractiveWait}, func(tx pgdb.Tx, _ int) (err error) {
			if write {
				queues, err = e.lock(ctx, tx, chunk)
			}
			if err == nil {
				batch, err = e.batch(ctx, tx, chunk, write)
			}
			return err
		})
		if len(queues) > 0 {
			_ = notify.Wake(ctx, e.db, queues) // claims have skipped the locked jobs; if this fails, they find them by polling
		}
		if gone, ok := errors.AsType[*storetype.NotLiveError](err); ok {
			if job, err := jobsql.ReadJob(ctx, e.db, gone.ID); err == nil {
				gone.State = job.State
			}
		}
		if err != nil {
			return out, settle.ExplainLockTimeout(ctx, e.db, err, chunk)
		}
		out.add(batch)
	}
	return out, nil
}

const (
	// lockLiveEditSQL locks the jobs $1, and the steps of the runs of pipeline files among them, by ascending id. Otherwise a step
	// could start with the old params before the edit commits. It uses jobs_pkey and jobs_tree.
	lockLiveEditSQL = `SELECT j.queue FROM (
			SELECT unnest($1::bigint[]) AS id
			UNION SELECT c.id FROM unnest($1::bigint[]) AS u(id)
			CROSS JOIN LATERAL (SELECT id, parent_id, kind FROM {s}.jobs WHERE id = u.id OFFSET 0) p
			CROSS JOIN LATERAL (SELECT id FROM {s}.jobs WHERE root_id = p.id AND parent_id = p.id AND ` + isFileRun + ` OFFSET 0) c
			ORDER BY id) w
		CROSS JOIN LATERAL (SELECT queue FROM {s}.jobs WHERE id = w.id OFFSET 0 FOR UPDATE) j`
	// unparkEditedSQL has the groups and limits of the locked jobs $1 considered again, as after any change of priority (jobs_pkey).
	unparkEditedSQL = `INSERT INTO {s}.marks (queue, group_keys, limit_keys, tree_ids)
		SELECT queue, ` + jobsql.UnparkKeys + ` FROM {s}.jobs
		WHERE id = ANY ($1::bigint[]) AND num_nonnulls(group_key, limit_key) > 0 GROUP BY queue`
)

// lock locks a batch, and returns its queues.
func (e *liveEditor) lock(ctx context.Context, tx pgdb.Tx, ids []int64) (queues []string, _ error) {
	var queue string
	read := pgdb.ScanEach([]any{&queue}, func() { queues = pgdb.Union(queues, []string{queue}) })
	for range 2 { // the second statement sees a step that was restored while the first waited for its root
		if err := pgdb.QueryTx(ctx, tx, e.db.SQL(lockLiveEditSQL), []any{ids}, read); err != nil {
			return queues, err
		}
	}
	return queues, pgdb.QueryTx(ctx, tx, e.db.SQL(unparkEditedSQL), []any{ids}, pgdb.ScanTxRow())
}

// batch edits those of the jobs that are still selected. For writing, they must be locked.
func (e *liveEditor) batch(ctx context.Context, tx pgdb.Tx, ids []int64, write bool) (out LiveEdited, err error) {
	if write && len(e.Edits) == 0 {
		if ids, err = control.MatchingIDs(ctx, e.db, tx, e.Filter, ids); err != nil {
			return out, err
		}
	}
	required := len(e.Edits) > 0 && !e.SkipUnavailable
	jobs, err := readEditedJobs(ctx, e.db, tx, liveTable, noLock, ids)
	if err == nil && required {
		err = addEarlierArgs(ctx, e.db, tx, jobs, e.Edits)
	}
	if err != nil {
		return out, err
	}
	var edits []jobEdit
	for _, id := range ids {
		switch job, live := jobs[id]; {
		case !live && required:
			return out, &storetype.NotLiveError{ID: tree.ID(id)}
		case !live:
			continue
		case job.state != tree.Running:
			edits, err = e.appendEdit(edits, job, &out)
		case required:
			err = ErrRunning
		default:
			out.Running++
		}
		if err != nil {
			return out, editError(liveTable, id, err)
		}
		out.Matched++
	}
	if !write {
		return out, nil
	}
	out.Written = len(edits)
	return out, writeEdits(ctx, e.db, tx, liveTable, edits, e.by)
}

// appendEdit appends the edit of a job if it changes anything, and counts it in out.
func (e *liveEditor) appendEdit(edits []jobEdit, job editedJob, out *LiveEdited) ([]jobEdit, error) {
	edit, named := e.Edits[tree.ID(job.id)]
	if !named {
		edit = e.Edit
	}
	if err := edit.checkCurrent(e.db.Cipher(), job); err != nil {
		return nil, err
	}
	edit, err := edit.resolve(e.db.Cipher(), job)
	if err != nil {
		return nil, err
	}
	if why := edit.liveObstacle(job); why != "" {
		return nil, fmt.Errorf("%w: %s", ErrEditRefused, why)
	}
	e.batches.note(job, edit)
	diff := edit.diff(job)
	if len(diff.Changes) == 0 {
		return edits, nil
	}
	out.Changed, out.Diffs = out.Changed+1, append(out.Diffs, diff)
	if job.hasDedupKey && edit.changesArgs(job) {
		out.DedupKeys++
	}
	return append(edits, jobEdit{Edit: edit, id: job.id, locked: &job}), nil
}

// liveObstacle says why a resolved edit would not have its effect on a live job, or returns "".
func (e *Edit) liveObstacle(job editedJob) string {
	local := strings.HasPrefix(job.queue, backlog.LocalRunPrefix)
	switch {
	case e.MaxAttempts != nil && *e.MaxAttempts != job.maxAttempts && *e.MaxAttempts <= job.attempts:
		return fmt.Sprintf("max attempts must exceed the %d that the job has used", job.attempts)
	case !e.changesArgs(job):
	case local && (job.isFileStep() || job.root == tree.ID(job.id)):
		return `"coppice run" takes the params from its command line; run it with another --param`
	case job.kind == tree.GroupKind || job.kind == tree.SignalKind:
		return "its kind is built in, so no handler reads its args"
	}
	return ""
}

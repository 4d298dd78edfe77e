package localrun

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/queues"
	"github.com/coppicehq/coppice/internal/store/live/backlog"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/periods/once"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Actor names the command in the audit log.
const Actor = "coppice run"

// replaced is the reason in the audit log for ending a tree.
const replaced = "a later run replaces it"

func by(reason string) store.By { return store.By{Actor: Actor, Reason: reason} }

// Open locks the run, and takes over the tree of the last invocation. It reports whether that failed without finishing
// on_failure, which must then run before [Run.Begin]. Call [Run.Close] even after an error.
func (r *Run) Open(ctx context.Context, st *store.Store) (unhandled bool, err error) {
	r.store = st
	r.db = pgdb.Of(st)
	r.unlock = map[string]func(){}
	if err := r.setOrigin(""); err != nil {
		return false, err
	}
	if err = r.find(ctx); err == nil && r.continues {
		err = r.checkKeys(ctx)
	}
	if err != nil {
		return false, err
	}
	r.ID, r.Queue = r.record.Tree, queueOf(r.record.name)
	r.file.Local.Queue = r.Queue
	if first := queueOf(r.recordName(0)); first != r.Queue && !r.continues { // operators have set that one for the command
		if err := queues.Inherit(ctx, r.db, r.Queue, first); err != nil {
			return false, err
		}
	}
	if settings, err := queues.ReadSettings(ctx, r.db, []string{r.Queue}); err != nil {
		return false, err
	} else if settings[r.Queue].KeepHistory == 0 {
		return false, fmt.Errorf("the run needs its queue's history for its results; run coppice queue retention %s --history default", r.Queue)
	}
	if unhandled, err = r.failureUnhandled(ctx); err != nil { // first, since a rescue may stall the tree
		return false, err
	}
	if err := r.rescue(ctx); err != nil {
		return false, err
	}
	evidence, err := rerun.Abandon(ctx, r.db, r.record.Failure, r.Queue, by(replaced))
	r.noteEvidence(r.record.Failure, evidence)
	return unhandled, err
}

func queueOf(record string) string { return backlog.LocalRunPrefix + digest(record)[:12] }

// Poll returns the root of a tree, and whether the tree has ended or can go no further.
func (r *Run) Poll(ctx context.Context, id tree.ID) (root *store.JobRow, over bool, err error) {
	if root, err = r.store.Job(ctx, id); err != nil || root.Place != storetype.PlaceLive {
		return root, true, err
	}
	if r.HasConditions() && r.db.Cipher().Encrypts() { // or a step that is about to start would look blocked
		if err := control.EvaluateConditions(ctx, r.db); err != nil {
			return nil, false, err
		}
	}
	active, _, err := r.store.LiveJobs(ctx, store.LiveFilter{RootID: id, States: []tree.State{tree.Ready, tree.Running, tree.Scheduled}, Limit: 1})
	if err != nil || len(active) > 0 {
		return root, false, err
	}
	blockers, err := r.store.StalledJobs(ctx, id)
	return root, blockers[id] != 0, err
}

// Begin makes a tree ready for a worker whose name and queue are [Run.Queue]. That is the tree of an unfinished run if it
// still fits the pipeline, and otherwise a new one.
func (r *Run) Begin(ctx context.Context) error {
	rec := r.record
	earlier := rec.Tree
	if !r.continues {
		if r.isOtherRun(rec) { // it is over, and its tolerated dead letters are not for this run to delete
			rec.Tree = 0
		}
		work, err := r.onceWork(ctx, rec)
		if err != nil {
			return err
		}
		earlier, *rec = 0, record{Tree: rec.Tree, Once: work, name: rec.name, stored: rec.stored}
	}
	r.recordHost()
	r.recordParams()
	if err := r.recordEnv(); err != nil {
		return err
	}
	fits, err := r.compare(ctx, earlier)
	if err == nil && fits {
		fits, err = r.retry(ctx, earlier)
	}
	if err == nil && !fits && earlier != 0 {
		err = r.checkDismissed(ctx)
	}
	if err != nil {
		return explainKeys(earlier, err)
	}
	rec.Encrypted = r.db.Cipher().Encrypts()
	rec.Finished, rec.Failure, rec.FailurePending = false, 0, r.OnFailure != nil
	if fits {
		err = r.commit(ctx)
	} else {
		err = r.replace(ctx)
	}
	if err != nil {
		return err
	}
	r.ID = rec.Tree
	switch earlier {
	case 0:
		r.Note("started tree %d%s", r.ID, withParams(r.Values))
	case r.ID:
		r.Note("continuing tree %d%s; to start over, add --new", r.ID, withParams(r.Values))
	default:
		r.Note("continuing as tree %d%s, with the results of tree %d that still apply; to start over, add --new", r.ID, withParams(r.Values), earlier)
	}
	return nil
}

// rescue takes back the jobs of a killed process. The lock shows that it is gone, so its lease need not expire.
func (r *Run) rescue(ctx context.Context) error {
	if r.record.Tree == 0 || r.record.Finished { // no process has left any
		return nil
	}
	id, _, err := lease.Register(ctx, r.db, lease.WorkerInfo{Name: r.Queue, Queues: []string{r.Queue}, Lease: time.Minute})
	if err != nil {
		return err
	}
	_, err = lease.TakeOver(ctx, r.db, id)
	return errors.Join(err, lease.Unregister(ctx, r.db, id))
}

// retry restores the dead letters of a tree and ends its backoffs. It reports whether the tree can continue.
func (r *Run) retry(ctx context.Context, id tree.ID) (bool, error) {
	root, err := r.store.Job(ctx, id)
	if errors.Is(err, store.ErrNotFound) {
		return false, nil
	} else if err != nil || root.State == tree.Cancelled || root.Closing != "" || root.Cancelled+root.Removed > 0 {
		return false, err
	}
	if err := r.checkOnceResults(ctx, r.db.Autocommit(), once.Prospect{Tree: id, InPlace: true}); err != nil {
		return false, err
	}
	again := by("the run was started again")
	if _, err := dlq.New(r.store).RetryMatching(ctx, again, dlq.Options{Again: true}, dlq.Filter{RootID: id}, nil); err != nil {
		return false, err
	}
	for filter := (store.LiveFilter{RootID: id, State: tree.Scheduled}); ; {
		jobs, next, err := r.store.LiveJobs(ctx, filter)
		for _, job := range jobs {
			if err == nil && job.Attempt > 0 {
				_, err = r.store.RunNow(ctx, job.ID, store.ScopeJob, again)
			}
		}
		if filter.After = next; err != nil || next == 0 {
			return true, err
		}
	}
}

// checkDismissed fails if a new tree could repeat a dismissed job. Otherwise it records their trees, since a later edit could.
func (r *Run) checkDismissed(ctx context.Context) error {
	jobs, err := r.record.dismissed(ctx, r.db)
	if err != nil || len(jobs) == 0 {
		return err
	}
	r.record.Restricted = slices.Compact(pgdb.Column(jobs, func(job rerun.Dismissed) tree.ID { return job.RootID }))
	return r.remaining(ctx).Check(ctx, r.db, jobs)
}

// replace inserts the tree of the file in the place of the record's, with the results of the steps that are done.
func (r *Run) replace(ctx context.Context) error {
	root := r.file.Tree(r.Values)
	root.OnFailure = nil // see InsertFailure
	root.Meta = map[string]string{backlog.LocalRunCommand: r.Repeat}
	if r.Name == "" && r.FileName != "" {
		root.Meta[backlog.LocalRunFile] = r.FileName
	}
	if r.record.Once != nil {
		root.Meta[reserved.OnceWork] = string(encode(r.record.Once))
	}
	for _, step := range root.Children {
		if done := r.record.Steps[*step.Key].Done; done != 0 {
			step.Meta = rerun.Reuse(done)
		}
	}
	return r.insertRecorded(ctx, root, &r.record.Tree, r.continues)
}

// insertRecorded replaces the tree that a field of the record names, if any, and commits the new one together with the record.
func (r *Run) insertRecorded(ctx context.Context, root *treedoc.Job, field *tree.ID, continues bool) error {
	plan, err := root.Plan()
	if err != nil {
		return err
	}
	shape := rerun.NewShape{Old: *field, Plan: plan, Continues: continues, Record: func(tx pgdb.Tx, id tree.ID) error {
		*field = id
		if err := once.Repeat(ctx, r.db, tx, id, r.RepeatOnce); err != nil {
			return err
		}
		if field == &r.record.Tree {
			if err := r.checkOnceResults(ctx, tx, once.Prospect{Tree: id}); err != nil {
				return err
			}
		}
		return r.save(ctx, tx)
	}}
	out, err := rerun.Reshape(ctx, r.db, shape, by(replaced))
	if err != nil {
		return err
	}
	r.record.stored = string(encode(r.record))
	r.copies.Store(*field, out.Reused)
	r.noteEvidence(shape.Old, out.Evidence)
	return nil
}

func (r *Run) noteEvidence(root tree.ID, letters int64) {
	if letters > 0 {
		r.Note("%s as evidence; see coppice dlq list --tree %d", human.Inflect(letters, "dead letter stays", "dead letters stay"), root)
	}
}

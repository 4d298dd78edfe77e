package archive

import (
	"cmp"
	"time"
)

// A job is known by its id and the time of its creation, since another database, or one that was restored from a backup, issues the same
// ids again. One job can have several records: it is purged, imported, retried, dies, and is purged again. So a record is skipped if it is
// from before the last import of its job, and not just because there was one.
//
// For example, job 7 died on Monday and was purged. It is imported on Tuesday, and purged again on Friday. Monday's record is then skipped
// for good, and Friday's, which has imported_at, can be imported once.

// place is the table in which a job is. It may also be "live" or "dismissed".
type place string

const (
	nowhere   place = ""
	inDead    place = "dead"
	inHistory place = "ended"
)

// found is what the database knows about the id of a record.
type found struct {
	issued     bool
	place      place
	isSameJob  bool       // the job in that place was created at the same time
	importedAt *time.Time // the last import of the job
	dependents int        // the siblings that wait for its key, or return with it to do so
}

// parent is the job that has the id of a record's parent.
type parent struct {
	place     place
	root      int64
	createdAt time.Time
	startedAt *time.Time
	round     int
	removed   int  // its dead children that were purged or deleted, and have not rejoined
	busy      bool // it is running or being stopped, or the state of its tree forbids a return
}

// fate is what an import does with a record.
type fate uint8

const (
	skipStored fate = iota
	skipEnded
	skipImported
	skipParent
	skipStep

	returnsAsRoot   // with its own id
	rejoins         // its parent counts it as dead again
	returnsAsOrphan // below its parent, which has ended
	becomesOrphan   // with a new id, below a parent that never was: a live or dead parent must count all dead letters below it
	becomesRoot     // with a new id
)

func (f fate) isSkipped() bool { return f < returnsAsRoot }

// decide returns the fate of a record. p is zero unless its parent's id is in use.
func decide(r *incoming, f found, p parent) fate {
	switch {
	case f.isSameJob && f.place == inHistory:
		return skipEnded
	case f.isSameJob:
		return skipStored
	case f.importedAt != nil && r.lastEvent().Before(*f.importedAt):
		return skipImported
	case r.Options.HadChildren:
		return skipParent
	case f.issued && f.place == nowhere:
		return decideByParent(r, f, p)
	case r.hasInputs || r.Options.Round > 0:
		return skipStep
	}
	return becomesRoot
}

func decideByParent(r *incoming, f found, p parent) fate {
	mayBeItsParent := p.round > 0 && !p.createdAt.After(r.CreatedAt)
	switch {
	case r.Parent == nil:
		return returnsAsRoot
	case p.place == nowhere, p.place == inHistory && mayBeItsParent:
		return returnsAsOrphan
	case mayBeItsParent && p.takesBack(r) && f.dependents >= r.Options.Dependents:
		return rejoins
	}
	return becomesOrphan
}

// takesBack reports whether a live or dead parent has not acted on the removal of its child, as for decision.Undismiss.
func (p parent) takesBack(r *incoming) bool {
	if p.place == inHistory || p.busy || p.removed == 0 {
		return false
	}
	hasStarted := p.startedAt != nil && !p.startedAt.Before(*cmp.Or(r.PurgedAt, &r.FailedAt))
	return p.round == r.Options.ParentAtRound && !hasStarted
}

// lastEvent returns when the job of a record last became a dead letter.
func (r *incoming) lastEvent() time.Time { return *cmp.Or(r.ImportedAt, &r.FailedAt) }

// job identifies the job of a record.
type job struct{ id, createdAt int64 }

func (r *incoming) job() job { return job{r.ID, r.CreatedAt.UnixMicro()} }

// newestRecords returns the last record that was written of each job. It has the edits that an operator has made since the others.
func newestRecords(records []*incoming) map[job]*incoming {
	written := func(r *incoming) time.Time { return *cmp.Or(r.PurgedAt, r.ImportedAt, &r.FailedAt) }
	newest := make(map[job]*incoming, len(records))
	for _, r := range records {
		if other := newest[r.job()]; other == nil || written(r).After(written(other)) {
			newest[r.job()] = r
		}
	}
	return newest
}

// mayHaveCompleted reports whether the job may have run after its record was written. Only a purge takes the job as it writes the record.
func (r *incoming) mayHaveCompleted() bool { return r.PurgedAt == nil }

// count adds a record to the totals.
func (n *Imported) count(r *incoming, f fate) {
	n.Records++
	if counter := n.counterOf(f); counter != nil {
		*counter++
	}
	if f.isSkipped() {
		return
	}
	n.Jobs++
	if r.mayHaveCompleted() || r.Options.Effect != nil {
		n.Undecided++
	}
}

func (n *Imported) counterOf(f fate) *int64 {
	return [...]*int64{
		skipStored: &n.Stored, skipEnded: &n.Ended, skipImported: &n.ImportedBefore, skipParent: &n.Parents, skipStep: &n.Steps,
		rejoins: &n.Rejoined, returnsAsOrphan: &n.Orphans, becomesOrphan: &n.Orphans, becomesRoot: &n.NewRoots,
	}[f]
}

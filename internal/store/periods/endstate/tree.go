package endstate

import (
	"cmp"
	"context"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// Fact is a state of a tree, with its cause.
type Fact struct {
	State State
	Tree  tree.ID // the run that has failed, is in progress, or supersedes the tree
	Job   tree.ID // the failure job of that run, or the one that it supersedes; 0: none is involved, or the database rejected it

	text string // describes GivenUp
}

// String describes the fact in a clause.
func (f Fact) String() string {
	switch f.State {
	case Undoing:
		return fmt.Sprintf("failure job %d has not finished undoing the work of tree %d", f.Job, f.Tree)
	case Superseded:
		if f.Job != 0 {
			return fmt.Sprintf("failure job %d belongs to an earlier failure, and is superseded by tree %d", f.Job, f.Tree)
		}
		return fmt.Sprintf("it is superseded by tree %d, which has taken its place", f.Tree)
	case GivenUp:
		return f.text
	case RelatedRunLive:
		return fmt.Sprintf("tree %d is in progress, and an undo or cleanup of the same work must not run beside it", f.Tree)
	case FailureJobRetried:
		return fmt.Sprintf("failure job %d of tree %d was retried, and is still in progress", f.Job, f.Tree)
	case UndoFailed:
		if f.Job == 0 {
			return fmt.Sprintf("the undo did not complete: the failure job of tree %d could not be inserted", f.Tree)
		}
		return fmt.Sprintf("the undo did not complete: failure job %d has ended, and is not known to have undone all of tree %d", f.Job, f.Tree)
	case Undone:
		return fmt.Sprintf("failure job %d has undone the work of tree %d", f.Job, f.Tree)
	case FailureJobLive:
		return fmt.Sprintf("failure job %d of tree %d is still in progress", f.Job, f.Tree)
	default:
		return string(f.State)
	}
}

// Tree holds the states of a tree. The zero value is a tree that has no rerun and nothing to do with a failure job.
type Tree struct {
	Runs         []tree.ID // the original and its reruns, ascending; they include this tree
	FailureJobOf tree.ID   // if this tree is a failure job, the original of the tree that failed
	HasUndo      bool      // its root defines an undo job

	// These are for a failure job.
	Outdated   *Fact // why its failure is no longer the latest outcome of the work; nil: it still is
	MustFinish bool  // it is an undo job, or an operator has retried it

	facts    map[State]*Fact
	ofPeriod []tree.ID // the other trees of its period
}

// Find returns why the tree is in a state, or nil if it is not.
func (t Tree) Find(state State) *Fact { return t.facts[state] }

// With returns the facts for which the table gives an operation a verdict, in the order of its rows.
func (t Tree) With(op Operation, verdict Verdict) (found []Fact) {
	for _, state := range parsed().states {
		if f := t.facts[state]; f != nil && Decide(state, op) == verdict {
			found = append(found, *f)
		}
	}
	return found
}

// Obstacle returns the first fact that prevents an operation, or nil. decided means that the operator has accepted the states for
// which the verdict is [Ask].
func (t Tree) Obstacle(op Operation, decided bool) *Fact {
	for _, state := range parsed().states {
		f := t.facts[state]
		if f == nil {
			continue
		}
		if verdict := Decide(state, op); !verdict.Allows() && (verdict != Ask || !decided) {
			return f
		}
	}
	return nil
}

// ObstacleToResuming returns why a failure job must not go on from a stall, or nil. Removing one of its dead steps could resume it.
func (t Tree) ObstacleToResuming() *Fact {
	if t.FailureJobOf == 0 {
		return nil
	}
	return t.facts[RelatedRunLive]
}

// OfTree reads the states of a tree, without locks.
func OfTree(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, root tree.ID) (Tree, error) {
	trees, err := OfTrees(ctx, db, tx, []int64{int64(root)})
	return trees[int64(root)], err
}

// OfTrees reads the states of trees, without locks. It omits those for which the zero value is right.
func OfTrees(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots []int64) (map[int64]Tree, error) {
	trees, _, err := read(ctx, db, tx, roots, false)
	return trees, err
}

// OfTreesAndRuns is [OfTrees], and also returns those of the trees that are runs of schedules, without a further statement.
func OfTreesAndRuns(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots []int64) (map[int64]Tree, []int64, error) {
	return read(ctx, db, tx, roots, false)
}

// Recheck is [OfTrees] for a transaction that has just made jobs of the trees live. It first waits for other such transactions on
// related trees, so of two operations that exclude each other, at least one sees the other and rolls back. Locks: rows of reruns,
// then of failure_jobs, after all jobs.
func Recheck(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots []int64) (map[int64]Tree, error) {
	trees, _, err := read(ctx, db, tx, roots, true)
	return trees, err
}

func read(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots []int64, lock bool) (map[int64]Tree, []int64, error) {
	links, scheduled, err := readLinks(ctx, db, tx, roots)
	if err != nil || len(links) == 0 {
		return nil, scheduled, err
	}
	runs, err := readRuns(ctx, db, tx, links, lock)
	trees := make(map[int64]Tree, len(links))
	for _, l := range links {
		t := Tree{FailureJobOf: l.failedOriginal, facts: map[State]*Fact{}}
		for _, r := range runs[l.failedOriginal] {
			t.addFailedRun(l, r)
		}
		t.addLaterOutcomes(l, runs[l.failedOriginal])
		// While the work is in progress, an operation on its failure job is told to wait instead.
		if t.Outdated != nil && !l.undoes && t.facts[RelatedRunLive] == nil {
			t.facts[Superseded] = t.Outdated
		}
		for _, r := range runs[l.original] {
			t.addRun(l, r)
		}
		t.addPeriod(l)
		trees[int64(l.root)] = t
	}
	return trees, scheduled, err
}

// set records a state if it holds. Runs are added in ascending order, so the latest is named as the cause.
func (t *Tree) set(state State, holds bool, run, job tree.ID) {
	if holds {
		t.facts[state] = &Fact{State: state, Tree: run, Job: job}
	}
}

// addRun records what follows for the tree l from one of its runs, which may be the tree itself.
func (t *Tree) addRun(l link, r run) {
	t.Runs, t.HasUndo = append(t.Runs, r.root), t.HasUndo || r.hasUndo
	t.set(Superseded, r.root > l.root && !r.reverted, r.root, 0)
	t.set(RelatedRunLive, r.root != l.root && r.live && r.hasUndo, r.root, 0)
	t.set(FailureJobLive, r.activeJob != 0, r.root, r.activeJob)
	t.set(FailureJobRetried, r.retriedJob != 0, r.root, r.retriedJob)
	t.set(Undoing, r.liveUndo != 0, r.root, r.liveUndo)
	if !r.failed || !r.undoes || r.liveUndo != 0 {
		return
	}
	// Ids tell the order of events. An undo that had failed before this tree was inserted was accepted by whoever inserted it.
	open := !r.jobCompleted && max(r.root, r.job) >= l.root
	t.set(Undoing, open && r.jobDead, r.root, r.job)
	t.set(UndoFailed, open && !r.jobDead, r.root, r.job)
	t.set(Undone, r.jobCompleted && r.work == l.work, r.root, r.job)
}

// addLaterOutcomes records whether the runs of the tree that failed have outdated the failure job l. Ids tell the order of events.
func (t *Tree) addLaterOutcomes(l link, runs []run) {
	cancelled := false // cancelling a run that has already been replaced is no new outcome of the work
	for _, r := range runs {
		by := r.root
		outdated := r.root > l.original || cancelled
		if r.root == l.failedTree {
			by = cmp.Or(r.repairedBy, r.root)
			outdated = r.repairedBy != 0 || r.resumed || r.jobOriginal > l.original
			cancelled = r.cancelled && !l.undoes
			t.MustFinish = l.undoes || r.retriedJob != 0
		}
		if outdated {
			t.Outdated = &Fact{State: Superseded, Tree: by, Job: l.root}
		}
	}
}

// addFailedRun records what follows for the failure job l from a run of the tree that failed.
func (t *Tree) addFailedRun(l link, r run) {
	if r.root == l.failedTree && r.failed && r.job <= l.root {
		return // it is still in the failure for which the job was inserted, even if other branches are running
	}
	t.set(RelatedRunLive, r.active || l.undoes && r.live, r.root, 0)
	// An undo job would now reverse work that was done after its failure.
	t.set(Superseded, l.undoes && (r.root == l.failedTree || r.root > l.root), r.root, 0)
}

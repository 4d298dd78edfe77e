package enginetest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/groups"
	"github.com/coppicehq/coppice/internal/store/live/onfailure"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Run inserts a job or a tree, drains it, and returns it as it ended. That may be as a dead letter: check it with [Result]
// or [Job.RequireShape].
func (e *Env) Run(t testing.TB, job *tree.Node) *Job {
	t.Helper()
	id := e.Insert(t, job)
	e.Drain(t, id)
	return e.Tree(t, id)
}

// Drain runs the trees of the given jobs, or all jobs, until none is live, and returns the attempts. Whenever no job is
// due, it skips time to the next one that is, so delays, retries, snoozes and rate limits take no time. Deadlines and
// schedules apply on the way. Nothing is purged. A tree's failure job runs with it.
//
// Drain stops the test, and says why, if jobs are left that cannot run: a tree is stalled, waits for a signal, or has a
// job that is held or has no handler. It does not skip ahead just to reach a timeout; [Env.Advance] does.
func (e *Env) Drain(t testing.TB, trees ...tree.ID) []*Attempt {
	t.Helper()
	defer e.acquire(t)()
	r := e.newRun(t, trees)
	check(t, r.untilBlocked(), "drain")
	if r.last.live > 0 {
		t.Fatalf("enginetest: drain: jobs are left that cannot run\n%s\nIf that is expected, use RunUntilBlocked.", r.explain())
	}
	return r.attempts
}

// RunUntilBlocked is like [Env.Drain], but it is not a failure if jobs are left that cannot run.
func (e *Env) RunUntilBlocked(t testing.TB, trees ...tree.ID) []*Attempt {
	t.Helper()
	defer e.acquire(t)()
	r := e.newRun(t, trees)
	check(t, r.untilBlocked(), "run until blocked")
	return r.attempts
}

// RunFor lets d pass with the worker running, and returns the attempts. Every job runs when it is due, and every deadline
// and schedule applies at its time. Bulk operations advance at their pace, and wait for their canaries. Expired rows are purged
// at the end. With zero, it only runs the jobs that are due now.
func (e *Env) RunFor(t testing.TB, d time.Duration) []*Attempt {
	t.Helper()
	defer e.acquire(t)()
	r := e.newRun(t, nil)
	check(t, r.pass(d, true), fmt.Sprintf("run for %v", d))
	return r.attempts
}

// Advance lets d pass with the worker stopped. Jobs become due, every deadline and schedule applies at its time, and
// expired rows are purged at the end. Jobs, schedules and the reaper cannot tell this from waiting, except that
// time.Now and PostgreSQL's now() do not change: the times that Coppice has stored move back instead.
func (e *Env) Advance(t testing.TB, d time.Duration) {
	t.Helper()
	defer e.acquire(t)()
	check(t, e.newRun(t, nil).pass(d, false), fmt.Sprintf("advance by %v", d))
}

// Step runs the next job that is due, in the trees of the given jobs or in any, without skipping time. It stops the test
// if there is none.
func (e *Env) Step(t testing.TB, trees ...tree.ID) *Attempt {
	t.Helper()
	defer e.acquire(t)()
	r := e.newRun(t, trees)
	ran, err := r.step()
	check(t, err, "step")
	if !ran {
		t.Fatalf("enginetest: step: no job can run now\n%s", r.explain())
	}
	check(t, r.look(), "step") // the outcome may have failed a tree
	return r.attempts[0]
}

// run is one call that runs jobs or skips time.
type run struct {
	*Env
	roots    []int64 // empty: all trees
	attempts []*Attempt
	skips    int
	last     snapshot
	bulks    map[bulk.ID]bulkTimer // the open bulk operations
}

func (e *Env) newRun(t testing.TB, trees []tree.ID) *run {
	t.Helper()
	ctx, cancel := operation()
	defer cancel()
	if e.worker != nil {
		check(t, e.worker.checkRow(ctx), "find the worker")
	}
	r := &run{Env: e, roots: []int64{}}
	for _, id := range trees {
		job, err := e.client.Store().Job(ctx, id)
		check(t, err, "find the tree")
		r.roots = append(r.roots, int64(job.RootID))
	}
	return r
}

// untilBlocked runs jobs until waiting would not let another run.
func (r *run) untilBlocked() error {
	for {
		if err := r.runDue(); err != nil || r.last.job.IsZero() {
			return err
		}
		if err := r.skip(r.last.untilNext()); err != nil {
			return err
		}
	}
}

// pass lets d pass, stopping at every event.
func (r *run) pass(d time.Duration, working bool) error {
	if d < 0 || d > 2*tree.MaxDuration {
		return fmt.Errorf("the duration is outside 0 to %v", 2*tree.MaxDuration)
	}
	withBulks := working && d > 0 && r.tx == nil // they are the reaper's work, and a test's transaction has none
	bulk.SetTestWorkerRunning(r.db, withBulks)
	defer bulk.SetTestWorkerRunning(r.db, false)
	for left := d; ; {
		var err error
		switch {
		case withBulks:
			err = r.runDueWithBulks()
		case working:
			err = r.runDue()
		default:
			err = r.look()
			r.last.job = time.Time{}
		}
		if err != nil {
			return err
		}
		if left == 0 {
			break
		}
		by := min(left, r.last.untilNext())
		if next := r.untilNextBulkStep(); next < by { // an operation ends by itself, so MaxSteps need not bound these skips
			by = next
			err = r.skipTime(by)
		} else {
			err = r.skip(by)
		}
		if err != nil {
			return err
		}
		left -= by
	}
	if d == 0 && working {
		return nil
	}
	if err := r.reap(); err != nil || !working {
		return err
	}
	return r.runDue() // a purge may have let a finalizer proceed
}

func (r *run) runDue() error {
	for {
		if ran, err := r.step(); err != nil || !ran {
			return err
		}
	}
}

// step runs one job if one can run now. Otherwise r.last describes what is left.
func (r *run) step() (ran bool, err error) {
	job, err := r.claim()
	if job == nil || err != nil {
		return false, err
	}
	a, err := r.attempt(job)
	if err != nil {
		r.worker.broken = err
		return false, err
	}
	r.attempts = append(r.attempts, a)
	r.mu.Lock()
	r.Env.attempts = append(r.Env.attempts, a)
	r.mu.Unlock()
	if len(r.attempts) > r.config.MaxSteps {
		return false, r.tooManySteps("attempts")
	}
	return true, nil
}

// maxEmptyClaims bounds the claims in a row that only move other jobs, 100 or more at a time.
const maxEmptyClaims = 1_000

// claim returns the next job, or nil if none can run now.
func (r *run) claim() (job *claim.Claim, err error) {
	if r.worker == nil {
		if r.worker, err = newWorker(r.Env); err != nil {
			return nil, err
		}
	}
	if r.worker.broken != nil {
		return nil, fmt.Errorf("an earlier attempt did not end: %w", r.worker.broken)
	}
	ctx, cancel := operation()
	defer cancel()
	for range maxEmptyClaims {
		if err := r.look(); err != nil {
			return nil, err
		}
		if err := r.worker.serve(ctx, r.last.queues); err != nil {
			return nil, err
		}
		job, again, err := r.worker.claim(ctx, r.last.due, r.last.exclude)
		if job != nil || err != nil {
			return job, err
		}
		if !again { // but the claims may have unparked a group
			if n, err := groups.Complete(ctx, r.db, groups.Search{Served: true}); n == 0 || err != nil {
				return nil, err
			}
		}
	}
	return nil, errors.New("claims keep finding work but no job")
}

// look applies the deadlines and schedules that are due, completes groups, and updates r.last.
func (r *run) look() (err error) {
	ctx, cancel := operation()
	defer cancel()
	if r.last, err = r.snapshotTrees(ctx); err != nil {
		return err
	}
	// Whatever comes due after the first snapshot has yet to be applied.
	timer, changed := r.last.timer, r.last.overdue
	if r.last.overdue {
		if err := terminate(ctx, r.db); err != nil {
			return err
		}
	}
	if r.last.schedules {
		ran, tick, err := r.runSchedules(ctx, &r.last)
		if err != nil {
			return err
		}
		timer, changed = earliest(timer, tick), changed || ran
	}
	for more := changed || len(r.last.due) > 0; more; {
		n, err := groups.Complete(ctx, r.db, groups.Search{Served: true})
		if more = n > 0; more && err == nil {
			changed, err = true, terminate(ctx, r.db)
		}
		if err != nil {
			return err
		}
	}
	if changed {
		if err := r.client.Close(ctx); err != nil { // waits for hooks
			return err
		}
		r.last, err = r.snapshotTrees(ctx)
		if err == nil && r.last.needsDue { // a group that completed may have met a need
			return r.look()
		}
	}
	r.last.timer = earliest(r.last.timer, timer)
	return err
}

// snapshotTrees adds the failure jobs of the run's trees to the run, and takes a snapshot.
func (r *run) snapshotTrees(ctx context.Context) (snapshot, error) {
	if len(r.roots) > 0 {
		failed, err := onfailure.Read(ctx, r.db, r.db.Autocommit(), r.roots)
		if err != nil {
			return snapshot{}, err
		}
		for _, f := range failed {
			if f.Unfinished && !slices.Contains(r.roots, int64(f.Job)) {
				r.roots = append(r.roots, int64(f.Job))
			}
		}
	}
	return r.snapshot(ctx, r.roots)
}

func (r *run) skip(d time.Duration) error {
	if r.skips++; r.skips > r.config.MaxSteps {
		return r.tooManySteps("skips of time")
	}
	return r.skipTime(d)
}

func (r *run) tooManySteps(what string) error {
	return fmt.Errorf("not finished after %d %s. If a job snoozes or fans out forever, give RunFor a short time; "+
		"otherwise raise Config.MaxSteps\n%s", r.config.MaxSteps, what, describeAttempts(r.attempts, 5))
}

// maxExplained is how many trees, and jobs in each, a message explains.
const maxExplained = 5

// explain says why the live jobs do not run.
func (r *run) explain() string {
	ctx, cancel := operation()
	defer cancel()
	if r.last.live == 0 {
		return "there are no live jobs"
	}
	var lines []string
	for _, root := range r.last.roots[:min(len(r.last.roots), maxExplained)] {
		lines = append(lines, r.explainTree(ctx, root)...)
	}
	if more := len(r.last.roots) - maxExplained; more > 0 {
		lines = append(lines, fmt.Sprintf("more trees: %d", more))
	}
	return indent(strings.Join(lines, "\n"))
}

func (r *run) explainTree(ctx context.Context, root tree.ID) (lines []string) {
	explained, err := r.client.Store().ExplainTree(ctx, root, 10*maxExplained)
	if err != nil {
		return []string{fmt.Sprintf("tree %d: %v", root, err)}
	}
	for _, job := range view.NewTreeExplanation(explained).Jobs {
		reason := job.Reasons[0]
		if len(lines) < maxExplained && (reason.Because != store.BecauseChildren || len(explained.Jobs) == 1) {
			lines = append(lines, fmt.Sprintf("job %d (%s): %s", job.Job, job.Kind, reason.Text))
		}
	}
	return lines
}

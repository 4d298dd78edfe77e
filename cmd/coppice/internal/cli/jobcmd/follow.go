package jobcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/util/headline"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

const (
	firstPoll, longestPoll = 20 * time.Millisecond, time.Second // the interval grows, so that short jobs are noticed soon
	pollTimeout            = 30 * time.Second                   // gives up on a connection that broke silently
	lastPollTimeout        = 2 * time.Second                    // of the poll after --timeout
	statusLogInterval      = 5 * time.Second                    // between progress lines, without a terminal
)

// follower polls one job until a wait for it is over.
type follower struct {
	app   *app.App
	store *store.Store
	id    tree.ID

	root, parent tree.ID // as last seen

	status  string    // the last progress line
	shownAt time.Time // when that was printed, or the wait began
	drawn   int       // lines on the terminal that the next one replaces
	offline bool      // the last poll did not reach the database
}

// follow waits for a job, with progress on stderr. Unless the job completed, the error explains the outcome. The outcome is
// empty if the command was interrupted or could not read the job.
func follow(ctx context.Context, a *app.App, st *store.Store, id tree.ID) (view.JobOutcome, error) {
	f := &follower{app: a, store: st, id: id, root: id, shownAt: time.Now()}
	for interval := firstPoll; ctx.Err() == nil; interval = min(longestPoll, interval*3/2) {
		switch outcome, err := f.poll(ctx, pollTimeout); {
		case outcome.Outcome != "":
			return outcome, err
		case ctx.Err() != nil:
		case err != nil && !store.IsBroken(err) && !errors.Is(err, context.DeadlineExceeded) && !isBusy(err):
			return outcome, err
		case f.offline != (err != nil):
			f.offline = err != nil
			f.log(map[bool]string{true: "the database does not answer; still waiting", false: "the database answers again"}[f.offline])
		}
		select {
		case <-ctx.Done():
		case <-a.After(interval):
		}
	}
	cause, rest := context.Cause(ctx), fmt.Sprintf("job %d was not cancelled; to keep waiting, run coppice tree wait %d", id, id)
	if !errors.Is(cause, app.ErrWaitTimeout) {
		f.log("interrupted: " + rest)
		return view.JobOutcome{}, ctx.Err()
	}
	if outcome, err := f.poll(context.WithoutCancel(ctx), lastPollTimeout); outcome.Outcome != "" {
		return outcome, err
	}
	return view.JobOutcome{ID: id, Outcome: view.OutcomePending}, fmt.Errorf("%w; %s", cause, rest)
}

// isBusy reports whether a read may succeed later, although the server has refused it.
func isBusy(err error) bool {
	return pgdb.IsStatementCancelled(err) || pgdb.IsRetryable(err) || pgdb.IsLockTimeout(err)
}

// poll reads the job once. The outcome is empty if the wait goes on.
func (f *follower) poll(ctx context.Context, timeout time.Duration) (none view.JobOutcome, _ error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	job, err := f.store.Job(ctx, f.id)
	switch {
	case errors.Is(err, store.ErrNotFound):
		outcome, err := goneOutcome(ctx, f.store, f.id, f.root, f.parent)
		if err == nil {
			f.log(fmt.Sprintf("job %d has finished; its history is not kept, so its outcome and result are unknown", f.id))
		}
		return outcome, err
	case err != nil:
		return none, err
	case job.Place != storetype.PlaceLive:
		return f.ended(ctx, job)
	}
	f.root, f.parent = job.RootID, job.ParentID
	counts, err := f.store.TreeCounts(ctx, job.RootID)
	if errors.Is(err, store.ErrNotFound) { // the next poll finds that out
		return none, nil
	} else if err != nil {
		return none, err
	}
	morePages, err := jobsql.ReadMorePages(ctx, pgdb.Of(f.store), job.RootID)
	if err != nil {
		return none, err
	}
	status := summarizeTree(&view.TreeDetail{Tree: job.RootID, States: counts.States, AtLeast: counts.More, MorePages: morePages})
	if job.State != tree.Waiting && sum(counts.States) == 1 {
		status = fmt.Sprintf("job %d: %s", f.id, job.State) + app.TextIf(job.Held, ", held") +
			app.TextIf(job.Attempt > 0, fmt.Sprintf(", attempt %d of %d", job.Attempt, job.MaxAttempts))
	}
	f.show(status)
	// Waiting for the other branches lets one retry cover all failures.
	if n := counts.States; job.State != tree.Waiting || n[tree.Dead] == 0 || n[tree.Ready]+n[tree.Running]+n[tree.Scheduled] > 0 {
		return none, nil
	}
	return f.stalled(ctx, job.RootID, counts.States[tree.Dead])
}

// stalled returns the outcome of a job that a dead letter blocks, if one does.
func (f *follower) stalled(ctx context.Context, root tree.ID, dead int64) (none view.JobOutcome, _ error) {
	blockers, err := view.StallsForWait(ctx, f.store, root)
	if err != nil || blockers[f.id] == 0 {
		return none, err
	}
	blocker, err := f.store.Job(ctx, blockers[f.id])
	if errors.Is(err, store.ErrNotFound) || err == nil && blocker.State != tree.Dead { // just deleted or retried
		return none, nil
	} else if err != nil {
		return none, err
	}
	return view.JobOutcome{ID: f.id, Outcome: string(app.Stalled), StalledBy: blocker.ID},
		fmt.Errorf("tree %d is stalled with %s; job %d (%s) failed with: %s; to continue, run coppice dlq retry --tree %d, "+
			"and then coppice tree wait %d", root, human.Plural(dead, "dead letter"), blocker.ID, blocker.Kind, failureOf(blocker), root, f.id)
}

func failureOf(job *store.JobRow) string {
	return headline.Line(cmp.Or(job.Error, string(job.Reason)), 400)
}

// ended returns the outcome of a job that is no longer live.
func (f *follower) ended(ctx context.Context, job *store.JobRow) (view.JobOutcome, error) {
	out := view.NewJobOutcome(job, 0)
	out.Result = nil // until it is known to be plaintext
	if job.State != tree.Completed {
		if job.State == tree.Dead {
			next := "to retry it, run coppice dlq retry"
			if job.Effect != "" { // that would say that the work has not happened
				next = "to decide about its once-only work, run coppice dlq show"
			}
			return out, fmt.Errorf("job %d is dead (%s): %s; %s %d", f.id, job.Reason, failureOf(job), next, f.id)
		}
		return out, fmt.Errorf("job %d was cancelled%s%s", f.id, app.TextIf(job.Actor != "", " by "+job.Actor),
			app.TextIf(failureOf(job) != "", ": "+failureOf(job)))
	}
	if err := out.MarkIncomplete(ctx, f.store, job); err != nil {
		return view.JobOutcome{}, err
	}
	f.log(fmt.Sprintf("job %d completed", f.id) + app.TextIf(job.Skipped, " as skipped: "+failureOf(job)) +
		app.TextIf(out.Incomplete, fmt.Sprintf(", but its tree is incomplete; see coppice tree show %d", f.id)))
	if len(job.Result) == 0 || job.Skipped {
		return out, nil
	}
	if string(job.Result) == `"`+store.Hidden+`"` && !f.app.Flags.Reveal {
		if hidden, err := browse.HiddenQueues(ctx, pgdb.Of(f.store)); err != nil || slices.Contains(hidden, job.Queue) {
			return out, fmt.Errorf("the results of queue %q are hidden; to read this one, run coppice tree wait %d --reveal", job.Queue, f.id)
		}
	}
	result, err := pgdb.Of(f.store).Cipher().Decrypt(payload.Result(job.Kind), job.Result)
	if err != nil {
		return out, fmt.Errorf("read the result of job %d: %w; check %s", f.id, err, app.KeysEnv)
	}
	out.Result = result
	return out, nil
}

// show reports progress: in place on a terminal, and otherwise as an occasional line.
func (f *follower) show(status string) {
	switch {
	case status == f.status:
		return
	case f.app.ErrTerminal:
		streams := f.app.Streams
		streams.Out, streams.OutTerminal = streams.Err, true
		f.drawn, _ = streams.Redraw(f.drawn, []string{status})
	case time.Since(f.shownAt) < statusLogInterval:
		return
	default:
		fmt.Fprintln(f.app.Err, status)
	}
	f.status, f.shownAt = status, time.Now()
}

// log prints a line that stays. On a terminal, it replaces the progress line.
func (f *follower) log(line string) {
	if f.drawn > 0 {
		streams := f.app.Streams
		streams.Out = streams.Err
		f.drawn, _ = streams.Redraw(f.drawn, nil)
		f.status = ""
	}
	f.app.Hint("%s", line)
}

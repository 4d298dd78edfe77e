package work

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/joblog"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/failure"
	"github.com/coppicehq/coppice/internal/store/live/remote"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/periods/once"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/internal/util/tracemeta"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// The outcomes that a worker reports.
const (
	Complete = "complete"
	Skip     = "skip"
	Retry    = "retry"
	Fatal    = "fatal"
	Snooze   = "snooze"
	Cancel   = "cancel"
	Release  = "release"
	FanOut   = "fan_out"
)

// The statuses of a report.
const (
	Recorded        = "recorded"
	AlreadyRecorded = "already_recorded"
	Stale           = "stale"
	TryAgain        = "try_again"
	Invalid         = "invalid"
)

// fanOutPerJob is added to the timeout of a fan-out, which could otherwise time out whenever it is repeated.
const fanOutPerJob = time.Millisecond

// Report is what a worker says about the end of an attempt.
type Report struct {
	jobsql.Fence
	Invalid error // why it cannot be used, if it cannot

	Outcome      string
	Result       json.RawMessage // nil: none
	Children     json.RawMessage
	Error, Stack string
	Failure      tree.Outcome // "": an error
	Delay        *time.Duration
	Logged       bool
	NothingDone  bool // the work of a once-only job certainly did not happen
}

// fatalCause returns the cause of a fatal report, and the reason of its dead letter.
func (r *Report) fatalCause() (failure.Cause, tree.Reason) {
	switch r.Failure {
	case tree.OutcomeBadResult:
		return failure.BadResult, tree.ReasonBadResult
	case tree.OutcomeBadFanOut:
		return failure.BadFanOut, tree.ReasonBadFanOut
	case tree.OutcomeUndecodable:
		return failure.Undecodable, tree.ReasonUndecodable
	default:
		return failure.Fatal, tree.ReasonFatal
	}
}

// settlement is a settle request in progress.
type settlement struct {
	*writer
	reports     []Report
	jobs        []claim.Running // of each report
	responses   []view.SettledJob
	checkFanOut func(*tree.Plan) error
}

// settle records reports, and returns the status of each. checkFanOut may refuse children. After an error, some reports may
// have been recorded. It finishes even if the client goes away.
func (s *Service) settle(
	request context.Context, w *remote.Worker, reports []Report, checkFanOut func(*tree.Plan) error,
) ([]view.SettledJob, error) {
	request = context.WithoutCancel(request)
	ctx, cancel := context.WithTimeout(request, s.timeout)
	defer cancel()
	jobs, err := claim.LookUp(ctx, s.db, w.ID, pgdb.Column(reports, func(r Report) jobsql.Fence { return r.Fence }))
	if err != nil {
		return nil, err
	}
	t := &settlement{writer: s.newWriter(w), reports: reports, jobs: jobs, responses: refuseAll(reports), checkFanOut: checkFanOut}
	defer t.finish(request)
	if err := t.removeMarkers(ctx); err != nil {
		return nil, err
	}
	outcomes, fanOuts := make([]settle.Outcome, 0, len(reports)), []int{}
	seen := make(map[tree.ID]bool, len(reports))
	for i := range reports {
		if reports[i].Invalid != nil || jobs[i].ID == 0 || seen[jobs[i].ID] {
			continue
		}
		seen[jobs[i].ID], t.responses[i].Status = true, Recorded
		if jobs[i].TreeLimited {
			t.wake(jobs[i].Queue)
		}
		if reports[i].Outcome == FanOut && jobs[i].InFlight == "" {
			fanOuts = append(fanOuts, i)
		} else {
			outcome := t.outcome(i)
			settle.SetLogged(&outcome, reports[i].Logged)
			outcomes = append(outcomes, outcome)
		}
	}
	if err := t.write(ctx, outcomes); err != nil {
		return nil, err
	}
	if len(fanOuts) > 0 {
		if outcomes, err = t.fanOuts(ctx, fanOuts); err != nil {
			return nil, err
		}
		ctx, cancel = context.WithTimeout(request, s.timeout)
		defer cancel()
		if err := t.write(ctx, outcomes); err != nil {
			return nil, err
		}
	}
	return t.responses, t.explainUnwritten(ctx)
}

// refuseAll returns the responses for a worker that holds none of the claims.
func refuseAll(reports []Report) []view.SettledJob {
	responses := make([]view.SettledJob, len(reports))
	for i := range reports {
		r := &reports[i]
		if responses[i] = (view.SettledJob{ID: r.ID, Claim: r.Seq, Status: Stale}); r.Invalid != nil {
			responses[i].Status, responses[i].Error = Invalid, errorText(r.Invalid)
		}
	}
	return responses
}

// errorText bounds an error in a response.
func errorText(err error) string { return tree.CleanText(err.Error(), 1_000) }

// outcome returns what to record for report i, which inserts no children.
func (t *settlement) outcome(i int) settle.Outcome {
	r, c := &t.reports[i], &t.jobs[i].Claim
	a := failure.Attempt{Error: r.Error, Stack: r.Stack, Outcome: r.Failure}
	if steps := t.jobs[i].InFlight; steps != "" && r.Outcome != Complete {
		a.Cause = failure.InStep
		switch named, _ := jobsql.CutOnceEffect(steps); {
		case named != "":
			a.Error = fmt.Sprintf("it ended in the middle of the step %q: %s", named, cmp.Or(r.Error, r.Outcome))
		case r.Outcome == FanOut:
			a.Error = once.FannedOut
		default:
			a.Error = once.Unclear(cmp.Or(r.Error, "its worker reported "+r.Outcome))
		}
		return t.classify(c, &a)
	}
	if r.Delay != nil {
		a.Cause, a.Delay = failure.RetryAfter, *r.Delay
	}
	switch r.Outcome {
	case Complete, Skip:
		o := failure.OutcomeOf(c, settle.Completed)
		o.Location, o.Keep = c.Location, t.worker.KeepsHistory(c)
		if r.Outcome == Skip {
			o.Error = tree.CleanText(cmp.Or(r.Error, failure.DefaultSkipReason), tree.MaxErrorBytes)
		}
		if r.Result != nil {
			var err error
			if o.Result, err = failure.StoredResult(t.db.Cipher(), c.Kind, r.Result, tree.MaxResultBytes); err != nil {
				return t.refuse(i, err)
			}
		}
		return o
	case Retry:
		a.Error = cmp.Or(a.Error, "the worker reported a failure without an error")
	case Fatal:
		a.Cause, _ = r.fatalCause()
		a.Error = cmp.Or(a.Error, "the worker reported a fatal failure without an error")
	case Snooze:
		a.Cause = failure.Snooze
	case Cancel:
		a.Cause, a.Error = failure.Cancel, cmp.Or(a.Error, "cancelled by its handler")
	case Release:
		a.Cause = failure.Shutdown
	}
	return t.classify(c, &a)
}

// refuse returns the outcome of report i if its result or its children cannot be stored.
func (t *settlement) refuse(i int, err error) settle.Outcome {
	a := failure.Attempt{Error: err.Error()}
	switch {
	case errors.As(err, new(*jobsql.BadResult)):
		a.Cause = failure.BadResult
	case errors.As(err, new(*jobsql.BadFanOut)):
		a.Cause = failure.BadFanOut
	}
	t.responses[i].Error = errorText(err)
	o := t.classify(&t.jobs[i].Claim, &a)
	settle.SetLogged(&o, t.reports[i].Logged)
	return o
}

func (t *settlement) classify(c *claim.Claim, a *failure.Attempt) settle.Outcome {
	a.Outcome, a.Backoff = cmp.Or(a.Outcome, tree.OutcomeError), cmp.Or(c.Backoff, new(tree.DefaultBackoff())).WithDefaults()
	o := failure.Classify(c, a)
	o.Keep = t.worker.KeepsHistory(c)
	return o
}

// fanOut is the fan-out of a report.
type fanOut struct {
	enqueue.FanOutRequest
	report int
	result *enqueue.FanOutResult // nil: not written yet
}

// fanOuts writes the fan-outs of the given reports: the small ones together, then each of the others in its own transaction.
// It returns the outcomes of those that failed. It starts none after the deadline of ctx.
func (t *settlement) fanOuts(ctx context.Context, reports []int) (failed []settle.Outcome, err error) {
	var all []*fanOut
	var logged []joblog.Expected
	for _, i := range reports {
		plan, err := treedoc.PlanFanOut(t.reports[i].Children)
		if err == nil {
			err = t.checkFanOut(plan)
		}
		if err != nil {
			failed = append(failed, t.refuse(i, &jobsql.BadFanOut{Err: err}))
			continue
		}
		if meta := t.jobs[i].TracedMeta; meta != nil {
			tracemeta.Of(jobsql.HandlerMeta(meta)).AddTo(len(plan.Specs), plan.Apply)
		}
		_ = t.db.Cipher().EncryptArgs(plan) // saves a copy of the plan; the write reports an error
		all = append(all, &fanOut{FanOutRequest: enqueue.FanOutRequest{Fence: t.jobs[i].Fence, Plan: plan}, report: i})
		if t.reports[i].Logged {
			logged = append(logged, joblog.Expected{Fence: t.jobs[i].Fence})
		}
	}
	if err := joblog.Expect(ctx, t.db, logged...); err != nil {
		return nil, err
	}
	t.batchFanOuts(ctx, all)
	left := slices.DeleteFunc(slices.Clone(all), func(f *fanOut) bool { return f.result != nil })
	t.deferLocked(ctx, pgdb.Column(left, func(f *fanOut) settle.Outcome {
		return failure.OutcomeOf(&t.jobs[f.report].Claim, settle.Released)
	}))
	for _, f := range left {
		if ctx.Err() != nil {
			t.deferred[f.Fence] = errors.New("the request ran out of time")
		}
		if t.deferred[f.Fence] != nil {
			continue
		}
		limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), t.timeout+time.Duration(len(f.Plan.Specs))*fanOutPerJob)
		got, err := enqueue.FanOut(limited, t.db, t.worker.ID, f.Fence, f.Plan)
		cancel()
		switch refusal := failure.OfFanOut(f.Fence.ID, err); {
		case refusal != nil:
			failed = append(failed, t.refuse(f.report, refusal))
		case pgdb.IsStatementCancelled(err): // it exceeds statement_timeout, which the user needs to know
			failed = append(failed, t.refuse(f.report, err))
		case pgdb.IsLockTimeout(err), errors.Is(err, context.DeadlineExceeded):
			t.deferred[f.Fence] = storetype.ErrLocked
		case err != nil:
			return nil, err
		default:
			t.fannedOut(f, got)
		}
	}
	for _, f := range all {
		switch {
		case f.result == nil:
		case f.result.Refusal != nil:
			failed = append(failed, t.refuse(f.report, failure.OfFanOut(f.Fence.ID, f.result.Refusal)))
		case f.result.Stopped:
			failed = append(failed, failure.OutcomeOf(&t.jobs[f.report].Claim, settle.Stopped))
		}
	}
	return failed, nil
}

// batchFanOuts writes those fan-outs that can share transactions. After an error it leaves the rest to be written alone,
// which shows whose error it is. The fence makes that safe even if the batch has committed.
func (t *settlement) batchFanOuts(ctx context.Context, all []*fanOut) {
	small := slices.DeleteFunc(slices.Clone(all), func(f *fanOut) bool { return !f.IsSmall() })
	for len(small) > 0 {
		var batch []enqueue.FanOutRequest
		for jobs, bytes := 0, 0; len(batch) < len(small) && jobs < enqueue.MaxBatchJobs && bytes < enqueue.MaxBatchBytes; {
			next := small[len(batch)].FanOutRequest
			moreJobs, moreBytes := next.Size()
			batch, jobs, bytes = append(batch, next), jobs+moreJobs, bytes+moreBytes
		}
		results, err := enqueue.FanOutBatch(ctx, t.db, t.worker.ID, batch)
		if err != nil {
			return
		}
		for i, got := range results {
			if got != nil {
				t.fannedOut(small[i], got)
			}
		}
		small = small[len(batch):]
	}
}

// fannedOut notes the result of a fan-out.
func (t *settlement) fannedOut(f *fanOut, got *enqueue.FanOutResult) {
	f.result = got
	switch queue := t.jobs[f.report].Queue; {
	case got.Lost:
		t.lost[f.Fence] = true
	case got.Stopped, got.Refusal != nil:
	case slices.Contains(t.worker.Limited, queue):
		t.wake(append(got.Woken, queue)...)
	default:
		t.wake(got.Woken...)
	}
}

// explainUnwritten sets the status of the reports that this request has not recorded.
func (t *settlement) explainUnwritten(ctx context.Context) error {
	var unknown []int
	for i := range t.responses {
		switch a, fence := &t.responses[i], t.reports[i].Fence; {
		case a.Status == Invalid:
		case t.deferred[fence] != nil:
			a.Status, a.Error = TryAgain, t.deferred[fence].Error()
		case a.Status == Stale, t.lost[fence]:
			a.Status, a.Error, unknown = Stale, "", append(unknown, i)
		}
	}
	if unknown == nil {
		return nil
	}
	traces, err := remote.Traces(ctx, t.db, t.worker, pgdb.Column(unknown, func(i int) jobsql.Fence { return t.reports[i].Fence }))
	for n, trace := range traces {
		switch i := unknown[n]; {
		case trace.State == tree.Running:
			t.responses[i].Status = TryAgain
		case leadsTo(&t.reports[i], trace):
			t.responses[i].Status = AlreadyRecorded
		}
	}
	return err
}

// leadsTo reports whether a trace is one that the report leaves.
func leadsTo(r *Report, t remote.Trace) bool {
	outcome, requeued := r.Outcome, t.State == tree.Ready || t.State == tree.Scheduled
	failed := requeued && t.Failed || t.Reason == tree.ReasonAttemptsSpent || t.Reason == tree.ReasonAgeSpent
	switch {
	case outcome == Skip && t.Reason == tree.ReasonEffectInFlight:
		return true
	case outcome == Complete, outcome == Skip:
		return t.State == tree.Completed || t.Reason == tree.ReasonBadResult
	case t.Stopped, t.Reason == tree.ReasonEffectInFlight:
		return t.State != tree.Completed
	case outcome == Retry:
		return failed
	case outcome == Fatal:
		_, reason := r.fatalCause()
		return t.Reason == reason
	case outcome == Cancel:
		return t.State == tree.Cancelled
	case outcome == FanOut:
		return t.NewRound || t.State == tree.Waiting || t.Reason == tree.ReasonBadFanOut || failed
	}
	return requeued && !t.Failed
}

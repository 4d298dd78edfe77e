package view

import (
	"cmp"
	"maps"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pauses"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/onfailure"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
)

// The methods in this file add the plan or result of another node. They replace the receiver's lists, maps and pointers, which
// it may share with the first node's.

// fewExamples is the length of a list of examples in a plan.
const fewExamples = 10

// firstOf joins two lists, up to n elements or as many as one of them has.
func firstOf[T any](n int, a, b []T) []T {
	return orEmpty(slices.Concat(a, b)[:min(len(a)+len(b), max(n, len(a), len(b)))])
}

// sumOf adds two optional values.
func sumOf[T any](a, b *T, add func(*T, T)) *T {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	sum := *a
	add(&sum, *b)
	return &sum
}

func addCount(sum *int64, n int64) { *sum += n }

// Add adds the retry of another node, except for its canary and its differences.
func (r *Retry) Add(o Retry) {
	r.plan = deadletter.SumOfNodes(&r.plan, &o.plan)
	r.Outlook = r.plus(o.Outlook)
	r.Matched = sumOf(r.Matched, o.Matched, addCount)
	r.Unselected = sumOf(r.Unselected, o.Unselected, (*Unselected).add)
	r.orphanAdvice = slices.Concat(r.orphanAdvice, o.orphanAdvice)
	r.localRuns = firstOf(fewExamples, r.localRuns, o.localRuns)
	r.summarize()
}

func (u *Unselected) add(o Unselected) {
	u.Count, u.Causes = u.Count+o.Count, slices.Clone(u.Causes)
	u.Kept, u.KeptIDs = u.Kept+o.Kept, firstOf(fewExamples, u.KeptIDs, o.KeptIDs)
	u.Rejected, u.RejectedIDs = u.Rejected+o.Rejected, firstOf(fewExamples, u.RejectedIDs, o.RejectedIDs)
	for _, c := range o.Causes {
		if i := slices.IndexFunc(u.Causes, func(known CauseShare) bool { return known.ID == c.ID }); i >= 0 {
			u.Causes[i].Count, u.Causes[i].Estimated = u.Causes[i].Count+c.Count, u.Causes[i].Estimated || c.Estimated
		} else {
			u.Causes = append(u.Causes, c)
		}
	}
	slices.SortStableFunc(u.Causes, func(a, b CauseShare) int { return cmp.Compare(b.Count, a.Count) })
}

func (s *RefusalSummary) addRefusals(o RefusalSummary) {
	refused := map[deadletter.RefusedBecause]int{}
	maps.Copy(refused, s.Refused)
	for because, n := range o.Refused {
		refused[because] += n
	}
	s.Refused, s.Refusals = refused, firstOf(maxRefusals, s.Refusals, o.Refusals)
}

// Add adds the delete of another node.
func (d *Delete) Add(o Delete) {
	d.Blocks = cmp.Or(d.Blocks, o.Blocks) // only the home node has any
	d.FailureJobs = onfailure.Sum(d.FailureJobs, o.FailureJobs)
	d.Matched, d.Children, d.Stalled, d.Kept = d.Matched+o.Matched, d.Children+o.Children, d.Stalled+o.Stalled, d.Kept+o.Kept
	d.Undos, d.Protected = d.Undos+o.Undos, d.Protected+o.Protected
	d.Affected = d.Affected.Plus(o.Affected)
	d.Orphans, d.Deleted, d.Resumed, d.Requiring = d.Orphans+o.Orphans, d.Deleted+o.Deleted, d.Resumed+o.Resumed, d.Requiring+o.Requiring
	d.Cancelled, d.AtLeast, d.Partial = d.Cancelled+o.Cancelled, d.AtLeast || o.AtLeast, d.Partial || o.Partial
	d.addRefusals(o.RefusalSummary)
}

// Add adds the change of another node.
func (k *Keep) Add(o Keep) {
	k.Matched, k.Changed = sumOf(k.Matched, o.Matched, addCount), k.Changed+o.Changed
	k.Expiry.Add(o.Expiry)
	k.addRefusals(o.RefusalSummary)
}

// Add adds what expires on another node.
func (e *Expiry) Add(o Expiry) {
	e.FailureJobs = onfailure.Sum(e.FailureJobs, o.FailureJobs)
	*e = Expiry{e.Expired + o.Expired, e.Stalled + o.Stalled, e.Requiring + o.Requiring, e.AtLeast || o.AtLeast, e.FailureJobs, e.Affected.Plus(o.Affected)}
}

// Add adds the decision of another node.
func (d *Decision) Add(o Decision) {
	d.Blocks = cmp.Or(d.Blocks, o.Blocks) // only the home node has any
	d.FailureJobs = onfailure.Sum(d.FailureJobs, o.FailureJobs)
	d.Outlook = d.plus(o.Outlook)
	d.Expired += o.Expired
	d.Final = d.Final || o.Final
	d.Affected = d.Affected.Plus(o.Affected)
	d.Undecided += o.Undecided
	d.LeftUndecided += o.LeftUndecided
	d.Matched, d.Changed, d.Finalizers = d.Matched+o.Matched, d.Changed+o.Changed, d.Finalizers+o.Finalizers
	d.Cancelled, d.DeadParents, d.Orphans = d.Cancelled+o.Cancelled, d.DeadParents+o.DeadParents, d.Orphans+o.Orphans
	d.addRefusals(o.RefusalSummary)
}

// Add adds the edit of another node.
func (e *Edit) Add(o Edit) {
	e.Running, e.DedupKeys = e.Running+o.Running, e.DedupKeys+o.DedupKeys
	e.FailureJobsLeft = onfailure.Sum(e.FailureJobsLeft, o.FailureJobsLeft)
	e.ID, e.Edited, e.Retry = 0, e.Edited || o.Edited, sumOf(e.Retry, o.Retry, (*Retry).Add)
	e.Matched, e.Changed, e.Written, e.Retried = e.Matched+o.Matched, e.Changed+o.Changed, e.Written+o.Written, e.Retried+o.Retried
	e.Diffs, e.Refusals = firstOf(fewExamples, e.Diffs, o.Diffs), firstOf(maxRefusals, e.Refusals, o.Refusals)
}

// Add adds the plan of another node.
func (j *JobBulk) Add(o JobBulk) {
	j.Lifts, j.ChildlessKinds = pauses.Merge(j.Lifts, o.Lifts), sumChildless(j.ChildlessKinds, o.ChildlessKinds)
	j.Findings = gate.Merge(j.Findings, o.Findings)
	j.Unevaluated += o.Unevaluated
	j.Pipelines += o.Pipelines
	j.Runs = slices.Concat(j.Runs, o.Runs)
	j.FailureJobs = onfailure.Sum(j.FailureJobs, o.FailureJobs)
	j.FailureJobsLeft = onfailure.Sum(j.FailureJobsLeft, o.FailureJobsLeft)
	j.Matched, j.Parents, j.Childless = j.Matched+o.Matched, j.Parents+o.Parents, j.Childless+o.Childless
	j.NotLive, j.NotLiveErrors = orEmpty(slices.Concat(j.NotLive, o.NotLive)), slices.Concat(j.NotLiveErrors, o.NotLiveErrors)
	a, b := j.Reached, o.Reached
	j.Reached = Reach{
		a.Jobs + b.Jobs, a.Ready + b.Ready, a.Scheduled + b.Scheduled, a.Running + b.Running, a.Waiting + b.Waiting, a.Held + b.Held,
	}
	j.Above.Run, j.Above.Cancelled = j.Above.Run+o.Above.Run, j.Above.Cancelled+o.Above.Cancelled
	j.Above.First = slices.Concat(j.Above.First, o.Above.First)
}

// Add adds the signals of another node.
func (s *SentSignals) Add(o SentSignals) {
	s.Outlook = s.plus(o.Outlook)
	s.Failing += o.Failing
	s.Unevaluated += o.Unevaluated
	s.FailureJobs = onfailure.Sum(s.FailureJobs, o.FailureJobs)
	s.Matched, s.Delivered, s.Skipped = s.Matched+o.Matched, s.Delivered+o.Delivered, s.Skipped+o.Skipped
}

func sumChildless(a, b []control.ChildlessKind) []control.ChildlessKind {
	sum := slices.Clone(a)
	for _, more := range b {
		if i := slices.IndexFunc(sum, func(k control.ChildlessKind) bool { return k.Kind == more.Kind }); i >= 0 {
			sum[i].Jobs, sum[i].IDs = sum[i].Jobs+more.Jobs, firstOf(3, sum[i].IDs, more.IDs)
		} else {
			sum = append(sum, more)
		}
	}
	slices.SortStableFunc(sum, func(a, b control.ChildlessKind) int { return cmp.Compare(b.Jobs, a.Jobs) })
	return sum
}

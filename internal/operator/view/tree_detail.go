package view

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/store/inspect/runs"
	"github.com/coppicehq/coppice/internal/store/live/attempt"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// TreeDetail is a job with its descendants.
type TreeDetail struct {
	Tree    tree.ID              `json:"tree"`
	States  map[tree.State]int64 `json:"states"`          // jobs of the whole tree
	AtLeast bool                 `json:"states_at_least"` // there are more than States counts
	Job     Branch               `json:"job"`
	Orphans []browse.Orphans     `json:"orphans,omitempty"` // dead letters below jobs that are gone
	// Incomplete means that the tree has completed without some of its jobs, at any depth.
	Incomplete bool `json:"incomplete,omitempty"`
	// MorePages means that a paged job will add to the tree, so that States has no total.
	MorePages bool `json:"more_pages,omitempty"`
	// MaxRunning is how many jobs of the tree may run at once, if it has a limit.
	MaxRunning int `json:"max_running,omitempty"`
	// BlockingPath leads from Job to a dead letter that blocks it. Only [TreeDetail.Summarize] sets it.
	BlockingPath []tree.ID `json:"blocking_path,omitempty"`
	// FailureJob was inserted when the tree last failed.
	FailureJob *FailureJob `json:"failure_job,omitempty"`
	// EndStates are what a retry or rerun of the tree has to respect.
	EndStates []EndState `json:"end_states,omitempty"`
	// Warnings say that a step did not get all params of its run, or that its result may be misread.
	Warnings []string `json:"warnings,omitempty"`
	// Failure is what Job was inserted for, if it is a failure job.
	Failure *tree.Failure `json:"failure,omitempty"`
	RunLabel

	// Needs has the first 100 steps that wait for needs, are outdated, have waivers, or block other runs.
	Needs []tree.StepNeeds `json:"needs,omitempty"`
}

// Branch is one job of a [TreeDetail], with the children that are listed below it.
type Branch struct {
	Child
	Children []Branch             `json:"children"`
	Hidden   map[tree.State]int64 `json:"hidden,omitempty"`  // children that are not listed
	Gone     int64                `json:"gone,omitempty"`    // finished children that are not in the history
	Closed   bool                 `json:"closed,omitempty"`  // its children were not read, because of the depth or size limit
	Summary  *BranchSummary       `json:"summary,omitempty"` // set by [TreeDetail.Summarize]
}

// maxTreeJobs limits the jobs of a [TreeDetail], whatever its depth and width: each expanded parent costs two queries.
const maxTreeJobs = 500

// maxCounted limits how many live children of one parent are counted by state.
const maxCounted = 50_000

// Uncounted is the key in [Branch.Hidden] for the live children that were not counted by state.
const Uncounted tree.State = "live"

// ReadTree reads the tree below a job, to the given depth and with at most the given number of children per parent.
// It reads breadth first, and the most notable jobs of a level first, so that the limit on its size cuts off what
// matters least. The error matches store.ErrNotFound if the job does not exist.
func ReadTree(ctx context.Context, st *store.Store, id tree.ID, depth, children int) (*TreeDetail, error) {
	job, err := st.Job(ctx, id)
	if err != nil {
		return nil, err
	}
	counts, err := st.TreeCounts(ctx, job.RootID)
	if err != nil {
		return nil, err
	}
	t := &TreeDetail{Tree: job.RootID, States: counts.States, AtLeast: counts.More}
	if t.Incomplete, err = control.IsTreeIncomplete(ctx, pgdb.Of(st), job.RootID); err != nil {
		return nil, err
	}
	if t.MaxRunning, err = maxRunningOf(ctx, st, job); err != nil {
		return nil, err
	}
	if mayBeInRun(job.ID, job.RootID, job.Kind, job.Queue) {
		labels, err := runs.Labels(ctx, pgdb.Of(st), []tree.ID{job.RootID}, nil)
		if err != nil {
			return nil, err
		}
		t.Run = labels[job.RootID]
	}
	if t.Warnings, err = attempt.Warnings(ctx, pgdb.Of(st), job.RootID); err != nil {
		return nil, err
	}
	if err := t.linkFailure(ctx, st, job); err != nil {
		return nil, err
	}
	if job.ID == job.RootID && counts.States[tree.Dead] > 0 {
		if t.Orphans, err = browse.CountOrphans(ctx, pgdb.Of(st), job.RootID, children); err != nil {
			return nil, err
		}
	}
	stalledBy, err := st.StalledJobs(ctx, job.RootID)
	if err != nil {
		return nil, err
	}
	t.Job = newBranch(asChild(job), stalledBy)
	capacity := maxTreeJobs
	for level := []*Branch{&t.Job}; len(level) > 0; depth-- {
		var next []*Branch
		for _, b := range level {
			if b.Counters == nil {
				continue
			}
			if b.Closed = depth <= 0 || capacity <= 0; b.Closed {
				continue
			}
			if err := b.expand(ctx, st, t.Tree, min(children, capacity), stalledBy); err != nil {
				return nil, err
			}
			capacity -= len(b.Children)
			for i := range b.Children {
				next = append(next, &b.Children[i])
			}
		}
		slices.SortStableFunc(next, func(a, b *Branch) int { return cmp.Compare(a.rank(), b.rank()) })
		level = next
	}
	return t, t.addPages(ctx, st)
}

func asChild(j *store.JobRow) store.NotableChild {
	after, _ := json.Marshal(j.After) // strings always encode
	return store.NotableChild{
		ChildRow: store.ChildRow{
			Place: j.Place, ID: j.ID, Kind: j.Kind, State: j.State, Queue: j.Queue, ChildKey: j.ChildKey, Held: j.Held, Closing: j.Closing,
			Round: j.Round, Attempt: j.Attempt, MaxAttempts: j.MaxAttempts, Reason: j.Reason, Counters: j.Counters, LastError: j.Error,
			After: store.KeyList(after), Blocked: j.Blocked, Skipped: j.Skipped, Paged: j.Paged, MorePages: j.MorePages,
		},
		Stalled: j.State == tree.Waiting && j.StalledAt != nil && j.Closing == "",
	}
}

func newBranch(c store.NotableChild, stalledBy map[tree.ID]tree.ID) Branch {
	b := Branch{Child: NewChild(c.ChildRow), Children: []Branch{}}
	b.Stalled, b.StalledBy = c.Stalled, stalledBy[c.ID]
	return b
}

// rank orders branches as store.NotableChildren does, most notable first.
func (b *Branch) rank() int {
	switch {
	case b.State == tree.Dead:
		return 0
	case b.Stalled || b.StalledBy != 0:
		return 1
	case b.State.Live():
		return 2
	}
	return 3
}

// expand reads the most notable children, and counts the others.
func (b *Branch) expand(ctx context.Context, st *store.Store, root tree.ID, limit int, stalledBy map[tree.ID]tree.ID) error {
	rows, err := st.NotableChildren(ctx, root, b.ID, limit)
	if err != nil {
		return err
	}
	if b.Hidden, err = browse.LiveStates(ctx, pgdb.Of(st), root, b.ID, maxCounted); err != nil {
		return err
	}
	if b.Counters.Pending > maxCounted {
		b.Hidden[Uncounted] = int64(b.Counters.Pending) - maxCounted
	}
	b.Hidden[tree.Completed] = int64(b.Counters.Completed)
	b.Hidden[tree.Cancelled] = int64(b.Counters.Cancelled)
	b.Hidden[tree.Dead] = int64(b.Counters.Dead)
	for _, r := range rows {
		b.Children = append(b.Children, newBranch(r, stalledBy))
		b.Hidden[r.State]--
	}
	// A count is negative if a child changed state between the queries.
	maps.DeleteFunc(b.Hidden, func(_ tree.State, n int64) bool { return n <= 0 })
	if len(rows) < limit { // all stored children were read, so the other finished ones have left the history
		b.Gone = b.Hidden[tree.Completed] + b.Hidden[tree.Cancelled]
		clear(b.Hidden)
	}
	return nil
}

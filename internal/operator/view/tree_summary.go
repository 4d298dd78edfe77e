package view

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// BranchSummary is what a picture or a timeline of a tree shows of one job.
type BranchSummary struct {
	Timing
	Subtree *Totals      `json:"subtree,omitempty"` // its descendants at every depth
	Groups  []ChildGroup `json:"groups,omitempty"`  // all its children, listed or not, unless the branch is closed
}

// ChildGroup is the children of a job that have the same kind and state. The children that were not examined, or have
// left the history, form groups without a kind, in which the live ones have the state [Uncounted].
type ChildGroup struct {
	Kind      string     `json:"kind,omitempty"`
	State     tree.State `json:"state"`
	Jobs      int64      `json:"jobs"`
	First     tree.ID    `json:"first,omitempty"` // the oldest
	StartedAt *time.Time `json:"started_at"`      // the earliest start
	EndedAt   *time.Time `json:"ended_at"`        // the latest end
}

// Summarize sets the blocking path and the summary of each branch, with a fixed number of bounded queries.
func (t *TreeDetail) Summarize(ctx context.Context, st *store.Store) error {
	branches := map[tree.ID]*Branch{}
	var parents, expanded []tree.ID
	for todo := []*Branch{&t.Job}; len(todo) > 0; todo = todo[1:] {
		b := todo[0]
		branches[b.ID], b.Summary = b, &BranchSummary{}
		todo = append(todo, pgdb.Pointers(b.Children)...)
		if b.Counters != nil {
			if parents = append(parents, b.ID); !b.Closed {
				expanded = append(expanded, b.ID)
			}
		}
	}
	jobs, err := st.Summaries(ctx, slices.Collect(maps.Keys(branches)))
	if err != nil {
		return err
	}
	for _, j := range jobs {
		branches[j.ID].Summary.Timing = newTiming(j)
	}
	db := pgdb.Of(st)
	totals, err := browse.Subtrees(ctx, db, t.Tree, t.Job.ID, parents)
	if err != nil {
		return fmt.Errorf("count the subtrees of job %d: %w", t.Job.ID, err)
	}
	for _, id := range parents {
		branches[id].Summary.Subtree = new(Totals(totals[id]))
	}
	groups, err := browse.Groups(ctx, db, t.Tree, expanded)
	if err != nil {
		return fmt.Errorf("group the descendants of job %d: %w", t.Job.ID, err)
	}
	for _, g := range groups {
		s := branches[g.Parent].Summary
		s.Groups = append(s.Groups, ChildGroup{g.Kind, g.State, g.Jobs, g.First, g.StartedAt, g.EndedAt})
	}
	for _, id := range expanded {
		branches[id].groupRest()
	}
	if t.Job.StalledBy != 0 {
		path, err := browse.Path(ctx, db, t.Job.StalledBy)
		if err != nil {
			return fmt.Errorf("read ancestors of job %d: %w", t.Job.StalledBy, err)
		}
		t.BlockingPath = slices.DeleteFunc(path, func(id tree.ID) bool { return id < t.Job.ID })
	}
	return nil
}

// groupRest adds groups for the children that the counters have and the groups lack. Children that ended after the
// counters were read are in the groups already.
func (b *Branch) groupRest() {
	c := b.Counters
	rest := map[tree.State]int64{tree.Dead: int64(c.Dead), tree.Cancelled: int64(c.Cancelled), tree.Completed: int64(c.Completed)}
	total := int64(c.Pending + c.Dead + c.Cancelled + c.Completed)
	for _, g := range b.Summary.Groups {
		rest[g.State] -= g.Jobs
		total -= g.Jobs
	}
	rest[Uncounted] = total
	for _, state := range []tree.State{tree.Dead, tree.Cancelled, tree.Completed, Uncounted} {
		if n := min(rest[state], total); n > 0 {
			b.Summary.Groups = append(b.Summary.Groups, ChildGroup{State: state, Jobs: n})
			total -= n
		}
	}
}

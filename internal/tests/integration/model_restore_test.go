package integration_test

import (
	"slices"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

// terminating reports whether a live job or one of its live ancestors is terminating.
func (c *deadModel) terminating(s *deadModelJob) bool {
	for ; s != nil && s.State.Live(); s = c.jobs[s.Parent] {
		if s.Closing {
			return true
		}
	}
	return false
}

// restorePath is the predicted effect of restoring one entry.
type restorePath struct {
	refused  *deadletter.Refusal
	detached *deadModelJob // the orphan that becomes a root
	reopened []*deadModelJob
	path     []*deadModelJob // the entry and its ancestors that are dead
}

func (c *deadModel) predictPath(id tree.ID, o deadletter.RestoreOptions) (out restorePath) {
	s := c.jobs[id]
	if s.State != tree.Dead {
		out.refused = &deadletter.Refusal{ID: id, Because: deadletter.RefusedNotDead, State: s.State}
		return out
	}
	var orphan *deadModelJob
	var upToOrphan []*deadModelJob
	for {
		if s.State == tree.Dead {
			out.path = append(out.path, s)
		}
		p := c.jobs[s.Parent]
		if p == nil {
			return out
		}
		because := deadletter.RefusedBecause("")
		switch {
		case p.State == tree.Dead:
		case p.State.Live():
			if c.terminating(p) {
				out.refused = &deadletter.Refusal{ID: id, Because: deadletter.RefusedClosing, Ancestor: p.ID}
			}
			return out
		case p.State == tree.Cancelled:
			because = deadletter.RefusedCancelled
		case p.State != tree.Completed:
			because = deadletter.RefusedGone
		case !o.Reopen:
			because = deadletter.RefusedOrphan
		case len(c.filter(func(x *deadModelJob) bool { return x.Parent == p.ID && x.State == tree.Completed })) < p.Completed, p.missing,
			p.requires && len(c.filter(func(x *deadModelJob) bool { return x.Parent == p.ID && x.State == tree.Dead })) < p.Dead:
			because = deadletter.RefusedResultsGone
		default:
			out.reopened = append(out.reopened, p)
		}
		if orphan == nil && !p.State.Live() && p.State != tree.Dead {
			orphan, upToOrphan = s, slices.Clone(out.path)
		}
		if because != "" {
			if !o.Detach {
				out.refused = &deadletter.Refusal{ID: id, Because: because, Ancestor: p.ID}
				return out
			}
			return restorePath{detached: orphan, path: upToOrphan}
		}
		s = p
	}
}

// suspend makes a live finalizer wait again.
func (s *deadModelJob) suspend(want *deadletter.Restored) {
	switch s.State {
	case tree.Running:
		want.Stopped++
		want.Again++
	case tree.Ready:
		want.Again++
	}
	s.State = tree.Waiting
}

func (c *deadModel) restoreSome(t *rapid.T) {
	ids := c.drawDead(t)
	o := deadletter.RestoreOptions{
		Again: true, // a walk restores some jobs many times
		Only:  rapid.Bool().Draw(t, "only"), Detach: rapid.IntRange(0, 3).Draw(t, "detach") == 0, Reopen: rapid.IntRange(0, 2).Draw(t, "reopen") == 0,
	}
	var plan *deadletter.RestorePlan
	var err error
	if rapid.IntRange(0, 3).Draw(t, "plan") == 0 {
		plan, err = deadletter.PlanRestore(c.T.Context(), pgdb.Of(c), ids, o)
		require.NoError(t, err)
	}
	got, err := deadletter.Restore(c.T.Context(), pgdb.Of(c), ids, o, storetest.Actor())
	require.NoError(t, err)
	want := c.restore(ids, o)
	c.cascade()
	got.Roots, got.Woken, got.Workers = nil, nil, nil
	storetest.ClearUnexported(got)
	require.Equal(t, want, got)
	if plan != nil {
		plan.Roots, plan.Woken, plan.Workers = nil, nil, nil
		storetest.ClearUnexported(&plan.Restored)
		require.Equal(t, *want, plan.Restored, "the plan")
	}
}

// restore applies a restore to the model and returns the expected result.
func (c *deadModel) restore(ids []tree.ID, o deadletter.RestoreOptions) *deadletter.Restored {
	want := &deadletter.Restored{}
	var paths []restorePath
	for i, id := range ids {
		if slices.Contains(ids[:i], id) {
			continue
		}
		if entry := c.predictPath(id, o); entry.refused != nil {
			want.Refused = append(want.Refused, *entry.refused)
		} else {
			paths = append(paths, entry)
		}
	}
	detached, reopened, back := map[tree.ID]bool{}, map[tree.ID]*deadModelJob{}, map[tree.ID]bool{}
	for _, entry := range paths {
		if entry.detached != nil {
			detached[entry.detached.ID] = true
		}
		for _, p := range entry.reopened {
			reopened[p.ID] = p
		}
		for _, s := range entry.path {
			back[s.ID] = true
		}
	}
	for id := range detached {
		c.jobs[id].Parent = 0
		c.reroot(c.jobs[id], id)
	}
	for _, p := range reopened {
		dead := len(c.filter(func(x *deadModelJob) bool { return x.Parent == p.ID && x.State == tree.Dead }))
		p.Removed += p.Dead - dead
		p.Dead = dead
		p.State = tree.Waiting
		if above := c.jobs[p.Parent]; above != nil {
			above.Pending++
			above.Completed--
			if above.State.Live() && reopened[above.ID] == nil {
				above.suspend(want)
			}
		}
	}
	trees := map[tree.ID]bool{}
	entries := 0
	for _, entry := range paths {
		trees[entry.path[0].Root] = true
		if !slices.ContainsFunc(entry.path[1:], func(s *deadModelJob) bool {
			return slices.ContainsFunc(paths, func(other restorePath) bool { return other.path[0] == s })
		}) {
			entries++
		}
	}
	want.Trees, want.Entries = len(trees), len(trees)
	if o.Only {
		want.Entries = entries
	}
	// In id order, ancestors come first.
	for _, s := range c.in(tree.Dead) {
		p := c.jobs[s.Parent]
		switch {
		case !trees[s.Root]:
		case o.Only:
			if p != nil && back[p.ID] && slices.ContainsFunc(paths, func(l restorePath) bool { return c.isBelow(s, l.path[0]) }) {
				back[s.ID] = true
			}
		default:
			back[s.ID] = p == nil || p.State.Live() && !c.terminating(p) || p.State == tree.Dead && back[p.ID]
		}
	}
	for _, s := range c.in(tree.Dead) {
		if !back[s.ID] {
			continue
		}
		want.Jobs++
		if p := c.jobs[s.Parent]; p != nil {
			p.Pending++
			p.Dead--
			if p.State.Live() && !back[p.ID] && reopened[p.ID] == nil {
				p.suspend(want)
			}
		}
	}
	for id := range back {
		if s := c.jobs[id]; back[id] {
			s.State, s.aged = tree.Ready, false
			if s.Finalizer && (s.Pending > 0 || s.step || !s.tolerated()) {
				s.State = tree.Waiting
				want.Waiting++
			}
			if s.cancelIfMissing(); s.missing {
				want.Cancelled++
			}
		}
	}
	want.Detached, want.Reopened = len(detached), len(reopened)
	want.Left = len(c.filter(func(s *deadModelJob) bool { return s.State == tree.Dead && trees[s.Root] }))
	return want
}

func (c *deadModel) isBelow(s, top *deadModelJob) bool {
	for ; s != nil; s = c.jobs[s.Parent] {
		if s == top {
			return true
		}
	}
	return false
}

func (c *deadModel) reroot(s *deadModelJob, root tree.ID) {
	s.Root = root
	for _, child := range c.children(s) {
		if child.State != "" && s.State != "" {
			c.reroot(child, root)
		}
	}
}

package integration_test

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/coppicehq/coppice/internal/store/storetest"
	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// stem is a job as the model of dead letters has it.
type stem struct {
	ID        tree.ID
	Parent    tree.ID
	Root      tree.ID
	State     tree.State // "": gone without a trace
	Closing   bool
	Priority  int
	Finalizer bool
	Pending   int
	Completed int
	Dead      int
	Cancelled int
	Removed   int
	Kept      bool

	as       tree.State // what it becomes when it has closed
	policy   tree.DeadPolicy
	tolerate int
	share    float64
	aged     bool
	seq      int64 // of the claim that holds
}

// copse is a store of trees and their dead letters in memory, without SQL and without concurrency.
type copse struct {
	*storetest.Fixture
	w      tree.WorkerID
	stems  map[tree.ID]*stem
	claims []store.Claim
	steps  int
}

func (c *copse) some(is func(*stem) bool) []*stem {
	var out []*stem
	for _, id := range slices.Sorted(maps.Keys(c.stems)) {
		if is(c.stems[id]) {
			out = append(out, c.stems[id])
		}
	}
	return out
}

func (c *copse) in(states ...tree.State) []*stem {
	return c.some(func(s *stem) bool { return slices.Contains(states, s.State) })
}

func (c *copse) below(s *stem) []*stem { return c.some(func(x *stem) bool { return x.Parent == s.ID }) }

func (s *stem) tolerated() bool {
	all := s.Pending + s.Completed + s.Dead + s.Cancelled + s.Removed
	return s.policy == tree.Proceed || s.Dead <= s.tolerate || float64(s.Dead) <= s.share*float64(all)
}

// look makes a finalizer that waits go on if it may.
func (s *stem) look() {
	if s.State == tree.Waiting && s.Pending == 0 && !s.Closing && s.tolerated() {
		s.State = tree.Ready
	}
}

// end takes a job out of the live table.
func (c *copse) end(s *stem, as tree.State, trace bool) {
	s.State, s.Closing, s.Kept, s.aged = as, false, false, false
	if !trace {
		s.State = ""
	}
	p := c.stems[s.Parent]
	if p == nil {
		return
	}
	p.Pending--
	switch as {
	case tree.Completed:
		p.Completed++
	case tree.Cancelled:
		p.Cancelled++
	default:
		p.Dead++
		if p.policy == tree.Fail && p.State == tree.Waiting && !p.Closing && !p.tolerated() {
			p.Closing, p.as = true, tree.Dead
		}
	}
	p.look()
}

// sweep closes what closes, on both sides.
func (c *copse) sweep() {
	for again := true; again; {
		again = false
		for _, s := range c.some(func(s *stem) bool { return s.Closing && s.State != tree.Running }) {
			for _, kid := range c.below(s) {
				if kid.State.Live() && !kid.Closing {
					kid.Closing, kid.as, again = true, s.as, true
				}
			}
			if s.Pending == 0 {
				c.end(s, s.as, true)
				again = true
			}
		}
	}
	roots, _, err := c.ClosingTrees(c.T.Context(), 0, 100)
	require.NoError(c.T, err)
	for _, root := range roots {
		_, err := c.Sweep(c.T.Context(), root)
		require.NoError(c.T, err)
	}
}

// grow draws a tree.
func (c *copse) grow(t *rapid.T, depth int, stems *[]*stem, parents *[]int, parent int) *tree.Node {
	s := &stem{
		State:    tree.Ready,
		policy:   rapid.SampledFrom([]tree.DeadPolicy{tree.Wait, tree.Proceed, tree.Proceed, tree.Fail}).Draw(t, "policy"),
		tolerate: max(0, rapid.IntRange(-3, 1).Draw(t, "tolerate")),
		share:    rapid.SampledFrom([]float64{0, 0, 0.25, 0.5}).Draw(t, "share"),
	}
	n := tree.New(storetest.Task{}, tree.OnDead(s.policy), tree.Tolerate(s.tolerate), tree.TolerateRatio(s.share))
	place := len(*stems)
	*stems, *parents = append(*stems, s), append(*parents, parent)
	if depth > 0 && rapid.IntRange(0, 3).Draw(t, "finalizes") > 0 {
		s.Finalizer, s.State, s.Pending = true, tree.Waiting, rapid.IntRange(1, 3).Draw(t, "kids")
		for range s.Pending {
			n.Add(c.grow(t, depth-1, stems, parents, place))
		}
	}
	return n
}

func (c *copse) plant(t *rapid.T) {
	if len(c.in(tree.Ready, tree.Running, tree.Waiting)) > 25 {
		t.Skip("enough")
	}
	var stems []*stem
	var parents []int
	for i, id := range c.MustInsert(c.grow(t, 3, &stems, &parents, -1)) {
		s := stems[i]
		s.ID, s.Root = id, id
		if p := parents[i]; p >= 0 {
			s.Parent, s.Root = stems[p].ID, stems[p].Root
		}
		c.stems[id] = s
	}
}

func (c *copse) take(t *rapid.T) {
	for _, got := range c.MustClaim(c.w, tree.DefaultQueue, rapid.IntRange(1, 6).Draw(t, "limit")) {
		s := c.stems[got.ID]
		require.Equal(t, tree.Ready, s.State)
		s.State, s.seq = tree.Running, got.Seq
		c.claims = append(c.claims, got)
	}
}

func (c *copse) finishOne(t *rapid.T) {
	if len(c.claims) == 0 {
		t.Skip("nothing was claimed")
	}
	i := rapid.IntRange(0, len(c.claims)-1).Draw(t, "claim")
	claim := c.claims[i]
	c.claims = slices.Delete(c.claims, i, i+1)
	e, trace := storetest.Completed(&claim), true
	switch rapid.IntRange(0, 6).Draw(t, "end") {
	case 0:
		e.Keep, trace = false, false
	case 1:
		e = storetest.Outcome(&claim, store.EndCancelled)
	case 2:
		e = storetest.Failed(&claim)
	case 3, 4:
		e = storetest.Dead(&claim)
	}
	got, err := c.Settle(c.T.Context(), c.w, []store.Ending{e})
	require.NoError(t, err)
	s := c.stems[claim.ID]
	if s.State != tree.Running || s.seq != claim.Seq {
		require.Len(t, got.Lost, 1, "its claim is void")
		return
	}
	require.Empty(t, got.Lost)
	switch {
	case e.End == store.EndCompleted:
		c.end(s, tree.Completed, trace)
	case s.Closing:
		c.end(s, s.as, true)
	case e.End == store.EndCancelled:
		c.end(s, tree.Cancelled, true)
	case e.End == store.EndDead:
		c.end(s, tree.Dead, true)
	default:
		s.State = tree.Ready
	}
	c.sweep()
}

func (c *copse) fanOut(t *rapid.T) {
	var may []store.Claim
	for _, claim := range c.claims {
		if s := c.stems[claim.ID]; s.State == tree.Running && s.seq == claim.Seq && !s.Closing {
			may = append(may, claim)
		}
	}
	if len(may) == 0 || len(c.stems) > 60 {
		t.Skip("nobody could")
	}
	claim := rapid.SampledFrom(may).Draw(t, "claim")
	var stems []*stem
	var parents []int
	var nodes []*tree.Node
	for range rapid.IntRange(1, 2).Draw(t, "children") {
		nodes = append(nodes, c.grow(t, 1, &stems, &parents, -1))
	}
	plan, err := tree.NewFanOut(nodes...)
	require.NoError(t, err)
	got, err := c.FanOut(c.T.Context(), c.w, claim.Fence, plan)
	require.NoError(t, err)
	require.False(t, got.Lost)
	s := c.stems[claim.ID]
	s.State, s.Finalizer = tree.Waiting, true
	ids, err := c.QueryIDs(`SELECT id FROM coppice.jobs WHERE id > $1 ORDER BY id`, slices.Max(slices.Collect(maps.Keys(c.stems))))
	require.NoError(t, err)
	require.Len(t, ids, len(stems))
	for i, id := range ids {
		stems[i].ID, stems[i].Parent, stems[i].Root = id, s.ID, s.Root
		if p := parents[i]; p >= 0 {
			stems[i].Parent = ids[p]
		} else {
			s.Pending++
		}
		c.stems[id] = stems[i]
	}
}

// fell cancels, or dead-letters by hand.
func (c *copse) fell(t *rapid.T) {
	live := c.in(tree.Ready, tree.Running, tree.Waiting)
	if len(live) == 0 {
		t.Skip("nothing lives")
	}
	s := rapid.SampledFrom(live).Draw(t, "job")
	as, act := tree.Cancelled, c.CancelWithProgress
	if rapid.IntRange(0, 2).Draw(t, "by hand") > 0 {
		as, act = tree.Dead, c.DeadLetter
	}
	_, err := act(c.T.Context(), s.ID, store.ScopeBranch, storetest.Actor(), nil)
	require.NoError(t, err)
	if !s.Closing {
		s.Closing, s.as = true, as
	}
	c.sweep()
}

// drawDead draws ids, most of them of dead letters.
func (c *copse) drawDead(t *rapid.T) []tree.ID {
	all := c.in(tree.Dead)
	if len(all) == 0 {
		t.Skip("nothing is dead")
	}
	var ids []tree.ID
	for range rapid.IntRange(1, 3).Draw(t, "entries") {
		if rapid.IntRange(0, 9).Draw(t, "any") == 0 {
			all = c.some(func(*stem) bool { return true })
		}
		ids = append(ids, rapid.SampledFrom(all).Draw(t, "entry").ID)
	}
	return ids
}

func (c *copse) remove(t *rapid.T) {
	ids := c.drawDead(t)
	got, err := c.DeleteDead(c.T.Context(), ids, storetest.Actor())
	require.NoError(t, err)
	gone := map[tree.ID]bool{}
	var refused []store.Refusal
	for i, id := range ids {
		switch s := c.stems[id]; {
		case slices.Contains(ids[:i], id):
		case s.State != tree.Dead:
			refused = append(refused, store.Refusal{ID: id, Because: store.RefusedNotDead, State: s.State})
		case s.Pending > 0:
			refused = append(refused, store.Refusal{ID: id, Because: store.RefusedLiveChildren})
		default:
			gone[id] = true
		}
	}
	require.Equal(t, refused, got.Refused)
	require.Equal(t, len(gone), got.Entries)
	c.forget(gone)
}

func (c *copse) forget(gone map[tree.ID]bool) {
	for id := range gone {
		s := c.stems[id]
		s.State, s.Kept, s.aged = "", false, false
		if p := c.stems[s.Parent]; p != nil && !gone[p.ID] && (p.State.Live() || p.State == tree.Dead) {
			p.Dead--
			p.Removed++
			p.look()
		}
	}
	c.sweep()
}

func (c *copse) purgeAll(t *rapid.T) {
	for _, s := range c.in(tree.Dead) {
		if rapid.Bool().Draw(t, "ages") {
			s.aged = true
			c.Exec(`UPDATE coppice.dead_jobs SET failed_at = now() - interval '1 day' WHERE id = $1`, int64(s.ID))
		}
	}
	got, err := c.PurgeDead(c.T.Context(), tree.DefaultQueue, store.PurgeLimit)
	require.NoError(t, err)
	gone, children := map[tree.ID]bool{}, map[tree.ID]int{}
	due := c.some(func(s *stem) bool { return s.State == tree.Dead && s.aged && !s.Kept && s.Pending == 0 })
	slices.SortFunc(due, func(a, b *stem) int { return cmp.Compare(b.ID, a.ID) })
	for _, s := range due { // children first: nobody becomes an orphan
		if children[s.ID] == s.Dead {
			gone[s.ID] = true
			children[s.Parent]++
		}
	}
	require.Equal(t, len(gone), got.Entries)
	c.forget(gone)
}

func (c *copse) alter(t *rapid.T) {
	ids := c.drawDead(t)
	if rapid.Bool().Draw(t, "edit") {
		priority := rapid.IntRange(-1, 1).Draw(t, "priority")
		err := c.EditDead(c.T.Context(), ids[0], store.DeadEdit{Priority: &priority}, storetest.Actor())
		if s := c.stems[ids[0]]; s.State == tree.Dead {
			require.NoError(t, err)
			s.Priority = priority
		} else {
			require.ErrorIs(t, err, store.ErrNotDead)
		}
		return
	}
	keep := rapid.IntRange(0, 2).Draw(t, "keep") == 0
	n, err := c.KeepDead(c.T.Context(), ids, keep, storetest.Actor())
	require.NoError(t, err)
	for _, id := range ids {
		if s := c.stems[id]; s.State == tree.Dead && s.Kept != keep {
			s.Kept = keep
			n--
		}
	}
	require.Zero(t, n)
}

// closes says whether a live job, or a live ancestor of it, is being closed.
func (c *copse) closes(s *stem) bool {
	for ; s != nil && s.State.Live(); s = c.stems[s.Parent] {
		if s.Closing {
			return true
		}
	}
	return false
}

// outlook is what is to become of an entry of a restore.
type outlook struct {
	refused  *store.Refusal
	detached *stem // the orphan that becomes a root
	reopened []*stem
	path     []*stem // the entry and its ancestors that are dead
}

func (c *copse) outlook(id tree.ID, o store.RestoreOptions) (out outlook) {
	s := c.stems[id]
	if s.State != tree.Dead {
		out.refused = &store.Refusal{ID: id, Because: store.RefusedNotDead, State: s.State}
		return out
	}
	var orphan *stem
	var upToOrphan []*stem
	for {
		if s.State == tree.Dead {
			out.path = append(out.path, s)
		}
		p := c.stems[s.Parent]
		if p == nil {
			return out
		}
		because := store.RefusedBecause("")
		switch {
		case p.State == tree.Dead:
		case p.State.Live():
			if c.closes(p) {
				out.refused = &store.Refusal{ID: id, Because: store.RefusedClosing, Ancestor: p.ID}
			}
			return out
		case p.State == tree.Cancelled:
			because = store.RefusedCancelled
		case p.State != tree.Completed:
			because = store.RefusedGone
		case !o.Reopen:
			because = store.RefusedOrphan
		case len(c.some(func(x *stem) bool { return x.Parent == p.ID && x.State == tree.Completed })) < p.Completed:
			because = store.RefusedResultsGone
		default:
			out.reopened = append(out.reopened, p)
		}
		if orphan == nil && !p.State.Live() && p.State != tree.Dead {
			orphan, upToOrphan = s, slices.Clone(out.path)
		}
		if because != "" {
			if !o.Detach {
				out.refused = &store.Refusal{ID: id, Because: because, Ancestor: p.ID}
				return out
			}
			return outlook{detached: orphan, path: upToOrphan}
		}
		s = p
	}
}

// suspend makes a live finalizer wait again.
func (s *stem) suspend(want *store.Restored) {
	switch s.State {
	case tree.Running:
		want.Stopped++
		want.Again++
	case tree.Ready:
		want.Again++
	}
	s.State = tree.Waiting
}

func (c *copse) bringBack(t *rapid.T) {
	ids := c.drawDead(t)
	o := store.RestoreOptions{
		Again: true, // a walk takes some jobs very often
		Only:  rapid.Bool().Draw(t, "only"), Detach: rapid.IntRange(0, 3).Draw(t, "detach") == 0, Reopen: rapid.IntRange(0, 2).Draw(t, "reopen") == 0,
	}
	var plan *store.RestorePlan
	var err error
	if rapid.IntRange(0, 3).Draw(t, "plan") == 0 {
		plan, err = c.PlanRestore(c.T.Context(), ids, o)
		require.NoError(t, err)
	}
	got, err := c.Restore(c.T.Context(), ids, o, storetest.Actor())
	require.NoError(t, err)
	want := c.restore(ids, o)
	got.Roots, got.Woken, got.Workers = nil, nil, nil
	storetest.ClearUnexported(got)
	require.Equal(t, want, got)
	if plan != nil {
		plan.Roots, plan.Woken, plan.Workers = nil, nil, nil
		storetest.ClearUnexported(&plan.Restored)
		require.Equal(t, *want, plan.Restored, "the plan")
	}
}

// restore says what a restore does, and does it to the model.
func (c *copse) restore(ids []tree.ID, o store.RestoreOptions) *store.Restored {
	want := &store.Restored{}
	var looks []outlook
	for i, id := range ids {
		if slices.Contains(ids[:i], id) {
			continue
		}
		if look := c.outlook(id, o); look.refused != nil {
			want.Refused = append(want.Refused, *look.refused)
		} else {
			looks = append(looks, look)
		}
	}
	detached, reopened, back := map[tree.ID]bool{}, map[tree.ID]*stem{}, map[tree.ID]bool{}
	for _, look := range looks {
		if look.detached != nil {
			detached[look.detached.ID] = true
		}
		for _, p := range look.reopened {
			reopened[p.ID] = p
		}
		for _, s := range look.path {
			back[s.ID] = true
		}
	}
	for id := range detached {
		c.stems[id].Parent = 0
		c.reroot(c.stems[id], id)
	}
	for _, p := range reopened {
		dead := len(c.some(func(x *stem) bool { return x.Parent == p.ID && x.State == tree.Dead }))
		p.Removed += p.Dead - dead
		p.Dead = dead
		p.State = tree.Waiting
		if above := c.stems[p.Parent]; above != nil {
			above.Pending++
			above.Completed--
			if above.State.Live() && reopened[above.ID] == nil {
				above.suspend(want)
			}
		}
	}
	trees := map[tree.ID]bool{}
	entries := 0
	for _, look := range looks {
		trees[look.path[0].Root] = true
		if !slices.ContainsFunc(look.path[1:], func(s *stem) bool {
			return slices.ContainsFunc(looks, func(other outlook) bool { return other.path[0] == s })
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
		p := c.stems[s.Parent]
		switch {
		case !trees[s.Root]:
		case o.Only:
			if p != nil && back[p.ID] && slices.ContainsFunc(looks, func(l outlook) bool { return c.isBelow(s, l.path[0]) }) {
				back[s.ID] = true
			}
		default:
			back[s.ID] = p == nil || p.State.Live() && !c.closes(p) || p.State == tree.Dead && back[p.ID]
		}
	}
	for _, s := range c.in(tree.Dead) {
		if !back[s.ID] {
			continue
		}
		want.Jobs++
		if p := c.stems[s.Parent]; p != nil {
			p.Pending++
			p.Dead--
			if p.State.Live() && !back[p.ID] && reopened[p.ID] == nil {
				p.suspend(want)
			}
		}
	}
	for id := range back {
		if s := c.stems[id]; back[id] {
			s.State, s.Kept, s.aged = tree.Ready, false, false
			if s.Finalizer && (s.Pending > 0 || !s.tolerated()) {
				s.State = tree.Waiting
				want.Waiting++
			}
		}
	}
	want.Detached, want.Reopened = len(detached), len(reopened)
	want.Left = len(c.some(func(s *stem) bool { return s.State == tree.Dead && trees[s.Root] }))
	return want
}

func (c *copse) isBelow(s, top *stem) bool {
	for ; s != nil; s = c.stems[s.Parent] {
		if s == top {
			return true
		}
	}
	return false
}

func (c *copse) reroot(s *stem, root tree.ID) {
	s.Root = root
	for _, kid := range c.below(s) {
		if kid.State != "" && s.State != "" {
			c.reroot(kid, root)
		}
	}
}

// compare holds every row against the model.
func (c *copse) compare(t *rapid.T) {
	c.steps++
	rows, err := c.DB.Pool.Query(c.T.Context(), `
		SELECT id, coalesce(parent_id, 0), root_id, state, closing IS NOT NULL, priority, round > 0, pending, completed, dead, cancelled, removed, false FROM coppice.jobs
		UNION ALL SELECT id, coalesce(parent_id, 0), root_id, state, false, priority, round > 0, pending, completed, dead, cancelled, removed, kept FROM coppice.dead_jobs
		UNION ALL SELECT id, coalesce(parent_id, 0), root_id, state, false, priority, round > 0, pending, completed, dead, cancelled, removed, false FROM coppice.history`)
	require.NoError(t, err)
	got, err := pgx.CollectRows(rows, func(row pgx.CollectableRow) (s stem, err error) {
		err = row.Scan(&s.ID, &s.Parent, &s.Root, &s.State, &s.Closing, &s.Priority, &s.Finalizer, &s.Pending, &s.Completed, &s.Dead, &s.Cancelled, &s.Removed, &s.Kept)
		return s, err
	})
	require.NoError(t, err)
	require.Len(t, got, len(c.some(func(s *stem) bool { return s.State != "" })))
	for _, row := range got {
		want := *c.stems[row.ID]
		want.as, want.policy, want.tolerate, want.share, want.aged, want.seq = "", "", 0, 0, false, 0
		if want != row {
			require.Equal(t, want, row)
		}
	}
	if c.steps%8 == 0 {
		report, err := c.Check(c.T.Context(), store.CheckOptions{History: true})
		require.NoError(t, err)
		require.True(t, report.OK(), report.String())
	}
}

// TestEveryStepWithDeadLettersIsTheModels takes random steps on trees and their dead letters, on the store and on the model, and
// compares all rows after each.
func TestEveryStepWithDeadLettersIsTheModels(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for n := range machines {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			t.Parallel()
			k := newMachine(t, n)
			k.MustSetDeadRetention(tree.DefaultQueue, time.Hour)
			c := &copse{Fixture: k}
			takeSteps(t, n, modelSteps()/2/machines, &c.steps, c.walk)
		})
	}
}

func (c *copse) walk(t *rapid.T) {
	c.Exec(`DELETE FROM coppice.jobs; DELETE FROM coppice.dead_jobs; DELETE FROM coppice.history; DELETE FROM coppice.results;
		DELETE FROM coppice.job_errors; DELETE FROM coppice.workers; DELETE FROM coppice.audit`)
	c.stems, c.claims, c.w = map[tree.ID]*stem{}, nil, c.Worker()
	c.plant(t)
	t.Repeat(map[string]func(*rapid.T){
		"":          c.compare,
		"plant":     c.plant,
		"take":      c.take,
		"take more": c.take,
		"finish":    c.finishOne,
		"finish 2":  c.finishOne,
		"finish 3":  c.finishOne,
		"fan out":   c.fanOut,
		"fell":      c.fell,
		"restore":   c.bringBack,
		"restore 2": c.bringBack,
		"restore 3": c.bringBack,
		"delete":    c.remove,
		"purge":     c.purgeAll,
		"alter":     c.alter,
	})
}

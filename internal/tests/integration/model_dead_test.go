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

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// deadModelJob is a job in the model of dead letters.
type deadModelJob struct {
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

	as       tree.State // the state in which it terminates
	policy   tree.DeadPolicy
	tolerate int
	ratio    float64
	aged     bool
	requires bool  // tree.MissingCancel
	step     bool  // it waits for a signal
	missing  bool  // it has lost a child that it requires
	noSignal bool  // that child was a step
	excused  int   // missing steps that it has tolerated
	seq      int64 // of the claim that holds
}

// deadModel is an in-memory model of trees and their dead letters, without SQL or concurrency.
type deadModel struct {
	*storetest.Fixture
	w      tree.WorkerID
	jobs   map[tree.ID]*deadModelJob
	claims []claim.Claim
	steps  int
}

func (c *deadModel) filter(is func(*deadModelJob) bool) []*deadModelJob {
	var out []*deadModelJob
	for _, id := range slices.Sorted(maps.Keys(c.jobs)) {
		if is(c.jobs[id]) {
			out = append(out, c.jobs[id])
		}
	}
	return out
}

func (c *deadModel) in(states ...tree.State) []*deadModelJob {
	return c.filter(func(s *deadModelJob) bool { return slices.Contains(states, s.State) })
}

func (c *deadModel) children(s *deadModelJob) []*deadModelJob {
	return c.filter(func(x *deadModelJob) bool { return x.Parent == s.ID })
}

func (s *deadModelJob) tolerated() bool {
	n := s.Dead + s.excused
	return s.policy == tree.Proceed || n <= s.tolerate || float64(n) <= s.ratio*float64(s.total())
}

func (s *deadModelJob) total() int { return s.Pending + s.Completed + s.Dead + s.Cancelled + s.Removed }

// wake makes a waiting finalizer ready if nothing blocks it.
func (s *deadModelJob) wake() {
	if s.State == tree.Waiting && s.Pending == 0 && !s.Closing && !s.step && s.tolerated() {
		s.State = tree.Ready
	}
}

// lose records that children, which the finalizer counts as dead, are about to leave. Some of them may be steps.
func (s *deadModelJob) lose(steps int) {
	switch {
	case s.missing, s.Closing && s.as == tree.Cancelled && !s.requires:
	case s.requires || steps > 0 && !s.tolerated():
		s.missing, s.noSignal = true, steps > 0 && (!s.Closing || s.as != tree.Cancelled)
	default:
		s.excused += steps
	}
	s.cancelIfMissing()
}

func (s *deadModelJob) cancelIfMissing() {
	if s.missing && s.State.Live() && !s.Closing {
		s.Closing, s.as = true, tree.Cancelled
	}
}

// end takes a job out of the live table.
func (c *deadModel) end(s *deadModelJob, as tree.State, trace bool) {
	s.State, s.Closing, s.aged = as, false, false
	if !trace {
		s.State = ""
	}
	p := c.jobs[s.Parent]
	if p == nil {
		return
	}
	p.Pending--
	switch as {
	case tree.Completed:
		p.Completed++
	case tree.Cancelled:
		p.Dead++
		if s.step || s.noSignal && p.total() == 1 {
			p.lose(1)
		} else {
			p.lose(0)
		}
		p.Dead--
		p.Cancelled++
	default:
		p.Dead++
		if p.policy == tree.Fail && p.State == tree.Waiting && !p.Closing && !p.tolerated() {
			p.Closing, p.as = true, tree.Dead
		}
	}
	p.wake()
}

// cascade ends the terminating jobs, in the model and in the store.
func (c *deadModel) cascade() {
	for again := true; again; {
		again = false
		for _, s := range c.filter(func(s *deadModelJob) bool { return s.Closing && s.State != tree.Running }) {
			for _, child := range c.children(s) {
				if child.State.Live() && !child.Closing {
					child.Closing, child.as, again = true, s.as, true
				}
			}
			if s.Pending == 0 {
				c.end(s, s.as, true)
				again = true
			}
		}
	}
	roots, _, err := control.TerminatingTrees(c.T.Context(), pgdb.Of(c), 0, 100)
	require.NoError(c.T, err)
	for _, root := range roots {
		_, err := control.Cascade(c.T.Context(), pgdb.Of(c), root)
		require.NoError(c.T, err)
	}
}

// drawTree draws a tree.
func (c *deadModel) drawTree(t *rapid.T, depth int, jobs *[]*deadModelJob, parents *[]int, parent int) *tree.Node {
	s := &deadModelJob{
		State:    tree.Ready,
		policy:   rapid.SampledFrom([]tree.DeadPolicy{tree.Wait, tree.Proceed, tree.Proceed, tree.Fail}).Draw(t, "policy"),
		tolerate: max(0, rapid.IntRange(-3, 1).Draw(t, "tolerate")),
		ratio:    rapid.SampledFrom([]float64{0, 0, 0.25, 0.5}).Draw(t, "share"),
	}
	onMissing := tree.MissingProceed
	if s.requires = rapid.IntRange(0, 3).Draw(t, "requires") == 3; s.requires {
		onMissing = tree.MissingCancel
	}
	n := tree.New(storetest.Task{}, tree.OnDead(s.policy), tree.Tolerate(s.tolerate), tree.TolerateRatio(s.ratio), tree.OnMissing(onMissing))
	place := len(*jobs)
	*jobs, *parents = append(*jobs, s), append(*parents, parent)
	if s.step = parent >= 0 && rapid.IntRange(0, 7).Draw(t, "signal step") == 7; s.step {
		s.Finalizer, s.State = true, tree.Waiting
		return tree.WaitFor("approve", time.Hour)
	}
	if depth > 0 && rapid.IntRange(0, 3).Draw(t, "finalizes") > 0 {
		s.Finalizer, s.State, s.Pending = true, tree.Waiting, rapid.IntRange(1, 3).Draw(t, "kids")
		for range s.Pending {
			n.Add(c.drawTree(t, depth-1, jobs, parents, place))
		}
	}
	return n
}

func (c *deadModel) insert(t *rapid.T) {
	if len(c.in(tree.Ready, tree.Running, tree.Waiting)) > 25 {
		t.Skip("enough")
	}
	var jobs []*deadModelJob
	var parents []int
	for i, id := range c.MustInsert(c.drawTree(t, 3, &jobs, &parents, -1)) {
		s := jobs[i]
		s.ID, s.Root = id, id
		if p := parents[i]; p >= 0 {
			s.Parent, s.Root = jobs[p].ID, jobs[p].Root
		}
		c.jobs[id] = s
	}
}

func (c *deadModel) claim(t *rapid.T) {
	for _, got := range c.MustClaim(c.w, tree.DefaultQueue, rapid.IntRange(1, 6).Draw(t, "limit")) {
		s := c.jobs[got.ID]
		require.Equal(t, tree.Ready, s.State)
		s.State, s.seq = tree.Running, got.Seq
		c.claims = append(c.claims, got)
	}
}

func (c *deadModel) settleOne(t *rapid.T) {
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
		e = storetest.Outcome(&claim, settle.Cancelled)
	case 2:
		e = storetest.Failed(&claim)
	case 3, 4:
		e = storetest.Dead(&claim)
	}
	got, err := c.Settle(c.T.Context(), c.w, []settle.Outcome{e})
	require.NoError(t, err)
	s := c.jobs[claim.ID]
	if s.State != tree.Running || s.seq != claim.Seq {
		require.Len(t, got.Lost, 1, "the claim is stale")
		return
	}
	require.Empty(t, got.Lost)
	switch {
	case e.End == settle.Completed:
		c.end(s, tree.Completed, trace)
	case s.Closing:
		c.end(s, s.as, true)
	case e.End == settle.Cancelled:
		c.end(s, tree.Cancelled, true)
	case e.End == settle.Dead:
		c.end(s, tree.Dead, true)
	default:
		s.State = tree.Ready
	}
	c.cascade()
}

func (c *deadModel) fanOut(t *rapid.T) {
	var eligible []claim.Claim
	for _, claim := range c.claims {
		if s := c.jobs[claim.ID]; s.State == tree.Running && s.seq == claim.Seq && !s.Closing {
			eligible = append(eligible, claim)
		}
	}
	if len(eligible) == 0 || len(c.jobs) > 60 {
		t.Skip("no job can fan out")
	}
	claim := rapid.SampledFrom(eligible).Draw(t, "claim")
	var jobs []*deadModelJob
	var parents []int
	var nodes []*tree.Node
	for range rapid.IntRange(1, 2).Draw(t, "children") {
		nodes = append(nodes, c.drawTree(t, 1, &jobs, &parents, -1))
	}
	plan, err := tree.NewFanOut(nodes...)
	require.NoError(t, err)
	got, err := enqueue.FanOut(c.T.Context(), pgdb.Of(c), c.w, claim.Fence, plan)
	require.NoError(t, err)
	require.False(t, got.Lost)
	s := c.jobs[claim.ID]
	s.State, s.Finalizer = tree.Waiting, true
	ids, err := c.QueryIDs(`SELECT id FROM coppice.jobs WHERE id > $1 ORDER BY id`, slices.Max(slices.Collect(maps.Keys(c.jobs))))
	require.NoError(t, err)
	require.Len(t, ids, len(jobs))
	for i, id := range ids {
		jobs[i].ID, jobs[i].Parent, jobs[i].Root = id, s.ID, s.Root
		if p := parents[i]; p >= 0 {
			jobs[i].Parent = ids[p]
		} else {
			s.Pending++
		}
		c.jobs[id] = jobs[i]
	}
}

// terminate cancels or dead-letters a live job.
func (c *deadModel) terminate(t *rapid.T) {
	live := c.in(tree.Ready, tree.Running, tree.Waiting)
	if len(live) == 0 {
		t.Skip("no job is live")
	}
	s := rapid.SampledFrom(live).Draw(t, "job")
	as, act := tree.Cancelled, control.Cancel
	if rapid.IntRange(0, 2).Draw(t, "dead-letter") > 0 {
		as, act = tree.Dead, control.DeadLetter
	}
	_, err := act(c.T.Context(), pgdb.Of(c), s.ID, store.ScopeBranch, storetest.Actor(), nil)
	require.NoError(t, err)
	if !s.Closing {
		s.Closing, s.as = true, as
	}
	c.cascade()
}

// drawDead draws ids, most of them of dead letters.
func (c *deadModel) drawDead(t *rapid.T) []tree.ID {
	all := c.in(tree.Dead)
	if len(all) == 0 {
		t.Skip("nothing is dead")
	}
	var ids []tree.ID
	for range rapid.IntRange(1, 3).Draw(t, "entries") {
		if rapid.IntRange(0, 9).Draw(t, "any") == 0 {
			all = c.filter(func(*deadModelJob) bool { return true })
		}
		ids = append(ids, rapid.SampledFrom(all).Draw(t, "entry").ID)
	}
	return ids
}

func (c *deadModel) remove(t *rapid.T) {
	ids := c.drawDead(t)
	got, err := deadletter.DeleteDead(c.T.Context(), pgdb.Of(c), ids, storetest.Actor())
	require.NoError(t, err)
	gone := map[tree.ID]bool{}
	var refused []deadletter.Refusal
	for i, id := range ids {
		switch s := c.jobs[id]; {
		case slices.Contains(ids[:i], id):
		case s.State != tree.Dead:
			refused = append(refused, deadletter.Refusal{ID: id, Because: deadletter.RefusedNotDead, State: s.State})
		case s.Pending > 0:
			refused = append(refused, deadletter.Refusal{ID: id, Because: deadletter.RefusedLiveChildren})
		default:
			gone[id] = true
		}
	}
	require.Equal(t, refused, got.Refused)
	require.Equal(t, len(gone), got.Entries)
	c.forget(gone)
}

func (c *deadModel) forget(gone map[tree.ID]bool) {
	for _, p := range c.filter(func(p *deadModelJob) bool { return p.State.Live() || p.State == tree.Dead }) {
		if slices.ContainsFunc(c.children(p), func(s *deadModelJob) bool { return gone[s.ID] }) {
			p.lose(len(c.filter(func(s *deadModelJob) bool { return s.Parent == p.ID && gone[s.ID] && s.step })))
		}
	}
	for id := range gone {
		s := c.jobs[id]
		s.State, s.Kept, s.aged = "", false, false
		if p := c.jobs[s.Parent]; p != nil && !gone[p.ID] && (p.State.Live() || p.State == tree.Dead) {
			p.Dead--
			p.Removed++
			p.wake()
		}
	}
	c.cascade()
}

func (c *deadModel) purgeAll(t *rapid.T) {
	for _, s := range c.in(tree.Dead) {
		if rapid.Bool().Draw(t, "ages") {
			s.aged = true
			c.Exec(`UPDATE coppice.dead_jobs SET failed_at = now() - interval '1 day' WHERE id = $1`, int64(s.ID))
		}
	}
	got, err := deadletter.PurgeDead(c.T.Context(), pgdb.Of(c), tree.DefaultQueue, deadletter.PurgeLimit)
	require.NoError(t, err)
	gone, children := map[tree.ID]bool{}, map[tree.ID]int{}
	due := c.filter(func(s *deadModelJob) bool { return s.State == tree.Dead && s.aged && !s.Kept && s.Pending == 0 })
	slices.SortFunc(due, func(a, b *deadModelJob) int { return cmp.Compare(b.ID, a.ID) })
	for _, s := range due { // children first, so that no orphans are made
		if children[s.ID] == s.Dead {
			gone[s.ID] = true
			children[s.Parent]++
		}
	}
	require.Equal(t, len(gone), got.Entries)
	c.forget(gone)
}

func (c *deadModel) editOrKeep(t *rapid.T) {
	ids := c.drawDead(t)
	if rapid.Bool().Draw(t, "edit") {
		priority := rapid.IntRange(-1, 1).Draw(t, "priority")
		err := deadletter.EditDead(c.T.Context(), pgdb.Of(c), ids[0], deadletter.Edit{Priority: &priority}, storetest.Actor())
		if s := c.jobs[ids[0]]; s.State == tree.Dead {
			require.NoError(t, err)
			s.Priority = priority
		} else {
			require.ErrorIs(t, err, deadletter.ErrNotDead)
		}
		return
	}
	keep := rapid.IntRange(0, 2).Draw(t, "keep") == 0
	n, err := deadletter.KeepDead(c.T.Context(), pgdb.Of(c), ids, keep, storetest.Actor())
	require.NoError(t, err)
	for _, id := range ids {
		if s := c.jobs[id]; s.State == tree.Dead && s.Kept != keep {
			s.Kept = keep
			n--
		}
	}
	require.Zero(t, n)
}

// compare compares every row with the model.
func (c *deadModel) compare(t *rapid.T) {
	c.steps++
	rows, err := c.DB.Pool.Query(c.T.Context(), `
		SELECT id, coalesce(parent_id, 0), root_id, state, closing IS NOT NULL, priority, round > 0, pending, completed, dead, cancelled, removed, false FROM coppice.jobs
		UNION ALL SELECT id, coalesce(parent_id, 0), root_id, state, false, priority, round > 0, pending, completed, dead, cancelled, removed, kept FROM coppice.dead_jobs
		UNION ALL SELECT id, coalesce(parent_id, 0), root_id, state, false, priority, round > 0, pending, completed, dead, cancelled, removed, false FROM coppice.history`)
	require.NoError(t, err)
	got, err := pgx.CollectRows(rows, func(row pgx.CollectableRow) (s deadModelJob, err error) {
		err = row.Scan(&s.ID, &s.Parent, &s.Root, &s.State, &s.Closing, &s.Priority, &s.Finalizer, &s.Pending, &s.Completed, &s.Dead, &s.Cancelled, &s.Removed, &s.Kept)
		return s, err
	})
	require.NoError(t, err)
	require.Len(t, got, len(c.filter(func(s *deadModelJob) bool { return s.State != "" })))
	for _, row := range got {
		want := *c.jobs[row.ID]
		want.as, want.policy, want.tolerate, want.ratio, want.aged, want.seq = "", "", 0, 0, false, 0
		want.requires, want.step, want.missing, want.noSignal, want.excused = false, false, false, false, 0
		want.Kept = want.Kept && want.State == tree.Dead // a keep outlasts a retry, but only a dead letter shows it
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

// This takes random steps on trees and their dead letters, on the store and on the model, and compares all rows after each.
func TestDeadLettersMatchModel(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for n := range machines {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			t.Parallel()
			k := newMachine(t, n)
			k.MustSetDeadRetention(tree.DefaultQueue, time.Hour)
			c := &deadModel{Fixture: k}
			takeSteps(t, n, modelSteps(t)/2/machines, &c.steps, c.walk)
		})
	}
}

func (c *deadModel) walk(t *rapid.T) {
	c.Exec(`DELETE FROM coppice.jobs; DELETE FROM coppice.dead_jobs; DELETE FROM coppice.history; DELETE FROM coppice.results;
		DELETE FROM coppice.job_errors; DELETE FROM coppice.workers; DELETE FROM coppice.audit`)
	c.jobs, c.claims, c.w = map[tree.ID]*deadModelJob{}, nil, c.Worker()
	c.insert(t)
	t.Repeat(map[string]func(*rapid.T){
		"":          c.compare,
		"insert":    c.insert,
		"claim":     c.claim,
		"claim 2":   c.claim,
		"settle":    c.settleOne,
		"settle 2":  c.settleOne,
		"settle 3":  c.settleOne,
		"fan out":   c.fanOut,
		"terminate": c.terminate,
		"restore":   c.restoreSome,
		"restore 2": c.restoreSome,
		"restore 3": c.restoreSome,
		"delete":    c.remove,
		"purge":     c.purgeAll,
		"edit":      c.editOrKeep,
	})
}

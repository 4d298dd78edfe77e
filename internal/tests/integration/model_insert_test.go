package integration_test

import (
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// The inserts of the model test, including those whose dedup keys are held.

// drawn is a set of random trees, with the model of each node in insertion order.
type drawn struct {
	nodes    []*tree.Node // the topmost
	specs    []*modelSpec
	jobs     []*modelJob
	parents  []int // indexes; -1 for a topmost node
	children bool  // the topmost have a parent, which is there already
}

// someTrees draws between minTrees and three trees, or subtrees if children is set.
func (m *machine) someTrees(t *rapid.T, minTrees, depth int, children bool) *drawn {
	d := &drawn{children: children}
	for range rapid.IntRange(minTrees, 3).Draw(t, "trees") {
		d.nodes = append(d.nodes, m.draw(t, rapid.IntRange(0, depth).Draw(t, "depth"), d, -1))
	}
	return d
}

// anyKey draws one of the keys for some jobs, and "" for the others.
func (m *machine) anyKey(t *rapid.T, what string, keys ...string) string {
	if m.keys == 0 || rapid.IntRange(0, m.keys).Draw(t, "has "+what) > 0 {
		return ""
	}
	return rapid.SampledFrom(keys).Draw(t, what)
}

// draw draws a tree.
func (m *machine) draw(t *rapid.T, depth int, d *drawn, parent int) *tree.Node {
	spec := &modelSpec{
		policy:   rapid.SampledFrom([]tree.DeadPolicy{tree.Wait, tree.Proceed, tree.Fail, tree.Fail}).Draw(t, "policy"),
		tolerate: max(0, rapid.IntRange(-3, 2).Draw(t, "tolerate")),
		ratio:    rapid.SampledFrom([]float64{0, 0, 0.25, 0.5}).Draw(t, "share"),
		max:      rapid.IntRange(1, 4).Draw(t, "attempts"),
		onLost:   rapid.SampledFrom([]tree.LostPolicy{tree.LostRetry, tree.LostRetry, tree.LostDeadLetter}).Draw(t, "lost"),
		later:    rapid.IntRange(0, 5).Draw(t, "later") == 0,
		onHeld:   rapid.SampledFrom([]tree.DuplicatePolicy{tree.Ignore, tree.Skip, tree.Replace}).Draw(t, "duplicate"),
	}
	job := &modelJob{
		State: tree.Ready, Priority: rapid.IntRange(-1, 1).Draw(t, "priority"), Sealed: true, Queue: queueOf(t),
		Group: m.anyKey(t, "group", "g", "h"), Limit: m.anyKey(t, "limit", "l", "m"), Key: m.anyKey(t, "key", "a", "b", "c", "d", "e"),
		Deadline: rapid.IntRange(0, 3).Draw(t, "deadline") == 0,
	}
	if m.again != "" && parent < 0 {
		job.Key = m.again
	}
	again := func(j *modelJob) bool { return j.Key == job.Key }
	yields := spec.onHeld == tree.Skip && (parent >= 0 || d.children)
	if slices.ContainsFunc(d.jobs, again) && !yields && rapid.IntRange(0, 3).Draw(t, "twice") > 0 {
		job.Key = "" // most such plans would be rejected at once
	}
	width := -1 // a leaf
	if depth > 0 && rapid.Bool().Draw(t, "finalizes") {
		width = rapid.IntRange(0, 3).Draw(t, "kids")
		job.Round, job.Pending, job.Sealed = 1, width, rapid.IntRange(0, 3).Draw(t, "open") > 0
	}
	if (parent >= 0 || d.children || width >= 0) && spec.onHeld == tree.Replace {
		spec.onHeld = tree.Ignore
	}
	n := tree.New(storetest.Task{}, options(spec, job)...)
	job.begin(spec)
	place := len(d.jobs)
	d.specs, d.jobs, d.parents = append(d.specs, spec), append(d.jobs, job), append(d.parents, parent)
	if width >= 0 {
		n.Add()
	}
	for range width {
		n.Add(m.draw(t, depth-1, d, place))
	}
	return n
}

// options returns the options of a node that matches the model.
func options(spec *modelSpec, job *modelJob) []tree.Option {
	all := []tree.Option{
		tree.Queue(job.Queue), tree.OnDead(spec.policy), tree.MaxAttempts(spec.max), tree.OnLost(spec.onLost), tree.Priority(job.Priority),
		tree.Tolerate(spec.tolerate), tree.TolerateRatio(spec.ratio),
	}
	if spec.later {
		all = append(all, tree.Delay(time.Hour))
	}
	if job.Deadline {
		all = append(all, tree.Deadline(24*time.Hour))
	}
	if !job.Sealed {
		all = append(all, tree.Open(time.Hour))
	}
	if job.Group != "" {
		all = append(all, tree.Group(job.Group))
	}
	if job.Limit != "" {
		all = append(all, tree.Limit(job.Limit))
	}
	if job.Key != "" {
		all = append(all, tree.Dedup(job.Key), tree.OnDuplicate(spec.onHeld))
	}
	return all
}

// begin sets the state that a job is inserted in.
func (j *modelJob) begin(spec *modelSpec) {
	switch {
	case j.Pending > 0 || !j.Sealed:
		j.State = tree.Waiting
	case spec.later:
		j.State = tree.Scheduled
	default:
		j.State = tree.Ready
	}
}

// inTree reports whether a node is inserted together with its tree or not at all. A childless finalizer is standalone.
func (d *drawn) inTree(i int) bool {
	return d.children || d.parents[i] >= 0 || d.jobs[i].Pending > 0
}

// refused requires that a plan is rejected if and only if a node in a tree repeats an earlier node's key, unless it is a child that
// yields. It reports whether the plan is rejected.
func (d *drawn) refused(t *rapid.T, err error) bool {
	taken := map[string]bool{}
	for i, j := range d.jobs {
		yields := d.specs[i].onHeld == tree.Skip && (d.parents[i] >= 0 || d.children)
		if taken[j.Key] && d.inTree(i) && !yields {
			require.ErrorContains(t, err, "only one live job holds a key")
			return true
		}
		taken[j.Key] = j.Key != ""
	}
	require.NoError(t, err)
	return false
}

// conflicts describes the nodes whose keys are held by live jobs, or by earlier nodes.
type conflicts struct {
	held map[int]tree.ID // by node in a tree, the live holder of its key
	out  map[int]bool    // skipped nodes, including descendants
	node int             // the node whose key fails the whole insert, or -1
}

func (m *model) findConflicts(d *drawn) *conflicts {
	f := &conflicts{held: map[int]tree.ID{}, out: map[int]bool{}, node: -1}
	taken := map[string]bool{}
	for i, j := range d.jobs {
		holder := m.holder(j.Key)
		if holder != nil && d.inTree(i) {
			f.held[i] = holder.ID
		}
		switch {
		case d.parents[i] >= 0 && f.out[d.parents[i]]:
			f.out[i] = true
		case f.held[i] == 0 && (!taken[j.Key] || !d.inTree(i)):
			taken[j.Key] = j.Key != ""
		case d.specs[i].onHeld == tree.Skip:
			f.out[i] = true
		case f.node < 0:
			f.node = i
		}
	}
	return f
}

// holder is the live job that holds a dedup key.
func (m *model) holder(key string) *modelJob {
	for _, j := range m.jobs {
		if key != "" && j.Key == key && j.State.Live() {
			return j
		}
	}
	return nil
}

// refused requires that the insert failed if a tree's key is held, and reports whether one is. below is the job that fans out, if
// any.
func (m *model) refused(t *rapid.T, f *conflicts, d *drawn, plan *tree.Plan, below tree.ID, err error) bool {
	if f.node < 0 {
		return false
	}
	var held *storetype.DuplicateError
	require.ErrorAs(t, err, &held)
	holder := f.held[f.node]
	require.Equal(t, storetype.DuplicateError{
		Path: plan.Path(f.node), Key: d.jobs[f.node].Key, ID: holder, Waits: m.above(below, holder), Behind: m.behind(holder, below),
		Stalled: held.Stalled && holder != 0 && m.jobs[holder].State == tree.Waiting, // the model does not track stall times
	}, *held)
	return true
}

// behind reports whether a job must wait for a running job of its group.
func (m *model) behind(id, runs tree.ID) bool {
	j, r := m.jobs[id], m.jobs[runs]
	return r != nil && r.State == tree.Running && r.Group != "" && j.Group == r.Group && j.ID > r.ID && j.Closing == ""
}

// above reports whether the job "is" is the job id or one of its ancestors.
func (m *model) above(id, is tree.ID) bool {
	for j := m.jobs[id]; j != nil; j = m.jobs[j.Parent] {
		if j.ID == is {
			return true
		}
	}
	return false
}

// without returns the drawn nodes except those in out, which includes their descendants.
func (d *drawn) without(out map[int]bool) *drawn {
	remaining, now := &drawn{children: d.children}, make([]int, len(d.jobs))
	for i, j := range d.jobs {
		parent := d.parents[i]
		if out[i] {
			if parent >= 0 && !out[parent] {
				d.jobs[parent].Pending--
			}
			continue
		}
		if parent >= 0 {
			parent = now[parent]
		}
		now[i] = len(remaining.jobs)
		remaining.specs, remaining.jobs, remaining.parents = append(remaining.specs, d.specs[i]), append(remaining.jobs, j), append(remaining.parents, parent)
	}
	for i, j := range remaining.jobs {
		j.begin(remaining.specs[i])
	}
	return remaining
}

// enter adds inserted jobs to the model, under a parent or as new trees.
func (m *machine) enter(ids []tree.ID, d *drawn, under *modelJob) {
	for i, id := range ids {
		j, spec := d.jobs[i], d.specs[i]
		j.ID, spec.root = id, id
		if under != nil {
			j.Parent, spec.root = under.ID, m.specs[under.ID].root
			j.Held, j.HoldBelow = under.HoldBelow, under.HoldBelow
		}
		if p := d.parents[i]; p >= 0 {
			j.Parent, spec.root = d.jobs[p].ID, d.specs[p].root
		}
		m.jobs[id], m.specs[id] = j, spec
	}
}

// enterChildren adds the jobs inserted under a parent to the model, and returns the number of direct children.
func (m *machine) enterChildren(t *rapid.T, d *drawn, under *modelJob) (children int) {
	ids, err := m.QueryIDs(`SELECT id FROM coppice.jobs WHERE id > $1 ORDER BY id`, m.last())
	require.NoError(t, err)
	require.Len(t, ids, len(d.jobs))
	m.enter(ids, d, under)
	for _, p := range d.parents {
		if p < 0 {
			children++
		}
	}
	return children
}

func (m *machine) insertTrees(t *rapid.T) {
	if len(m.jobs) > 150 {
		t.Skip("enough")
	}
	m.insertDrawn(t, m.someTrees(t, 1, 4, false))
}

// insertDuplicate inserts nodes with the key of a live job, preferably a replaceable one.
func (m *machine) insertDuplicate(t *rapid.T) {
	held := m.filter(func(j *modelJob) bool { return j.Key != "" && j.State.Live() })
	if len(held) == 0 || len(m.jobs) > 150 {
		t.Skip("no key is held")
	}
	if alone := slices.DeleteFunc(slices.Clone(held), func(j *modelJob) bool { return !j.replaceable() }); len(alone) > 0 {
		held = alone
	}
	m.again = rapid.SampledFrom(held).Draw(t, "holder").Key
	d := m.someTrees(t, 1, max(0, rapid.IntRange(-2, 1).Draw(t, "tree")), false)
	m.again = ""
	m.insertDrawn(t, d)
}

// insertDrawn inserts trees in a transaction of their own, or in one of the caller's.
func (m *machine) insertDrawn(t *rapid.T, d *drawn) {
	plan, err := tree.NewPlan(d.nodes...)
	if d.refused(t, err) {
		return
	}
	f := m.findConflicts(d)
	var rows []store.Inserted
	if m.keys > 0 && rapid.Bool().Draw(t, "in a transaction") {
		// A rejected insert leaves the transaction usable.
		require.NoError(t, pgx.BeginFunc(m.T.Context(), m.DB.Pool, func(tx pgx.Tx) error {
			rows, err = m.InsertTx(m.T.Context(), store.PgxTx(tx), plan)
			return nil
		}))
	} else {
		rows, err = m.Insert(m.T.Context(), plan)
	}
	if m.refused(t, f, d, plan, 0, err) {
		return
	}
	require.NoError(t, err)
	require.Len(t, rows, len(d.jobs))
	m.inserted(t, d, f, rows)
}

// inserted applies an insert to the model and compares the result of each node.
func (m *machine) inserted(t *rapid.T, d *drawn, f *conflicts, rows []store.Inserted) {
	held := map[string]tree.ID{} // keys that were held, or taken by an earlier node
	newest := map[string]int{}   // of those that replace the holder of a key, the last
	var twice []int              // nodes outside trees whose key was held
	var ids []tree.ID            // of what is new
	want := make([]store.Inserted, len(rows))
	out := map[int]bool{}
	for i, j := range d.jobs {
		if holder := m.holder(j.Key); holder != nil {
			held[j.Key] = holder.ID
		}
		_, dup := held[j.Key]
		switch {
		case f.out[i]:
			out[i] = true
			if want[i].Skipped = true; d.specs[i].onHeld == tree.Skip { // otherwise an ancestor was skipped
				want[i].ID, want[i].Duplicate = held[j.Key], dup
				want[i].Closing = f.held[i] != 0 && m.jobs[f.held[i]].Closing != ""
			}
		case dup:
			out[i], twice = true, append(twice, i)
			holder := m.jobs[held[j.Key]]
			want[i] = store.Inserted{ID: held[j.Key], Duplicate: true, Closing: holder != nil && holder.Closing != ""}
			if d.specs[i].onHeld == tree.Replace {
				newest[j.Key] = i
			}
		default:
			want[i].ID = rows[i].ID
			ids = append(ids, rows[i].ID)
			if j.Key != "" {
				held[j.Key] = rows[i].ID
			}
		}
	}
	last := tree.ID(m.last())
	for _, id := range ids {
		require.Greater(t, id, last, "ids rise")
		last = id
	}
	m.enter(ids, d.without(out), nil)
	for _, i := range twice {
		if n, is := newest[d.jobs[i].Key]; is && n == i {
			want[i].Replaced = m.replace(want[i].ID, d.jobs[i], d.specs[i])
		}
	}
	for i := range want { // the model does not track stall times
		want[i].Stalled = rows[i].Stalled
	}
	require.Equal(t, want, rows)
}

// replaceable reports whether the job has not begun, or waits to be tried again.
func (j *modelJob) replaceable() bool {
	return (j.State == tree.Ready || j.State == tree.Scheduled) && j.Round == 0 && j.Closing == ""
}

// replace resets a job to the options of a newer insert.
func (m *model) replace(id tree.ID, by *modelJob, spec *modelSpec) bool {
	j := m.jobs[id]
	if !j.replaceable() {
		return false
	}
	spec.root = m.specs[id].root
	m.specs[id] = spec
	j.State, j.Priority, j.Queue, j.Group, j.Limit = by.State, by.Priority, by.Queue, by.Group, by.Limit
	j.Seq, j.Attempt, j.Lost, j.Snoozes = j.Seq+1, 0, 0, 0
	j.Deadline, j.Progress, j.Checkpoint = by.Deadline, 0, ""
	return true
}

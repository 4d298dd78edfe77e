package integration_test

import (
	"slices"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// The claims of the model test: the order within groups, and the capacity of limits.

// modelLimit is the limit of a key. Its tokens come a day apart, and so only with letTimePass.
type modelLimit struct {
	maxRunning int // 0 for no limit
	rate       bool
	burst      int
	tokens     int
}

// aTokenADay is the minimum rate.
const aTokenADay = 1.0 / 86_400

// running counts the running jobs that satisfy is.
func (m *model) running(is func(*modelJob) bool) int {
	return len(m.filter(func(j *modelJob) bool { return j.State == tree.Running && is(j) }))
}

// groupHead returns the first job of a group: one that runs, or else the lowest id that is not waiting for children.
func (m *model) groupHead(group string) *modelJob {
	order := m.filter(func(j *modelJob) bool { return j.Group == group && j.State.Live() && j.State != tree.Waiting })
	if i := slices.IndexFunc(order, func(j *modelJob) bool { return j.State == tree.Running }); i >= 0 {
		return order[i]
	}
	return order[0]
}

// hasCapacity reports whether the limit of the job's key, if any, allows another start.
func (m *model) hasCapacity(j *modelJob) bool {
	l, is := m.limits[j.Limit]
	return j.Limit == "" || !is || (l.maxRunning == 0 || m.running(func(r *modelJob) bool { return r.Limit == j.Limit }) < l.maxRunning) && (!l.rate || l.tokens > 0)
}

// full reports whether a queue has reached its limit.
func (m *model) full(queue string) bool {
	return m.maxRunning[queue] > 0 && m.running(func(r *modelJob) bool { return r.Queue == queue }) >= m.maxRunning[queue]
}

// mayStart reports whether a claim may start the job.
func (m *model) mayStart(j *modelJob) bool {
	return j.State == tree.Ready && !j.Held && !m.paused[j.Queue] && !m.full(j.Queue) && (j.Group == "" || m.groupHead(j.Group) == j) && m.hasCapacity(j)
}

// start begins an attempt.
func (m *model) start(j *modelJob, w tree.WorkerID) {
	j.State, j.Worker, j.Seq, j.Attempt = tree.Running, w, j.Seq+1, j.Attempt+1
	if l, is := m.limits[j.Limit]; is && l.rate {
		l.tokens--
		m.limits[j.Limit] = l
	}
}

// predictClaim returns the jobs that a claim of at most limit jobs would take from order. A job takes only a free slot if its limit
// has a rate, or is one of wanted. It changes nothing.
func (m *model) predictClaim(order []tree.ID, limit, free int, wanted ...string) []tree.ID {
	var took []*modelJob
	before := make(map[string]modelLimit, len(m.limits))
	for key, l := range m.limits {
		before[key] = l
	}
	var ids []tree.ID
	for _, id := range order {
		j := m.jobs[id]
		l, isLimited := m.limits[j.Limit]
		needsSlot := isLimited && (l.rate || slices.Contains(wanted, j.Limit))
		if len(ids) < limit && (!needsSlot || len(ids) < free) && m.mayStart(j) {
			m.start(j, 0)
			took, ids = append(took, j), append(ids, id)
		}
	}
	for _, j := range took {
		j.State, j.Seq, j.Attempt = tree.Ready, j.Seq-1, j.Attempt-1
	}
	m.limits = before
	return ids
}

// consumeUnparkRequests lets every queue process its unpark requests without claiming a job.
func (m *machine) consumeUnparkRequests(t *rapid.T) {
	for _, queue := range []string{"a", "b"} {
		got, err := storetest.Claim(m.T.Context(), m, storetest.Request{Request: claim.Request{WorkerID: m.workers[0], Queue: queue, Limit: 1}})
		require.NoError(t, err)
		require.Empty(t, got.Jobs)
	}
	require.Zero(t, m.QueryInt(`SELECT count(*) FROM coppice.marks`))
}

// queueOrder returns the ready jobs of a queue in order, and which of them are parked.
func (m *machine) queueOrder(t *rapid.T, queue string) (order []tree.ID, parked map[tree.ID]bool) {
	order, err := m.QueryIDs(`SELECT id FROM coppice.jobs WHERE queue = $1 AND state = 'ready' ORDER BY priority, run_at, id`, queue)
	require.NoError(t, err)
	parkedIDs, err := m.QueryIDs(`SELECT id FROM coppice.jobs WHERE queue = $1 AND parked`, queue)
	require.NoError(t, err)
	parked = make(map[tree.ID]bool, len(parkedIDs))
	for _, id := range parkedIDs {
		parked[id] = true
	}
	return order, parked
}

// limitsWantedOutside returns the limits for which jobs of another queue are parked.
func (m *machine) limitsWantedOutside(t *rapid.T, queue string) (keys []string) {
	ids, err := m.QueryIDs(`SELECT id FROM coppice.jobs j WHERE queue <> $1 AND `+jobsql.ParkedForLimit, queue)
	require.NoError(t, err)
	for _, id := range ids {
		keys = append(keys, m.jobs[id].Limit)
	}
	return keys
}

// narrow restricts a claim to the jobs after a random one, and to some of the others, including all that are or were
// parked, which it may find by themselves. It returns those jobs.
func (m *machine) narrow(t *rapid.T, r *storetest.Request) (order []tree.ID) {
	positions := m.Positions(`state = 'ready' AND queue = $1`, r.Queue)
	unparked := m.Positions(`parked OR unparked_at IS NOT NULL`)
	behind := rapid.IntRange(0, len(positions)).Draw(t, "jobs before the cursor")
	remaining := claim.Range{After: jobsql.Position{Priority: tree.MinPriority}, Until: jobsql.Position{Priority: tree.MaxPriority}}
	for i, p := range positions {
		if i < behind {
			remaining.After = p
			if rapid.Bool().Draw(t, "known") {
				r.Ranges = append(r.Ranges, claim.Range{Only: p})
			} else if !slices.Contains(unparked, p) {
				continue
			}
		}
		order = append(order, p.ID)
	}
	r.Ranges, r.UnparkedWithin = append(r.Ranges, remaining), time.Hour
	return order
}

// claimSome claims jobs, and requires that they are those that the model predicts. There are two exceptions. A parked job with
// capacity may be skipped until a claim processes its unpark request, though not by a claim that has nothing else to take. And a
// claim need not see the unpark requests of another queue.
func (m *machine) claimSome(t *rapid.T) { m.claimFrom(t, queueOf(t)) }

// claimFrom is claimSome for a given queue.
func (m *machine) claimFrom(t *rapid.T, queue string) {
	w := rapid.SampledFrom(m.workers).Draw(t, "worker")
	consumed := rapid.Bool().Draw(t, "after unparking")
	if consumed {
		m.consumeUnparkRequests(t)
	}
	all, parked := m.queueOrder(t, queue)
	order := all
	r := storetest.ClaimRequest(w, queue, rapid.IntRange(1, 12).Draw(t, "limit"))
	r.Promote, r.Keyed = rapid.Bool().Draw(t, "promote"), rapid.Bool().Draw(t, "keyed before")
	r.Saturated = r.Keyed && rapid.Bool().Draw(t, "saturated before")
	if rapid.IntRange(0, 3).Draw(t, "slots") == 0 {
		r.FreeSlots = rapid.IntRange(-1, r.Limit).Draw(t, "free")
	}
	if rapid.IntRange(0, 2).Draw(t, "with a cursor") == 0 {
		order = m.narrow(t, &r)
	}
	wanted := m.limitsWantedOutside(t, queue)
	got, err := storetest.Claim(m.T.Context(), m, r)
	require.NoError(t, err)
	require.Zero(t, got.Promoted, "what is due was made ready before")
	limit, free := r.Limit, r.Limit
	if r.FreeSlots != 0 {
		free = max(r.FreeSlots, 0)
	}
	if m.maxRunning[queue] > 0 {
		require.True(t, got.Contended && got.Keyed, "a limited queue")
		limit = free
	}
	require.Contains(t, []int{limit, free}, got.Asked)
	surplus := got.Asked == free && len(got.Jobs) > free // the queue has no other worker, so it may prefetch all that there is
	require.True(t, got.Contended || surplus || got.Asked == r.Limit && (len(got.Jobs) == r.Limit || !got.Keyed), "others may have slots free")
	want := m.predictClaim(order, limit, free, wanted...)
	if !slices.ContainsFunc(want, func(id tree.ID) bool { return parked[id] }) {
		require.Equal(t, want, storetest.IDsOf(got.Jobs), "queue order %v", order)
	}
	for i := range got.Jobs {
		m.claimed(t, w, &got.Jobs[i], r.FreeSlots != 0 && r.Limit > r.FreeSlots)
	}
	remaining := m.predictClaim(order, 1, 1)
	switch {
	case len(got.Jobs) >= limit || got.More || len(remaining) == 0:
	case parked[remaining[0]] && slices.ContainsFunc(all, func(id tree.ID) bool {
		j := m.jobs[id]
		return !slices.Contains(order, id) && j.Limit != "" && j.Limit == m.jobs[remaining[0]].Limit && m.mayStart(j)
	}): // the capacity is for a job before the cursor, which a head scan will find
	case consumed:
		require.Empty(t, remaining, "a job with capacity was left")
	default:
		require.Positive(t, m.QueryInt(`SELECT count(*) FROM coppice.marks WHERE queue <> $1`, queue)+
			m.QueryInt(`SELECT count(*) FROM coppice.limits WHERE retry_queue <> $1`, queue), "%v has capacity, but no unpark request or retry is pending", remaining)
		require.True(t, parked[remaining[0]])
	}
}

// claimed notes a job that a claim has taken.
func (m *machine) claimed(t *rapid.T, w tree.WorkerID, c *claim.Claim, prefetched bool) {
	j := m.jobs[c.ID]
	require.NotNil(t, j)
	require.True(t, m.mayStart(j), "job %d may not start", c.ID)
	m.start(j, w)
	require.Equal(t, j.Seq, c.Seq)
	require.Equal(t, j.Attempt, c.Attempt)
	require.Equal(t, [4]int{j.Completed, j.Dead, j.Cancelled, 0}, [4]int{c.Completed, c.Dead, c.Cancelled, c.Removed})
	require.Equal(t, jobsql.Keys{Group: j.Group, Limit: j.Limit}, c.Keys)
	require.Zero(t, j.Pending, "it runs before its children have settled")
	m.specs[j.ID].prefetched = prefetched
	require.Equal(t, m.mustBegin(j), c.MustBegin)
	if c.MustBegin && rapid.Bool().Draw(t, "begins") {
		holds, err := claim.Begin(m.T.Context(), pgdb.Of(m), w, []jobsql.Fence{c.Fence})
		require.NoError(t, err)
		require.Len(t, holds, 1)
		m.specs[j.ID].begun = j.Seq
	}
	m.old = append(m.old, *c)
}

// limitKey sets, changes or lifts the limit of a key.
func (m *machine) limitKey(t *rapid.T) {
	if m.keys == 0 {
		t.Skip("nothing has a key")
	}
	key := rapid.SampledFrom([]string{"l", "m"}).Draw(t, "limit")
	old, was := m.limits[key]
	l := modelLimit{maxRunning: rapid.IntRange(0, 2).Draw(t, "running"), rate: rapid.IntRange(0, 2).Draw(t, "rate") == 0, burst: rapid.IntRange(1, 4).Draw(t, "burst")}
	if l.maxRunning == 0 && !l.rate {
		changed, err := m.DeleteLimit(m.T.Context(), key, storetest.Actor())
		require.NoError(t, err)
		require.Equal(t, was, changed)
		delete(m.limits, key)
		return
	}
	set := store.Limit{MaxRunning: l.maxRunning, Burst: float64(l.burst)}
	if l.rate {
		set.Rate = aTokenADay
	}
	require.NoError(t, m.SetLimit(m.T.Context(), key, set, storetest.Actor()))
	if l.tokens = l.burst; old.rate {
		l.tokens = min(l.burst, old.tokens)
	}
	m.limits[key] = l
}

// refill lets a day pass for all buckets.
func (m *machine) refill() {
	const day = 86_401 // and a second for what the clock rounds
	m.Exec(`UPDATE coppice.limits SET refilled_at = refilled_at - $1 * interval '1 second', retry_at = retry_at - $1 * interval '1 second'`, day)
	for key, l := range m.limits {
		l.tokens = min(l.burst, l.tokens+1)
		m.limits[key] = l
	}
}

// limitQueue sets or removes a queue's limit.
func (m *machine) limitQueue(t *rapid.T) {
	if m.keys == 0 {
		t.Skip("nothing is limited")
	}
	queue, limit := queueOf(t), max(0, rapid.IntRange(-2, 4).Draw(t, "running"))
	changed, err := m.LimitQueue(m.T.Context(), queue, limit, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, limit != m.maxRunning[queue], changed)
	m.maxRunning[queue] = limit
}

// unparkAll unparks jobs that have capacity, as reapers and saturated workers do. It has no visible effect.
func (m *machine) unparkAll(t *rapid.T) {
	var err error
	switch rapid.IntRange(0, 2).Draw(t, "caller") {
	case 0:
		_, err = claim.Unpark(m.T.Context(), pgdb.Of(m), 1_000)
	case 1:
		_, err = claim.PassOnCapacity(m.T.Context(), pgdb.Of(m), queueOf(t))
	case 2:
		_, err = claim.PassOnUnservedCapacity(m.T.Context(), pgdb.Of(m))
	}
	require.NoError(t, err)
}

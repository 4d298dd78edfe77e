package integration_test

import (
	"slices"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/coppicehq/coppice/internal/store/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// The claims of the model test: whose turn it is in a group, and what limits have room for.

// modelLimit is the limit of a key. Of its rate the model has the tokens, which come a day apart, and so only with letTimePass.
type modelLimit struct {
	most   int // that may run; 0: any number
	rate   bool
	burst  int
	tokens int
}

// aTokenADay is the least rate there is.
const aTokenADay = 1.0 / 86_400

// running counts those that run of the jobs that is says.
func (m *model) running(is func(*modelJob) bool) int {
	return len(m.some(func(j *modelJob) bool { return j.State == tree.Running && is(j) }))
}

// ahead is the job of the group that comes first: one that runs, or the lowest id that does not wait for children.
func (m *model) ahead(group string) *modelJob {
	line := m.some(func(j *modelJob) bool { return j.Group == group && j.State.Live() && j.State != tree.Waiting })
	if i := slices.IndexFunc(line, func(j *modelJob) bool { return j.State == tree.Running }); i >= 0 {
		return line[i]
	}
	return line[0]
}

// roomFor says whether the limit of the job's key, if there is one, lets another start.
func (m *model) roomFor(j *modelJob) bool {
	l, is := m.limits[j.Limit]
	return j.Limit == "" || !is || (l.most == 0 || m.running(func(r *modelJob) bool { return r.Limit == j.Limit }) < l.most) && (!l.rate || l.tokens > 0)
}

// full says whether as many jobs of the queue run as may.
func (m *model) full(queue string) bool {
	return m.most[queue] > 0 && m.running(func(r *modelJob) bool { return r.Queue == queue }) >= m.most[queue]
}

// may says whether a claim may start the job now.
func (m *model) may(j *modelJob) bool {
	return j.State == tree.Ready && !j.Held && !m.paused[j.Queue] && !m.full(j.Queue) && (j.Group == "" || m.ahead(j.Group) == j) && m.roomFor(j)
}

// start begins an attempt.
func (m *model) start(j *modelJob, w tree.WorkerID) {
	j.State, j.Worker, j.Seq, j.Attempt = tree.Running, w, j.Seq+1, j.Attempt+1
	if l, is := m.limits[j.Limit]; is && l.rate {
		l.tokens--
		m.limits[j.Limit] = l
	}
}

// first lists whom of a line a claim starts that takes at most so many, jobs with a limit only for slots that are free, and
// changes nothing.
func (m *model) first(line []tree.ID, most, free int) []tree.ID {
	var took []*modelJob
	before := make(map[string]modelLimit, len(m.limits))
	for key, l := range m.limits {
		before[key] = l
	}
	var ids []tree.ID
	for _, id := range line {
		if j := m.jobs[id]; len(ids) < most && (j.Limit == "" || len(ids) < free) && m.may(j) {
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

// lookUp lets every queue look who of its groups and limits is next, without taking any: all marks are consumed.
func (m *machine) lookUp(t *rapid.T) {
	for _, queue := range []string{"a", "b"} {
		got, err := m.Claim(m.T.Context(), store.ClaimRequest{WorkerID: m.workers[0], Queue: queue, Limit: 1})
		require.NoError(t, err)
		require.Empty(t, got.Jobs)
	}
	require.Zero(t, m.QueryInt(`SELECT count(*) FROM coppice.marks`))
}

// line reads the order of a queue, which goes by due times, and who of it is parked.
func (m *machine) line(t *rapid.T, queue string) (line []tree.ID, parked map[tree.ID]bool) {
	line, err := m.QueryIDs(`SELECT id FROM coppice.jobs WHERE queue = $1 AND state = 'ready' ORDER BY priority, run_at, id`, queue)
	require.NoError(t, err)
	away, err := m.QueryIDs(`SELECT id FROM coppice.jobs WHERE queue = $1 AND parked`, queue)
	require.NoError(t, err)
	parked = make(map[tree.ID]bool, len(away))
	for _, id := range away {
		parked[id] = true
	}
	return line, parked
}

// narrow restricts a claim to the jobs after a random one, and to some of the others, including all that are or were
// parked, which it may find by themselves. It returns those jobs.
func (m *machine) narrow(t *rapid.T, r *store.ClaimRequest) (line []tree.ID) {
	places := m.Positions(`state = 'ready' AND queue = $1`, r.Queue)
	unparked := m.Positions(`parked OR unparked_at IS NOT NULL`)
	behind := rapid.IntRange(0, len(places)).Draw(t, "jobs before the cursor")
	rest := store.Range{After: store.Position{Priority: tree.MinPriority}, Until: store.Position{Priority: tree.MaxPriority}}
	for i, p := range places {
		if i < behind {
			rest.After = p
			if rapid.Bool().Draw(t, "known") {
				r.Within = append(r.Within, store.Range{Only: p})
			} else if !slices.Contains(unparked, p) {
				continue
			}
		}
		line = append(line, p.ID)
	}
	r.Within, r.UnparkedFor = append(r.Within, rest), time.Hour
	return line
}

// claimSome claims. What it gets must be what the model's claim of the same line gets, one by one. Two things are let through: a job that is
// parked although there would be room may be passed by once, until a claim comes by that looks at who has the room; it may not be left
// by a claim that had nobody else to take. And a claim need not see the marks of another queue.
func (m *machine) claimSome(t *rapid.T) {
	queue, w := queueOf(t), rapid.SampledFrom(m.workers).Draw(t, "worker")
	looked := rapid.Bool().Draw(t, "after a look")
	if looked {
		m.lookUp(t)
	}
	line, parked := m.line(t, queue)
	r := storetest.ClaimRequest(w, queue, rapid.IntRange(1, 12).Draw(t, "limit"))
	r.Promote, r.Keyed = rapid.Bool().Draw(t, "promote"), rapid.Bool().Draw(t, "keyed before")
	r.Flowing = r.Keyed && rapid.Bool().Draw(t, "flowing before")
	if rapid.IntRange(0, 3).Draw(t, "slots") == 0 {
		r.Free = rapid.IntRange(-1, r.Limit).Draw(t, "free")
	}
	if rapid.IntRange(0, 2).Draw(t, "with a cursor") == 0 {
		line = m.narrow(t, &r)
	}
	got, err := m.Claim(m.T.Context(), r)
	require.NoError(t, err)
	require.Zero(t, got.Due, "what is due was made ready before")
	most, free := r.Limit, r.Limit
	if r.Free != 0 {
		free = max(r.Free, 0)
	}
	if m.most[queue] > 0 {
		require.True(t, got.Careful && got.Keyed, "a limited queue")
		most = free
	}
	require.Contains(t, []int{most, free}, got.Asked)
	require.True(t, got.Careful || got.Asked == r.Limit && (len(got.Jobs) == r.Limit || !got.Keyed), "others may have slots free")
	want := m.first(line, most, free)
	if !slices.ContainsFunc(want, func(id tree.ID) bool { return parked[id] }) {
		require.Equal(t, want, storetest.IDsOf(got.Jobs), "of the line %v", line)
	}
	for i := range got.Jobs {
		m.claimed(t, w, &got.Jobs[i], r.Free != 0 && r.Limit > r.Free)
	}
	rest := m.first(line, 1, 1)
	switch {
	case len(got.Jobs) >= most || got.More || len(rest) == 0:
	case looked:
		require.Empty(t, rest, "there is room for it")
	default:
		require.Positive(t, m.QueryInt(`SELECT count(*) FROM coppice.marks WHERE queue <> $1`, queue)+
			m.QueryInt(`SELECT count(*) FROM coppice.limits WHERE retry_queue <> $1`, queue), "there is room for %v, and nobody is told", rest)
		require.True(t, parked[rest[0]])
	}
}

// claimed notes a job that a claim has taken.
func (m *machine) claimed(t *rapid.T, w tree.WorkerID, c *store.Claim, ahead bool) {
	j := m.jobs[c.ID]
	require.NotNil(t, j)
	require.True(t, m.may(j), "job %d may not start", c.ID)
	m.start(j, w)
	require.Equal(t, j.Seq, c.Seq)
	require.Equal(t, j.Attempt, c.Attempt)
	require.Equal(t, [4]int{j.Completed, j.Dead, j.Cancelled, 0}, [4]int{c.Completed, c.Dead, c.Cancelled, c.Removed})
	require.Equal(t, store.Keys{Group: j.Group, Limit: j.Limit}, c.Keys)
	require.Zero(t, j.Pending, "it runs before its children have settled")
	m.specs[j.ID].ahead = ahead
	require.Equal(t, m.mustBegin(j), c.MustBegin)
	if c.MustBegin && rapid.Bool().Draw(t, "begins") {
		holds, err := m.Begin(m.T.Context(), w, []store.Fence{c.Fence})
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
	l := modelLimit{most: rapid.IntRange(0, 2).Draw(t, "running"), rate: rapid.IntRange(0, 2).Draw(t, "rate") == 0, burst: rapid.IntRange(1, 4).Draw(t, "burst")}
	if l.most == 0 && !l.rate {
		changed, err := m.DeleteLimit(m.T.Context(), key, storetest.Actor())
		require.NoError(t, err)
		require.Equal(t, was, changed)
		delete(m.limits, key)
		return
	}
	set := store.Limit{MaxRunning: l.most, Burst: float64(l.burst)}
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

// limitQueue limits a queue, or lifts its limit.
func (m *machine) limitQueue(t *rapid.T) {
	if m.keys == 0 {
		t.Skip("nothing is limited")
	}
	queue, most := queueOf(t), max(0, rapid.IntRange(-2, 4).Draw(t, "running"))
	changed, err := m.LimitQueue(m.T.Context(), queue, most, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, most != m.most[queue], changed)
	m.most[queue] = most
}

// unparkAll lets those look again who are parked and would find room, as a reaper does, and workers without a free slot. It changes nothing that
// anybody sees.
func (m *machine) unparkAll(t *rapid.T) {
	var err error
	switch rapid.IntRange(0, 2).Draw(t, "who") {
	case 0:
		_, err = m.Unpark(m.T.Context(), 1_000)
	case 1:
		_, err = m.PassOnCapacity(m.T.Context(), queueOf(t))
	case 2:
		_, err = m.PassOnUnservedCapacity(m.T.Context())
	}
	require.NoError(t, err)
}

package storetest

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Actor is who acts in tests.
func Actor() store.By { return store.By{Actor: "me", Reason: "the input was wrong"} }

func Tree(children ...*tree.Node) *tree.Node {
	n := tree.New(Task{})
	if len(children) > 0 {
		n.Add(children...)
	}
	return n
}

func (k *Fixture) MustCancel(id tree.ID, scope store.Scope) store.Cancelled {
	k.T.Helper()
	out, err := k.Cancel(k.T.Context(), id, scope, Actor())
	require.NoError(k.T, err)
	return out
}

// RequireState expects jobs in a state, wherever they are.
func (k *Fixture) RequireState(state tree.State, ids ...tree.ID) {
	k.T.Helper()
	others, err := k.QueryIDs(`SELECT id FROM unnest($1::bigint[]) AS u(id) WHERE $2 IS DISTINCT FROM coalesce(
		(SELECT state FROM coppice.jobs j WHERE j.id = u.id), (SELECT state FROM coppice.dead_jobs d WHERE d.id = u.id),
		(SELECT state FROM coppice.history h WHERE h.id = u.id ORDER BY finished_at DESC LIMIT 1))`, ids, state)
	require.NoError(k.T, err)
	require.Empty(k.T, others, "not %s", state)
}

func Grouped(key string, options ...tree.Option) *tree.Node {
	return tree.New(Task{}, append(options, tree.Group(key))...)
}

func Limited(key string, options ...tree.Option) *tree.Node {
	return tree.New(Task{}, append(options, tree.Limit(key))...)
}

func IDsOf(claims []store.Claim) []tree.ID {
	var ids []tree.ID
	for i := range claims {
		ids = append(ids, claims[i].ID)
	}
	return ids
}

// Tasks are n jobs that stand alone.
func Tasks(n int, options ...tree.Option) []*tree.Node {
	nodes := make([]*tree.Node, n)
	for i := range nodes {
		nodes[i] = tree.New(Task{}, options...)
	}
	return nodes
}

func ClaimRequest(w tree.WorkerID, queue string, n int) store.ClaimRequest {
	return store.ClaimRequest{WorkerID: w, Queue: queue, Limit: n, WorkKinds: []string{"task"}, FinalizeKinds: []string{"task"}}
}

// RandomClaimRequest asks as a worker may, by what its last claim brought: whatever that was, the answer must be the same.
func RandomClaimRequest(w tree.WorkerID, queue string, n int) store.ClaimRequest {
	r := ClaimRequest(w, queue, n)
	r.Keyed = rand.N(2) == 0
	r.Flowing = r.Keyed && rand.N(2) == 0
	return r
}

// Counters are pending, completed, dead and cancelled.
func Counters(row *store.JobRow) [4]int {
	return [4]int{row.Pending, row.Completed, row.Dead, row.Cancelled}
}

// SeedDue inserts n scheduled jobs that all came due at the same time, an interval ago.
func (k *Fixture) SeedDue(n int, ago string) {
	k.T.Helper()
	k.Exec(`INSERT INTO coppice.jobs (id, root_id, state, kind, queue, run_at, args)
		SELECT i, i, 'scheduled', 'task', 'default', now() - $2::interval, '{}'
		FROM (SELECT nextval('coppice.job_ids') AS i FROM generate_series(1, $1::integer)) ids`, n, ago)
}

// ExpireLease ends the lease of a worker.
func (k *Fixture) ExpireLease(w tree.WorkerID) {
	k.T.Helper()
	k.Exec(`UPDATE coppice.workers SET expires_at = now() - interval '1 second' WHERE id = $1`, int64(w))
}

func (k *Fixture) MustRescue(limit int) store.Rescued {
	k.T.Helper()
	got, err := k.Rescue(k.T.Context(), limit)
	require.NoError(k.T, err)
	return got
}

// MustBeginStep marks a claim as being in the middle of a step.
func (k *Fixture) MustBeginStep(w tree.WorkerID, c *store.Claim, step string) {
	k.T.Helper()
	begun, err := k.BeginStep(k.T.Context(), w, c.Fence, step, step)
	require.NoError(k.T, err)
	require.Equal(k.T, store.Begun{Held: true}, begun)
	require.Equal(k.T, step, k.MustJob(c.ID).Effect)
}

// Reasons lists the reasons that are given for a job.
func (k *Fixture) Reasons(id tree.ID) (out []store.Because) {
	k.T.Helper()
	e, err := k.Explain(k.T.Context(), id)
	require.NoError(k.T, err)
	require.NotEmpty(k.T, e.Reasons, "job %d is %s, and nothing says why", id, e.State)
	for _, o := range e.Reasons {
		out = append(out, o.Because)
	}
	return out
}

func (k *Fixture) Obstacle(id tree.ID, because store.Because) store.Obstacle {
	k.T.Helper()
	e, err := k.Explain(k.T.Context(), id)
	require.NoError(k.T, err)
	i := slices.IndexFunc(e.Reasons, func(o store.Obstacle) bool { return o.Because == because })
	require.GreaterOrEqual(k.T, i, 0, "%v", e.Reasons)
	return e.Reasons[i]
}

type Rare struct{}

func (Rare) Kind() string { return "rare" }

func FanOutOf(t testing.TB, nodes ...*tree.Node) *tree.Plan {
	t.Helper()
	plan, err := tree.NewFanOut(nodes...)
	require.NoError(t, err)
	return plan
}

// AllOutcomes are a claim's endings of every kind.
func AllOutcomes(c *store.Claim) map[string]store.Ending {
	later := Failed(c)
	later.Delay = Timeout
	snoozed := Outcome(c, store.EndSnoozed)
	snoozed.Delay = Timeout
	return map[string]store.Ending{
		"completed": Completed(c), "dead": Dead(c), "failed": Failed(c), "failed, later": later, "snoozed": snoozed,
		"released": Outcome(c, store.EndReleased), "cancelled": Outcome(c, store.EndCancelled),
	}
}

// JobShapes are a job that stands alone, a leaf and a finalizer, each with the number of claims that it takes until the one
// that the test is about.
func JobShapes() map[string]func(*Fixture, tree.WorkerID) *store.Claim {
	one := func(k *Fixture, w tree.WorkerID) *store.Claim {
		claims := k.MustClaim(w, tree.DefaultQueue, 10)
		require.Len(k.T, claims, 1)
		return &claims[0]
	}
	return map[string]func(*Fixture, tree.WorkerID) *store.Claim{
		"alone": func(k *Fixture, w tree.WorkerID) *store.Claim {
			k.MustInsert(tree.New(Task{}))
			return one(k, w)
		},
		"leaf": func(k *Fixture, w tree.WorkerID) *store.Claim {
			k.MustInsert(tree.New(Task{}, tree.Queue("parents")).Add(tree.New(Task{})))
			return one(k, w)
		},
		"finalizer": func(k *Fixture, w tree.WorkerID) *store.Claim {
			k.MustInsert(tree.New(Task{}).Add(tree.New(Task{})))
			k.MustSettle(w, Completed(one(k, w)))
			return one(k, w)
		},
		"inner finalizer": func(k *Fixture, w tree.WorkerID) *store.Claim {
			k.MustInsert(tree.New(Task{}, tree.Queue("parents")).Add(tree.New(Task{}).Add(tree.New(Task{}))))
			k.MustSettle(w, Completed(one(k, w)))
			return one(k, w)
		},
	}
}

// ForestWorker runs the forest's running jobs.
const ForestWorker = 7

// NewForest makes a schema with a tree of every legal shape, so that an invariant that is too strict shows.
func NewForest(t testing.TB) *Tables {
	t.Helper()
	f := NewTables(t)
	f.Exec(`INSERT INTO {s}.queues (name, paused_at, paused_by) VALUES ('q', NULL, NULL), ('idle', now(), 'ann');
		INSERT INTO {s}.workers (id, expires_at, pid, name, host, queues, kinds)
		VALUES (7, now() + interval '1 minute', 1, 'w', 'h', '{q}', '{k}')`)

	// Stalled: a dead child, beside a ready, a running and a completed one.
	f.Put("jobs", Row{"id": 1, "state": "waiting", "round": 1, "pending": 2, "completed": 1, "dead": 1})
	f.Exec(`UPDATE {s}.jobs SET stalled_at = now() - interval '1 hour' WHERE id = 1`)
	f.Put("jobs", Row{"id": 2, "root_id": 1, "parent_id": 1})
	f.Put("jobs", Row{"id": 3, "root_id": 1, "parent_id": 1, "state": "running", "worker_id": ForestWorker, "attempt": 1})
	f.Put("history", Row{"id": 4, "root_id": 1, "parent_id": 1, "child_key": "four"})
	f.Put("dead_jobs", Row{"id": 5, "root_id": 1, "parent_id": 1, "error": "no such file"})
	f.Put("results", Row{"parent_id": 1, "child_id": 4, "round": 1, "kind": "k", "value": "4"})

	// Two levels, with a leaf that backs off.
	f.Put("jobs", Row{"id": 10, "state": "waiting", "round": 1, "pending": 1})
	f.Put("jobs", Row{"id": 11, "root_id": 10, "parent_id": 10, "state": "waiting", "round": 2, "pending": 1})
	f.Put("jobs", Row{"id": 12, "root_id": 10, "parent_id": 11, "state": "scheduled", "attempt": 1})

	// Finalizers that run in spite of dead children: by policy, by count and by share.
	f.Put("jobs", Row{"id": 20, "round": 1, "completed": 1, "dead": 1, "on_dead": "proceed"})
	f.Put("dead_jobs", Row{"id": 21, "root_id": 20, "parent_id": 20})
	f.Put("jobs", Row{"id": 22, "round": 1, "dead": 1, "tolerate_count": 1, "state": "running", "worker_id": ForestWorker})
	f.Put("dead_jobs", Row{"id": 23, "root_id": 22, "parent_id": 22})
	f.Put("jobs", Row{"id": 24, "round": 1, "dead": 1, "cancelled": 1, "tolerate_ratio": 0.5, "state": "scheduled"})
	f.Put("dead_jobs", Row{"id": 25, "root_id": 24, "parent_id": 24})
	f.Put("history", Row{"id": 26, "root_id": 24, "parent_id": 24, "state": "cancelled"})

	// Dead with its child; and dead while a child still runs.
	f.Put("dead_jobs", Row{"id": 40, "round": 1, "completed": 1, "dead": 1})
	f.Put("dead_jobs", Row{"id": 41, "root_id": 40, "parent_id": 40})
	f.Put("results", Row{"parent_id": 40, "child_id": 42, "round": 1, "kind": "k", "value": "{}"})
	f.Put("dead_jobs", Row{"id": 45, "round": 1, "pending": 1})
	f.Put("jobs", Row{"id": 46, "root_id": 45, "parent_id": 45, "state": "running", "worker_id": ForestWorker})

	// Not sealed yet; and closing, once with its last child settled already.
	f.Put("jobs", Row{"id": 50, "state": "waiting", "round": 1, "sealed": false})
	f.Put("jobs", Row{"id": 60, "state": "waiting", "round": 1, "closing": "cancelled", "pending": 1})
	f.Put("jobs", Row{"id": 61, "root_id": 60, "parent_id": 60, "state": "running", "worker_id": ForestWorker, "closing": "cancelled"})
	f.Put("jobs", Row{"id": 65, "state": "waiting", "round": 1, "closing": "fail_fast"})

	// An orphan, whose parent completed without it.
	f.Put("history", Row{"id": 70, "round": 1, "dead": 1, "on_dead": "proceed"})
	f.Put("dead_jobs", Row{"id": 71, "root_id": 70, "parent_id": 70})

	// Jobs that stand alone.
	f.Put("jobs", Row{"id": 80, "dedup_key": "d"})
	f.Put("jobs", Row{"id": 81, "held": true})
	f.Put("jobs", Row{"id": 82, "state": "scheduled", "queue": "later"})
	f.Exec(`UPDATE {s}.jobs SET run_at = now() + interval '1 hour' WHERE id = 82`)
	f.Put("history", Row{"id": 83, "dedup_key": "d"})
	f.Put("dead_jobs", Row{"id": 84, "dropped_key": "d"})
	return f
}

// Deduped is a job that stands alone, with a dedup key.
func Deduped(key string) *tree.Node { return tree.New(Item{}, tree.Dedup(key)) }

// Note is a job that says something.
type Note struct {
	Text string `json:"text"`
}

func (Note) Kind() string { return "task" }

func Replacing(text string, options ...tree.Option) *tree.Node {
	return tree.New(Note{text}, append([]tree.Option{tree.Dedup("k"), tree.OnDuplicate(tree.Replace)}, options...)...)
}

// ParentOf is a finalizer in a queue, with n children in the default queue.
func ParentOf(n int, queue string, options ...tree.Option) *tree.Node {
	parent := tree.New(Task{}, append(options, tree.Queue(queue))...)
	for range n {
		parent.Add(tree.New(Task{}))
	}
	return parent
}

func (k *Fixture) MustFanOut(nodes ...*tree.Node) *tree.Plan {
	k.T.Helper()
	plan, err := tree.NewFanOut(nodes...)
	require.NoError(k.T, err)
	return plan
}

func (k *Fixture) MustAddChildren(parent tree.ID, nodes ...*tree.Node) *store.Added {
	k.T.Helper()
	got, err := k.AddChildren(k.T.Context(), parent, k.MustFanOut(nodes...))
	require.NoError(k.T, err)
	return got
}

func OpenParent() *tree.Node { return tree.New(Task{}, tree.Open(time.Hour)) }

package dbtest_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// handoverAfter returns the completions of jobs, and a handover for all of them.
func handoverAfter(jobs ...claim.Claim) (outcomes []settle.Outcome, h *claim.Handover) {
	for i := range jobs {
		outcomes = append(outcomes, storetest.Completed(&jobs[i]))
	}
	return outcomes, settle.NewHandover(pgdb.Pointers(outcomes), []string{"task"}, []string{"task"})
}

// limited is a key or a tree with a limit of 2 and a queue of its own. Two jobs are running, and four are parked.
type limited struct {
	*line
	root tree.ID // 0: it is a key
	jobs []claim.Claim
}

func newLimited(t *testing.T, k *storetest.Fixture, kind string) *limited {
	t.Helper()
	l := &limited{line: newLine(t, k)}
	l.Exec(`UPDATE coppice.workers SET queues = ARRAY[$2, $2 || 'b'], kinds = '{task}', finalizes = '{task}' WHERE id = $1`, l.worker, l.name)
	if kind == "tree" {
		l.root = l.MustInsert(storetest.OpenParent().With(tree.Queue(l.name), tree.MaxRunning(2)))[0]
	}
	l.setLimit(2)
	for range 6 {
		l.behind = append(l.behind, l.add())
	}
	l.jobs, l.behind = l.claim(), l.behind[2:]
	require.Len(t, l.jobs, 2)
	return l
}

func (l *limited) claim() []claim.Claim { return l.MustClaim(l.worker, l.name, 10) }

func (l *limited) add(options ...tree.Option) tree.ID {
	job := tree.New(storetest.Task{}, tree.Queue(l.name)).With(options...)
	if l.root == 0 {
		return l.MustInsert(job.With(tree.Limit(l.name)))[0]
	}
	l.MustAddChildren(l.root, job)
	return l.newest()
}

func (l *limited) newest() tree.ID { return tree.ID(l.QueryInt(`SELECT max(id) FROM coppice.jobs`)) }

func (l *limited) setLimit(n int) {
	if l.root == 0 {
		require.NoError(l.T, claim.SetLimit(l.T.Context(), pgdb.Of(l.Store), l.name, claim.Limit{MaxRunning: n}, storetest.Actor()))
	} else {
		require.NoError(l.T, storetest.ErrorOf(claim.LimitTree(l.T.Context(), pgdb.Of(l.Store), l.root, n, storetest.Actor())))
	}
}

func (l *limited) complete(s *store.Store, jobs ...claim.Claim) ([]claim.Claim, *settle.Result, error) {
	outcomes, h := handoverAfter(jobs...)
	result, err := settle.AndHandOver(l.T.Context(), pgdb.Of(s), l.worker, outcomes, []*claim.Handover{h}, "")
	return h.Jobs, result, err
}

// requireHanded completes the running jobs, and requires these successors, and a request and a wake-up only if they are fewer.
func (l *limited) requireHanded(ids ...tree.ID) {
	l.T.Helper()
	const requests = `SELECT count(*) FROM coppice.marks WHERE $1 = ANY (limit_keys) OR $2 = ANY (tree_ids)`
	want := l.QueryInt(requests, l.name, l.root)
	jobs, result, err := l.complete(l.Store, l.jobs...)
	require.NoError(l.T, err)
	require.ElementsMatch(l.T, ids, storetest.IDsOf(jobs))
	if len(ids) < len(l.jobs) {
		require.Contains(l.T, result.Woken, l.name)
		want++
	} else {
		require.Empty(l.T, result.Woken)
	}
	require.Equal(l.T, want, l.QueryInt(requests, l.name, l.root))
	l.jobs = jobs
}

func (l *limited) requireClaimed(ids ...tree.ID) {
	l.T.Helper()
	require.ElementsMatch(l.T, ids, storetest.IDsOf(l.claim()))
}

func TestHandoverKeepsLimitsAndOrder(t *testing.T) { //nolint:tparallel // the subtests share a database
	testspeed.Slow(t)
	t.Parallel()
	k, urgent := storetest.New(t), tree.Priority(-1)
	for name, test := range map[string]func(*limited){
		"in order": func(l *limited) {
			l.requireHanded(l.behind[:2]...)
			l.requireClaimed()
			l.requireHanded(l.behind[2:]...)
			l.requireHanded()
		},
		"lowered": func(l *limited) {
			l.setLimit(1)
			l.requireClaimed()
			l.requireHanded(l.behind[0])
			l.requireClaimed()
		},
		"only its own capacity": func(l *limited) {
			l.MustSettle(l.worker, storetest.Completed(&l.jobs[0]))
			l.jobs = l.jobs[1:]
			l.requireHanded(l.behind[0])
			l.requireClaimed(l.behind[1])
		},
		"a stale fence": func(l *limited) {
			l.MustSettle(l.worker, storetest.Completed(&l.jobs[0]))
			jobs, _, err := l.complete(l.Store, l.jobs...)
			require.NoError(l.T, err)
			require.Equal(l.T, l.behind[:1], storetest.IDsOf(jobs))
		},
		"a better priority that is parked": func(l *limited) {
			first := l.add(urgent)
			l.requireClaimed()
			l.requireHanded(first, l.behind[0])
		},
		"a better priority that no claim has seen": func(l *limited) {
			first := l.add(urgent)
			l.jobs = l.jobs[:1]
			l.requireHanded()
			l.requireClaimed(first)
		},
		"another queue waits": func(l *limited) {
			l.add(urgent, tree.Queue(l.name+"b"))
			require.Empty(l.T, l.MustClaim(l.worker, l.name+"b", 10))
			l.jobs = l.jobs[:1]
			l.requireHanded()
		},
		"the next job also has a group": func(l *limited) {
			first := l.add(urgent, tree.Group(l.name))
			l.requireClaimed()
			l.requireHanded(l.behind[0])
			l.requireClaimed(first)
		},
		"locked": func(l *limited) {
			commit := l.Lock(`SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE`, l.behind[0])
			l.requireHanded(l.behind[1])
			commit()
			l.requireClaimed(l.behind[0])
		},
	} {
		for _, kind := range []string{"limit", "tree"} {
			t.Run(kind+" "+name, func(t *testing.T) { test(newLimited(t, k, kind)) })
		}
	}
	t.Run("a rate", func(t *testing.T) {
		l := newLimited(t, k, "limit")
		l.Exec(`UPDATE coppice.limits SET rate = 100, burst = 100, tokens = 100 WHERE key = $1`, l.name)
		l.requireHanded()
	})
	t.Run("a fair queue", func(t *testing.T) {
		l := newLimited(t, k, "limit")
		l.Exec(`INSERT INTO coppice.queues (name, fair) VALUES ($1, true) ON CONFLICT (name) DO UPDATE SET fair = true`, l.name)
		l.requireHanded(l.behind[:2]...)
		other := l.add(tree.Share("other"))
		l.requireClaimed()
		l.requireHanded()
		l.requireClaimed(l.behind[2], other)
	})
	t.Run("deepest first", func(t *testing.T) {
		l := newLimited(t, k, "tree")
		l.MustAddChildren(l.root, storetest.Tree(storetest.Tasks(1, tree.Queue(l.name))...))
		l.requireClaimed()
		l.requireHanded(l.newest(), l.behind[0])
	})
	t.Run("the next job of a tree also has a key", func(t *testing.T) {
		l := newLimited(t, k, "tree")
		l.add(urgent, tree.Limit(l.name))
		l.requireClaimed()
		l.requireHanded(l.behind[0])
	})
}

func TestClaimDuringHandoverNeitherExceedsNorLosesCapacity(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	k.Interruptible()
	first := k.Session("first")
	for kind, changes := range map[string]int{"limit": 2, "tree": 3} {
		for n := 1; n <= changes; n++ {
			l := newLimited(t, k, kind)
			l.MustSettle(l.worker, storetest.Completed(&l.jobs[0]))
			l.InterruptAt(n)
			resume := l.Lock(`SELECT pg_advisory_xact_lock(42)`)
			done := make(chan error, 1)
			go func() {
				_, _, err := l.complete(first, l.jobs[1])
				done <- err
			}()
			l.WaitBlocked(1)
			l.claim()
			resume()
			require.NoError(t, <-done)
			l.claim()
			l.RequireState(tree.Running, l.behind[:2]...)
			l.RequireState(tree.Ready, l.behind[2:]...)
		}
	}
}

func TestLimitedHandoverPlansIgnoreStatistics(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.NewSparse(t)
	for _, change := range []func(){
		func() {},
		func() { k.Exec(`ANALYZE`) },
		func() {
			k.MustInsert(storetest.Tree(storetest.Tasks(3_000, tree.Limit("crowd"))...).With(tree.MaxRunning(1)))
		},
		func() { k.Exec(`ANALYZE`) },
	} {
		change()
		for kind, indexes := range map[string][]string{
			"limit": {"jobs_keyed", "jobs_limit_parked", "jobs_limit_running", "jobs_limit_shares", "jobs_pkey"},
			"tree":  {"jobs_pkey", "jobs_tree_limit"},
		} {
			l := newLimited(t, k, kind)
			s, recorder := k.WithRecorder()
			_, _, err := l.complete(s, l.jobs...)
			require.NoError(t, err)
			k.MustExplain(recorder.Sent, "force_generic_plan", false)["hand over "+kind+"s"].Walk(func(n *storetest.Node) {
				if n.Table == "jobs" && n.Type != "ModifyTable" {
					require.Contains(t, indexes, n.Index)
					require.NotEmpty(t, n.Cond, n.Index)
				}
			})
		}
	}
}

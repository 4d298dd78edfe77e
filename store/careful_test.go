package store_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func grouped(key string, options ...tree.Option) *tree.Node {
	return tree.New(task{}, append(options, tree.Group(key))...)
}

func limited(key string, options ...tree.Option) *tree.Node {
	return tree.New(task{}, append(options, tree.Limit(key))...)
}

func idsOf(claims []store.Claim) []tree.ID {
	var ids []tree.ID
	for i := range claims {
		ids = append(ids, claims[i].ID)
	}
	return ids
}

func TestJobsOfAGroupRunOneAtATimeInOrderAndTheRetriedKeepsItsPlace(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	ids := k.insert(grouped("a"), grouped("b", tree.Priority(5)), grouped("a", tree.Priority(-5)), wood(), grouped("b", tree.Delay(time.Hour)), grouped("b"))
	claims := k.claim(w, tree.DefaultQueue, 10)
	require.Equal(t, []tree.ID{ids[0], ids[3], ids[1]}, idsOf(claims), "the first of each group, and what has none")
	require.Empty(t, k.claim(w, tree.DefaultQueue, 10))
	k.settle(w, failed(&claims[0]))
	again := k.claim(w, tree.DefaultQueue, 10)
	require.Equal(t, []tree.ID{ids[0]}, idsOf(again))
	back := failed(&again[0])
	back.Delay = time.Hour
	k.settle(w, back)
	require.Empty(t, k.claim(w, tree.DefaultQueue, 10), "what backs off keeps its place")
	_, err := k.RunNow(t.Context(), ids[0], store.ScopeJob, me())
	require.NoError(t, err)
	again = k.claim(w, tree.DefaultQueue, 10)
	require.Equal(t, []string{tree.DefaultQueue}, k.settle(w, dead(&again[0])).Woken, "somebody is to look who is next")
	require.Equal(t, []tree.ID{ids[2]}, idsOf(k.claim(w, tree.DefaultQueue, 10)))
	k.settle(w, completed(&claims[2]))
	require.Empty(t, k.claim(w, tree.DefaultQueue, 10), "what is due later holds up those behind it")
	require.Equal(t, 1, k.cancel(ids[4], store.ScopeJob).Cancelled)
	require.Equal(t, []tree.ID{ids[5]}, idsOf(k.claim(w, tree.DefaultQueue, 10)), "unless it is cancelled")
}

func TestATreesParentAndChildrenInOneGroupDoNotBlockEachOther(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	deep := grouped("g").Add(grouped("g").Add(grouped("g"), grouped("g")), grouped("g"))
	ids := k.insert(deep)
	var order []tree.ID
	for range len(ids) {
		claims := k.claim(w, tree.DefaultQueue, 10)
		require.Len(t, claims, 1)
		order = append(order, claims[0].ID)
		if claims[0].ID == ids[4] { // a leaf that fans out into its own group
			got, err := k.FanOut(t.Context(), w, claims[0].Fence, k.children(grouped("g")))
			require.NoError(t, err)
			require.Equal(t, []string{tree.DefaultQueue, tree.DefaultQueue}, got.Woken)
			claims = k.claim(w, tree.DefaultQueue, 10)
			require.Len(t, claims, 1)
			require.Equal(t, ids[4], claims[0].ParentID)
			k.settle(w, completed(&claims[0]))
			claims = k.claim(w, tree.DefaultQueue, 10)
			require.Equal(t, []tree.ID{ids[4]}, idsOf(claims))
		}
		k.settle(w, completed(&claims[0]))
	}
	require.Equal(t, []tree.ID{ids[2], ids[3], ids[1], ids[4], ids[0]}, order)
}

func TestAHeldHeadHoldsItsGroupUpAndAReleasedOneMovesOn(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	ids := k.insert(grouped("g"), grouped("g"), limited("l"), limited("l"))
	require.NoError(t, k.SetLimit(t.Context(), "l", store.Limit{MaxRunning: 1}, me()))
	_, err := k.Hold(t.Context(), ids[0], store.ScopeJob, me())
	require.NoError(t, err)
	claims := k.claim(w, tree.DefaultQueue, 10)
	require.Equal(t, []tree.ID{ids[2]}, idsOf(claims))
	_, err = k.Hold(t.Context(), ids[3], store.ScopeJob, me()) // parked, and held now
	require.NoError(t, err)
	k.settle(w, completed(&claims[0]))
	require.Empty(t, k.claim(w, tree.DefaultQueue, 10))
	for _, id := range []tree.ID{ids[0], ids[3]} {
		_, err = k.Release(t.Context(), id, store.ScopeJob, me())
		require.NoError(t, err)
	}
	claims = k.claim(w, tree.DefaultQueue, 10)
	require.Equal(t, []tree.ID{ids[0], ids[3]}, idsOf(claims))
	k.settle(w, completed(&claims[0]), completed(&claims[1]))
	require.Equal(t, []tree.ID{ids[1]}, idsOf(k.claim(w, tree.DefaultQueue, 10)))
}

func TestRoomThatAJobMayNotUseForItsGroupGoesToTheNextOfItsLimit(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	require.NoError(t, k.SetLimit(t.Context(), "l", store.Limit{MaxRunning: 1}, me()))
	ids := k.insert(grouped("g", tree.Queue("else")).Add(tree.New(task{}, tree.Queue("else"))), limited("l", tree.Priority(-9)),
		limited("l", tree.Priority(-5), tree.Group("g")), limited("l"))
	child := k.claim(w, "else", 1)
	first := k.claim(w, tree.DefaultQueue, 10)
	require.Equal(t, ids[2:3], idsOf(first))
	k.settle(w, completed(&first[0]))
	look := store.ClaimRequest{WorkerID: w, Queue: tree.DefaultQueue, Limit: 1} // has no handlers: it takes nothing
	_, err := k.Claim(t.Context(), look)
	require.NoError(t, err)
	require.Equal(t, []int{0, 1}, []int{k.parked(ids[3]), k.parked(ids[4])}, "there is room for one, and the first is to have it")
	k.settle(w, completed(&child[0])) // now the first is behind its group's finalizer
	require.Equal(t, ids[4:], idsOf(k.claim(w, tree.DefaultQueue, 10)))
	require.Equal(t, 1, k.parked(ids[3]))
}

func TestRoomThatAJobMayNotUseForAHoldGoesToTheNextOfItsLimit(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	require.NoError(t, k.SetLimit(t.Context(), "l", store.Limit{MaxRunning: 1}, me()))
	ids := k.insert(limited("l"), limited("l"), limited("l"))
	first := k.claim(w, tree.DefaultQueue, 10)
	require.Equal(t, ids[:1], idsOf(first))
	k.settle(w, completed(&first[0]))
	_, err := k.Claim(t.Context(), store.ClaimRequest{WorkerID: w, Queue: tree.DefaultQueue, Limit: 1}) // has no handlers: it takes nothing
	require.NoError(t, err)
	require.Equal(t, []int{0, 1}, []int{k.parked(ids[1]), k.parked(ids[2])}, "there is room for one, and the first is to have it")
	_, err = k.Hold(t.Context(), ids[1], store.ScopeJob, me())
	require.NoError(t, err)
	require.Equal(t, ids[2:], idsOf(k.claim(w, tree.DefaultQueue, 10)))
}

// parked answers 1 for a job that is parked, else 0.
func (k *kit) parked(id tree.ID) int {
	return k.number(`SELECT parked::integer FROM coppice.jobs WHERE id = $1`, int64(id))
}

func TestALowerIdThatCommitsLateIsNext(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	tx, err := k.db.Pool.Begin(t.Context())
	require.NoError(t, err)
	plan, err := tree.NewPlan(grouped("g"))
	require.NoError(t, err)
	late, err := k.InsertTx(t.Context(), store.PgxTx(tx), plan)
	require.NoError(t, err)
	ids := k.insert(grouped("g"), grouped("g"))
	claims := k.claim(w, tree.DefaultQueue, 10)
	require.Equal(t, ids[:1], idsOf(claims))
	require.NoError(t, tx.Commit(t.Context()))
	require.Empty(t, k.claim(w, tree.DefaultQueue, 10))
	k.settle(w, completed(&claims[0]))
	claims = k.claim(w, tree.DefaultQueue, 10)
	require.Equal(t, []tree.ID{late[0].ID}, idsOf(claims))
	k.settle(w, failed(&claims[0]))
	claims = k.claim(w, tree.DefaultQueue, 10)
	require.Equal(t, []tree.ID{late[0].ID}, idsOf(claims))
}

func TestAClaimDoesNotSpinOnJobsThatOthersHaveLocked(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	ids := k.insert(grouped("a"), grouped("b"))
	commit := k.lock(`UPDATE coppice.jobs SET priority = priority WHERE id = ANY ($1)`, ids)
	got, err := k.Claim(t.Context(), anyRequest(w, tree.DefaultQueue, 10))
	require.NoError(t, err)
	require.Empty(t, got.Jobs)
	require.True(t, got.Careful)
	require.False(t, got.More, "there is nothing to be had by asking again at once")
	commit()
	require.Len(t, k.claim(w, tree.DefaultQueue, 10), 2)
}

func TestJobsWithALimitAreForFreeSlotsAndThoseOfGroupsMayBeClaimedAhead(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	ids := k.insert(grouped("a"), limited("l"), grouped("b"), limited("l"), wood(), grouped("c"), grouped("d"), grouped("a"))
	claim := func(limit, free int) *store.Claimed {
		r := anyRequest(w, tree.DefaultQueue, limit)
		r.Free, r.Keyed = free, true
		got, err := k.Claim(t.Context(), r)
		require.NoError(t, err)
		return got
	}
	got := claim(4, 3)
	require.Equal(t, []tree.ID{ids[0], ids[1], ids[2], ids[4]}, idsOf(got.Jobs), "the second with a limit would have to wait for a slot")
	require.True(t, got.Keyed && got.Careful, "which it gets if nothing is claimed ahead")
	require.Equal(t, 3, got.Asked)
	got = claim(1, -1)
	require.Equal(t, ids[5:6], idsOf(got.Jobs))
	require.Zero(t, got.Asked)
	require.Equal(t, ids[3:4], idsOf(claim(1, 1).Jobs))
	got = claim(1, -1)
	require.Equal(t, ids[6:7], idsOf(got.Jobs))
	require.True(t, got.Keyed && !got.Careful, "there are as many groups as are asked for")
	got = claim(1, -1)
	require.Empty(t, got.Jobs)
	require.True(t, got.Careful, "who is next is for whoever has a slot free")
}

func TestALimitedQueueRunsSoManyAcrossAllWorkersAndTheDeadMakeRoom(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	a, b := k.worker(), k.worker()
	changed, err := k.LimitQueue(t.Context(), tree.DefaultQueue, 3, me())
	require.NoError(t, err)
	require.True(t, changed)
	k.insert(singles(20)...)
	k.insert(grouped("g"), limited("l"))
	require.Len(t, k.claim(a, tree.DefaultQueue, 2), 2)
	claims := k.claim(b, tree.DefaultQueue, 10)
	require.Len(t, claims, 1)
	require.Empty(t, k.claim(a, tree.DefaultQueue, 10))
	k.settle(b, completed(&claims[0]))
	require.Len(t, k.claim(b, tree.DefaultQueue, 10), 1)
	k.expire(a)
	require.Equal(t, 2, k.rescue(10).Retried)
	require.Len(t, k.claim(b, tree.DefaultQueue, 10), 2)
	_, err = k.LimitQueue(t.Context(), tree.DefaultQueue, 5, me())
	require.NoError(t, err)
	require.Len(t, k.claim(b, tree.DefaultQueue, 10), 2)
	changed, err = k.LimitQueue(t.Context(), tree.DefaultQueue, 0, me())
	require.NoError(t, err)
	require.True(t, changed)
	require.Len(t, k.claim(b, tree.DefaultQueue, 100), 16)
	_, err = k.LimitQueue(t.Context(), tree.DefaultQueue, -1, me())
	require.ErrorContains(t, err, "outside 0 to 1000000")
}

func TestALimitOfAKeyHoldsAcrossQueuesChangesAtOnceAndLetsOthersPass(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	require.NoError(t, k.SetLimit(t.Context(), "api", store.Limit{MaxRunning: 2}, me()))
	var nodes []*tree.Node
	for i := range 1_500 {
		nodes = append(nodes, limited("api", tree.Queue([]string{"a", "b"}[i%2])))
	}
	k.insert(append(nodes, tree.New(task{}, tree.Queue("a")), limited("other", tree.Queue("a")))...)
	claims := k.claim(w, "a", 10)
	require.Len(t, claims, 4, "two of the limited key, what has no limit, and what has none set")
	require.Empty(t, k.claim(w, "b", 10))
	require.Positive(t, k.number(`SELECT count(*) FROM coppice.jobs WHERE parked`))
	settled := k.settle(w, completed(&claims[0]))
	require.Equal(t, []string{"a"}, settled.Woken)
	require.Len(t, k.claim(w, "a", 10), 1)
	require.NoError(t, k.SetLimit(t.Context(), "api", store.Limit{MaxRunning: 7}, me()))
	require.Len(t, k.claim(w, "b", 10), 5)
	rows, err := k.Limits(t.Context(), "", 10)
	require.NoError(t, err)
	require.Len(t, rows, 1)
	require.Equal(t, 7, rows[0].Running)
	require.Equal(t, 7, rows[0].MaxRunning)
	changed, err := k.DeleteLimit(t.Context(), "api", me())
	require.NoError(t, err)
	require.True(t, changed)
	require.Zero(t, k.number(`SELECT count(*) FROM coppice.jobs WHERE parked`))
	require.Len(t, k.claim(w, "a", 1_000)[:500], 500)
	changed, err = k.DeleteLimit(t.Context(), "api", me())
	require.NoError(t, err)
	require.False(t, changed)
	require.ErrorContains(t, k.SetLimit(t.Context(), "api", store.Limit{}, me()), "to lift one, delete it")
	require.ErrorContains(t, k.SetLimit(t.Context(), "api", store.Limit{Rate: -1}, me()), "outside one a day")
	require.ErrorContains(t, k.SetLimit(t.Context(), "", store.Limit{Rate: 1}, me()), "is empty")
}

func TestARateStartsItsBurstAndThenOneATokenAndTellsWhenTheNextComes(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	require.NoError(t, k.SetLimit(t.Context(), "api", store.Limit{Rate: 0.01, Burst: 3}, me()))
	nodes := make([]*tree.Node, 10)
	for i := range nodes {
		nodes[i] = limited("api")
	}
	k.insert(nodes...)
	got, err := k.Claim(t.Context(), anyRequest(w, tree.DefaultQueue, 10))
	require.NoError(t, err)
	require.Len(t, got.Jobs, 3)
	require.True(t, got.Careful)
	require.InDelta(t, 100*time.Second, got.NextDue, float64(50*time.Second))
	for i := range got.Jobs {
		k.settle(w, completed(&got.Jobs[i]))
	}
	require.Empty(t, k.claim(w, tree.DefaultQueue, 10), "what ended gives no token back")
	k.exec(`UPDATE coppice.limits SET refilled_at = refilled_at - interval '200 seconds', retry_at = retry_at - interval '200 seconds'`)
	require.Len(t, k.claim(w, tree.DefaultQueue, 10), 2)
	k.exec(`UPDATE coppice.limits SET refilled_at = refilled_at - interval '1 year', retry_at = retry_at - interval '1 year'`)
	require.Len(t, k.claim(w, tree.DefaultQueue, 10), 3, "the burst is all that is saved up")
}

// TestAParkedJobThatAClaimIsAboutToLookAtIsNotStuck looks for jobs that are, between the end of one of a group and the next claim.
func TestAParkedJobThatAClaimIsAboutToLookAtIsNotStuck(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	k.insert(tree.New(task{}, tree.Group("g")), tree.New(task{}, tree.Group("g")))
	first := k.claim(w, tree.DefaultQueue, 10)
	require.Len(t, first, 1)
	require.Empty(t, k.claim(w, tree.DefaultQueue, 10))
	k.settle(w, completed(&first[0]))
	stuck, err := k.Unpark(t.Context(), 10)
	require.NoError(t, err)
	require.Empty(t, stuck)
	k.exec(`DELETE FROM coppice.marks`)
	searched := k.alone("coppice unpark coppice")
	stuck, err = k.Unpark(t.Context(), 10)
	require.NoError(t, err)
	require.Empty(t, stuck, "another reaper searches")
	searched()
	stuck, err = k.Unpark(t.Context(), 10)
	require.NoError(t, err)
	require.Equal(t, []string{tree.DefaultQueue}, stuck)
	require.Len(t, k.claim(w, tree.DefaultQueue, 10), 1)
}

func TestAClockThatIsPutBackDoesNotStopARate(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	require.NoError(t, k.SetLimit(t.Context(), "api", store.Limit{Rate: 20, Burst: 1}, me()))
	k.insert(limited("api"), limited("api"), limited("api"))
	require.Len(t, k.claim(w, tree.DefaultQueue, 10), 1)
	k.exec(`UPDATE coppice.limits SET refilled_at = refilled_at + interval '1 hour', retry_at = retry_at + interval '1 hour'`)
	k.insert(limited("api"))
	require.Empty(t, k.claim(w, tree.DefaultQueue, 10))
	rows, err := k.Limits(t.Context(), "", 1)
	require.NoError(t, err)
	require.GreaterOrEqual(t, rows[0].Tokens, 0.0, "it owes nothing for the hour")
	k.exec(`UPDATE coppice.limits SET refilled_at = refilled_at + interval '1 hour', retry_at = retry_at + interval '1 hour'`)
	_, err = k.Unpark(t.Context(), 100)
	require.NoError(t, err)
	require.Eventually(t, func() bool { return len(k.claim(w, tree.DefaultQueue, 10)) > 0 }, patience, 20*time.Millisecond)
}

func TestALimitThatIsSetAgainAndAgainDisturbsNobody(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	set := func(limit store.Limit) { require.NoError(t, k.SetLimit(t.Context(), "api", limit, me())) }
	set(store.Limit{MaxRunning: 1})
	nodes := make([]*tree.Node, 100)
	for i := range nodes {
		nodes[i] = limited("api", tree.Queue([]string{"a", "b"}[i%2]))
	}
	k.insert(nodes...)
	require.Len(t, k.claim(w, "a", 100), 1)
	require.Empty(t, k.claim(w, "b", 100))
	parked := func() int { return k.number(`SELECT count(*) FROM coppice.jobs WHERE parked`) }
	require.Equal(t, 99, parked())
	for range 3 { // as every process of a service does that starts
		set(store.Limit{MaxRunning: 1})
	}
	require.Equal(t, 99, parked())
	require.Equal(t, 1, k.number(`SELECT count(*) FROM coppice.audit WHERE action = 'limit_set'`))
	set(store.Limit{MaxRunning: 4})
	require.Equal(t, 91, parked(), "those who may have room look for it, in each queue")
	require.Len(t, k.claim(w, "b", 100), 3)
	set(store.Limit{Rate: 0.001, Burst: 2})
	require.Len(t, k.claim(w, "a", 100), 2)
}

func TestACarefulClaimsPlansDoNotDependOnStatistics(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	analyze := `ANALYZE coppice.jobs, coppice.limits, coppice.marks, coppice.queues, coppice.workers`
	for name, when := range map[string][2]string{
		"never analysed":      {`SELECT 1`, `SELECT 1`},
		"analysed when empty": {analyze, `SELECT 1`},
		"analysed when full":  {`SELECT 1`, analyze},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newCrowd(t)
			w := k.worker()
			k.exec(when[0])
			k.exec(`INSERT INTO coppice.limits (key, max_running, rate, burst, tokens) SELECT 'l' || i, 5, 1, 5, 5 FROM generate_series(0, 1000) i`)
			k.exec(`INSERT INTO coppice.jobs (id, root_id, state, kind, queue, args, group_key, limit_key, parked)
				SELECT i, i, 'ready', 'task', 'crowd', '{}', 'g' || i % 2000, 'l' || i % 1000, i >= 102000 FROM generate_series(100000, 107000) i`)
			k.exec(`SELECT setval('coppice.job_ids', 9000000)`)
			k.exec(`INSERT INTO coppice.marks (queue, group_keys, limit_keys) SELECT 'crowd', ARRAY['g' || i, NULL], ARRAY['l' || i, 'l0'] FROM generate_series(1, 50) i`)
			k.exec(when[1])
			s, r := k.recorded()
			asked := request(w, "crowd", 20)
			asked.Keyed, asked.Flowing, asked.PastBlocked = false, true, true
			got, err := s.Claim(t.Context(), asked)
			require.NoError(t, err)
			require.Len(t, got.Jobs, 20)
			for i := range got.Jobs {
				_, err = s.Settle(t.Context(), w, []store.Ending{completed(&got.Jobs[i])})
				require.NoError(t, err)
			}
			asked.Within, asked.UnparkedFor = append(only(got.Jobs[0].Position), store.Range{After: got.Jobs[0].Position}), time.Second
			_, err = s.Claim(t.Context(), asked)
			require.NoError(t, err)
			seen := map[string]bool{}
			for _, mode := range []string{"force_generic_plan", "force_custom_plan"} {
				for of, p := range k.explain(r.sent, mode, false) {
					seen[of] = true
					p.walk(func(n *node) {
						switch {
						case strings.HasPrefix(n.Type, "Hash") || strings.HasPrefix(n.Type, "Merge"):
							if strings.Contains(n.Type, "Join") {
								t.Errorf("%s: a %s", of, n.Type)
							}
						case n.Type == "ModifyTable" || n.Type == "LockRows" || n.Table == "" || n.Table == "workers" || n.Place != "":
						case n.Index == "" || n.Cond == "":
							t.Errorf("%s: a %s of %s by %s without a condition", of, n.Type, n.Table, n.Index)
						}
					})
				}
			}
			for _, of := range []string{
				"careful", "unpark", "flow", "admit", "left", "complete keyed",
				"careful within", "flow within", "admit within", "left within", "unparked", "unblocked", "unblocked within",
			} {
				require.True(t, seen[of], of)
			}
		})
	}
}

// TestGroupsAndLimitsHoldUnderTenRacingWorkers records every start and end in a table of its own, in the order of claims.
func TestGroupsAndLimitsHoldUnderTenRacingWorkers(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newKit(t)
	k.exec(`CREATE TABLE over (what text NOT NULL);
		CREATE FUNCTION watch() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			INSERT INTO over SELECT 'limit' WHERE (SELECT count(*) FROM coppice.jobs WHERE limit_key = 'l' AND state = 'running') > 4;
			INSERT INTO over SELECT 'queue' WHERE (SELECT count(*) FROM coppice.jobs WHERE queue = 'q' AND state = 'running') > 6;
			INSERT INTO over SELECT 'group' FROM coppice.jobs WHERE state = 'running' AND group_key IS NOT NULL GROUP BY group_key HAVING count(*) > 1;
			RETURN NULL;
		END $$;
		CREATE TRIGGER watch AFTER UPDATE ON coppice.jobs FOR EACH STATEMENT EXECUTE FUNCTION watch()`)
	require.NoError(t, k.SetLimit(t.Context(), "l", store.Limit{MaxRunning: 4}, me()))
	_, err := k.LimitQueue(t.Context(), "q", 6, me())
	require.NoError(t, err)
	const tokens, beyond = 20, 10 // the bucket gets its next token tomorrow
	require.NoError(t, k.SetLimit(t.Context(), "bucket", store.Limit{Rate: 1. / 86_400, Burst: tokens}, me()))
	var nodes []*tree.Node
	for i := range tokens + beyond {
		nodes = append(nodes, tree.New(task{}, tree.Queue([]string{"q", "r"}[i%2]), tree.Limit("bucket")))
	}
	for i := range 120 {
		nodes = append(nodes, tree.New(task{}, tree.Queue([]string{"q", "r"}[i%2]), tree.Group(fmt.Sprint(i%7)), tree.Limit("l")),
			tree.New(task{}, tree.Queue("q"), tree.Limit("l")), tree.New(task{}, tree.Queue("r"), tree.Group(fmt.Sprint(i%7))))
	}
	k.insert(nodes...)
	var workers sync.WaitGroup
	var mu sync.Mutex
	last := map[string]tree.ID{} // the newest of each group that ended
	for n := range 10 {
		workers.Go(func() {
			w, random := k.worker(), rand.New(rand.NewPCG(uint64(n), 1))
			idle := 0
			for idle < 200 {
				queue := []string{"q", "r"}[random.IntN(2)]
				got, err := k.Claim(t.Context(), anyRequest(w, queue, 1+random.IntN(4)))
				if err != nil {
					t.Error(err)
					return
				}
				if len(got.Jobs) == 0 {
					idle++
					if k.number(`SELECT count(*) FROM coppice.jobs`) <= beyond {
						return
					}
					continue
				}
				idle = 0
				for i := range got.Jobs {
					c := &got.Jobs[i]
					e := ending(c, []store.End{store.EndCompleted, store.EndCompleted, store.EndReleased, store.EndRetry}[random.IntN(4)])
					if e.End == store.EndRetry {
						e = failed(c)
					}
					if c.Keys.Limit == "bucket" { // so that each job takes one token
						e = completed(c)
					}
					e.Keys = c.Keys
					mu.Lock()
					if e.End == store.EndCompleted && c.Keys.Group != "" {
						if last[c.Keys.Group] > c.ID {
							t.Errorf("group %s: %d ended after %d", c.Keys.Group, c.ID, last[c.Keys.Group])
						}
						last[c.Keys.Group] = c.ID
					}
					mu.Unlock()
					if _, err := k.Settle(t.Context(), w, []store.Ending{e}); err != nil {
						t.Error(err)
						return
					}
				}
			}
		})
	}
	workers.Wait()
	require.Zero(t, k.number(`SELECT count(*) FROM over`), "limits that did not hold")
	require.Equal(t, tokens, k.number(`SELECT count(*) FROM coppice.history WHERE limit_key = 'bucket'`), "starts from the bucket")
	require.Equal(t, beyond, k.number(`SELECT count(*) FROM coppice.jobs WHERE state <> 'running' AND attempt < max_attempts`), "jobs that nobody looked at any more")
}

func TestAClaimOfGroupsGivesNoSlotPastAJobWithALimit(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	require.NoError(t, k.SetLimit(t.Context(), "api", store.Limit{MaxRunning: 1, Rate: 1. / 86_400, Burst: 4}, me()))
	ids := k.insert(limited("api"), tree.New(task{}, tree.Group("g")))
	r := anyRequest(w, tree.DefaultQueue, 11)
	r.Keyed, r.Flowing, r.Free = true, true, 1
	got, err := k.Claim(t.Context(), r)
	require.NoError(t, err)
	require.Equal(t, ids, idsOf(got.Jobs))
}

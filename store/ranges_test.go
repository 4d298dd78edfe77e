package store_test

import (
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// places lists the live jobs that meet a condition, in queue order.
func (k *kit) places(where string, args ...any) []store.Position {
	k.t.Helper()
	rows, err := k.db.Pool.Query(k.t.Context(), `SELECT priority, run_at, id FROM coppice.jobs WHERE `+where+` ORDER BY 1, 2, 3`, args...)
	require.NoError(k.t, err)
	places, err := pgx.CollectRows(rows, pgx.RowToStructByPos[store.Position])
	require.NoError(k.t, err)
	return places
}

// only returns a range for each position.
func only(places ...store.Position) []store.Range {
	ranges := make([]store.Range, len(places))
	for i, p := range places {
		ranges[i].Only = p
	}
	return ranges
}

// claimWithin claims up to n jobs from ranges of a queue.
func (k *kit) claimWithin(w tree.WorkerID, queue string, n int, ranges ...store.Range) *store.Claimed {
	k.t.Helper()
	r := request(w, queue, n)
	r.Within, r.UnparkedFor = ranges, time.Hour
	got, err := k.Claim(k.t.Context(), r)
	require.NoError(k.t, err)
	return got
}

func TestACarefulClaimBehindFinishedJobsReadsNoneOfThem(t *testing.T) {
	t.Parallel()
	const finished, mostPages = 4_000, 400
	k := newSparseCrowd(t)
	w := k.worker()
	k.holdSnapshot()
	k.exec(`INSERT INTO coppice.jobs (id, root_id, state, kind, queue, args, group_key, unparked_at)
		SELECT i, i, 'ready', 'task', 'crowd', '{}', CASE WHEN i % 2 = 0 THEN 'g' || i END, CASE WHEN i % 2 = 0 THEN now() - interval '1 hour' END
		FROM (SELECT nextval('coppice.job_ids') AS i FROM generate_series(1, $1::integer)) ids`, finished)
	places := k.places(`true`)
	k.exec(`DELETE FROM coppice.jobs WHERE id <> 2`)
	k.insert(grouped("new", tree.Queue("crowd")))

	s, r := k.recorded()
	asked := request(w, "crowd", 10)
	asked.Flowing, asked.UnparkedFor = true, time.Minute
	for _, asked.Within = range [][]store.Range{{{Only: places[1]}, {After: places[finished-1]}}, nil} {
		got, err := s.Claim(t.Context(), asked)
		require.NoError(t, err)
		require.Len(t, got.Jobs, 2)
		k.exec(`UPDATE coppice.jobs SET state = 'ready', worker_id = NULL`)
	}
	pages := map[string]int{}
	for _, st := range r.sent { // each on its own, so that all find the jobs ready
		for name, p := range k.explain([]statement{{sql: store.FixedPlan}, st}, "force_generic_plan", true) {
			pages[name] = p.buffers()
		}
	}
	t.Log(pages)
	for _, name := range []string{"careful within", "flow within", "admit within", "left within", "unparked"} {
		require.Contains(t, pages, name)
		require.Less(t, pages[name], mostPages, name)
	}
	require.Greater(t, pages["admit"], 5*mostPages, "the finished jobs cost a full search nothing")
}

func TestAClaimTakesJobsBeforeItsRangesThatAnotherQueueHasUnparked(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	ids := k.insert(grouped("g", tree.Queue("a")), grouped("h", tree.Queue("a")), grouped("g", tree.Queue("b")), grouped("h", tree.Queue("b")))
	first := k.claim(w, "a", 2)
	require.Empty(t, k.claim(w, "b", 1))
	rest := store.Range{After: k.places(`parked`)[1]}
	k.settle(w, completed(&first[0]), completed(&first[1]))
	require.Empty(t, k.claim(w, "a", 1))
	k.exec(`UPDATE coppice.jobs SET unparked_at = unparked_at - interval '2 hours' + id * interval '1 second'`)
	require.Empty(t, k.claimWithin(w, "b", 1, rest).Jobs, "unparked too long ago")

	k.exec(`UPDATE coppice.jobs SET unparked_at = unparked_at + interval '90 minutes'`)
	got := k.claimWithin(w, "b", 1, rest)
	require.Equal(t, ids[2:3], idsOf(got.Jobs))
	require.InDelta(t, 30, got.UnparkedFor.Minutes(), patience.Minutes()+1, "the other one is left")
	got = k.claimWithin(w, "b", 1, rest)
	require.Equal(t, ids[3:], idsOf(got.Jobs))
	require.Zero(t, got.UnparkedFor)
}

func TestANewJobDoesNotTakeTheCapacityOfAnUnparkedOneBeforeTheRanges(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	require.NoError(t, k.SetLimit(t.Context(), "l", store.Limit{MaxRunning: 1}, me()))
	ids := k.insert(limited("l"), limited("l"))
	first := k.claim(w, tree.DefaultQueue, 2)
	rest := store.Range{After: k.places(`parked`)[0]}
	k.insert(limited("l"))
	k.settle(w, completed(&first[0]))
	require.Equal(t, ids[1:], idsOf(k.claimWithin(w, tree.DefaultQueue, 2, rest).Jobs))
}

// A job that has moved since it became known, or was unparked inside a range, could count twice against its limit.
func TestAJobThatAClaimCouldFindInSeveralWaysIsExaminedOnce(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	require.NoError(t, k.SetLimit(t.Context(), "l", store.Limit{MaxRunning: 2}, me()))
	k.insert(limited("l"))
	was := k.places(`true`)[0]
	k.exec(`UPDATE coppice.jobs SET run_at = now(), unparked_at = now()`)
	k.insert(limited("l"))
	require.Len(t, k.claimWithin(w, tree.DefaultQueue, 10, store.Range{Only: was}, store.Range{After: was}).Jobs, 2)
}

func TestAnUnparkedJobThatHasLostItsKeysIsPickedOnce(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	ids := k.insert(append(singles(2), grouped("g"))...)
	k.exec(`UPDATE coppice.jobs SET unparked_at = now()`)
	require.Equal(t, ids[:2], idsOf(k.claimWithin(k.worker(), tree.DefaultQueue, 2, store.Range{}).Jobs))
}

func TestACarefulClaimReportsAJobThatItHasOvertaken(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	ids := k.insert(grouped("a"), limited("l"), grouped("b"))
	r := request(k.worker(), tree.DefaultQueue, 10)
	r.Free = 1
	got, err := k.Claim(t.Context(), r)
	require.NoError(t, err)
	require.Equal(t, []tree.ID{ids[0], ids[2]}, idsOf(got.Jobs), "a job with a limit is not prefetched")
	require.Equal(t, k.places(`state = 'ready'`)[0], got.Left)
}

func TestACarefulClaimReportsHowLongItWaitedForOthers(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	k.insert(grouped("a"))
	done := k.alone("coppice claim coppice")
	claimed := make(chan *store.Claimed, 1)
	go func() {
		got, _ := k.Claim(t.Context(), request(w, tree.DefaultQueue, 1))
		claimed <- got
	}()
	k.blocked(1)
	waited := k.number(`SELECT (extract(epoch FROM clock_timestamp() - query_start) * 1e6)::bigint FROM pg_stat_activity
		WHERE datname = current_database() AND wait_event_type = 'Lock'`)
	done()
	got := <-claimed
	require.NotNil(t, got)
	require.GreaterOrEqual(t, got.Waited, time.Duration(waited)*time.Microsecond)
}

func TestALaterRoundLooksBackForUnparkedJobsAsFarAsTheFirst(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	r := request(k.worker(), tree.DefaultQueue, 2)
	r.Keyed, r.Flowing, r.Within, r.UnparkedFor = true, true, []store.Range{{}}, time.Second
	s, recorded := k.recorded()
	done := k.alone("coppice claim coppice")
	claimed := make(chan error, 1)
	go func() {
		_, err := s.Claim(t.Context(), r)
		claimed <- err
	}()
	k.blocked(1)
	k.exec(`SELECT pg_sleep(0.01)`) // the window is in whole milliseconds
	done()
	require.NoError(t, <-claimed)
	var windows []int64
	for _, st := range recorded.sent {
		if store.StatementName(s, st.sql) == "unparked" {
			window, _ := st.args[3].(int64)
			windows = append(windows, window)
		}
	}
	require.Len(t, windows, 2)
	require.GreaterOrEqual(t, windows[1], windows[0]+10)
}

// More jobs than a claim parks follow the blocked ones, so it has to know that it is getting somewhere.
func TestACarefulClaimLooksPastJobsThatAnotherTransactionBlocks(t *testing.T) {
	t.Parallel()
	for name, within := range map[string][]store.Range{"a full search": nil, "with a cursor": {{}}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newKit(t)
			w := k.worker()
			running := k.insert(grouped("locked while it runs"), grouped("crowd"))
			require.Len(t, k.claimWithin(w, tree.DefaultQueue, 2).Jobs, 2)
			blocked := k.insert(grouped("locked"), grouped("locked while it runs"))
			k.insertGroup("crowd", 300)
			last := k.insert(grouped("last"))
			defer k.lock(`SELECT FROM coppice.jobs WHERE id IN ($1, $2) FOR UPDATE`, int64(running[0]), int64(blocked[0]))()

			r := request(w, tree.DefaultQueue, 1)
			r.Within, r.PastBlocked, r.Most = within, true, 40
			got, err := k.Claim(t.Context(), r)
			require.NoError(t, err)
			require.Empty(t, got.Jobs)
			require.True(t, got.More)
			unparked := k.places(`state = 'ready' AND NOT parked`) // the two blocked jobs, and then those not examined yet
			require.Equal(t, unparked[0], got.Blocked)
			require.Equal(t, unparked[2], got.Left)

			got, err = k.Claim(t.Context(), r)
			require.NoError(t, err)
			require.Equal(t, last, idsOf(got.Jobs))
			require.Equal(t, blocked[0], got.Blocked.ID)
			require.Zero(t, got.Left.ID)

			got, err = k.Claim(t.Context(), r)
			require.NoError(t, err)
			require.Empty(t, got.Jobs)
			require.True(t, got.Keyed)
			require.False(t, got.More, "only blocked jobs are left")
		})
	}
}

func TestACarefulClaimExaminesMoreJobsWhileAllAreBlocked(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	running := k.insert(grouped("crowd"))
	require.Len(t, k.claimWithin(w, tree.DefaultQueue, 1).Jobs, 1)
	k.insertGroup("crowd", 900)
	last := k.insert(grouped("last"))
	defer k.lock(`SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE`, int64(running[0]))()
	r := request(w, tree.DefaultQueue, 1)
	r.PastBlocked = true
	got, err := k.Claim(t.Context(), r)
	require.NoError(t, err)
	require.Equal(t, last, idsOf(got.Jobs))
}

func (k *kit) insertGroup(group string, n int) {
	k.t.Helper()
	jobs := make([]*tree.Node, n)
	for i := range jobs {
		jobs[i] = grouped(group)
	}
	k.insert(jobs...)
}

package dbtest_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// dumpTables returns every row that a settle may write, as text.
func dumpTables(k *storetest.Fixture) string {
	k.T.Helper()
	var text string
	require.NoError(k.T, k.DB.Pool.QueryRow(k.T.Context(), `
		SELECT coalesce(string_agg(line, E'\n' ORDER BY line), '') FROM (
			SELECT 'live ' || j::text AS line FROM coppice.jobs j
			UNION ALL SELECT 'dead ' || d::text FROM coppice.dead_jobs d
			UNION ALL SELECT 'history ' || h::text FROM coppice.history h
			UNION ALL SELECT 'result ' || r::text FROM coppice.results r
			UNION ALL SELECT 'error ' || e::text FROM coppice.job_errors e) l`).Scan(&text))
	return text
}

// requireLost settles an outcome and requires that the fence rejects it and nothing is written.
func requireLost(k *storetest.Fixture, w tree.WorkerID, e settle.Outcome, why string) {
	k.T.Helper()
	before := dumpTables(k)
	got, err := k.Settle(k.T.Context(), w, []settle.Outcome{e})
	require.NoError(k.T, err)
	require.Equal(k.T, []jobsql.Fence{e.Fence}, got.Lost, why)
	require.Empty(k.T, got.Woken, why)
	require.Equal(k.T, before, dumpTables(k), why)
}

func TestLateOutcomeIsLostAndChangesNothing(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for form, claimed := range storetest.JobShapes() {
		t.Run(form, func(t *testing.T) {
			t.Parallel()
			k := storetest.New(t)
			w, other := k.Worker(), k.Worker()
			names := storetest.AllOutcomes(&claim.Claim{})
			for first := range names {
				c := claimed(k, w)
				ends := storetest.AllOutcomes(c)
				for late, e := range ends {
					requireLost(k, other, e, "another worker's "+late)
					stale := e
					stale.Seq--
					requireLost(k, w, stale, "an older claim's "+late)
					stale.Seq += 2
					requireLost(k, w, stale, "a future claim's "+late)
				}
				k.MustSettle(w, ends[first])
				for late, e := range ends {
					requireLost(k, w, e, late+" after "+first)
				}
				k.Exec(`UPDATE coppice.jobs SET state = 'ready', run_at = now() WHERE state = 'scheduled'`)
				for _, again := range k.MustClaim(other, tree.DefaultQueue, 10) {
					for late, e := range ends {
						requireLost(k, w, e, late+" after "+first+" and another claim")
						requireLost(k, other, e, late+" after "+first+" under the new worker's name")
					}
					k.MustSettle(other, storetest.Completed(&again))
				}
				for _, parent := range k.MustClaim(other, "parents", 10) {
					k.MustSettle(other, storetest.Completed(&parent))
				}
				k.Exec(`DELETE FROM coppice.jobs`) // parents stalled by a dead child
				k.Exec(`DELETE FROM coppice.dead_jobs`)
				k.Exec(`DELETE FROM coppice.results`)
			}
		})
	}
}

func TestRepeatedSettleChangesNothing(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.MustInsert(append(storetest.ParentsOfTwo(20, tree.OnDead(tree.Proceed), tree.Queue("parents")), storetest.Tasks(10)...)...)
	k.WatchReadiness()
	claims := k.MustClaim(w, tree.DefaultQueue, 100)
	require.Len(t, claims, 50)
	names := []string{"completed", "dead", "cancelled", "completed", "snoozed", "failed, later"}
	batch := make([]settle.Outcome, len(claims))
	for i := range claims {
		batch[i] = storetest.AllOutcomes(&claims[i])[names[i%len(names)]]
	}
	k.MustSettle(w, batch...)
	before := dumpTables(k)
	for range 3 {
		got, err := k.Settle(t.Context(), w, batch)
		require.NoError(t, err)
		require.Len(t, got.Lost, len(batch))
		require.Equal(t, before, dumpTables(k))
	}
}

func TestLostOutcomesDoNotBlockRestOfBatch(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w, other := k.Worker(), k.Worker()
	k.MustInsert(append(storetest.ParentsOfTwo(2), storetest.Tasks(2)...)...)
	claims := k.MustClaim(w, tree.DefaultQueue, 100)
	require.Len(t, claims, 6)
	k.MustSettle(w, storetest.Outcome(&claims[0], settle.Released), storetest.Outcome(&claims[4], settle.Released))
	again := k.MustClaim(other, tree.DefaultQueue, 100)
	require.Len(t, again, 2)
	var batch []settle.Outcome
	for i := range claims {
		batch = append(batch, storetest.Completed(&claims[i]))
	}
	got, err := k.Settle(t.Context(), w, batch)
	require.NoError(t, err)
	require.Equal(t, []jobsql.Fence{claims[0].Fence, claims[4].Fence}, got.Lost)
	require.Equal(t, []string{tree.DefaultQueue}, got.Woken)
	k.MustSettle(other, storetest.Completed(&again[0]), storetest.Dead(&again[1]))
	require.Equal(t, tree.Ready, k.MustJob(claims[0].ParentID).State)
}

// A worker that lost a job and claimed it again may have both outcomes in one batch.
func TestSettleDistinguishesTwoClaimsOfOneJob(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*claim.Claim) settle.Outcome{
		"completed": storetest.Completed, "dead": storetest.Dead, "failed": storetest.Failed,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := storetest.New(t)
			w := k.Worker()
			k.MustInsert(tree.New(storetest.Task{}), tree.New(storetest.Task{}, tree.Queue("parents")).Add(tree.New(storetest.Task{})))
			old := k.MustClaim(w, tree.DefaultQueue, 10)
			k.MustSettle(w, storetest.Outcome(&old[0], settle.Released), storetest.Outcome(&old[1], settle.Released))
			now := k.MustClaim(w, tree.DefaultQueue, 10)
			got, err := k.Settle(t.Context(), w,
				[]settle.Outcome{storetest.Dead(&old[0]), end(&now[0]), storetest.Completed(&old[1]), end(&now[1])})
			require.NoError(t, err)
			require.ElementsMatch(t, []jobsql.Fence{old[0].Fence, old[1].Fence}, got.Lost)
		})
	}
}

func TestDuplicateOutcomeInBatchIsWrittenOnce(t *testing.T) {
	t.Parallel()
	for name, claim := range storetest.JobShapes() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := storetest.New(t)
			w := k.Worker()
			for _, end := range []string{"completed", "dead", "cancelled", "failed, later"} {
				c := claim(k, w)
				e := storetest.AllOutcomes(c)[end]
				k.MustSettle(w, e, e)
				places := k.QueryInt(`SELECT (SELECT count(*) FROM coppice.jobs WHERE id = $1)
					+ (SELECT count(*) FROM coppice.history WHERE id = $1)
					+ (SELECT count(*) FROM coppice.dead_jobs WHERE id = $1)`, int64(c.ID))
				require.Equal(t, 1, places, end)
				errorRows := k.QueryInt(`SELECT count(*) FROM coppice.job_errors WHERE job_id = $1`, int64(c.ID))
				require.LessOrEqual(t, errorRows, 1, end)
			}
		})
	}
}

package store_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// past makes the partition of a day so many days ago, and n lone jobs of a queue in it, with ids from first on.
func (k *kit) past(days, first, n int, queue string) (partition string) {
	k.t.Helper()
	day := k.text(`SELECT to_char((now() AT TIME ZONE 'UTC')::date - $1::integer, 'YYYY-MM-DD')`, days)
	partition = "history_" + day[:4] + day[5:7] + day[8:]
	if k.number(`SELECT count(*) FROM pg_class WHERE relname = $1 AND relispartition`, partition) == 0 {
		k.exec(fmt.Sprintf(`CREATE TABLE coppice.%s PARTITION OF coppice.history FOR VALUES FROM ('%s 00:00Z'::timestamptz) TO ('%s 00:00Z'::timestamptz + interval '1 day')`,
			partition, day, day))
		k.unvacuum() // a drop waits for nobody for more than 200 ms, and an autovacuum gives way after a second
	}
	k.exec(`INSERT INTO coppice.history (id, root_id, state, queue, kind, args, created_at, finished_at)
		SELECT i, i, 'completed', $1, 'k', '{}', f, f FROM generate_series($2::integer, $3::integer) i
		CROSS JOIN LATERAL (SELECT ($4 || ' 00:00Z')::timestamptz + (i - $2::integer) * interval '1 millisecond' AS f) t`, queue, first, first+n-1, day)
	return partition
}

func (k *kit) purgeHistory() *store.HistoryPurged {
	k.t.Helper()
	got, err := k.PurgeHistory(k.t.Context(), store.HistoryPages)
	require.NoError(k.t, err)
	return got
}

func (k *kit) keepHistory(queue string, d *time.Duration) {
	k.t.Helper()
	_, err := k.SetHistoryRetention(k.t.Context(), queue, d, me())
	require.NoError(k.t, err)
}

func (k *kit) history() int { return k.number(`SELECT count(*) FROM coppice.history`) }

func TestADayWhoseRowsAreAllPastTheirWindowIsDropped(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newKit(t)
	k.db.PastMidnight(t)
	k.past(9, 1, 5000, "a")
	k.past(8, 6001, 10, "a")
	k.past(6, 7001, 10, "a")
	_, err := k.EnsureHistory(t.Context())
	require.NoError(t, err)
	got := k.purgeHistory()
	require.Equal(t, 2, got.Dropped)
	require.Zero(t, got.Rows)
	require.Equal(t, 10, k.history())
	require.Equal(t, 10, k.number(`SELECT count(*) FROM pg_class WHERE relname ~ '^history_(20......|default)$'`), "eight days, one past, the default")
	require.Zero(t, k.purgeHistory().Pages, "nothing is due")
	k.keepHistory("a", new(30*24*time.Hour))
	require.Zero(t, k.purgeHistory().Dropped)
	k.keepHistory("a", new(time.Hour))
	require.Equal(t, 1, k.purgeHistory().Dropped)
	require.Zero(t, k.history())
}

func TestADayWithRowsThatStayLosesTheOthers(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	k.db.PastMidnight(t)
	part := k.past(9, 1, 3000, "a")
	k.past(9, 3001, 3000, "long")
	k.past(9, 6001, 2, "own")
	k.keepHistory("long", new(60*24*time.Hour))
	k.keepHistory("own", new(time.Duration(0)))
	k.exec(`UPDATE coppice.history SET keep_ms = 100 * 86400000::bigint WHERE id = 6001`)
	got := k.purgeHistory()
	require.Equal(t, int64(3001), got.Rows)
	require.Zero(t, got.Dropped)
	require.Equal(t, 3001, k.history())
	require.Equal(t, 1, k.number(`SELECT count(*) FROM coppice.history WHERE queue = 'own'`), "a job's own window decides before its queue's")
	require.Equal(t, 7, k.number(`SELECT ceil(extract(epoch FROM due_at - now()) / 86400)::integer FROM coppice.history_parts WHERE name = $1`, part),
		"it is looked at again in a week at the latest")
	require.Zero(t, k.purgeHistory().Pages)
	k.keepHistory("long", nil)
	require.Equal(t, int64(3000), k.purgeHistory().Rows)
	k.exec(`UPDATE coppice.history SET keep_ms = 1`)
	k.keepHistory("long", new(time.Hour))
	require.Equal(t, 1, k.purgeHistory().Dropped)
}

func TestNothingOfATreeThatIsLiveOrHasADeadLetterLeavesTheHistory(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	// One tree lives, one stalls by a dead child, one has an orphan below a cancelled parent, and one is over.
	var trees [][]tree.ID
	for range 4 {
		trees = append(trees, k.insert(tree.New(task{}, tree.Queue("parents")).Add(tree.New(task{}), tree.New(task{}))))
	}
	claims := map[tree.ID]store.Claim{}
	for _, c := range k.claim(w, tree.DefaultQueue, 8) {
		claims[c.ID] = c
	}
	end := func(id tree.ID, how func(*store.Claim) store.Ending) { c := claims[id]; k.settle(w, how(&c)) }
	for i, ids := range trees {
		end(ids[1], completed)
		switch i {
		case 0:
			end(ids[2], func(c *store.Claim) store.Ending {
				e := failed(c)
				e.Delay = 24 * time.Hour
				return e
			})
		case 1, 2:
			end(ids[2], dead)
		default:
			end(ids[2], completed)
		}
	}
	k.finish(w, "parents", 1)
	_, err := k.Cancel(t.Context(), trees[2][0], store.ScopeJob, me())
	require.NoError(t, err)
	require.Equal(t, 7, k.history())
	k.exec(`UPDATE coppice.history SET finished_at = finished_at - interval '1 year'`)
	require.Equal(t, int64(3), k.purgeHistory().Rows, "the tree that is over")
	require.Equal(t, 4, k.history())
	got, err := k.Restore(t.Context(), []tree.ID{trees[2][2]}, store.RestoreOptions{Detach: true}, me())
	require.NoError(t, err)
	require.Equal(t, 1, got.Detached)
	k.keepHistory("q", new(time.Hour)) // look again
	require.Equal(t, int64(2), k.purgeHistory().Rows, "what the orphan has left behind")
}

// TestRetentionCountsFromTheEnd is about jobs that were made, and due, long before they ended.
func TestRetentionCountsFromTheEnd(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	k.insert(tree.New(task{}), tree.New(task{}, tree.Queue("done")))
	k.exec(`UPDATE coppice.jobs SET created_at = now() - interval '1 year', run_at = now() - interval '1 year'`)
	k.kill(w, tree.DefaultQueue, 1)
	k.finish(w, "done", 1)
	k.retention(tree.DefaultQueue, time.Hour)
	k.keepHistory("done", new(time.Hour))
	require.Zero(t, k.purge(tree.DefaultQueue))
	require.Zero(t, k.purgeHistory().Rows)
	k.age("61 minutes")
	k.exec(`UPDATE coppice.history SET finished_at = finished_at - interval '61 minutes'; UPDATE coppice.history_parts SET due_at = '-infinity'`)
	require.Equal(t, 1, k.purge(tree.DefaultQueue))
	got := k.purgeHistory()
	require.Equal(t, 1, int(got.Rows)+got.Dropped)
	require.Zero(t, k.history())
}

func TestADropWaitsForNobodyLongAndBeginsAgain(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	k.past(9, 1, 10, "a")
	tx, err := k.db.Pool.Begin(t.Context())
	require.NoError(t, err)
	defer func() { _ = tx.Rollback(context.WithoutCancel(t.Context())) }()
	_, err = tx.Exec(t.Context(), `SELECT count(*) FROM coppice.history`)
	require.NoError(t, err)
	require.Zero(t, k.purgeHistory().Dropped)
	k.exec(`INSERT INTO coppice.history (id, root_id, state, queue, kind, args) VALUES (999, 999, 'completed', 'q', 'k', '{}')`)
	require.NoError(t, tx.Rollback(t.Context()))
	require.Equal(t, 1, k.purgeHistory().Dropped)
	require.Equal(t, 1, k.history())
}

// TestOneReaperLooksAtADay has another do so, which reads all of it; the next day is nobody's yet.
func TestOneReaperLooksAtADay(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	k.db.PastMidnight(t)
	looked := k.alone(`coppice look "coppice"."` + k.past(9, 1, 10, "a") + `"`)
	k.past(8, 101, 10, "a")
	require.Equal(t, &store.HistoryPurged{Dropped: 1, Pages: 32}, k.purgeHistory(), "and the default partition's pages")
	require.Equal(t, 10, k.history())
	looked()
	require.Equal(t, 1, k.purgeHistory().Dropped)
}

func TestADropThatStoppedHalfWayIsEndedAndGivesBackWhatCameLate(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	part, mine := k.past(9, 100_001, 10, "a"), k.past(8, 200_001, 10, "a")
	ids := k.insert(tree.New(task{}).Add(tree.New(task{}), tree.New(task{})))
	c := k.claim(w, tree.DefaultQueue, 1)
	k.settle(w, completed(&c[0]))
	k.exec(`UPDATE coppice.history SET finished_at = (SELECT max(finished_at) FROM coppice.` + part + `) WHERE id = ` + fmt.Sprint(c[0].ID))
	k.exec(`ALTER TABLE coppice.history DETACH PARTITION coppice.` + part + `; ALTER TABLE coppice.history DETACH PARTITION coppice.` + mine +
		`; INSERT INTO coppice.history_parts (name, dropping) VALUES ('` + part + `', true), ('` + mine + `', false)`)
	require.Equal(t, 1, k.purgeHistory().Dropped)
	require.Equal(t, 1, k.history())
	require.Equal(t, tree.Completed, k.job(c[0].ID).State, "it came late, and its tree lives")
	require.Equal(t, 10, k.number(`SELECT count(*) FROM coppice.`+mine), "what somebody else detached is theirs")
	require.Equal(t, tree.Waiting, k.job(ids[0]).State)
}

// TestADayThatIsAttachedAgainAfterItsDropStoppedHalfWayKeepsWhatItHas : somebody found the table, and wants it.
func TestADayThatIsAttachedAgainAfterItsDropStoppedHalfWayKeepsWhatItHas(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	part := k.past(9, 1, 10, "a")
	k.exec(`INSERT INTO coppice.history_parts (name, dropping) VALUES ('` + part + `', true)`)
	k.keepHistory("a", new(60*24*time.Hour))
	require.Zero(t, k.purgeHistory().Dropped)
	require.Equal(t, 10, k.history())
	k.exec(`ALTER TABLE coppice.history DETACH PARTITION coppice.` + part)
	require.Zero(t, k.purgeHistory().Dropped)
	require.Equal(t, 10, k.number(`SELECT count(*) FROM coppice.`+part), "now it is theirs")
}

func TestManyPurgesOfTheHistoryAtOnceAndInserts(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newKit(t)
	k.db.PastMidnight(t)
	for day := range 6 {
		k.past(8+day, 1+day*10_000, 3000, "a")
		if day%2 == 0 {
			k.past(8+day, 5001+day*10_000, 500, "long")
		}
	}
	k.keepHistory("long", new(60*24*time.Hour))
	_, err := k.EnsureHistory(t.Context()) // which needs locks that the purges below keep for longer than it waits
	require.NoError(t, err)
	var wg sync.WaitGroup
	var mu sync.Mutex // protects following fields
	var rows int64
	dropped := 0
	for range 5 {
		wg.Go(func() {
			for {
				got, err := k.PurgeHistory(t.Context(), 100)
				if err != nil {
					t.Error(err)
				}
				mu.Lock()
				rows += got.Rows
				dropped += got.Dropped
				mu.Unlock()
				if !got.More {
					return
				}
			}
		})
	}
	w := k.worker()
	for range 20 {
		k.insert(tree.New(task{}), tree.New(task{}).Add(tree.New(task{})))
		k.finish(w, tree.DefaultQueue, 2)
		k.finish(w, tree.DefaultQueue, 1)
		_, err = k.EnsureHistory(t.Context())
		require.NoError(t, err)
	}
	wg.Wait()
	for range 10 {
		got := k.purgeHistory()
		rows, dropped = rows+got.Rows, dropped+got.Dropped
	}
	require.Equal(t, int64(9000), rows)
	require.Equal(t, 3, dropped)
	require.Equal(t, 1500+60, k.history())
}

func TestAHistoryRetentionIsCheckedAndAudited(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	for _, d := range []time.Duration{-1, time.Millisecond, 1 << 62} {
		_, err := k.SetHistoryRetention(t.Context(), "q", &d, me())
		require.ErrorContains(t, err, "set zero", d)
	}
	for i, d := range []*time.Duration{new(time.Hour), new(time.Duration(0)), nil} {
		for _, want := range []bool{true, false} {
			changed, err := k.SetHistoryRetention(t.Context(), "q", d, me())
			require.NoError(t, err)
			require.Equal(t, want, changed, i)
		}
	}
	require.Equal(t, 3, k.number(`SELECT count(*) FROM coppice.audit WHERE action = 'history_retention'`))
}

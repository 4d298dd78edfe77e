package dbtest_test

import (
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestTenWorkersClaimEachJobOnce(t *testing.T) {
	t.Parallel()
	const workers, jobs = 10, 5_000
	k := storetest.New(t)
	s := k.WithPoolSize(workers)
	var nodes []*tree.Node
	for _, priority := range []int{3, -2, tree.MinPriority, 0, tree.MaxPriority} {
		nodes = append(nodes, storetest.Tasks(jobs/5, tree.Priority(priority))...)
	}
	ids := k.MustInsert(nodes...)
	ws := make([]tree.WorkerID, workers)
	for i := range ws {
		ws[i] = k.Worker()
	}
	var mu sync.Mutex
	taken := map[tree.ID]int{}
	storetest.Concurrently(t, workers, func(i int) error {
		limit := 1 + 17*i
		var last *jobsql.Position
		for {
			r := storetest.ClaimRequest(ws[i], tree.DefaultQueue, limit)
			if last != nil {
				r.Ranges = []claim.Range{{After: *last, Until: jobsql.Position{Priority: tree.MaxPriority}}}
			}
			got, err := storetest.Claim(t.Context(), s, r)
			if err != nil {
				return err
			}
			if len(got.Jobs) == 0 && last == nil {
				return nil
			}
			if len(got.Jobs) > limit {
				t.Errorf("%d jobs were claimed with a limit of %d", len(got.Jobs), limit)
			}
			last = nil
			mu.Lock()
			for n, c := range got.Jobs {
				taken[c.ID]++
				if n > 0 && c.Position.Compare(got.Jobs[n-1].Position) < 0 {
					t.Errorf("job %d came after job %d", c.ID, got.Jobs[n-1].ID)
				}
				if i%2 == 0 {
					last = &c.Position // every other worker continues where it stopped
				}
			}
			mu.Unlock()
		}
	})
	require.Len(t, taken, jobs)
	for _, id := range ids {
		require.Equal(t, 1, taken[id], "job %d", id)
	}
	require.Equal(t, jobs, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE state = 'running' AND claim_seq = 1 AND attempt = 1`))
}

// Many workers claim and release few jobs, so that each claim meets rows that others have just changed.
func TestJobIsNeverHeldByTwoWorkers(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const workers, jobs = 8, 30
	turns := storetest.Rounds(t, 100)
	k := storetest.New(t)
	s := k.WithPoolSize(workers)
	k.MustInsert(storetest.Tasks(jobs)...)
	ws := make([]tree.WorkerID, workers)
	for i := range ws {
		ws[i] = k.Worker()
	}
	var mu sync.Mutex
	holder, seq := map[tree.ID]tree.WorkerID{}, map[tree.ID]int64{}
	storetest.Concurrently(t, workers, func(i int) error {
		for turn := range turns {
			got, err := storetest.Claim(t.Context(), s, storetest.ClaimRequest(ws[i], tree.DefaultQueue, 1+(turn+i)%7))
			if err != nil {
				return err
			}
			back := make([]settle.Outcome, len(got.Jobs))
			mu.Lock()
			for n := range got.Jobs {
				c := &got.Jobs[n]
				if h := holder[c.ID]; h != 0 {
					t.Errorf("job %d is held by worker %d and was claimed by worker %d", c.ID, h, ws[i])
				}
				if c.Seq <= seq[c.ID] {
					t.Errorf("the fence of job %d went from %d to %d", c.ID, seq[c.ID], c.Seq)
				}
				holder[c.ID], seq[c.ID] = ws[i], c.Seq
				back[n] = storetest.Outcome(c, settle.Released)
				if turn%2 == 0 {
					back[n] = storetest.Failed(c)
				}
			}
			for _, e := range back {
				holder[e.ID] = 0 // from here on the settle may have committed
			}
			mu.Unlock()
			settled, err := storetest.RetryingStore{Store: s}.Settle(t.Context(), ws[i], back)
			if err != nil {
				return err
			}
			if len(settled.Lost) > 0 {
				t.Errorf("lost %v", settled.Lost)
			}
		}
		return nil
	})
	require.Equal(t, jobs, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE state = 'ready'`))
}

func TestDueJobsArePromotedAndClaimedOnce(t *testing.T) {
	t.Parallel()
	const workers, jobs = 6, 1_200
	k := storetest.New(t)
	s := k.WithPoolSize(workers)
	k.MustInsert(storetest.Tasks(jobs)...)
	k.Exec(`UPDATE coppice.jobs SET state = 'scheduled'`)
	ws := make([]tree.WorkerID, workers)
	for i := range ws {
		ws[i] = k.Worker()
	}
	taken := make([][]tree.ID, workers)
	storetest.Concurrently(t, workers, func(i int) error {
		for range 10 * jobs {
			r := storetest.ClaimRequest(ws[i], tree.DefaultQueue, 40)
			r.Promote = true
			got, err := storetest.Claim(t.Context(), s, r)
			if err != nil {
				return err
			}
			if got.Promoted > 100 {
				t.Errorf("one claim promoted %d jobs", got.Promoted)
			}
			for _, c := range got.Jobs {
				taken[i] = append(taken[i], c.ID)
			}
			if len(got.Jobs) == 0 && got.Promoted == 0 {
				return nil
			}
		}
		return nil
	})
	all := slices.Concat(taken...)
	slices.Sort(all)
	require.Len(t, slices.Compact(slices.Clone(all)), len(all), "a job was claimed twice")
	// Workers that saw the last rows locked by others may have given up before those were ready.
	last := storetest.ClaimRequest(ws[0], tree.DefaultQueue, jobs)
	last.Promote = true
	got, err := storetest.Claim(t.Context(), s, last)
	require.NoError(t, err)
	require.Equal(t, jobs, len(all)+len(got.Jobs))
}

package dbtest_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestTookExcludesTheWaitForOtherKeyedClaims(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	r := claim.Request{WorkerID: k.Worker(), Queue: tree.DefaultQueue, Limit: 1}
	unlock := k.AdvisoryLock("coppice claim coppice")
	var got *claim.Result
	var progress claim.Progress
	done := make(chan error, 1)
	began := time.Now()
	go func() {
		var err error
		got, progress, err = claim.Jobs(t.Context(), pgdb.Of(k.Store), r, claim.Hints{Keyed: true})
		done <- err
	}()
	k.WaitBlocked(1)
	k.Exec(`SELECT pg_sleep(0.2)`)
	unlock()
	require.NoError(t, <-done)
	require.Positive(t, got.Took)
	require.LessOrEqual(t, got.Took+progress.Waited, time.Since(began))
}

func TestClaimThatTimesOutShortensTheSearchForUnparkedJobs(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.MustInsert(storetest.Grouped("g"))
	var windows []any
	config := k.DB.Pool.Config()
	config.ConnConfig.Tracer = testdb.Intercept(func(_ context.Context, sql string, args []any) string {
		if storetest.StatementName(sql) != "probe within" {
			return ""
		}
		windows = append(windows, args[len(args)-1])
		return testdb.CutOff
	})
	s, _ := k.WithConfig(config)
	var state claim.State
	r := claim.Request{WorkerID: k.Worker(), Queue: tree.DefaultQueue, Limit: 1, Ranges: []claim.Range{{}}}
	for range 2 {
		_, err := state.Claim(t.Context(), pgdb.Of(s), r, func() time.Duration { return time.Hour })
		require.True(t, claim.TimedOut(err), "%v", err)
	}
	require.Equal(t, []any{time.Minute.Milliseconds(), claim.CommitLag.Milliseconds()}, windows)
}

func TestReleasedClaimUsesTheBuffer(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids := k.MustInsert(storetest.Tasks(1)...)
	r := storetest.ClaimRequest(k.Worker(), tree.DefaultQueue, 1)
	r.Buffer = make([]claim.Claim, 1)
	got, err := storetest.Claim(t.Context(), k, r)
	require.NoError(t, err)
	require.Equal(t, ids, storetest.IDsOf(got.Jobs))
	require.Same(t, &r.Buffer[0], &got.Jobs[0])
}

// A worker would otherwise claim and release the job forever.
func TestClaimKeepsOneJobThatIsLargerThanMaxBytes(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.MustInsert(storetest.Tree(), storetest.Tree())
	got, _, err := claim.Jobs(t.Context(), pgdb.Of(k), claim.Request{
		WorkerID: k.Worker(), Queue: tree.DefaultQueue, Limit: 2, WorkKinds: []string{"task"}, MaxBytes: 1,
	}, claim.Hints{})
	require.NoError(t, err)
	var kept []string
	for _, job := range got.Jobs {
		if !job.Dropped {
			kept = append(kept, string(job.Args))
		}
	}
	require.Len(t, got.Jobs, 2)
	require.Equal(t, []string{"{}"}, kept)
}

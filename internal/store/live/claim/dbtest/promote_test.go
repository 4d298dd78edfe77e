package dbtest_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

func TestPromotionResumesWhereItStopped(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.SeedDue(250, "1 hour")
	r := storetest.ClaimRequest(k.Worker(), tree.DefaultQueue, 100)
	r.Promote = true
	promote := func() int {
		got, err := storetest.Claim(t.Context(), k, r)
		require.NoError(t, err)
		r.PromoteAfter = got.PromotedTo
		return got.Promoted
	}
	require.Equal(t, 100, promote())
	k.SeedDue(1, "2 hours")
	require.Equal(t, 100, promote(), "among jobs with one due time")
	require.NotZero(t, r.PromoteAfter.ID)
	require.Equal(t, 50, promote(), "not the job before the position")
	require.Zero(t, r.PromoteAfter.ID)
	require.WithinDuration(t, time.Now(), r.PromoteAfter.RunAt, storetest.Timeout)
	r.PromoteAfter = jobsql.Position{}
	require.Equal(t, 1, promote())
}

func TestPromotionAfterAPositionSkipsTheDeadEntriesOfAnOldSnapshot(t *testing.T) {
	t.Parallel()
	k := storetest.NewSparse(t)
	w := k.Worker()
	k.SeedDue(5_000, "1 hour")
	k.HoldSnapshot()
	k.Exec(`DELETE FROM coppice.jobs`)
	s, recorder := k.WithRecorder()
	r := storetest.ClaimRequest(w, tree.DefaultQueue, 1)
	r.Promote = true
	pages := func() int {
		recorder.Sent = nil
		got, err := storetest.Claim(t.Context(), s, r)
		require.NoError(t, err)
		r.PromoteAfter = got.PromotedTo
		return k.MustExplain(recorder.Sent, "force_generic_plan", true)["promote"].Buffers()
	}
	require.Greater(t, pages(), 500, "from the front")
	require.Less(t, pages(), 10)
}

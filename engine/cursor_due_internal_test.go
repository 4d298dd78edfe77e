package engine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/store"
)

func TestAFullSearchLooksForTheDueJobsThatEarlierClaimsSkipped(t *testing.T) {
	t.Parallel()
	var d dueCursor
	claim := func(r store.ClaimRequest, to store.Position) store.ClaimRequest {
		d.apply(&r)
		d.took(&r, &store.Claimed{PromotedTo: to})
		return r
	}
	full, behind := store.ClaimRequest{}, store.ClaimRequest{Within: []store.Range{}, Promote: true}
	require.Zero(t, claim(behind, at(0, 5, 7)).PromoteAfter, "there is no position yet")
	require.False(t, claim(full, store.Position{}).Promote, "nothing was skipped")
	require.Equal(t, at(0, 5, 7), claim(behind, at(0, 60, 0)).PromoteAfter)
	require.Equal(t, at(0, 59, 0), claim(behind, at(0, 70, 0)).PromoteAfter, "jobs may have been uncommitted")
	require.Equal(t, store.ClaimRequest{Promote: true}, claim(full, at(0, 80, 0)))
	require.False(t, claim(full, store.Position{}).Promote)
}

func TestClaimsContinueWhereAScoutStoppedMakingJobsReady(t *testing.T) {
	t.Parallel()
	var c cursor
	report := func(to store.Position) store.Position {
		c.reported(report{found: &store.Scouted{CutOff: true, At: at(0, 90, 0).RunAt, PromotedTo: to}}, new(known))
		return c.due.after
	}
	require.Equal(t, at(0, 59, 0), report(at(0, 60, 0)), "a new worker has no position")
	require.Equal(t, at(0, 59, 0), report(at(0, 70, 0)), "claims keep theirs unless they stall")
	require.Equal(t, at(0, 5, 7), report(at(0, 5, 7)), "a backlog")
}

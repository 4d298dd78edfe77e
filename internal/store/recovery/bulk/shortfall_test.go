package bulk_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
)

func TestErrSaysWhatWasLeftUndone(t *testing.T) {
	t.Parallel()
	const retry, done = bulk.KindRetry, bulk.StateDone
	all := &deadletter.DeadFilter{All: true}
	for name, b := range map[string]*bulk.Bulk{
		"nil":               nil,
		"in progress":       {Kind: retry, State: bulk.StateRunning, Matched: 3},
		"restored along":    {Kind: retry, State: done, Filter: all, Matched: 3, Done: 1, Jobs: 3, Sums: dlqtype.BulkSums{Along: 2}},
		"with ancestors":    {Kind: retry, State: done, Filter: all, Matched: 3, Done: 1, Jobs: 3, Options: deadletter.RestoreOptions{Only: true}},
		"superseded":        {Kind: retry, State: done, Filter: all, Matched: 3, Done: 1, Sums: dlqtype.BulkSums{Skipped: 3}},
		"a few deaths":      {State: done, Stop: &bulk.Stop{Share: 0.2}, Outcomes: &bulk.Outcomes{Completed: 8, Died: 2}},
		"handled by others": {Kind: retry, State: done, Filter: all, Matched: 3, Done: 1, Jobs: 1, Sums: dlqtype.BulkSums{Handled: 2}},
		"only orphans": {
			Kind: retry, State: done, Filter: all, Matched: 3, Done: 3, Refused: 3, RefusedBy: map[deadletter.RefusedBecause]int64{deadletter.RefusedOrphan: 3},
		},
		"already deleted": {Kind: bulk.KindDelete, State: done, Matched: 3},
	} {
		require.NoError(t, b.Err(), name)
	}
	for want, b := range map[string]*bulk.Bulk{
		"it was cancelled": {State: bulk.StateCancelled},
		"36 of 48":         {State: done, Stop: &bulk.Stop{Share: 0.2}, Outcomes: &bulk.Outcomes{Completed: 12, Died: 36}},
		"job 7: too large": {State: done, Failed: 1, Failures: []dlqtype.BulkFailure{{ID: 7, Error: "too large"}}},
		"at least 3 of":    {Kind: retry, State: done, Matched: 3, Done: 3},
		"at least 2 of":    {Kind: retry, State: done, Filter: all, Matched: 3, Done: 1, Jobs: 50},
	} {
		require.ErrorContains(t, b.Err(), want)
	}
}

func TestErrCountsAllRefusalsAndWrapsTheListedOnes(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.InsertDead(k.Worker(), 25)
	k.Exec(`UPDATE coppice.dead_jobs SET restores = $1::integer`, deadletter.MaxRestores)
	b := k.RunBulk(k.MustStartBulk(storetest.RetryAll()).ID)
	require.ErrorContains(t, b.Err(), "coppice: bulk operation 1: it refused 25 of its entries (died_often); for example, ")
	var refused *deadletter.RefusedError
	require.ErrorAs(t, b.Err(), &refused)
	require.Equal(t, b.Refusals, refused.Refused)
}

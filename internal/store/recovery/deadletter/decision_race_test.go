package deadletter_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/recovery/decision"
	"github.com/coppicehq/coppice/internal/store/upkeep/integrity"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// stalledByJob2 has the waiting job 1, with the dead children 2 and 3.
func stalledByJob2(t *testing.T) (*storetest.Fixture, decision.Request, storetype.By) {
	t.Helper()
	k := storetest.New(t)
	k.Exec(`INSERT INTO coppice.jobs (id, root_id, state, queue, kind, args, round, dead, stalled_at) VALUES (1, 1, 'waiting', 'q', 'k', '{}', 1, 2, now());
		INSERT INTO coppice.dead_jobs (id, root_id, parent_id, state, queue, kind, args, reason)
		SELECT generate_series(2, 3), 1, 1, 'dead', 'q', 'k', '{}', 'fatal'`)
	return k, decision.Request{Filter: deadletter.DeadFilter{IDs: []tree.ID{2}}}, storetype.By{Actor: "ann", Reason: "decided"}
}

func TestADismissalOrTheRetryOfASiblingWins(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for first, want := range []tree.State{tree.Cancelled, tree.Ready} {
		k, request, by := stalledByJob2(t)
		var dismissed decision.Result
		done := make(chan error, 2)
		calls := []func(){
			func() {
				var err error
				dismissed, err = decision.Dismiss(t.Context(), pgdb.Of(k.Store), request, by)
				done <- err
			},
			func() {
				_, err := deadletter.Restore(t.Context(), pgdb.Of(k.Store), []tree.ID{3}, deadletter.RestoreOptions{}, by)
				done <- err
			},
		}
		unlock := k.Lock(`SELECT FROM coppice.jobs FOR UPDATE`)
		go calls[first]()
		k.WaitBlocked(1)
		go calls[1-first]()
		k.WaitBlocked(2)
		unlock()
		require.NoError(t, <-done)
		require.NoError(t, <-done)
		require.Equal(t, want, k.MustJob(2).State)
		require.Equal(t, tree.Ready, k.MustJob(3).State)
		require.Equal(t, 1-first, dismissed.Changed)
		require.Len(t, dismissed.Refused, first, "the operator learns that the job will run")
	}
}

func TestTheCheckFindsADismissedJobThatIsLive(t *testing.T) {
	t.Parallel()
	k, request, by := stalledByJob2(t)
	_, err := decision.Dismiss(t.Context(), pgdb.Of(k.Store), request, by)
	require.NoError(t, err)
	k.Exec(`UPDATE coppice.dismissed_jobs SET id = 1`)
	found, err := k.Check(t.Context(), store.CheckOptions{})
	require.NoError(t, err)
	require.Len(t, found.Findings, 1)
	require.Equal(t, integrity.DismissedJob, found.Findings[0].Invariant)
	k.Exec(`UPDATE coppice.dismissed_jobs SET id = 2`)
}

package dbtest_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestEveryEndOfAnAttemptRecordsItsWorkersVersion(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w, other := k.WorkerOfVersion("7.31"), k.Worker()
	claimed := func(queue string, options ...tree.Option) *claim.Claim {
		k.MustInsert(storetest.Tasks(1, append(options, tree.Queue(queue))...)...)
		return &k.MustClaim(w, queue, 1)[0]
	}
	// versions returns that of a job, and then those of its failed attempts.
	versions := func(c *claim.Claim) string {
		return k.MustJob(c.ID).Version + k.QueryText(`SELECT coalesce(string_agg(concat('/', app_version), '' ORDER BY at), '')
			FROM coppice.job_errors WHERE job_id = $1`, c.ID)
	}
	for name, want := range map[string]string{"completed": "7.31", "cancelled": "7.31", "dead": "7.31/7.31", "failed": "7.31/7.31"} {
		c := claimed(name)
		require.Equal(t, "7.31", versions(c), "while it runs")
		k.MustSettle(w, storetest.AllOutcomes(c)[name])
		require.Equal(t, want, versions(c), name)
	}

	c := claimed("located")
	_, err := settle.Settle(t.Context(), pgdb.Of(storetest.SettlingByLocation(k.Session("located"))), w, []settle.Outcome{storetest.Completed(c)})
	require.NoError(t, err)
	require.Equal(t, "7.31", versions(c))

	c = claimed("stopped")
	k.MustCancel(c.ID, store.ScopeTree)
	k.MustSettle(w, storetest.Failed(c))
	require.Equal(t, "7.31", versions(c))

	c = claimed("backoff")
	k.MustSettle(w, storetest.Failed(c))
	k.MustCancel(c.ID, store.ScopeTree)
	require.Equal(t, "7.31/7.31", versions(c))

	for name, want := range map[string]string{"completed": "/7.31", "snoozed": "/7.31", "failed": "/7.31/"} {
		c = claimed("other-" + name)
		k.MustSettle(w, storetest.Failed(c))
		k.MustSettle(other, storetest.AllOutcomes(&k.MustClaim(other, c.Queue, 1)[0])[name])
		require.Equal(t, want, versions(c), "%s on a worker without a version", name)
	}

	retried, dead := claimed("lost"), claimed("lost", tree.OnLost(tree.LostDeadLetter))
	k.ExpireLease(w)
	k.MustRescue(10)
	require.Equal(t, "7.31/7.31", versions(retried))
	require.Equal(t, "7.31/7.31", versions(dead))
	k.MustRestore(deadletter.RestoreOptions{}, dead.ID)
	require.Equal(t, "/7.31", versions(dead))
}

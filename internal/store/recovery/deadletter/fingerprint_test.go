package deadletter_test

import (
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

// The test takes every path into the dead-letter queue.
func TestEveryDeadLetterHasFingerprintOfItsError(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()

	// A settle below a finalizer that fails fast. One sibling is scheduled, and one is running and fails when asked to stop.
	k.MustInsert(tree.New(storetest.Task{}, tree.OnDead(tree.Fail)).Add(
		storetest.Tree(), storetest.Tree(), tree.New(storetest.Task{}, tree.Delay(time.Hour))))
	claims := k.MustClaim(w, tree.DefaultQueue, 2)
	require.Len(t, claims, 2)
	settled := k.MustSettle(w, storetest.Dead(&claims[0]))
	_, err := control.Cascade(t.Context(), pgdb.Of(k), settled.Closing[0])
	require.NoError(t, err)
	k.MustSettle(w, storetest.Dead(&claims[1]))
	_, err = control.Cascade(t.Context(), pgdb.Of(k), settled.Closing[0])
	require.NoError(t, err)

	// An error without a text.
	k.MustInsert(storetest.Tree())
	emptyError := storetest.Dead(&k.MustClaim(w, tree.DefaultQueue, 1)[0])
	emptyError.Error = ""
	k.MustSettle(w, emptyError)

	// A finalizer that fails when it is sealed.
	few := k.MustInsert(tree.New(storetest.Task{}, tree.OnDead(tree.Fail), tree.TolerateRatio(0.5), tree.Open(0)).Add(storetest.Tree()))
	k.MustSettle(w, storetest.Dead(&k.MustClaim(w, tree.DefaultQueue, 1)[0]))
	_, err = enqueue.Seal(t.Context(), pgdb.Of(k), few[0])
	require.NoError(t, err)
	_, err = control.Cascade(t.Context(), pgdb.Of(k), few[0])
	require.NoError(t, err)

	// A parent that is not sealed in time.
	ids := k.MustInsert(storetest.OpenParent())
	k.Exec(`UPDATE coppice.jobs SET seal_by = now() - interval '1 second' WHERE id = $1`, ids[0])
	_, err = control.TerminateOverdue(t.Context(), pgdb.Of(k), 10)
	require.NoError(t, err)

	// A worker's death.
	for range 2 {
		crashing := k.Worker()
		k.MustInsert(tree.New(storetest.Task{}, tree.OnLost(tree.LostDeadLetter)))
		require.Len(t, k.MustClaim(crashing, tree.DefaultQueue, 1), 1)
		k.Exec(`UPDATE coppice.workers SET expires_at = now() - interval '1 second' WHERE id = $1`, crashing)
		_, err = lease.Rescue(t.Context(), pgdb.Of(k), 10)
		require.NoError(t, err)
	}

	rows, err := k.DB.Pool.Query(t.Context(), `SELECT reason, error, fingerprint FROM coppice.dead_jobs`)
	require.NoError(t, err)
	var reason tree.Reason
	var text, kept string
	reasons := map[tree.Reason]int{}
	_, err = pgx.ForEachRow(rows, []any{&reason, &text, &kept}, func() error {
		reasons[reason]++
		require.Equal(t, tree.Fingerprint(text), kept, text)
		return nil
	})
	require.NoError(t, err)
	require.Equal(t, map[tree.Reason]int{
		tree.ReasonFatal: 3, tree.ReasonFailFast: 4, tree.ReasonNeverSealed: 1, tree.ReasonLost: 2,
	}, reasons)

	groups, _, err := deadletter.DeadGroups(t.Context(), pgdb.Of(k), deadletter.DeadFilter{Reason: tree.ReasonLost})
	require.NoError(t, err)
	require.Len(t, groups, 1, "lost workers share one fingerprint")
}

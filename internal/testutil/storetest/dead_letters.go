package storetest

import (
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// InsertDead inserts n standalone jobs and dead-letters them.
func (k *Fixture) InsertDead(w tree.WorkerID, n int, options ...tree.Option) []tree.ID {
	k.T.Helper()
	ids := k.MustInsert(Tasks(n, options...)...)
	k.Kill(w, tree.DefaultQueue, n)
	return ids
}

// InsertDeadTree inserts a root in the queue "parents" with n children, and dead-letters the children and then the root.
func (k *Fixture) InsertDeadTree(w tree.WorkerID, n int) []tree.ID {
	k.T.Helper()
	ids := k.MustInsert(ParentOf(n, "parents", tree.OnDead(tree.Proceed)))
	k.Kill(w, tree.DefaultQueue, n)
	k.Kill(w, "parents", 1)
	return ids
}

// AgeDead moves the failure time of all dead letters back by an SQL interval.
func (k *Fixture) AgeDead(d string) {
	k.Exec(`UPDATE coppice.dead_jobs SET failed_at = failed_at - $1::interval`, d)
}

// MustRestore restores dead letters and requires that none is refused.
func (k *Fixture) MustRestore(o deadletter.RestoreOptions, ids ...tree.ID) *deadletter.Restored {
	k.T.Helper()
	got, err := deadletter.Restore(k.T.Context(), pgdb.Of(k), ids, o, Actor())
	require.NoError(k.T, err)
	require.Empty(k.T, got.Refused)
	return got
}

// MustDeleteDead deletes dead letters.
func (k *Fixture) MustDeleteDead(ids ...tree.ID) *deadletter.Deleted {
	k.T.Helper()
	got, err := deadletter.DeleteDead(k.T.Context(), pgdb.Of(k), ids, Actor())
	require.NoError(k.T, err)
	return got
}

// MustSetDeadRetention sets how long a queue keeps its dead letters.
func (k *Fixture) MustSetDeadRetention(queue string, d time.Duration) {
	k.T.Helper()
	_, err := deadletter.SetDeadRetention(k.T.Context(), pgdb.Of(k), queue, &d, Actor())
	require.NoError(k.T, err)
}

// MustPurgeDead runs one purge of a queue and returns the number of entries that it removed.
func (k *Fixture) MustPurgeDead(queue string) int {
	k.T.Helper()
	got, err := deadletter.PurgeDead(k.T.Context(), pgdb.Of(k), queue, deadletter.PurgeLimit)
	require.NoError(k.T, err)
	return got.Entries
}

// RetryAll returns the spec of a bulk retry of all dead letters.
func RetryAll() bulk.Spec {
	return bulk.Spec{Kind: dlq.BulkRetry, Filter: deadletter.DeadFilter{All: true}}
}

// MustStartBulk starts a bulk operation.
func (k *Fixture) MustStartBulk(spec bulk.Spec) *bulk.Bulk {
	k.T.Helper()
	b, err := bulk.Start(k.T.Context(), pgdb.Of(k), spec, store.By{Actor: "ann", Reason: "the disk is back"})
	require.NoError(k.T, err)
	return b
}

// MustStepBulk runs one step of a bulk operation.
func (k *Fixture) MustStepBulk(id dlqtype.BulkID) *bulk.StepResult {
	k.T.Helper()
	got, err := bulk.Step(k.T.Context(), pgdb.Of(k), id)
	require.NoError(k.T, err)
	return got
}

// RunBulk steps a bulk operation until it ends or has to wait.
func (k *Fixture) RunBulk(id dlqtype.BulkID) *bulk.StepResult {
	k.T.Helper()
	for {
		if got := k.MustStepBulk(id); got.State.Ended() || got.Wait > 0 && !got.Busy && !got.Locked {
			return got
		}
	}
}

// CountListed returns the number of dead letters on one page of a listing.
func (f *Tables) CountListed(filter deadletter.DeadFilter, page deadletter.DeadPage) int {
	f.t.Helper()
	got, _, err := deadletter.DeadLetters(f.t.Context(), pgdb.Of(f), filter, page)
	require.NoError(f.t, err)
	return len(got)
}

// Fingerprint returns the fingerprint of a dead letter that meets a condition.
func (f *Tables) Fingerprint(where string) (found string) {
	f.t.Helper()
	require.NoError(f.t, f.Pool().QueryRow(f.t.Context(), f.SQL(`SELECT fingerprint FROM {s}.dead_jobs WHERE `+where)).Scan(&found))
	return found
}

// RecountDeadSQL corrects the tallies. It must follow a test's own update of the queue, kind, reason or fingerprint of dead letters.
const RecountDeadSQL = `INSERT INTO coppice.dead_changes (n, queue, kind, reason, fingerprint)
	SELECT sum(n), queue, kind, reason, fingerprint FROM (
		SELECT 1 AS n, queue, kind, reason, fingerprint FROM coppice.dead_jobs
		UNION ALL SELECT -n, queue, kind, reason, fingerprint FROM coppice.dead_tallies
		UNION ALL SELECT -n, queue, kind, reason, fingerprint FROM coppice.dead_changes) c
	GROUP BY queue, kind, reason, fingerprint HAVING sum(n) <> 0`

package storetest

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// RetryAll is a bulk retry of all dead letters.
func RetryAll() store.BulkSpec {
	return store.BulkSpec{Kind: store.BulkRetry, Filter: store.DeadFilter{All: true}}
}

// MustStartBulk starts a bulk operation.
func (k *Fixture) MustStartBulk(spec store.BulkSpec) *store.Bulk {
	k.T.Helper()
	b, err := k.StartBulk(k.T.Context(), spec, store.By{Actor: "ann", Reason: "the disk is back"})
	require.NoError(k.T, err)
	return b
}

// MustStepBulk does one step.
func (k *Fixture) MustStepBulk(id store.BulkID) *store.BulkStep {
	k.T.Helper()
	got, err := k.StepBulk(k.T.Context(), id)
	require.NoError(k.T, err)
	return got
}

// RunBulk steps a bulk operation until it has ended or would wait.
func (k *Fixture) RunBulk(id store.BulkID) *store.BulkStep {
	k.T.Helper()
	for {
		if got := k.MustStepBulk(id); got.State.Ended() || got.Wait > 0 && !got.Busy && !got.Locked {
			return got
		}
	}
}

// InsertDead inserts n jobs that stand alone and has them die.
func (k *Fixture) InsertDead(w tree.WorkerID, n int, options ...tree.Option) []tree.ID {
	k.T.Helper()
	nodes := make([]*tree.Node, n)
	for i := range nodes {
		nodes[i] = tree.New(Task{}, options...)
	}
	ids := k.MustInsert(nodes...)
	k.Kill(w, tree.DefaultQueue, n)
	return ids
}

// KillWithError lets the next job of a queue die of an error.
func (k *Fixture) KillWithError(w tree.WorkerID, queue, text string) tree.ID {
	k.T.Helper()
	e := Dead(&k.MustClaim(w, queue, 1)[0])
	e.Error = text
	k.MustSettle(w, e)
	return e.ID
}

func FailFastParent(children ...*tree.Node) *tree.Node {
	return tree.New(Task{}, tree.OnDead(tree.Fail)).Add(children...)
}

func (k *Fixture) MustDeleteDead(ids ...tree.ID) *store.Deleted {
	k.T.Helper()
	got, err := k.DeleteDead(k.T.Context(), ids, Actor())
	require.NoError(k.T, err)
	return got
}

func (k *Fixture) MustSetDeadRetention(queue string, d time.Duration) {
	k.T.Helper()
	_, err := k.SetDeadRetention(k.T.Context(), queue, &d, Actor())
	require.NoError(k.T, err)
}

func (k *Fixture) AgeDead(d string) {
	k.Exec(`UPDATE coppice.dead_jobs SET failed_at = failed_at - $1::interval`, d)
}

func (k *Fixture) MustPurgeDead(queue string) int {
	k.T.Helper()
	got, err := k.PurgeDead(k.T.Context(), queue, store.PurgeLimit)
	require.NoError(k.T, err)
	return got.Entries
}

// SeedDead fills the dead-letter queue with n dead letters, ten a millisecond: nine in ten of 200 groups (10 queues, 20 kinds),
// the others of 100,000 fingerprints that are of one queue, and the first of all of a group of its own. A tree of a hundred is
// in every thousand. Rows have the size of small jobs with an error.
func (f *Tables) SeedDead(n int) {
	f.t.Helper()
	const chunk = 250_000
	for from := 0; from < n; from += chunk {
		f.Exec(fmt.Sprintf(`INSERT INTO {s}.dead_jobs (id, root_id, parent_id, state, kind, queue, reason, fingerprint, error, args, attempt, round, dead,
				created_at, failed_at)
			SELECT i, CASE WHEN i %% 1000 < 100 THEN i - i %% 1000 ELSE i END,
				CASE WHEN i %% 1000 BETWEEN 1 AND 99 THEN i - i %% 1000 END, 'dead',
				CASE WHEN i %% 10 = 9 THEN 'import.row' ELSE 'kind.' || i / 10 %% 20 END,
				CASE WHEN i = 1000 THEN 'first' WHEN i %% 10 = 9 THEN 'import' ELSE 'queue-' || i %% 10 END,
				CASE WHEN i %% 3 = 0 THEN 'fatal' ELSE 'attempts_spent' END,
				substr(md5(CASE WHEN i = 1000 THEN 'first' WHEN i %% 10 = 9 THEN 'row ' || i / 10 %% 100000 ELSE 'error ' || i %% 10 END), 1, 16),
				'dial tcp 10.0.' || i %% 256 || '.7:5432: connect: connection refused, after ' || i || ' bytes',
				json_build_object('user', i, 'path', '/data/in/' || i, 'retry', true), 1 + i %% 10, (i %% 1000 = 0)::int,
				CASE WHEN i %% 1000 = 0 THEN 99 ELSE 0 END,
				timestamptz '2026-01-01 00:00Z' - interval '1 hour', timestamptz '2026-01-01 00:00Z' + (i - 1000) / 10 * interval '1 millisecond'
			FROM generate_series(%d, %d) i`, 1000+from, 1000+min(from+chunk, n)-1))
	}
	_, err := f.FoldTallies(f.t.Context())
	require.NoError(f.t, err)
	f.Exec(`VACUUM ANALYZE {s}.dead_jobs`)
}

// PlanAndPurge asks what a retry would do, and purges.
func (f *Tables) PlanAndPurge(t *testing.T, n int, atOnce func(string, int, func() (int, error)), alike store.DeadFilter) {
	t.Helper()
	const entries = store.MaxDeadIDs
	for name, filter := range map[string]store.DeadFilter{"all": {All: true}, "a queue": {Queue: "queue-1"}, "what died alike": alike} {
		var ids []tree.ID
		atOnce("plan: which of "+name, entries, func() (_ int, err error) {
			ids, _, err = f.DeadIDs(t.Context(), filter, nil, entries)
			return len(ids), err
		})
		atOnce("plan: ten thousand of "+name, 0, func() (int, error) {
			got, err := f.PlanRestore(t.Context(), ids, store.RestoreOptions{})
			if err == nil && got.Jobs+len(got.Refused) < entries {
				err = fmt.Errorf("%d jobs and %d refusals of %d entries", got.Jobs, len(got.Refused), entries)
			}
			return 0, err
		})
		atOnce("plan: how many match of "+name, 0, func() (int, error) {
			got, err := f.CountDead(t.Context(), filter)
			if err == nil && got < int64(n/20) {
				err = fmt.Errorf("only %d", got)
			}
			return 0, err
		})
		atOnce("plan: a delete of "+name, 0, func() (int, error) {
			got, err := f.PlanDelete(t.Context(), filter)
			if err == nil && got.Matched < int64(n/20) {
				err = fmt.Errorf("only %d", got.Matched)
			}
			return 0, err
		})
	}
	week := 7 * 24 * time.Hour
	queues := append([]string{"import", "first"}, named("queue-%d", 9)...)
	for _, queue := range queues {
		_, err := f.SetDeadRetention(t.Context(), queue, &week, Actor())
		require.NoError(t, err)
	}
	purged := 0
	atOnce("purge: a queue", store.PurgeLimit, func() (int, error) {
		got, err := f.PurgeDead(t.Context(), "queue-3", store.PurgeLimit)
		purged += got.Entries
		return got.Entries, err
	})
	atOnce("purge: a pass over all queues", 0, func() (int, error) {
		due, err := f.PurgeableQueues(t.Context())
		require.Len(t, due, len(queues))
		for _, queue := range due {
			got, failed := f.PurgeDead(t.Context(), queue, store.PurgeLimit)
			purged, err = purged+got.Entries, errors.Join(err, failed)
		}
		return 0, err
	})
	require.Equal(t, 3*store.PurgeLimit+1+3*10*store.PurgeLimit, purged)
	left, err := f.CountDead(t.Context(), store.DeadFilter{})
	require.NoError(t, err)
	require.EqualValues(t, n-purged, left)
}

// named makes n names.
func named(format string, n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprintf(format, i))
	}
	return names
}

func (f *Tables) Fingerprint(where string) (found string) {
	f.t.Helper()
	require.NoError(f.t, f.Pool().QueryRow(f.t.Context(), f.SQL(`SELECT fingerprint FROM {s}.dead_jobs WHERE `+where)).Scan(&found))
	return found
}

// MustRestore brings dead letters back and expects that none is refused.
func (k *Fixture) MustRestore(o store.RestoreOptions, ids ...tree.ID) *store.Restored {
	k.T.Helper()
	got, err := k.Restore(k.T.Context(), ids, o, Actor())
	require.NoError(k.T, err)
	require.Empty(k.T, got.Refused)
	return got
}

// States of jobs, in order.
func (k *Fixture) States(ids ...tree.ID) []tree.State {
	k.T.Helper()
	out := make([]tree.State, len(ids))
	for i, id := range ids {
		out[i] = k.MustJob(id).State
	}
	return out
}

// InsertDeadTree inserts a root in queue parents with n children and has all of them die; the root's policy lets it run then,
// and it dies too.
func (k *Fixture) InsertDeadTree(w tree.WorkerID, n int) []tree.ID {
	k.T.Helper()
	root := tree.New(Task{}, tree.Queue("parents"), tree.OnDead(tree.Proceed))
	for range n {
		root.Add(tree.New(Task{}))
	}
	ids := k.MustInsert(root)
	k.Kill(w, tree.DefaultQueue, n)
	k.Kill(w, "parents", 1)
	return ids
}

// Kill claims n jobs of a queue and has them die.
func (k *Fixture) Kill(w tree.WorkerID, queue string, n int) {
	k.T.Helper()
	claims := k.MustClaim(w, queue, n)
	require.Len(k.T, claims, n)
	var ends []store.Ending
	for i := range claims {
		ends = append(ends, Dead(&claims[i]))
	}
	k.MustSettle(w, ends...)
}

// CompleteNext claims n jobs of a queue and completes them.
func (k *Fixture) CompleteNext(w tree.WorkerID, queue string, n int) {
	k.T.Helper()
	claims := k.MustClaim(w, queue, n)
	require.Len(k.T, claims, n)
	var ends []store.Ending
	for i := range claims {
		ends = append(ends, Completed(&claims[i]))
	}
	k.MustSettle(w, ends...)
}

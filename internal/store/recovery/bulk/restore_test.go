package bulk_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// advanceClock simulates the passing of d for a bulk operation by moving its timestamps back.
func advanceClock(k *storetest.Fixture, id dlqtype.BulkID, d time.Duration) {
	k.T.Helper()
	k.Exec(`UPDATE coppice.bulks SET paced_at = paced_at - $2::bigint * interval '1 microsecond',
		checked_at = checked_at - $2::bigint * interval '1 microsecond',
		canary_at = canary_at - $2::bigint * interval '1 microsecond' WHERE id = $1`, int64(id), d.Microseconds())
}

// runToEnd steps a bulk operation until it ends, advancing its clock.
func runToEnd(k *storetest.Fixture, id dlqtype.BulkID) *bulk.StepResult {
	k.T.Helper()
	for range 1000 {
		advanceClock(k, id, time.Second)
		if got := k.MustStepBulk(id); got.State.Ended() {
			return got
		}
	}
	require.Fail(k.T, "the bulk operation does not end")
	return nil
}

// Both entries match, and the one at the limit is older.
func TestJobAtRestoreLimitIsNotRefusedWhenLaterEntryRestoresIt(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents")).Add(
		tree.New(storetest.Task{}), tree.New(storetest.Task{}, tree.Queue("slow"))))
	k.Kill(w, tree.DefaultQueue, 1)
	k.ExhaustRestores(ids[1])
	k.Kill(w, "slow", 1)
	spec := storetest.RetryAll()
	spec.Pace = 5 // one entry per step
	got := runToEnd(k, k.MustStartBulk(spec).ID)
	require.EqualValues(t, 2, got.Jobs)
	require.Zero(t, got.Refused)
}

// The tree's other dead letter, which the bulk reaches later, is an orphan.
func TestBulkRefusesJobAtRestoreLimitWhenNoEntryRestoresIt(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("root")).Add(
		tree.New(storetest.Task{}, tree.Queue("middle"), tree.OnDead(tree.Proceed)).Add(
			tree.New(storetest.Task{}, tree.Queue("slow"))), tree.New(storetest.Task{})))
	k.Kill(w, tree.DefaultQueue, 1)
	k.ExhaustRestores(ids[3])
	k.Kill(w, "slow", 1)
	k.CompleteNext(w, "middle", 1)
	spec := storetest.RetryAll()
	spec.Pace = 5 // one entry per step
	got := runToEnd(k, k.MustStartBulk(spec).ID)
	require.Zero(t, got.Jobs)
	require.Equal(t, map[deadletter.RefusedBecause]int64{deadletter.RefusedOften: 1, deadletter.RefusedOrphan: 1}, got.RefusedBy)
}

// The same step has an entry at the restore limit, whose tree is restored later.
func TestBulkCountsOnlyRejectedTreeAsFailed(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents")).Add(
		tree.New(storetest.Task{}), tree.New(storetest.Task{}, tree.Queue("slow"))))
	k.Kill(w, tree.DefaultQueue, 1)
	k.ExhaustRestores(ids[1])
	bad := k.InsertDead(w, 1)[0]
	k.Kill(w, "slow", 1)
	k.Exec(`CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE EXCEPTION 'not this one'; END $$`)
	k.Exec(`CREATE TRIGGER refuse BEFORE DELETE ON coppice.dead_jobs FOR EACH ROW WHEN (old.id = ` + bad.String() + `)
		EXECUTE FUNCTION refuse()`)
	spec := storetest.RetryAll()
	spec.Pace = 20 // two entries per step
	got := runToEnd(k, k.MustStartBulk(spec).ID)
	require.Equal(t, []int64{2, 0, 1}, []int64{got.Jobs, got.Refused, got.Failed})
	require.Len(t, got.Failures, 1)
	require.Equal(t, bad, got.Failures[0].ID)
}

func TestEqualFailureTimesAreOrderedByID(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.InsertDead(w, 30)
	k.Exec(`UPDATE coppice.dead_jobs SET failed_at = timestamptz '2026-01-01'`)
	spec := storetest.RetryAll()
	spec.Pace = 40
	b := k.MustStartBulk(spec)
	for taken := 0; taken < len(ids); {
		advanceClock(k, b.ID, 100*time.Millisecond)
		got := k.RunBulk(b.ID)
		require.GreaterOrEqual(t, int(got.Done), taken)
		taken = int(got.Done)
		k.RequireState(tree.Ready, ids[:taken]...)
		k.RequireState(tree.Dead, ids[taken:]...)
	}
	k.Kill(w, tree.DefaultQueue, len(ids))
	k.Exec(`UPDATE coppice.dead_jobs SET failed_at = timestamptz '2026-01-01'`)
	k.MustSetDeadRetention(tree.DefaultQueue, time.Hour)
	got, err := deadletter.PurgeDead(t.Context(), pgdb.Of(k), tree.DefaultQueue, 10)
	require.NoError(t, err)
	require.Equal(t, 10, got.Entries)
	k.RequireState(tree.Dead, ids[10:]...)
	left, err := k.QueryIDs(`SELECT id FROM coppice.dead_jobs ORDER BY id`)
	require.NoError(t, err)
	require.Equal(t, ids[10:], left)
}

// Each step takes one entry, and everything that can run does so between steps.
func TestBulkWithOnlyOrphansNoSelectedEntry(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	proceeds := tree.OnDead(tree.Proceed)
	for _, c := range []struct {
		name   string
		root   *tree.Node
		then   func() // after five leaves have died
		reopen bool
		steps  []int64 // jobs restored after each step
	}{
		{"it waits for all", storetest.ParentOf(5, "top"), func() {}, false, []int64{1, 2, 3, 4, 5}},
		{"it tolerates two", storetest.ParentOf(5, "top", tree.Tolerate(2)), func() {}, false, []int64{1, 2, 5}},
		{"it tolerates a share", storetest.ParentOf(5, "top", tree.TolerateRatio(0.6)), func() {}, false, []int64{1, 5}},
		{"it is dead", storetest.ParentOf(5, "top", proceeds), func() { k.Kill(w, "top", 1) }, false, []int64{6}},
		{"it is reopened", storetest.ParentOf(5, "top", proceeds), func() { k.CompleteNext(w, "top", 1) }, true, []int64{5}},
		{
			"it is further up", storetest.ParentOf(0, "top", proceeds).Add(
				storetest.ParentOf(2, "mid"), storetest.ParentOf(3, "mid", proceeds)),
			func() { k.Kill(w, "mid", 1) }, false,
			[]int64{5, 6},
		},
	} {
		ids := k.MustInsert(c.root)
		k.Kill(w, tree.DefaultQueue, 5)
		c.then()
		b := k.MustStartBulk(bulk.Spec{
			Kind: dlq.BulkRetry, Filter: deadletter.DeadFilter{Queue: tree.DefaultQueue},
			Options: deadletter.RestoreOptions{Only: true, Reopen: c.reopen},
			Pace:    10, Canary: &bulk.Canary{Trees: 1},
		})
		for _, jobs := range c.steps {
			advanceClock(k, b.ID, time.Second)
			require.Equal(t, jobs, k.MustStepBulk(b.ID).Jobs, c.name)
			k.FinishAll(w, tree.DefaultQueue, "mid", "top")
		}
		got := runToEnd(k, b.ID)
		require.Equal(t, dlq.BulkDone, got.State, c.name)
		require.Zero(t, got.Refused, c.name)
		require.Equal(t, got.Matched, got.Done+got.Sums.Along, c.name)
		k.RequireState(tree.Completed, ids...)
	}
}

func TestBulkTriesFailingLargeRestoreOnlyOnce(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	const n = 5_001
	k.MustInsert(storetest.ParentOf(n, "top", tree.OnDead(tree.Proceed)))
	k.Kill(k.Worker(), tree.DefaultQueue, n)
	k.Exec(`CREATE SEQUENCE tries;
		CREATE FUNCTION object() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM nextval('tries'); RAISE EXCEPTION 'no'; END $$;
		CREATE TRIGGER object BEFORE INSERT ON coppice.jobs FOR EACH ROW EXECUTE FUNCTION object()`)
	for i, only := range []bool{true, false} {
		b := k.MustStartBulk(bulk.Spec{
			Kind: dlq.BulkRetry, Filter: deadletter.DeadFilter{Queue: tree.DefaultQueue}, Options: deadletter.RestoreOptions{Only: only},
		})
		require.EqualValues(t, n, runToEnd(k, b.ID).Failed)
		require.Equal(t, i+1, k.QueryInt(`SELECT last_value FROM tries`))
	}
}

// It is restored and dies again after it was matched and before its version is read.
func TestEntryJoiningBulkStepIsMatchedAgain(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	only := deadletter.RestoreOptions{Only: true}
	ids := k.MustInsert(storetest.ParentOf(3, "top", tree.OnDead(tree.Proceed)))
	k.Kill(w, tree.DefaultQueue, 3)
	b := k.MustStartBulk(bulk.Spec{Kind: dlq.BulkRetry, Filter: deadletter.DeadFilter{Queue: tree.DefaultQueue}, Options: only, Pace: 10})
	advanceClock(k, b.ID, time.Second)
	s := k.WithHooks(storetest.Hook{Before: "true AS top", Do: func() {}}, storetest.Hook{Before: "SELECT d.id, d.root_id, d.claim_seq", Do: func() {
		k.MustRestore(only, ids[3])
		k.Kill(w, tree.DefaultQueue, 1)
	}})
	_, err := bulk.Step(t.Context(), pgdb.Of(s), b.ID)
	require.NoError(t, err)
	require.Equal(t, []tree.State{tree.Waiting, tree.Ready, tree.Ready, tree.Dead}, k.States(ids...))
}

package bulk_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestBulkRetryRestoresInitialMatchesOldestFirst(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	old := k.InsertDead(w, 3, tree.Tags("old"))
	k.AgeDead("1 minute")
	ids := k.InsertDead(w, 2500)
	b := k.MustStartBulk(storetest.RetryAll())
	require.Equal(t, dlq.BulkRunning, b.State)
	require.EqualValues(t, 2503, b.Matched)
	require.Equal(t, store.By{Actor: "ann", Reason: "the disk is back"}, b.By)
	require.Equal(t, 2503, k.QueryInt(`SELECT count(*) FROM coppice.dead_jobs`), "starting a bulk restores nothing")
	late := k.InsertDead(w, 1)

	got := k.MustStepBulk(b.ID)
	require.Equal(t, 1000, got.Taken)
	require.Zero(t, got.Wait)
	k.RequireState(tree.Ready, old...)
	got = k.RunBulk(b.ID)
	require.Equal(t, dlq.BulkDone, got.State)
	require.Equal(t, []int64{2503, 2503, 2503, 2503, 2503}, []int64{got.Matched, got.Done, got.Entries, got.Trees, got.Jobs})
	require.False(t, got.FinishedAt.IsZero())
	k.RequireState(tree.Ready, ids...)
	k.RequireState(tree.Dead, late...)
	require.Equal(t, 1, k.QueryInt(`SELECT count(*) FROM coppice.bulks`))
	require.Equal(t, "bulk_start ann, bulk_done coppice",
		k.QueryText(`SELECT string_agg(action || ' ' || actor, ', ' ORDER BY id) FROM coppice.audit WHERE action LIKE 'bulk%'`))
	require.Equal(t, 2503, k.QueryInt(`SELECT sum((detail ->> 'jobs')::integer) FROM coppice.audit WHERE action = 'restore' AND actor = 'ann'
		AND detail ->> 'bulk' = $1::text`, "1"))
	require.Equal(t, dlq.BulkDone, k.MustStepBulk(b.ID).State, "a step after the end does nothing")
}

func TestBulkOfOneFullStepEndsInThatStep(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	ids := k.InsertDead(k.Worker(), 1000)
	for _, spec := range []bulk.Spec{{Kind: dlq.BulkRetry, IDs: ids}, storetest.RetryAll()} {
		got := k.MustStepBulk(k.MustStartBulk(spec).ID)
		require.Equal(t, dlq.BulkDone, got.State)
		require.EqualValues(t, 1000, got.Done)
		k.Exec(`UPDATE coppice.jobs SET priority = -1`)
		k.Kill(k.Worker(), tree.DefaultQueue, 1000)
	}
}

func TestBulkRetryOfTreeFindsJobsItDetached(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("roots"), tree.OnDead(tree.Proceed)).Add(
		tree.New(storetest.Task{}, tree.Queue("parents"), tree.OnDead(tree.Proceed)).Add(
			tree.New(storetest.Task{}), tree.New(storetest.Task{}), tree.New(storetest.Task{}))))
	k.Kill(w, tree.DefaultQueue, 3)
	k.Kill(w, "parents", 1)
	k.CompleteNext(w, "roots", 1)
	k.Exec(`UPDATE coppice.dead_jobs SET on_dead = 'wait'`) // otherwise siblings are restored together
	b := k.MustStartBulk(bulk.Spec{
		// one entry per step
		Kind: dlq.BulkRetry, Filter: deadletter.DeadFilter{ParentID: ids[1]},
		Options: deadletter.RestoreOptions{Only: true, Detach: true}, Pace: 10,
	})
	got := k.MustStepBulk(b.ID)
	for ; !got.State.Ended(); got = k.MustStepBulk(b.ID) {
		k.Exec(`UPDATE coppice.bulks SET paced_at = paced_at - interval '1 second'`)
	}
	require.EqualValues(t, 3, got.Matched)
	require.EqualValues(t, 4, got.Jobs, "they are restored with their parent, which the first of them detached")
}

func TestAuditRecordsBulkFilter(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	b := k.MustStartBulk(bulk.Spec{Kind: dlq.BulkDelete, Filter: deadletter.DeadFilter{Text: "a\x00b", Args: []byte(`{"user": null}`)}})
	const wantFilter = `{"text": "a\u2400b", "args": {"user": null}}`
	require.JSONEq(t, wantFilter, k.QueryText(`SELECT filter FROM coppice.bulks WHERE id = $1`, int64(b.ID)))
	require.JSONEq(t, wantFilter, k.QueryText(`SELECT detail -> 'filter' FROM coppice.audit WHERE action = 'bulk_start'`))
	require.Equal(t, dlq.BulkDone, k.RunBulk(b.ID).State)
}

func TestBulkCountsButDoesNotRetryJobsThatDieAgain(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.InsertDead(w, 4)
	k.AgeDead("1 minute")
	spec := storetest.RetryAll()
	spec.Pace = 10 // one entry per step
	b := k.MustStartBulk(spec)
	for i := range ids {
		got := k.MustStepBulk(b.ID)
		require.Equal(t, 1, got.Taken)
		k.RequireState(tree.Ready, ids[i])
		k.Kill(w, tree.DefaultQueue, 1)
		// Simulate a clock that was set back. The second death must still be recognized.
		k.Exec(`UPDATE coppice.dead_jobs SET failed_at = $2::timestamptz - interval '1 second' WHERE id = $1`, int64(ids[i]), b.StartedAt)
		advanceClock(k, b.ID, time.Second)
	}
	got := k.RunBulk(b.ID)
	require.Equal(t, dlq.BulkDone, got.State)
	require.EqualValues(t, 4, got.Done)
	require.EqualValues(t, 4, got.Jobs)
	k.Exec(`UPDATE coppice.dead_jobs SET failed_at = now()`)
	read, err := bulk.Get(t.Context(), pgdb.Of(k), b.ID)
	require.NoError(t, err)
	require.GreaterOrEqual(t, read.Died, int64(4))
}

func TestBulkCountsEntriesOfOneTreeOnce(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	trees := [][]tree.ID{k.InsertDeadTree(w, 2), k.InsertDeadTree(w, 2)}
	for _, spec := range []bulk.Spec{storetest.RetryAll(), {Kind: dlq.BulkRetry, IDs: append(trees[0], trees[1]...)}} {
		b := k.MustStartBulk(spec)
		require.EqualValues(t, 6, b.Matched)
		got := k.RunBulk(b.ID)
		require.Equal(t, dlq.BulkDone, got.State)
		require.EqualValues(t, 2, got.Entries)
		require.EqualValues(t, 2, got.Trees)
		require.EqualValues(t, 6, got.Jobs)
		require.Zero(t, got.Refused)
		require.Zero(t, got.Left())
		k.Kill(w, tree.DefaultQueue, 4)
		k.Kill(w, "parents", 2)
	}
}

// A tree restores more jobs than matched the filter.
func TestBulkRemainderCountsOnlyMatchedEntries(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	for range 3 {
		ids := k.InsertDeadTree(w, 8)
		k.Exec(`UPDATE coppice.dead_jobs SET tags = '{a}' WHERE id = ANY ($1::bigint[])`, ids[1:3])
	}
	// one entry per step
	b := k.MustStartBulk(bulk.Spec{Kind: dlq.BulkRetry, Filter: deadletter.DeadFilter{Tags: []string{"a"}}, Pace: 10})
	require.EqualValues(t, 6, b.Left())
	for left := 4; left >= 0; left -= 2 {
		got := k.MustStepBulk(b.ID)
		require.Equal(t, 1, got.Taken)
		require.EqualValues(t, left, got.Left())
		advanceClock(k, b.ID, time.Second)
	}
	require.EqualValues(t, 27, k.RunBulk(b.ID).Jobs)
}

func TestTreesAcrossStepsCountOnlyRestoringEntries(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.InsertDeadTree(w, 2)
	k.InsertDeadTree(w, 2)
	spec := storetest.RetryAll()
	spec.Pace = 10
	b := k.MustStartBulk(spec)
	steps := 0
	for {
		got := k.MustStepBulk(b.ID)
		advanceClock(k, b.ID, time.Second)
		if got.State.Ended() {
			require.Equal(t, []int64{2, 2, 2, 6, 0}, []int64{got.Done, got.Entries, got.Trees, got.Jobs, got.Refused})
			return
		}
		steps++
		require.Less(t, steps, 10)
	}
}

func TestBulkRejectsInvalidSpec(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	for want, spec := range map[string]bulk.Spec{
		"the filter is empty":           {Kind: dlq.BulkRetry},
		"no entries are named":          {Kind: dlq.BulkRetry, IDs: []tree.ID{}},
		"a BulkRetry or a BulkDelete":   {Kind: "forget", Filter: deadletter.DeadFilter{All: true}},
		"either a filter or a list":     {Kind: dlq.BulkRetry, Filter: deadletter.DeadFilter{Queue: "q"}, IDs: []tree.ID{1}},
		"does not accept retry options": {Kind: dlq.BulkDelete, IDs: []tree.ID{1}, Canary: &bulk.Canary{Trees: 1}},
		"a pace of -1":                  {Kind: dlq.BulkRetry, IDs: []tree.ID{1}, Pace: -1},
		"a canary of 1001 trees":        {Kind: dlq.BulkRetry, IDs: []tree.ID{1}, Canary: &bulk.Canary{Trees: 1001}},
		"the canary's success share 2":  {Kind: dlq.BulkRetry, IDs: []tree.ID{1}, Canary: &bulk.Canary{Trees: 1, Share: 2}},
		"the canary's timeout 1ms": {
			Kind: dlq.BulkRetry, IDs: []tree.ID{1}, Canary: &bulk.Canary{Trees: 1, Within: time.Millisecond},
		},
		"cannot have a delay or a spread": {
			Kind: dlq.BulkRetry, IDs: []tree.ID{1}, Options: deadletter.RestoreOptions{Spread: 1}, Canary: &bulk.Canary{Trees: 1},
		},
		"the stop condition's share 1":         {Kind: dlq.BulkRetry, IDs: []tree.ID{1}, Stop: &bulk.Stop{Share: 1}},
		"the delay -1ns":                       {Kind: dlq.BulkRetry, IDs: []tree.ID{1}, Options: deadletter.RestoreOptions{Delay: -1}},
		`bad filter: invalid reason "broken":`: {Kind: dlq.BulkRetry, Filter: deadletter.DeadFilter{Reason: "broken"}},
		"10001 entries":                        {Kind: dlq.BulkDelete, IDs: make([]tree.ID, 10_001)},
	} {
		_, err := bulk.Start(t.Context(), pgdb.Of(k), spec, storetest.Actor())
		require.ErrorContains(t, err, want)
	}
	_, err := bulk.Start(t.Context(), pgdb.Of(k), bulk.Spec{Kind: dlq.BulkDelete}, storetest.Actor())
	require.ErrorIs(t, err, deadletter.ErrAll)
	_, err = bulk.Start(t.Context(), pgdb.Of(k), storetest.RetryAll(), store.By{})
	require.ErrorContains(t, err, "actor")
	_, err = bulk.Step(t.Context(), pgdb.Of(k), 7)
	require.ErrorIs(t, err, bulk.ErrNoBulk)
	_, err = bulk.Get(t.Context(), pgdb.Of(k), 7)
	require.ErrorIs(t, err, bulk.ErrNoBulk)
	_, err = bulk.Pause(t.Context(), pgdb.Of(k), 7, storetest.Actor())
	require.ErrorIs(t, err, bulk.ErrNoBulk)
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.bulks`))
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.audit`))
}

func TestBulkCountsRefusalsByReason(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents"), tree.OnDead(tree.Proceed)).Add(
		tree.New(storetest.Task{}), tree.New(storetest.Task{})))
	k.Kill(w, tree.DefaultQueue, 2)
	k.CompleteNext(w, "parents", 1)
	restorable := k.InsertDead(w, 1)
	got := k.RunBulk(k.MustStartBulk(storetest.RetryAll()).ID)
	require.Equal(t, []int64{3, 3, 1, 1, 2}, []int64{got.Matched, got.Done, got.Entries, got.Jobs, got.Refused})
	require.Equal(t, map[deadletter.RefusedBecause]int64{deadletter.RefusedOrphan: 2}, got.RefusedBy)
	require.Equal(t, []deadletter.Refusal{
		{ID: ids[1], Because: deadletter.RefusedOrphan, Ancestor: ids[0]}, {ID: ids[2], Because: deadletter.RefusedOrphan, Ancestor: ids[0]},
	}, got.Refusals)
	k.RequireState(tree.Ready, restorable...)

	spec := bulk.Spec{
		Kind: dlq.BulkRetry, IDs: []tree.ID{restorable[0], ids[1], 999_999, ids[1]}, Options: deadletter.RestoreOptions{Detach: true},
	}
	b := k.MustStartBulk(spec)
	require.EqualValues(t, 1, b.Matched)
	require.Equal(t, map[deadletter.RefusedBecause]int64{deadletter.RefusedNotDead: 2}, b.RefusedBy)
	got = k.RunBulk(b.ID)
	require.EqualValues(t, 1, got.Entries)
	require.EqualValues(t, 2, got.Refused)
	k.RequireState(tree.Ready, ids[1])
}

func TestBulkDeleteRemovesMatchesAndResumesFinalizers(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents")).Add(tree.New(storetest.Task{}), tree.New(storetest.Task{})))
	k.Kill(w, tree.DefaultQueue, 2)
	k.InsertDead(w, 3)
	got := k.RunBulk(k.MustStartBulk(bulk.Spec{Kind: dlq.BulkDelete, Filter: deadletter.DeadFilter{Queue: tree.DefaultQueue}}).ID)
	require.Equal(t, dlq.BulkDone, got.State)
	require.Equal(t, []int64{5, 5, 5, 5, 1}, []int64{got.Matched, got.Done, got.Entries, got.Jobs, got.Resumed})
	k.RequireState(tree.Ready, ids[0])
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.dead_jobs`))
}

func TestRejectedEntryDoesNotBlockBulk(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.InsertDead(w, 40)
	bad := ids[13]
	k.Exec(`CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
		IF old.id = ` + bad.String() + ` THEN RAISE EXCEPTION 'not this one'; END IF; RETURN old; END $$;
		CREATE TRIGGER refuse BEFORE DELETE ON coppice.dead_jobs FOR EACH ROW EXECUTE FUNCTION refuse()`)
	for _, spec := range []bulk.Spec{{Kind: dlq.BulkRetry, IDs: ids[:20]}, {Kind: dlq.BulkDelete, IDs: append(ids[20:], bad)}} {
		got := k.RunBulk(k.MustStartBulk(spec).ID)
		require.Equal(t, dlq.BulkDone, got.State)
		require.EqualValues(t, len(spec.IDs), got.Done)
		require.EqualValues(t, len(spec.IDs)-1, got.Jobs)
		require.EqualValues(t, 1, got.Failed)
		require.Equal(t, bad, got.Failures[0].ID)
		require.Contains(t, got.Failures[0].Error, "not this one")
	}
	k.RequireState(tree.Dead, bad)
}

func TestTreeRestoredEntryByEntryCountsOnce(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.InsertDeadTree(w, 4)
	k.InsertDeadTree(w, 4)
	k.Exec(`UPDATE coppice.dead_jobs SET on_dead = 'wait'`) // otherwise siblings are restored together
	spec := storetest.RetryAll()
	spec.Pace, spec.Options = 10, deadletter.RestoreOptions{Only: true}
	spec.Filter = deadletter.DeadFilter{Queue: tree.DefaultQueue}
	got := runToEnd(k, k.MustStartBulk(spec).ID)
	require.Equal(t, []int64{8, 8, 2, 10}, []int64{got.Done, got.Entries, got.Trees, got.Jobs})
}

// The entries may be taken in different steps of the bulk.
func TestBulkRetryRepeatsOnlyTheEffectsThatItDecidesFor(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	all := func([]tree.ID) bulk.Spec { return bulk.Spec{Filter: deadletter.DeadFilter{Kind: "task"}} }
	for name, in := range map[string]struct {
		spec    func(ids []tree.ID) bulk.Spec
		allowed bool
		back    int
	}{
		"named":             {func(ids []tree.ID) bulk.Spec { return bulk.Spec{IDs: ids[1:]} }, false, 2},
		"one named":         {func(ids []tree.ID) bulk.Spec { return bulk.Spec{IDs: ids[1:2]} }, false, 1},
		"not allowed":       {all, false, 0},
		"matching":          {all, true, 2},
		"matching, by tree": {func(ids []tree.ID) bulk.Spec { return bulk.Spec{Filter: deadletter.DeadFilter{RootID: ids[0]}} }, true, 2},
		"one matching":      {func([]tree.ID) bulk.Spec { return bulk.Spec{Filter: deadletter.DeadFilter{Tags: []string{"a"}}} }, true, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := storetest.New(t)
			w := k.Worker()
			ids := k.MustInsert(tree.New(storetest.Task{}).Add(tree.New(storetest.Task{}, tree.Tags("a")), tree.New(storetest.Task{})))
			claims := k.MustClaim(w, tree.DefaultQueue, 2)
			for i := range claims {
				k.MustBeginStep(w, &claims[i], "pay")
				k.MustSettle(w, storetest.Dead(&claims[i]))
			}
			spec := in.spec(ids)
			spec.Kind, spec.Pace = dlq.BulkRetry, 5
			if in.allowed {
				spec.Options.Allow = tree.Allow{tree.FindingUndecided}
			}
			b := k.MustStartBulk(spec)
			for !b.State.Ended() {
				advanceClock(k, b.ID, time.Second)
				b = &k.MustStepBulk(b.ID).Bulk
			}
			require.EqualValues(t, in.back, b.Jobs)
			require.Equal(t, in.back == 0, b.Refused > 0)
		})
	}
}

func TestBulkDistinguishesRefusalsFromFailures(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids := k.InsertDead(k.Worker(), 3)
	k.ExhaustRestores(ids[:2]...)
	k.Exec(`CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql
		AS $$ BEGIN RAISE EXCEPTION 'no' USING ERRCODE = 'check_violation'; END $$;
		CREATE TRIGGER refuse BEFORE DELETE ON coppice.dead_jobs FOR EACH ROW EXECUTE FUNCTION refuse()`)
	got := k.RunBulk(k.MustStartBulk(storetest.RetryAll()).ID)
	require.Equal(t, dlq.BulkDone, got.State)
	require.Equal(t, [2]int64{1, 2}, [2]int64{got.Failed, got.Refused})
	require.Equal(t, ids[2], got.Failures[0].ID)
}

// Its orphans died between other jobs, and are refused or detached one by one.
func TestLargeTreeOfOrphansTakesFewSteps(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, detach := range []bool{false, true} {
		k := storetest.New(t)
		k.Exec(`INSERT INTO coppice.dead_jobs (id, root_id, parent_id, state, kind, queue, reason, args, failed_at)
			SELECT i, CASE WHEN i % 2 = 0 THEN 1 ELSE i END, CASE WHEN i % 2 = 0 THEN 1 END, 'dead', 'task', 'q', 'fatal', '1',
				now() - interval '1 minute' + i * interval '1 microsecond' FROM generate_series(2, 10400) i`)
		spec := storetest.RetryAll()
		spec.Options.Detach = detach
		b := k.MustStartBulk(spec)
		steps := 0
		for ; !b.State.Ended(); steps++ {
			require.Less(t, steps, 20)
			b = &k.MustStepBulk(b.ID).Bulk
		}
		require.EqualValues(t, 10_399, b.Jobs+b.Refused)
	}
}

// Otherwise each step would rewrite the bulk's row with all of them, and the row would keep them.
func TestBulkDoesNotRecordSmallTrees(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	for range 3 {
		k.InsertDeadTree(w, 3)
	}
	k.Exec(`UPDATE coppice.dead_jobs SET tags = '{a}' WHERE id IN (SELECT max(id) FROM coppice.dead_jobs GROUP BY root_id)`)
	spec := bulk.Spec{
		Kind: dlq.BulkRetry, Filter: deadletter.DeadFilter{Tags: []string{"a"}}, Options: deadletter.RestoreOptions{Only: true}, Pace: 10,
	}
	b := k.MustStartBulk(spec)
	require.EqualValues(t, 1, k.MustStepBulk(b.ID).Trees)
	require.Equal(t, 0, k.QueryInt(`SELECT count(*) FROM coppice.bulks WHERE sums -> 'met' IS NOT NULL`))
	require.EqualValues(t, 3, runToEnd(k, b.ID).Trees)
}

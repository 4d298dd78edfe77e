package dlq_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func testActor() dlq.By { return dlq.By{Actor: "me", Reason: "the outage is over"} }

// putRoots inserts n dead letters without children. The highest id is the oldest.
func (f *fixture) putRoots(n int) {
	f.t.Helper()
	f.exec(`INSERT INTO coppice.dead_jobs (id, root_id, state, kind, queue, reason, failed_at, args)
		SELECT i, i, 'dead', 'k', 'q', 'fatal', now() - interval '1 minute' - i * interval '1 ms', '1'
		FROM generate_series(1, $1::int) i`, n)
	f.exec(`SELECT setval('coppice.job_ids', 1000000)`)
}

func (f *fixture) queryInt(text string) (n int) {
	f.t.Helper()
	require.NoError(f.t, f.db.Pool.QueryRow(f.t.Context(), text).Scan(&n))
	return n
}

func TestEmptyFilterRequiresAll(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putRoots(3)
	ctx := t.Context()
	for _, empty := range []dlq.Filter{{}, {Tags: []string{}}} {
		_, err := f.RetryMatching(ctx, testActor(), dlq.Options{}, empty, nil)
		require.ErrorIs(t, err, dlq.ErrAll)
		_, err = f.DeleteMatching(ctx, testActor(), empty, nil)
		require.ErrorIs(t, err, dlq.ErrAll)
		_, err = f.KeepMatching(ctx, testActor(), true, empty, nil)
		require.ErrorIs(t, err, dlq.ErrAll)
		_, _, err = f.PlanMatching(ctx, dlq.Options{}, empty)
		require.ErrorIs(t, err, dlq.ErrAll)
	}
	got, err := f.RetryMatching(ctx, testActor(), dlq.Options{}, dlq.Filter{Queue: "unused"}, nil)
	require.NoError(t, err)
	require.Zero(t, got.Entries, "nothing matches")
	require.Equal(t, 3, f.queryInt(`SELECT count(*) FROM coppice.dead_jobs`))
	plan, matched, err := f.PlanMatching(ctx, dlq.Options{}, dlq.Filter{All: true})
	require.NoError(t, err)
	require.EqualValues(t, 3, matched)
	require.Equal(t, 3, plan.Entries)
	n, err := f.KeepMatching(ctx, testActor(), true, dlq.Filter{All: true}, nil)
	require.NoError(t, err)
	require.Equal(t, 3, n)
	got, err = f.RetryMatching(ctx, testActor(), dlq.Options{}, dlq.Filter{All: true}, nil)
	require.NoError(t, err)
	require.Equal(t, 3, got.Entries)
}

func TestRetryMatchingExcludesJobsThatDieLater(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	const n = 5_003
	f.putRoots(n)
	w, _, err := lease.Register(t.Context(), pgdb.Of(f.store),
		lease.WorkerInfo{Name: "w", Host: "h", Queues: []string{"q"}, Kinds: []string{"k"}, Lease: time.Hour})
	require.NoError(t, err)
	calls := 0
	got, err := f.RetryMatching(t.Context(), testActor(), dlq.Options{}, dlq.Filter{Queue: "q"}, func(sum dlq.Retried) {
		if calls++; calls > 1 {
			return
		}
		require.Equal(t, 5_000, sum.Entries)
		require.Equal(t, 3, f.queryInt(`SELECT count(*) FROM coppice.dead_jobs WHERE id <= 3`), "the youngest come last")
		claimed, err := storetest.Claim(t.Context(), f.store, storetest.Request{Request: claim.Request{
			WorkerID: w, Queue: "q", Limit: 10, WorkKinds: []string{"k"},
		}})
		require.NoError(t, err)
		require.Len(t, claimed.Jobs, 10)
		var ends []settle.Outcome
		for _, c := range claimed.Jobs {
			ends = append(ends, settle.Outcome{
				Fence: c.Fence, Queue: "q", End: settle.Dead, Reason: tree.ReasonFatal, Outcome: tree.OutcomeError,
			})
		}
		_, err = settle.Settle(t.Context(), pgdb.Of(f.store), w, ends)
		require.NoError(t, err)
		f.exec(`INSERT INTO coppice.dead_jobs (id, root_id, state, kind, queue, reason, args)
			VALUES (900000, 900000, 'dead', 'k', 'q', 'fatal', '1')`)
	})
	require.NoError(t, err)
	require.Equal(t, 2, calls)
	require.Equal(t, [3]int{n, n, n}, [3]int{got.Entries, got.Trees, got.Jobs})
	require.Equal(t, 11, f.queryInt(`SELECT count(*) FROM coppice.dead_jobs`), "jobs that died during the retry remain")
}

func TestRetryMatchingCountsATreeOnceAndNeverCountsOrphans(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putWideTree(50)
	f.put(row{"id": 101, "root_id": 100, "parent_id": 100})
	f.exec(`SELECT setval('coppice.job_ids', 1000000)`)
	total := 0
	for range 10 {
		got, err := f.RetryMatching(t.Context(), testActor(), dlq.Options{}, dlq.Filter{All: true}, nil)
		require.NoError(t, err)
		require.Equal(t, []dlq.Refusal{{ID: 101, Because: dlq.RefusedGone, Ancestor: 100}}, got.Refused)
		if got.Entries == 0 {
			break
		}
		total += got.Entries
	}
	require.Equal(t, 1, total)
	require.Equal(t, 1, f.queryInt(`SELECT count(*) FROM coppice.dead_jobs`), "the orphan")
}

// The rejected entry is among the oldest, so it would block every repetition of the call.
func TestEntryRejectedByTheDatabaseDoesNotBlockOtherMatches(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.exec(`CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'not this one'; END $$;
		CREATE TRIGGER refuse BEFORE INSERT ON coppice.jobs FOR EACH ROW WHEN (new.id = 5000) EXECUTE FUNCTION refuse();
		CREATE TRIGGER refuse BEFORE DELETE ON coppice.dead_jobs FOR EACH ROW WHEN (old.id = 5000) EXECUTE FUNCTION refuse()`)
	all := dlq.Filter{Queue: "q"}
	f.putRoots(5_003)
	retried, err := f.RetryMatching(t.Context(), testActor(), dlq.Options{}, all, nil)
	require.ErrorContains(t, err, "restore dead letters: tree 5000: ERROR: not this one")
	require.Equal(t, 5_002, retried.Entries)
	require.Equal(t, []tree.ID{5000}, f.matching(all))
	f.exec(`TRUNCATE coppice.jobs, coppice.dead_jobs`)
	f.putRoots(5_003)
	deleted, err := f.DeleteMatching(t.Context(), testActor(), all, nil)
	require.ErrorContains(t, err, "delete dead letters: dead letter 5000: ERROR: not this one")
	require.Equal(t, 5_002, deleted.Entries)
	require.Equal(t, []tree.ID{5000}, f.matching(all))
}

// Waiting is not an option, because a purge may run before the other transaction ends.
func TestKeepMatchingSkipsLockedRows(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.putRoots(5_003)
	all := dlq.Filter{Queue: "q"}
	open, err := f.db.Pool.Begin(t.Context())
	require.NoError(t, err)
	defer func() { _ = open.Rollback(context.Background()) }()
	_, err = open.Exec(t.Context(), `SELECT FROM coppice.dead_jobs WHERE id IN (4000, 5000) FOR UPDATE`)
	require.NoError(t, err)
	n, err := f.KeepMatching(t.Context(), testActor(), true, all, nil)
	require.ErrorContains(t, err, "keep dead letters: 2 left unchanged: job 4000 is locked by the transaction that ")
	require.Equal(t, 5_001, n)
	require.Equal(t, []tree.ID{4000, 5000}, f.matching(dlq.Filter{Kept: new(false)}))
	require.NoError(t, open.Rollback(t.Context()))
	n, err = f.KeepMatching(t.Context(), testActor(), true, all, nil)
	require.NoError(t, err)
	require.Equal(t, 2, n)
}

func TestPlanMatchingAndDeleteMatchingHandleMoreThanPlanEntries(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.putRoots(dlq.MaxEntries + 1)
	plan, matched, err := f.PlanMatching(t.Context(), dlq.Options{}, dlq.Filter{Queue: "q"})
	require.NoError(t, err)
	require.EqualValues(t, dlq.MaxEntries+1, matched)
	require.Equal(t, dlq.MaxEntries+1, plan.Entries)
	require.Zero(t, plan.InFlight)
	f.exec(`UPDATE coppice.dead_jobs SET effect = 'charge card' WHERE id = 1`) // the youngest
	plan, _, err = f.PlanMatching(t.Context(), dlq.Options{}, dlq.Filter{Queue: "q"})
	require.NoError(t, err)
	require.Zero(t, plan.InFlight, "a retry of all matches leaves it dead")
	plan, _, err = f.PlanMatching(t.Context(), dlq.Options{Allow: tree.Allow{tree.FindingUndecided}}, dlq.Filter{Queue: "q"})
	require.NoError(t, err)
	require.Equal(t, 1, plan.InFlight, "unless it is allowed to repeat the effect")
	require.Equal(t, []dlqtype.InterruptedStep{{ID: 1, Step: "charge card"}}, plan.HalfDone)
	got, err := f.DeleteMatching(t.Context(), testActor(), dlq.Filter{Queue: "q", Kind: "other"}, nil)
	require.NoError(t, err)
	require.Zero(t, got.Entries)
	sums := ""
	got, err = f.DeleteMatching(t.Context(), testActor(), dlq.Filter{Queue: "q"},
		func(sum dlq.Deleted) { sums += fmt.Sprint(sum.Entries, " ") })
	require.NoError(t, err)
	require.Equal(t, dlq.MaxEntries+1, got.Entries)
	require.Equal(t, "5000 10000 10001 ", sums)
}

func TestTreeRestoredInSeveralBatchesCountsOnce(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.exec(`INSERT INTO coppice.jobs (id, root_id, state, kind, queue, args, round, dead, stalled_at)
		VALUES (1, 1, 'waiting', 'k', 'q', '1', 1, 5002, now())`)
	f.exec(`INSERT INTO coppice.dead_jobs (id, root_id, parent_id, state, kind, queue, reason, args)
		SELECT i + 1, 1, 1, 'dead', 'k', 'q', 'fatal', '1'
		FROM generate_series(1, 5002) i`)
	got, err := f.RetryMatching(t.Context(), testActor(), dlq.Options{Only: true}, dlq.Filter{Queue: "q"}, nil)
	require.NoError(t, err)
	require.Equal(t, [4]int{5_002, 1, 5_002, 0}, [4]int{got.Entries, got.Trees, got.Jobs, got.Left})
}

func TestRetryMatchingByTreeFollowsDetachedOrphans(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	// Two orphans of tree 1, of which nothing else is left, each with half of the others below it.
	f.exec(`INSERT INTO coppice.dead_jobs (id, root_id, parent_id, state, kind, queue, reason, args, round, dead, failed_at)
		SELECT i, 1, CASE WHEN i <= 3 THEN 1 ELSE 2 + i % 2 END, 'dead', 'k', 'q', 'fatal', '1', (i <= 3)::int,
		CASE WHEN i <= 3 THEN 2501 ELSE 0 END,
			now() - interval '1 minute' - i * interval '1 ms' FROM generate_series(2, 5005) i`)
	f.exec(`SELECT setval('coppice.job_ids', 1000000)`)
	got, err := f.RetryMatching(t.Context(), testActor(), dlq.Options{Only: true, Detach: true}, dlq.Filter{RootID: 1}, nil)
	require.NoError(t, err)
	require.Zero(t, f.queryInt(`SELECT count(*) FROM coppice.dead_jobs`))
	require.Equal(t, [3]int{5_004, 2, 2}, [3]int{got.Jobs, got.Trees, got.Detached})
}

// The entry has reached the restore limit, and another dead letter of its tree is the last match.
func TestEntryRestoredByALaterBatchIsNotReportedAsRefused(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putRoots(5_000)
	f.exec(`INSERT INTO coppice.dead_jobs (id, root_id, parent_id, state, kind, queue, reason, args, round, dead, restores, failed_at)
		SELECT i, 9001, CASE WHEN i > 9001 THEN 9001 END, 'dead', 'k', 'q', 'fatal', '1', (i = 9001)::int,
		CASE WHEN i = 9001 THEN 1 ELSE 0 END,
			CASE WHEN i = 9001 THEN $1::integer ELSE 0 END, now() - (9002 - i) * interval '1 hour'
			FROM generate_series(9001, 9002) i`, dlq.MaxRestores)
	f.put(row{"id": 9_003, "restores": dlq.MaxRestores, "failed_at": time.Now().Add(-time.Hour)})
	got, err := f.RetryMatching(t.Context(), testActor(), dlq.Options{}, dlq.Filter{Queue: "q"}, nil)
	require.NoError(t, err)
	require.Equal(t, 5_002, got.Jobs)
	require.Equal(t, []dlq.Refusal{{ID: 9_003, Because: dlq.RefusedOften}}, got.Refused)
}

// Each batch has an entry of the tree.
func TestTreeRejectedByTheDatabaseIsReportedOnce(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.putRoots(5_000)
	f.exec(`INSERT INTO coppice.jobs (id, root_id, state, kind, queue, args, round, dead, stalled_at)
		VALUES (9000, 9000, 'waiting', 'k', 'q', '1', 1, 2, now())`)
	for i, died := range []string{"1 hour", "0"} {
		f.exec(`INSERT INTO coppice.dead_jobs (id, root_id, parent_id, state, kind, queue, reason, args, failed_at)
			VALUES ($1, 9000, 9000, 'dead', 'k', 'q', 'fatal', '1', now() - $2::text::interval)`, 9_001+i, died)
	}
	f.exec(`CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'not this one'; END $$;
		CREATE TRIGGER refuse BEFORE INSERT ON coppice.jobs FOR EACH ROW WHEN (new.root_id = 9000) EXECUTE FUNCTION refuse()`)
	got, err := f.RetryMatching(t.Context(), testActor(), dlq.Options{}, dlq.Filter{Queue: "q"}, nil)
	require.EqualError(t, err, "restore dead letters: tree 9000: ERROR: not this one (SQLSTATE P0001)")
	require.Equal(t, 5_000, got.Jobs)
	require.Equal(t, []tree.ID{9_001, 9_002}, f.matching(dlq.Filter{Queue: "q"}))
}

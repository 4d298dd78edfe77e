package bulk_test

import (
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

type reasons = map[deadletter.RefusedBecause]int64

// rerunFixture has completed jobs to rerun.
type rerunFixture struct {
	*storetest.Fixture
	worker tree.WorkerID
	ids    []tree.ID
}

func newRerunFixture(t *testing.T, jobs int) rerunFixture {
	t.Helper()
	k := storetest.New(t)
	f := rerunFixture{k, k.Worker(), k.MustInsert(storetest.Tasks(jobs)...)}
	f.CompleteNext(f.worker, tree.DefaultQueue, jobs)
	return f
}

func (f rerunFixture) start(spec store.RerunBulkSpec) dlqtype.BulkID {
	f.T.Helper()
	spec.Where = append(spec.Where, "kind=task")
	b, err := f.StartRerunBulk(f.T.Context(), spec, storetest.Actor())
	require.NoError(f.T, err)
	return b.ID
}

func (f rerunFixture) liveJobs() int { return f.QueryInt(`SELECT count(*) FROM coppice.jobs`) }

func TestBulkRerunRepeatsWorkAgainOnlyOnRequest(t *testing.T) {
	t.Parallel()
	f := newRerunFixture(t, 3)
	first, overlapping := f.start(store.RerunBulkSpec{}), f.start(store.RerunBulkSpec{RerunOptions: store.RerunOptions{Again: true}})
	plan, err := f.PlanRerunBulk(t.Context(), store.RerunBulkSpec{Where: []string{"kind=task"}})
	require.NoError(t, err)
	require.Contains(t, plan.Warnings[0], "bulk operation 1 has yet to rerun")
	f.MustStepBulk(first)
	f.CompleteNext(f.worker, tree.DefaultQueue, 1) // the new tree matches too
	require.EqualValues(t, 3, f.RunBulk(first).Trees)
	require.Equal(t, reasons{"rerun": 3}, f.RunBulk(overlapping).RefusedBy)
	require.Equal(t, reasons{"rerun_before": 3}, f.RunBulk(f.start(store.RerunBulkSpec{})).RefusedBy)
	require.Equal(t, 2, f.liveJobs())

	again := f.RunBulk(f.start(store.RerunBulkSpec{Where: []string{"state=completed"}, RerunOptions: store.RerunOptions{Again: true}}))
	require.EqualValues(t, 1, again.Matched, "two runs of one tree count once")
	require.Equal(t, reasons{"not_ended": 2}, again.RefusedBy)
	require.Equal(t, 3, f.liveJobs())

	purged, err := bulk.Purge(t.Context(), pgdb.Of(f.Store), time.Microsecond)
	require.NoError(t, err)
	require.Equal(t, 4, purged)
	f.FinishAll(f.worker, tree.DefaultQueue)
	require.Equal(t, reasons{"rerun_before": 3}, f.RunBulk(f.start(store.RerunBulkSpec{})).RefusedBy)
}

func TestBulkRerunSurvivesALostConnectionAndWaitsForLocks(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newRerunFixture(t, 1)
	f.InsertDead(f.worker, 1)
	id := f.start(store.RerunBulkSpec{})
	f.Exec(`CREATE FUNCTION coppice.disconnect() RETURNS trigger LANGUAGE plpgsql AS
			'BEGIN PERFORM pg_terminate_backend(pg_backend_pid()), pg_sleep(60); RETURN NEW; END';
		CREATE TRIGGER disconnect BEFORE UPDATE ON coppice.rerun_bulks FOR EACH ROW EXECUTE FUNCTION coppice.disconnect()`)
	_, err := bulk.Step(t.Context(), pgdb.Of(f.Store), id)
	require.Error(t, err)
	f.Exec(`DROP FUNCTION coppice.disconnect CASCADE`)
	require.Zero(t, f.liveJobs())

	commit := f.Lock(`SELECT FROM coppice.dead_jobs FOR UPDATE`)
	require.EqualValues(t, 1, f.MustStepBulk(id).Trees)
	require.True(t, f.MustStepBulk(id).Locked)
	commit()
	require.EqualValues(t, 2, f.RunBulk(id).Trees)
	require.Equal(t, 2, f.liveJobs())
}

func TestConcurrentRerunsOfASelectedTreeInsertOneTree(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newRerunFixture(t, 1)
	db, second := pgdb.Of(f.Store), make(chan error, 1)
	attempt := func(beforeCommit func()) error {
		return db.Transact(t.Context(), pgdb.TxOptions{Set: `set_config('lock_timeout', '0', true)`}, func(tx pgx.Tx) error {
			defer beforeCommit()
			return storetest.ErrorOf(rerun.Selected{Bulk: 1}.Run(t.Context(), db, pgdb.PgxTx(tx), f.ids[0], storetest.Actor()))
		})
	}
	require.NoError(t, attempt(func() {
		go func() { second <- attempt(func() {}) }()
		f.WaitBlocked(1)
	}))
	require.ErrorContains(t, <-second, "another operation has just rerun it")
	require.Equal(t, 1, f.liveJobs())
}

func TestBulkRerunFollowsItsCanaryAndPace(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newRerunFixture(t, 6)
	spec := store.RerunBulkSpec{Canary: &dlq.Canary{Trees: 1}}
	for name, fail := range map[string]func(tree.ID){
		"dies":         func(tree.ID) { f.Kill(f.worker, tree.DefaultQueue, 1) },
		"is cancelled": func(id tree.ID) { f.MustCancel(id, store.ScopeTree) },
		"completes only after a retry": func(id tree.ID) {
			f.Kill(f.worker, tree.DefaultQueue, 1)
			f.MustRestore(deadletter.RestoreOptions{}, id)
			f.CompleteNext(f.worker, tree.DefaultQueue, 1)
		},
	} {
		id := f.start(spec)
		fail(f.MustStepBulk(id).CanaryTrees[0])
		require.Contains(t, f.MustStepBulk(id).Why, "canary failed", name)
		require.Zero(t, f.liveJobs()+f.QueryInt(`SELECT count(*) FROM coppice.job_bulk_entries`), name)
	}

	spec.Pace = 1.0 / 3600
	id := f.start(spec)
	f.MustStepBulk(id)
	f.Exec(`UPDATE coppice.rerun_bulks SET paced_at = paced_at - interval '5 hours'`)
	require.EqualValues(t, 1, f.MustStepBulk(id).Trees, "it waits for the canary")
	f.CompleteNext(f.worker, tree.DefaultQueue, 1)
	require.True(t, f.MustStepBulk(id).CanaryPassed)
	step := f.MustStepBulk(id)
	require.EqualValues(t, 2, step.Trees)
	require.Greater(t, step.Wait, 30*time.Minute)
}

func TestBulkRerunRejectsTheOptionsOfASingleRerun(t *testing.T) {
	t.Parallel()
	f := newRerunFixture(t, 1)
	for _, o := range []store.RerunOptions{{From: 1}, {DryRun: true}} {
		_, err := f.StartRerunBulk(t.Context(), store.RerunBulkSpec{Where: []string{"kind=task"}, RerunOptions: o}, storetest.Actor())
		require.ErrorIs(t, err, store.ErrBadFilter)
	}
}

func TestBulkRerunChecksTreesBeyondItsPlanInTheirTurn(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newRerunFixture(t, 1_000)
	f.MustInsert(storetest.Tasks(2)...)
	f.CompleteNext(f.worker, tree.DefaultQueue, 1)
	plan, err := f.PlanRerunBulk(t.Context(), store.RerunBulkSpec{Where: []string{"kind=task"}})
	require.NoError(t, err)
	require.Equal(t, []int64{1_000, 2, 0}, []int64{plan.Repeated, plan.Unchecked, plan.Refused})
	b, err := bulk.Run(t.Context(), pgdb.Of(f.Store), f.start(store.RerunBulkSpec{}), nil)
	require.NoError(t, err)
	require.EqualValues(t, 1_001, b.Trees)
	require.Equal(t, reasons{"not_ended": 1}, b.RefusedBy)
}

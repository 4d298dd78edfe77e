package integration_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/internal/util/twin"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// endings ends jobs and acts on them as an operator. Each step has a queue of its own, and roots are in the default queue.
type endings struct {
	*storetest.Fixture
	w       tree.WorkerID
	db      *pgdb.DB
	letters *dlq.Letters
}

func newEndings(t *testing.T) *endings {
	t.Helper()
	k := storetest.New(t)
	return &endings{Fixture: k, w: k.Worker(), db: pgdb.Of(k.Store), letters: dlq.New(k.Store)}
}

// next checks the invariants and removes all jobs, so that another case can use the database.
func (e *endings) next(name string) {
	testcheck.AssertInvariants(e.T, e.Store)
	e.T.Log(name)
	e.Exec(`DELETE FROM coppice.jobs; DELETE FROM coppice.dead_jobs; DELETE FROM coppice.results; DELETE FROM coppice.history;
		DELETE FROM coppice.dismissed_jobs; DELETE FROM coppice.dismissed_results`)
}

func (e *endings) must(_ any, err error) {
	e.T.Helper()
	require.NoError(e.T, err)
}

// run completes the next job of each queue, or lets it die if the name begins with "!". It returns the last of them.
func (e *endings) run(queues string) (last tree.ID) {
	e.T.Helper()
	for name := range strings.FieldsSeq(queues) {
		queue, dies := strings.CutPrefix(name, "!")
		c := &e.MustClaim(e.w, queue, 1)[0]
		outcome := storetest.Completed(c)
		if dies {
			outcome = storetest.Dead(c)
		}
		for _, root := range e.MustSettle(e.w, outcome).Closing {
			e.must(control.Cascade(e.T.Context(), e.db, root))
		}
		last = c.ID
	}
	return last
}

func (e *endings) order(options ...tree.Option) tree.ID {
	return e.MustInsert(storetest.Tree(keyed("charge"), keyed("ship charge")).With(options...))[0]
}

func (e *endings) saga() tree.ID { return e.order(tree.UndoOnFailure(failureJob())) }

func (e *endings) failureJobOf(root tree.ID) tree.ID {
	return tree.ID(e.QueryInt(`SELECT job_id FROM coppice.failures WHERE root_id = $1`, root))
}

func decisionOn(ids ...tree.ID) dlq.Decision { return dlq.Decision{Filter: dlq.Filter{IDs: ids}} }

func (e *endings) changed(d *dlq.Decided, err error) {
	e.T.Helper()
	require.NoError(e.T, err)
	require.Empty(e.T, d.Refused)
}

func (e *endings) dismiss(id tree.ID) {
	e.changed(e.letters.Dismiss(e.T.Context(), storetest.Actor(), decisionOn(id)))
}

func (e *endings) complete(id tree.ID) {
	e.changed(e.letters.Complete(e.T.Context(), storetest.Actor(), decisionOn(id), []byte(`1`)))
}

func (e *endings) purge(queue string) {
	e.MustSetDeadRetention(queue, time.Hour)
	e.AgeDead("2 hours")
	e.MustPurgeDead(queue)
}

// expire removes what retention would in time: a tree's history, the audit log, and the records that are not needed.
func (e *endings) expire(root tree.ID) {
	e.Exec(`DELETE FROM coppice.history WHERE root_id = $1 AND id NOT IN (SELECT id FROM coppice.dismissed_jobs)`, root)
	e.Exec(`DELETE FROM coppice.audit; UPDATE coppice.failures SET due_at = now(); UPDATE coppice.reruns SET due_at = now()`)
	require.NoError(e.T, endstate.PurgeRecords(e.T.Context(), e.db))
}

func (e *endings) rerun(root tree.ID, o store.RerunOptions) store.Rerun {
	e.T.Helper()
	done, err := e.RerunTree(e.T.Context(), root, o, storetest.Actor())
	require.NoError(e.T, err)
	return done
}

func (e *endings) rerunRefused(root tree.ID, o store.RerunOptions, why string) {
	e.T.Helper()
	for _, o.DryRun = range []bool{true, false} {
		_, err := e.RerunTree(e.T.Context(), root, o, storetest.Actor())
		require.ErrorIs(e.T, err, store.ErrRerunRefused)
		require.ErrorContains(e.T, err, why)
	}
}

func (e *endings) retryRefused(id tree.ID, o dlq.Options, want dlq.RefusedBecause) {
	e.T.Helper()
	got, err := e.letters.Retry(e.T.Context(), storetest.Actor(), o, id)
	require.NoError(e.T, err)
	require.Len(e.T, got.Refused, 1)
	require.Equal(e.T, want, got.Refused[0].Because)
}

// retryAll runs a bulk retry of everything, and checks that it and its plan refuse n dead letters for one reason.
func (e *endings) retryAll(o dlq.Options, n int, because dlq.RefusedBecause) {
	e.T.Helper()
	spec := dlq.BulkSpec{Kind: dlq.BulkRetry, Filter: dlq.Filter{All: true}, Options: o}
	plan, _, err := e.letters.PlanMatching(e.T.Context(), o, spec.Filter)
	require.NoError(e.T, err)
	started, err := e.letters.Start(e.T.Context(), storetest.Actor(), spec)
	require.NoError(e.T, err)
	e.RunBulk(started.ID)
	done, err := e.letters.Bulk(e.T.Context(), started.ID)
	require.NoError(e.T, err)
	require.Equal(e.T, []int{n, n, plan.Jobs, 0}, []int{plan.RefusedBy[because], int(done.RefusedBy[because]), int(done.Jobs), int(done.Failed)})
}

func TestAnUndoThatDidNotCompleteNeedsADecision(t *testing.T) {
	t.Parallel()
	e := newEndings(t)
	for name, end := range map[string]func(undo tree.ID){
		"purged":    func(tree.ID) { e.run("!failure"); e.purge("failure") },
		"deleted":   func(tree.ID) { e.MustDeleteDead(e.run("!failure")) },
		"dismissed": func(tree.ID) { e.dismiss(e.run("!failure")) },
		"cancelled": func(undo tree.ID) { e.MustCancel(undo, store.ScopeTree) },
	} {
		e.next(name)
		root := e.saga()
		e.run("charge !ship")
		end(e.failureJobOf(root))
		e.expire(e.failureJobOf(root))
		e.retryRefused(root, dlq.Options{}, dlq.RefusedUndoFailed)
		e.rerunRefused(root, store.RerunOptions{}, "undo did not complete")
		again := e.rerun(root, store.RerunOptions{AllowUndone: true}).Tree
		e.run("charge ship default")
		e.rerun(again, store.RerunOptions{DryRun: true}) // the decision is not needed twice
	}

	e.next("it goes on without a step")
	root := e.order(tree.UndoOnFailure(failureJob().Add(keyed("money").Add(keyed("refund")))))
	e.MustDeleteDead(e.run("charge !ship !refund"))
	e.run("money failure")
	e.rerunRefused(root, store.RerunOptions{}, "undo did not complete")

	e.next("the database rejects it")
	e.Exec(`ALTER TABLE coppice.jobs ADD CHECK (queue <> 'failure')`)
	root = e.saga()
	e.run("charge !ship")
	e.rerunRefused(root, store.RerunOptions{}, "could not be inserted")
}

func TestACompletedUndoOutlastsItsHistory(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	e := newEndings(t)
	for name, end := range map[string]func(){
		"by a worker":    func() { e.run("failure") },
		"by an operator": func() { e.complete(e.run("!failure")) },
		"by its rerun":   func() { e.rerun(e.run("!failure"), store.RerunOptions{}); e.run("failure") },
		"without history": func() {
			outcome := storetest.Completed(&e.MustClaim(e.w, "failure", 1)[0])
			outcome.Keep = false
			e.MustSettle(e.w, outcome)
		},
	} {
		e.next(name)
		root := e.saga()
		e.run("charge !ship")
		end()
		e.expire(e.failureJobOf(root))
		e.retryRefused(root, dlq.Options{}, dlq.RefusedUndone)
		e.rerun(root, store.RerunOptions{})
	}
}

func TestAPartialRerunDoesNotUndoReusedWork(t *testing.T) {
	t.Parallel()
	e := newEndings(t)
	root := e.saga()
	e.run("charge ship default")
	partial := e.rerun(root, store.RerunOptions{FromKey: "ship"})
	require.Regexp(t, "undo job does not start", partial.Warnings)
	e.MustRestore(deadletter.RestoreOptions{}, e.run("!ship"))
	e.MustCancel(partial.Tree, store.ScopeTree)
	requireReady(e.Fixture, "")

	e.rerun(partial.Tree, store.RerunOptions{}) // which has the undo job again
	e.run("charge !ship failure")

	asked := e.rerun(root, store.RerunOptions{FromKey: "ship", UndoReused: true})
	require.Regexp(t, "undo job starts", asked.Warnings)
	e.MustDeleteDead(e.run("!ship"), asked.Tree)
	e.expire(e.run("failure"))
	e.expire(asked.Tree)
	e.rerunRefused(root, store.RerunOptions{FromKey: "ship"}, "has undone")
}

func TestNoRunOfASagaWorksBesideAnUndo(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	e := newEndings(t)
	allow := dlq.Options{AllowUndone: true}
	first := e.saga()
	e.run("charge !ship failure")
	second := e.rerun(first, store.RerunOptions{}).Tree
	e.rerunRefused(first, store.RerunOptions{}, "is in progress")
	e.retryRefused(first, allow, dlq.RefusedRelatedRun)
	e.run("charge !ship")
	e.rerunRefused(first, store.RerunOptions{}, "has not finished undoing")
	e.retryRefused(first, allow, dlq.RefusedUndoing)

	undo := e.run("!failure")
	e.dismiss(undo)
	e.rerunRefused(first, store.RerunOptions{}, "undo did not complete")
	both, err := e.letters.Retry(t.Context(), storetest.Actor(), allow, first, second)
	require.NoError(t, err)
	require.Equal(t, []tree.ID{second}, both.Roots)

	e.changed(e.letters.Undismiss(t.Context(), storetest.Actor(), decisionOn(undo)))
	e.retryRefused(undo, dlq.Options{}, dlq.RefusedRelatedRun)
	e.run("ship default")
	e.retryAll(allow, 3, dlq.RefusedRerun)
	requireReady(e.Fixture, "") // the shipped order is not refunded
}

func TestEveryFailureAfterARecoveryIsAnnounced(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	e := newEndings(t)
	for name, resolve := range map[string]func(dead tree.ID){
		"complete": e.complete,
		"dismiss":  e.dismiss,
		"delete":   func(id tree.ID) { e.MustDeleteDead(id) },
		"purge":    func(tree.ID) { e.purge("a") },
		"cancel":   func(id tree.ID) { e.MustCancel(id-1, store.ScopeBranch) },
	} {
		e.next(name)
		root := e.MustInsert(storetest.Tree(keyed("branch").Add(keyed("a")), keyed("b"), keyed("c")).With(tree.OnFailure(failureJob())))[0]
		dead := e.run("!a")
		requireFailures(e.Fixture, e.w, stalledBy(root, dead))
		resolve(dead)
		dead = e.run("!b")
		e.run("!c")
		requireFailures(e.Fixture, e.w, stalledBy(root, dead))
	}

	e.next("a removal that cancels the tree is no recovery")
	root := e.order(tree.OnFailure(failureJob()), tree.OnMissing(tree.MissingCancel))
	dead := e.run("!charge")
	e.dismiss(dead)
	e.RequireState(tree.Cancelled, root)
	requireFailures(e.Fixture, e.w, stalledBy(root, dead))
}

func TestARetriedCleanupNeverRunsBesideItsTree(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	e := newEndings(t)
	root := e.order(tree.OnDead(tree.Fail), tree.OnFailure(failureJob()))
	cleanup := e.run("charge !ship !failure")
	e.retryAll(dlq.Options{}, 1, dlq.RefusedRelatedRun)
	e.retryRefused(cleanup, dlq.Options{}, dlq.RefusedRelatedRun)
	e.rerunRefused(cleanup, store.RerunOptions{}, "is in progress")
	requireReady(e.Fixture, "ship")

	e.run("!ship failure")
	e.MustRestore(deadletter.RestoreOptions{}, cleanup)
	e.retryAll(dlq.Options{}, 2, dlq.RefusedFailureJob)
	e.rerunRefused(root, store.RerunOptions{}, "still in progress")

	e.next("a bulk retry keeps to its plan, although the tree ends between its steps")
	e.InsertDead(e.w, 1, tree.OnFailure(failureJob()))
	cleanup = e.run("!failure")
	spec := storetest.RetryAll()
	spec.Pace = 1
	paced := e.MustStartBulk(spec).ID
	require.Equal(t, 1, e.MustStepBulk(paced).Taken)
	e.run("default")
	e.Exec(`UPDATE coppice.bulks SET paced_at = paced_at - interval '1 hour'`)
	require.Equal(t, 1, e.MustStepBulk(paced).Taken)
	e.RequireState(tree.Dead, cleanup)

	e.next("a tree that cannot be retried does not keep its cleanup back")
	root = e.order(tree.OnFailure(failureJob()))
	e.run("!charge !failure")
	e.MustCancel(root, store.ScopeTree)
	e.retryAll(dlq.Options{}, 1, dlq.RefusedCancelled)
	requireReady(e.Fixture, "failure")
}

func TestARerunSupersedesTheOldDeadLetters(t *testing.T) {
	t.Parallel()
	e := newEndings(t)
	first := e.order(tree.OnDead(tree.Fail))
	e.run("!charge")
	second := e.rerun(first, store.RerunOptions{}).Tree
	e.run("!charge")
	third := e.rerun(first, store.RerunOptions{})
	require.Regexp(t, "superseded by tree "+second.String(), third.Warnings)
	e.run("!charge")
	e.retryAll(dlq.Options{}, 6, dlq.RefusedRerun)
	e.run("charge ship default")

	e.expire(third.Tree)
	e.retryAll(dlq.Options{SkipSuperseded: true, Again: true, AllowUndone: true, Detach: true}, 6, dlq.RefusedRerun)
	requireReady(e.Fixture, "")
	require.Equal(t, 1, e.MustRestore(deadletter.RestoreOptions{}, first).AlreadyRerun)

	e.next("the records go with the last tree")
	e.expire(first)
	require.Zero(t, e.QueryInt(`SELECT count(*) FROM coppice.reruns`))
}

func TestARerunKeepsWhatAnOperatorDecided(t *testing.T) {
	t.Parallel()
	e := newEndings(t)
	first := e.order()
	e.complete(e.run("!charge"))
	e.run("ship default")
	whole := e.rerun(first, store.RerunOptions{})
	require.Equal(t, []int{1, 0}, []int{whole.Reused, whole.OnceOnly})
	requireReady(e.Fixture, "ship")
	e.run("ship default")

	require.ErrorIs(t, storetest.ErrorOf(e.RerunTree(t.Context(), first, store.RerunOptions{FromKey: "charge"}, storetest.Actor())), tree.ErrStopped)
	named := e.rerun(first, store.RerunOptions{FromKey: "charge", Allow: tree.Allow{tree.FindingDecided}})
	require.Equal(t, []int{0, 1}, []int{named.Reused, named.OnceOnly})
	e.dismiss(e.run("charge !ship"))
	e.run("default")
	e.rerunRefused(first, store.RerunOptions{}, "rerun that tree instead")

	without := e.rerun(named.Tree, store.RerunOptions{}).Tree
	e.run("charge default")
	e.changed(e.letters.DeleteDismissed(t.Context(), storetest.Actor(), decisionOn(named.Tree+2)))
	require.Regexp(t, "dismissed jobs do not run", e.rerun(without, store.RerunOptions{}).Warnings)
}

func TestASupersededJobIsNotCompletedWhileItsCopyCanRun(t *testing.T) {
	t.Parallel()
	e := newEndings(t)
	first := e.order(tree.OnDead(tree.Fail))
	old := e.run("!charge")
	second := e.rerun(first, store.RerunOptions{}).Tree
	requireRefused := func() {
		d, err := e.letters.Complete(t.Context(), storetest.Actor(), decisionOn(old), []byte(`1`))
		require.NoError(t, err)
		require.Equal(t, []dlq.Refusal{{ID: old, Because: dlq.RefusedRerun, Ancestor: second}}, d.Refused)
	}
	requireRefused()
	dead := e.run("!charge")
	requireRefused()
	e.complete(dead)
	e.MustRestore(deadletter.RestoreOptions{}, second)
	e.run("ship default")
	e.complete(old)
}

func TestAnOperatorsResultIsNotReopened(t *testing.T) {
	t.Parallel()
	e := newEndings(t)
	e.MustInsert(storetest.Tree(keyed("optional", tree.OnDead(tree.Proceed)).Add(keyed("a"))))
	orphan := e.run("!a")
	e.complete(e.run("optional !default"))
	e.retryRefused(orphan, dlq.Options{Reopen: true}, dlq.RefusedOperatorResult)
}

func TestARerunCountsOnceOnlyStepsOfOtherRuns(t *testing.T) {
	t.Parallel()
	e := newEndings(t)
	first := e.order(tree.OnDead(tree.Fail))
	e.run("!charge")
	require.Zero(t, e.rerun(first, store.RerunOptions{}).OnceOnly)
	dryRun := store.RerunOptions{DryRun: true}
	require.Regexp(t, "once-only effects may run again", e.rerun(first, dryRun).Warnings)
	e.MustBeginStep(e.w, &e.MustClaim(e.w, "charge", 1)[0], "pay")
	e.rerunRefused(first, dryRun, "pay in job")
	require.Equal(t, 1, e.rerun(first, store.RerunOptions{DryRun: true, RepeatOnceOnly: true}).OnceOnly)

	e.next("an operator completes a job of the earlier run")
	first = e.order(tree.OnDead(tree.Fail))
	dead := e.run("!charge")
	second := e.rerun(first, store.RerunOptions{}).Tree
	e.MustCancel(second, store.ScopeTree)
	e.complete(dead)
	require.Equal(t, 1, e.rerun(second, dryRun).OnceOnly)
	require.NotRegexp(t, "may run again", e.rerun(first, dryRun).Warnings)
	e.expire(second)
	require.Regexp(t, "may run again", e.rerun(first, dryRun).Warnings)
}

// pausedAtAudit starts two operations, each when the one before waits to write its audit row, and then lets both go on.
func (e *endings) pausedAtAudit(operations ...func()) {
	tx, err := e.Pool().Begin(e.T.Context())
	require.NoError(e.T, err)
	defer func() { _ = tx.Rollback(e.T.Context()) }()
	e.must(tx.Exec(e.T.Context(), `LOCK coppice.audit IN SHARE MODE`))
	done := make(chan bool, len(operations))
	for i, operation := range operations {
		go func() { operation(); done <- true }()
		e.WaitBlocked(i + 1)
	}
	require.NoError(e.T, tx.Commit(e.T.Context()))
	for range operations {
		<-done
	}
}

func TestOfTwoConcurrentSecondChancesOneWins(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	e := newEndings(t)
	rerun := func(id tree.ID) func() {
		return func() { _, _ = e.RerunTree(t.Context(), id, store.RerunOptions{}, storetest.Actor()) }
	}
	retry := func(id tree.ID) func() {
		return func() {
			_, _ = e.letters.RetryMatching(t.Context(), storetest.Actor(), dlq.Options{}, dlq.Filter{RootID: id}, nil)
		}
	}
	root := e.InsertDead(e.w, 1)[0]
	e.pausedAtAudit(rerun(root), retry(root))
	requireReady(e.Fixture, "default")

	e.next("two reruns of a saga")
	root = e.saga()
	e.run("charge ship default")
	e.pausedAtAudit(rerun(root), rerun(root))
	requireReady(e.Fixture, "charge")

	e.next("a tree and its cleanup")
	root = e.InsertDead(e.w, 1, tree.OnFailure(failureJob()))[0]
	e.pausedAtAudit(retry(root), retry(e.run("!failure")))
	require.Equal(t, 1, e.QueryInt(`SELECT count(*) FROM coppice.jobs`))

	e.next("a completion that unblocks a step, and the tree's cleanup")
	e.order(tree.OnFailure(failureJob()))
	charge := e.run("!charge")
	complete := func() { _, _ = e.letters.Complete(t.Context(), storetest.Actor(), decisionOn(charge), []byte(`1`)) }
	e.pausedAtAudit(complete, retry(e.run("!failure")))
	require.Equal(t, 1, e.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE state = 'ready'`))
}

func TestEndStatesFromBeforeTheUpgradeAreFound(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	e := newEndings(t)
	undone := e.saga()
	e.run("charge !ship failure")
	notUndone := e.saga()
	e.MustDeleteDead(e.run("charge !ship !failure"))
	shipped := e.saga()
	e.run("charge ship default")
	e.rerun(shipped, store.RerunOptions{FromKey: "ship"})
	e.rerun(e.InsertDead(e.w, 1)[0], store.RerunOptions{})

	m, err := migrations.ForPool(e.Pool(), migrations.DefaultSchema)
	require.NoError(t, err)
	testdb.Rewind(t, e.Pool(), 51) // the schema of 0.3.0
	e.must(m.Up(t.Context()))
	e.Pool().Reset()
	e.w = e.Worker()

	e.retryRefused(undone, dlq.Options{}, dlq.RefusedUndone)
	e.retryRefused(notUndone, dlq.Options{}, dlq.RefusedUndoFailed)
	e.retryAll(dlq.Options{}, 1, dlq.RefusedRerun)
	e.run("default !ship")
	requireReady(e.Fixture, "")
}

func TestRemovingAStepDoesNotResumeACleanupBesideItsTree(t *testing.T) {
	t.Parallel()
	e := newEndings(t)
	e.order(tree.OnFailure(storetest.Tree(keyed("wipe")).With(tree.Queue("failure"))))
	charge, step := e.run("!charge"), e.run("!wipe")
	e.MustRestore(deadletter.RestoreOptions{}, charge)

	deleted := e.MustDeleteDead(step)
	require.Len(t, deleted.Refused, 1)
	require.Equal(t, deadletter.RefusedRelatedRun, deleted.Refused[0].Because)
	dismissed, err := e.letters.Dismiss(t.Context(), storetest.Actor(), decisionOn(step))
	require.NoError(t, err)
	require.Equal(t, twin.Of[[]dlq.Refusal](deleted.Refused), dismissed.Refused)
	e.purge("wipe")
	require.Equal(t, tree.Dead, e.MustJob(step).State)

	e.run("charge ship default")
	e.purge("wipe")
	e.run("failure")
}

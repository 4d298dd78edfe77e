package integration_test

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/onfailure"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func failureJob() *tree.Node { return tree.New(storetest.Task{}, tree.Queue("failure")) }

// requireFailures completes the ready failure jobs, and compares what they were inserted for.
func requireFailures(k *storetest.Fixture, w tree.WorkerID, want ...tree.Failure) {
	k.T.Helper()
	var got []tree.Failure
	for range k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE queue = 'failure'`) {
		c := &k.MustClaim(w, "failure", 1)[0]
		var meta map[string]string
		require.NoError(k.T, json.Unmarshal(c.Meta, &meta))
		got = append(got, *tree.FailureOf(meta))
		k.MustSettle(w, storetest.Completed(c))
	}
	require.Equal(k.T, want, got)
}

func stalledBy(root, job tree.ID) tree.Failure {
	return tree.Failure{Tree: root, Reason: tree.FailureStalled, Job: job}
}

func TestManyDeathsInsertOneFailureJobUntilTheRetry(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.Tree(storetest.Tree(storetest.Tasks(200, tree.Queue("a"))...), keyed("b")).With(tree.OnFailure(failureJob())))
	for range 4 {
		k.Kill(w, "a", 50)
	}
	k.Kill(w, "b", 1)
	require.Equal(t, 1, k.MustRestore(deadletter.RestoreOptions{Only: true}, ids[2]).Jobs, "the live notification delays nothing")
	requireFailures(k, w, stalledBy(ids[0], ids[2]))
	k.Kill(w, "a", 1)
	requireFailures(k, w, stalledBy(ids[0], ids[2]))
	k.MustCancel(ids[0], store.ScopeTree)
	requireFailures(k, w)
}

func TestAFailureJobFollowsHowTheRootEnds(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	for _, keep := range []time.Duration{0, time.Hour} {
		for _, when := range []tree.FailureReason{tree.FailureDead, tree.FailureCancelled} {
			for _, c := range []struct {
				runs, cancelled bool
				end             settle.Kind
				want            tree.FailureReason
			}{
				{true, false, settle.Completed, ""},
				{true, true, settle.Completed, ""},
				{true, false, settle.Dead, tree.FailureDead},
				{true, false, settle.Cancelled, tree.FailureCancelled},
				{true, true, settle.Stopped, tree.FailureCancelled},
				{cancelled: true, want: tree.FailureCancelled},
			} {
				t.Log(keep, when, c)
				id := k.MustInsert(tree.New(storetest.Task{}, tree.KeepFor(keep), tree.OnFailure(failureJob(), when)))[0]
				var outcome settle.Outcome
				if c.runs {
					outcome = storetest.Dead(&k.MustClaim(w, "default", 1)[0])
					outcome.End, outcome.Keep = c.end, keep > 0
				}
				if c.cancelled {
					k.MustCancel(id, store.ScopeTree)
				}
				if c.runs {
					requireFailures(k, w)
					k.MustSettle(w, outcome)
				}
				if c.want == when {
					requireFailures(k, w, tree.Failure{Tree: id, Reason: when, Job: id})
				}
				requireFailures(k, w)
			}
		}
	}
}

func TestAShareOfDeadChildrenFailsATreeOnlyWhenItIsSealed(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	for _, more := range []int{0, 3} {
		ids := k.MustInsert(storetest.OpenParent().With(tree.TolerateRatio(0.5), tree.OnFailure(failureJob())).Add(keyed("a")))
		k.Kill(w, "a", 1)
		requireFailures(k, w)
		k.MustAddChildren(ids[0], storetest.Tasks(more)...)
		_, err := enqueue.Seal(t.Context(), pgdb.Of(k.Store), ids[0])
		require.NoError(t, err)
		if more == 0 {
			requireFailures(k, w, stalledBy(ids[0], ids[1]))
		}
		requireFailures(k, w)
	}
}

func TestAStallDuringARetryInsertsAnotherFailureJob(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.Tree(storetest.Tree(keyed("a")), storetest.Tree(keyed("b"))).With(tree.OnFailure(failureJob())))
	k.Kill(w, "a", 1)
	requireFailures(k, w, stalledBy(ids[0], ids[2]))
	commit, done := k.Lock(`SELECT FROM coppice.dead_jobs FOR UPDATE`), make(chan error, 1)
	go func() {
		done <- storetest.ErrorOf(deadletter.Restore(t.Context(), pgdb.Of(k.Store), ids[2:3], deadletter.RestoreOptions{}, storetest.Actor()))
	}()
	k.WaitBlocked(1)
	k.Kill(w, "b", 1)
	commit()
	require.NoError(t, <-done)
	k.RequireState(tree.Dead, ids[4])
	requireFailures(k, w, stalledBy(ids[0], ids[4]))
}

func TestAnUndoJobWaitsForTheTreeAndGuardsItsRetry(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	settleAndCascade := func(o settle.Outcome) {
		for _, root := range k.MustSettle(w, o).Closing {
			require.NoError(t, storetest.ErrorOf(control.Cascade(t.Context(), pgdb.Of(k.Store), root)))
		}
	}
	ids := k.MustInsert(storetest.Tree(storetest.Tree(keyed("a")), keyed("b"), keyed("c b")).
		With(tree.UndoOnFailure(failureJob(), tree.FailureStalled)))
	running := &k.MustClaim(w, "b", 1)[0]
	settleAndCascade(storetest.Dead(&k.MustClaim(w, "a", 1)[0]))
	requireReady(k, "")
	settleAndCascade(storetest.Completed(running))
	requireReady(k, "failure")

	allow := deadletter.RestoreOptions{AllowUndone: true}
	refusals := func(o deadletter.RestoreOptions, ids ...tree.ID) []deadletter.Refusal {
		restored, err := deadletter.Restore(t.Context(), pgdb.Of(k.Store), ids, o, storetest.Actor())
		require.NoError(t, err)
		return restored.Refused
	}
	require.Equal(t, deadletter.RefusedUndoing, refusals(allow, ids[2])[0].Because)
	undo := k.KillWithError(w, "failure", "down")
	require.Equal(t, deadletter.RefusedUndoing, refusals(allow, ids[2], undo)[0].Because)
	requireFailures(k, w, tree.Failure{Tree: ids[0], Reason: tree.FailureDead, Job: ids[2]})
	require.Equal(t, []deadletter.Refusal{{ID: ids[2], Because: deadletter.RefusedUndone, Ancestor: undo}},
		refusals(deadletter.RestoreOptions{}, ids[2]))
	const unchecked = `WITH d AS (DELETE FROM coppice.dead_jobs RETURNING *)
		INSERT INTO coppice.jobs (id, root_id, state, queue, kind, args) SELECT id, root_id, 'ready', queue, kind, args FROM d`
	require.ErrorContains(t, storetest.ErrorOf(k.Pool().Exec(t.Context(), unchecked)), "--allow-undone")

	single := k.InsertDead(w, 1, tree.UndoOnFailure(failureJob()))[0]
	k.CompleteNext(w, "failure", 1)
	other := k.InsertDead(w, 1)[0]
	spec := storetest.RetryAll()
	k.RunBulk(k.MustStartBulk(spec).ID)
	require.Equal(t, []tree.State{tree.Dead, tree.Dead, tree.Ready}, k.States(ids[2], single, other))
	spec.Options = allow
	k.RunBulk(k.MustStartBulk(spec).ID)
	k.RequireState(tree.Ready, ids[2], ids[4], single)
}

func TestAnOrphanOfAnUndoneTreeIsNotDetached(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.Tree(keyed("part").With(tree.OnDead(tree.Proceed)).Add(keyed("orphan")), keyed("rest")).
		With(tree.OnDead(tree.Fail), tree.UndoOnFailure(failureJob())))
	orphan := k.KillWithError(w, "orphan", "down")
	k.CompleteNext(w, "part", 1)
	for _, root := range k.MustSettle(w, storetest.Dead(&k.MustClaim(w, "rest", 1)[0])).Closing {
		require.NoError(t, storetest.ErrorOf(control.Cascade(t.Context(), pgdb.Of(k.Store), root)))
	}
	requireReady(k, "failure")

	restored, err := deadletter.Restore(t.Context(), pgdb.Of(k.Store), []tree.ID{orphan}, deadletter.RestoreOptions{Detach: true}, storetest.Actor())
	require.NoError(t, err)
	require.Len(t, restored.Refused, 1)
	require.Equal(t, deadletter.RefusedUndone, restored.Refused[0].Because)
	_, err = k.Pool().Exec(t.Context(), `SELECT coppice.refuse_undone('coppice', $1)`, int64(ids[0]))
	require.ErrorContains(t, err, "--allow-undone", "the detach repeats the check under a lock")
	k.RequireState(tree.Dead, orphan)
}

func TestARejectedFailureJobDoesNotPreventTheOutcome(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	db := pgdb.Of(k.Store)
	k.Exec(`ALTER TABLE coppice.jobs ADD CONSTRAINT known_queue CHECK (queue <> 'failure')`)
	ids := k.InsertDead(k.Worker(), 2, tree.OnFailure(failureJob()))
	k.MustDeleteDead(ids[0])
	k.Exec(`UPDATE coppice.failures SET due_at = now()`)
	require.NoError(t, endstate.PurgeRecords(t.Context(), db))
	records, err := onfailure.Read(t.Context(), db, db.Autocommit(), pgdb.Bigints(ids))
	require.NoError(t, err)
	require.Len(t, records, 1, "the record of the deleted tree is purged")
	require.Equal(t, ids[1], records[0].Root)
	require.Contains(t, records[0].Error, "known_queue")
}

func TestAFailureJobIsHiddenWithItsQueue(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	id := k.MustInsert(tree.New(storetest.Task{}, tree.OnFailure(tree.New(storetest.Raw(`"a \"secret\""`), tree.Queue("private")))))[0]
	k.Exec(`INSERT INTO coppice.queues (name, hidden) VALUES ('private', true)`)
	job, err := k.Redacted().Job(t.Context(), id)
	require.NoError(t, err)
	require.JSONEq(t, `{"": "coppice.on_failure", "coppice.on_failure": "(hidden)", "coppice.on_failure_when": "cancelled,dead,stalled"}`,
		string(job.Meta))
}

func TestMetadataFromAnOlderReleaseDefinesNoFailureJob(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.MustInsert(storetest.Tasks(1, tree.Queue("a"))...)
	k.Exec(`UPDATE coppice.jobs SET meta = '{"coppice.on_failure":"{\"kind\":\"a\",\"queue\":\"failure\"}","coppice.on_failure_when":"dead"}'`)
	k.Kill(w, "a", 1)
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.jobs`))
	require.Equal(t, 1, k.QueryInt(`SELECT count(*) FROM coppice.failures WHERE error LIKE '%older release%'`))
}

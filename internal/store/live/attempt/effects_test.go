package attempt_test

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/attempt"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// The attempt ends in every way but completion, as it would with a worker that does not know of the step marker.
func TestJobWithStepInFlightIsDeadLettered(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	settled := func(end string) func(*storetest.Fixture, tree.WorkerID, *claim.Claim) {
		return func(k *storetest.Fixture, w tree.WorkerID, c *claim.Claim) {
			k.MustSettle(w, storetest.AllOutcomes(c)[end])
		}
	}
	requested := func(end string) func(*storetest.Fixture, tree.WorkerID, *claim.Claim) {
		return func(k *storetest.Fixture, w tree.WorkerID, c *claim.Claim) {
			_, err := k.Cancel(k.T.Context(), c.ID, store.ScopeBranch, storetest.Actor())
			require.NoError(k.T, err)
			e := storetest.Outcome(c, settle.Stopped)
			if end != "" {
				e = storetest.AllOutcomes(c)[end]
			}
			k.MustSettle(w, e)
		}
	}
	ways := map[string]func(*storetest.Fixture, tree.WorkerID, *claim.Claim){
		"failed": settled("failed"), "failed, later": settled("failed, later"), "snoozed": settled("snoozed"), "released": settled("released"),
		"dead": settled("dead"), "asked to stop": requested(""), "asked to stop, and released": requested("released"), "asked to stop, and dead": requested("dead"),
		"its worker died": func(k *storetest.Fixture, w tree.WorkerID, _ *claim.Claim) {
			k.ExpireLease(w)
			rescued := k.MustRescue(10)
			require.Equal(k.T, 1, rescued.DeadLettered)
			require.Zero(k.T, rescued.Retried)
		},
		"its worker died after it was asked to stop": func(k *storetest.Fixture, w tree.WorkerID, c *claim.Claim) {
			_, err := k.Cancel(k.T.Context(), c.ID, store.ScopeBranch, storetest.Actor())
			require.NoError(k.T, err)
			k.ExpireLease(w)
			require.Equal(k.T, 1, k.MustRescue(10).Stopped)
		},
	}
	for name, shape := range storetest.JobShapes() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := storetest.New(t)
			for way, end := range ways {
				w := k.Worker()
				c := shape(k, w)
				k.MustBeginStep(w, c, `send "it" \`)
				end(k, w, c)
				row := k.MustJob(c.ID)
				require.Equal(t, storetype.PlaceDead, row.Place, way)
				require.Equal(t, tree.ReasonEffectInFlight, row.Reason, way)
				require.Equal(t, `send "it" \`, row.Effect, way)
				require.Equal(t, tree.Fingerprint(row.Error), row.Fingerprint, "%s: %s", way, row.Error)
				errs, err := k.Errors(t.Context(), c.ID, 0)
				require.NoError(t, err)
				require.Len(t, errs, 1, way)
				require.NotEmpty(t, errs[0].Error, way)
				if row.ParentID != 0 {
					require.Equal(t, 1, k.MustJob(row.ParentID).Dead, way)
				}
				k.Exec(`DELETE FROM coppice.jobs; DELETE FROM coppice.results`) // its ancestors
			}
		})
	}
}

func TestCompletedStepIsKeptUntilRoundEnds(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.MustInsert(tree.New(storetest.Task{}))
	c := &k.MustClaim(w, tree.DefaultQueue, 1)[0]
	for name, result := range map[string]string{"charge": `{"id": "ch_1", "sum": 1.10}`, `say "hi", ünd`: "", "third": `"3"`} {
		k.MustBeginStep(w, c, name)
		for range 2 { // the response may be lost
			held, err := attempt.EndStep(t.Context(), pgdb.Of(k), w, c.Fence, name, "", true, []byte(result))
			require.NoError(t, err)
			require.True(t, held)
		}
	}
	k.MustBeginStep(w, c, "not done")
	_, err := attempt.EndStep(t.Context(), pgdb.Of(k), w, c.Fence, "not done", "", false, nil)
	require.NoError(t, err)
	require.Empty(t, k.MustJob(c.ID).Effect)
	k.MustSettle(w, storetest.Failed(c))

	late, err := attempt.BeginStep(t.Context(), pgdb.Of(k), w, c.Fence, "charge", "charge")
	require.NoError(t, err)
	require.Equal(t, attempt.StepStatus{}, late, "the claim is over")
	held, err := attempt.EndStep(t.Context(), pgdb.Of(k), w, c.Fence, "charge", "", true, nil)
	require.NoError(t, err)
	require.False(t, held)

	c = &k.MustClaim(w, tree.DefaultQueue, 1)[0]
	for name, want := range map[string]string{"charge": `{"id": "ch_1", "sum": 1.10}`, `say "hi", ünd`: "null", "third": `"3"`} {
		again, err := attempt.BeginStep(t.Context(), pgdb.Of(k), w, c.Fence, name, name)
		require.NoError(t, err)
		require.Equal(t, attempt.StepStatus{Held: true, Done: true, Result: []byte(want)}, again)
	}
	require.Empty(t, k.MustJob(c.ID).Effect)
	k.MustBeginStep(w, c, "not done")
	_, err = attempt.EndStep(t.Context(), pgdb.Of(k), w, c.Fence, "not done", "", true, nil)
	require.NoError(t, err)

	plan, err := tree.NewFanOut()
	require.NoError(t, err)
	_, err = enqueue.FanOut(t.Context(), pgdb.Of(k), w, c.Fence, plan)
	require.NoError(t, err)
	require.Nil(t, k.MustJob(c.ID).Steps, "the next round has steps of its own")
}

func TestStepDoesNotBeginAfterStopOrBeyondSizeLimit(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.MustInsert(tree.New(storetest.Task{}), tree.New(storetest.Task{}))
	claims := k.MustClaim(w, tree.DefaultQueue, 2)
	_, err := k.Cancel(t.Context(), claims[0].ID, store.ScopeBranch, store.By{Actor: "ann", Reason: "no"})
	require.NoError(t, err)
	begun, err := attempt.BeginStep(t.Context(), pgdb.Of(k), w, claims[0].Fence, "s", "s")
	require.NoError(t, err)
	require.Equal(t, &control.Directive{Fence: claims[0].Fence, Closing: "cancelled", Actor: "ann", Why: "no"}, begun.Asked)
	k.MustSettle(w, storetest.Outcome(&claims[0], settle.Stopped))
	require.Equal(t, tree.Cancelled, k.MustJob(claims[0].ID).State)

	large, err := json.Marshal(strings.Repeat("x", tree.MaxStepsBytes))
	require.NoError(t, err)
	_, err = attempt.EndStep(t.Context(), pgdb.Of(k), w, claims[1].Fence, "large", "", true, large)
	require.NoError(t, err)
	begun, err = attempt.BeginStep(t.Context(), pgdb.Of(k), w, claims[1].Fence, "s", "s")
	require.NoError(t, err)
	require.Equal(t, attempt.StepStatus{Held: true, Full: true}, begun)
	require.Empty(t, k.MustJob(claims[1].ID).Effect)
}

// A trigger records the setting from within the transaction.
func TestStepMarkerIsCommittedSynchronously(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.Exec(`CREATE TABLE seen (setting text);
		CREATE FUNCTION see() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			INSERT INTO seen VALUES (current_setting('synchronous_commit'));
			RETURN NULL;
		END $$;
		CREATE TRIGGER see AFTER UPDATE OF effect ON coppice.jobs FOR EACH ROW EXECUTE FUNCTION see()`)
	for setting, want := range map[string]string{"off": "on", "local": "local"} {
		k.Exec(`DELETE FROM seen`)
		k.Exec(`ALTER ROLE CURRENT_USER IN DATABASE ` + k.QueryText(`SELECT quote_ident(current_database())`) + ` SET synchronous_commit = ` + setting)
		s := k.WithPoolSize(1)
		w := k.Worker()
		k.MustInsert(tree.New(storetest.Task{}))
		c := k.MustClaim(w, tree.DefaultQueue, 1)[0]
		_, err := attempt.BeginStep(t.Context(), pgdb.Of(s), w, c.Fence, "s", "s")
		require.NoError(t, err)
		require.Equal(t, want, k.QueryText(`SELECT string_agg(setting, ',') FROM seen`))
		k.MustSettle(w, storetest.Failed(&c))
	}
}

func TestPlanListsInterruptedStepsAndEditCompletesThem(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	id := k.MustInsert(tree.New(storetest.Task{}))[0]
	c := &k.MustClaim(w, tree.DefaultQueue, 1)[0]
	k.MustBeginStep(w, c, "a")
	_, err := attempt.BeginStep(t.Context(), pgdb.Of(k), w, c.Fence, "b", "a, b")
	require.NoError(t, err)
	k.MustSettle(w, storetest.Failed(c))

	plan, err := deadletter.PlanRestore(t.Context(), pgdb.Of(k), []tree.ID{id}, deadletter.RestoreOptions{})
	require.NoError(t, err)
	require.Equal(t, []dlqtype.InterruptedStep{{ID: id, Step: "a, b"}}, plan.HalfDone)
	require.Equal(t, 1, plan.InFlight)

	edit := func(e deadletter.Edit) error {
		return deadletter.EditDead(context.Background(), pgdb.Of(k), id, e, storetest.Actor())
	}
	require.ErrorIs(t, edit(deadletter.Edit{StepDone: "c"}), deadletter.ErrNotInStep)
	require.ErrorContains(t, edit(deadletter.Edit{StepDone: "a, b"}), "one step at a time")
	require.ErrorContains(t, edit(deadletter.Edit{StepResult: []byte("1")}), "needs the name of its step")
	require.ErrorContains(t, edit(deadletter.Edit{StepDone: "a", StepResult: []byte(`"\u0000"`)}), "the result of the step")
	require.NoError(t, edit(deadletter.Edit{StepDone: "a", StepResult: []byte(`"ch_1"`)}))
	require.Equal(t, "b", k.MustJob(id).Effect)
	_, err = deadletter.EditAndRestore(t.Context(), pgdb.Of(k), id, deadletter.Edit{StepDone: "a"}, deadletter.RestoreOptions{}, storetest.Actor())
	require.ErrorIs(t, err, deadletter.ErrNotInStep)
	plan, err = deadletter.PlanRestore(t.Context(), pgdb.Of(k), []tree.ID{id}, deadletter.RestoreOptions{})
	require.NoError(t, err)
	require.Equal(t, []dlqtype.InterruptedStep{{ID: id, Step: "b"}}, plan.HalfDone)
	back, err := deadletter.EditAndRestore(t.Context(), pgdb.Of(k), id, deadletter.Edit{StepDone: "b"}, deadletter.RestoreOptions{}, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, 1, back.Jobs)
	require.Equal(t, `a: "ch_1", b: null`, k.QueryText(`SELECT string_agg((detail->>'step_done') || ': ' || (detail->'step_result')::text, ', ' ORDER BY id)
		FROM coppice.audit WHERE action = 'edit'`))

	c = &k.MustClaim(w, tree.DefaultQueue, 1)[0]
	begun, err := attempt.BeginStep(t.Context(), pgdb.Of(k), w, c.Fence, "a", "a")
	require.NoError(t, err)
	require.Equal(t, attempt.StepStatus{Held: true, Done: true, Result: []byte(`"ch_1"`)}, begun)
	k.MustSettle(w, storetest.Completed(c))
}

// Siblings, children and finalizers with an interrupted step are restored only if they are named.
func TestRestoreDoesNotRepeatAnotherJobsStep(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	plain := k.MustInsert(tree.New(storetest.Task{}))[0]
	ids := k.MustInsert(tree.New(storetest.Task{}).Add(tree.New(storetest.Task{}), tree.New(storetest.Task{}), tree.New(storetest.Task{})))
	claims := k.MustClaim(w, tree.DefaultQueue, 4)
	require.Len(t, claims, 4)
	for i := range claims {
		if claims[i].ID == ids[2] {
			k.MustBeginStep(w, &claims[i], "pay")
		}
		k.MustSettle(w, storetest.Dead(&claims[i]))
	}
	restore := func(o deadletter.RestoreOptions, of ...tree.ID) *deadletter.Restored {
		plan, err := deadletter.PlanRestore(t.Context(), pgdb.Of(k), of, o)
		require.NoError(t, err)
		got, err := deadletter.Restore(t.Context(), pgdb.Of(k), of, o, storetest.Actor())
		require.NoError(t, err)
		require.Equal(t, plan.Refused, got.Refused)
		require.Equal(t, plan.Jobs, got.Jobs)
		return got
	}
	got := restore(deadletter.RestoreOptions{}, ids[1], plain, ids[3])
	require.Empty(t, got.Refused)
	require.Equal(t, [2]int{3, 1}, [2]int{got.Jobs, got.Left}, "the rest of its tree returns")
	k.RequireState(tree.Dead, ids[2])
	got = restore(deadletter.RestoreOptions{}, ids[2])
	require.Empty(t, got.Refused)
	require.Equal(t, 1, got.Jobs)
}

// With Only or Detach, the rest of its subtree returns too.
func TestInterruptedStepStaysBelowARestoredParent(t *testing.T) {
	t.Parallel()
	for name, o := range map[string]deadletter.RestoreOptions{"only": {Only: true}, "detached": {Detach: true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := storetest.New(t)
			w := k.Worker()
			proceed := tree.OnDead(tree.Proceed)
			ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("root"), proceed).Add(
				tree.New(storetest.Task{}, tree.Queue("parents"), proceed).Add(tree.New(storetest.Task{}, tree.Queue("paid")), tree.New(storetest.Task{})), tree.New(storetest.Task{})))
			parent, paid, below, beside := ids[1], ids[2], ids[3], ids[4]
			claim := k.MustClaim(w, "paid", 1)[0]
			k.MustBeginStep(w, &claim, "pay")
			k.MustSettle(w, storetest.Dead(&claim))
			k.Kill(w, tree.DefaultQueue, 2)
			k.Kill(w, "parents", 1)
			if o.Detach {
				k.CompleteNext(w, "root", 1)
			}
			requested := []tree.ID{parent, beside}
			if o.Detach {
				requested = append(requested, below)
			}
			plan, err := deadletter.PlanRestore(t.Context(), pgdb.Of(k), requested, o)
			require.NoError(t, err)
			got, err := deadletter.Restore(t.Context(), pgdb.Of(k), requested, o, storetest.Actor())
			require.NoError(t, err)
			require.Empty(t, append(plan.Refused, got.Refused...))
			require.Equal(t, [2]int{3, 3}, [2]int{plan.Jobs, got.Jobs})
			k.RequireState(tree.Dead, paid)
			k.RequireState(tree.Ready, below)
			k.RequireState(tree.Ready, beside)
		})
	}
}

// The restore would make the finalizer run again, step included.
func TestRestoreIsRefusedWhileFinalizerIsInStep(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.OnDead(tree.Proceed)).Add(tree.New(storetest.Task{})))
	k.MustSettle(w, storetest.Dead(&k.MustClaim(w, tree.DefaultQueue, 1)[0]))
	c := &k.MustClaim(w, tree.DefaultQueue, 1)[0]
	require.Equal(t, ids[0], c.ID)
	k.MustBeginStep(w, c, "pay")
	for _, o := range []deadletter.RestoreOptions{{}, {Only: true}} {
		plan, err := deadletter.PlanRestore(t.Context(), pgdb.Of(k), ids[1:], o)
		require.NoError(t, err)
		got, err := deadletter.Restore(t.Context(), pgdb.Of(k), ids[1:], o, storetest.Actor())
		require.NoError(t, err)
		for _, refused := range [][]deadletter.Refusal{plan.Refused, got.Refused} {
			require.Equal(t, []deadletter.Refusal{{ID: ids[1], Because: deadletter.RefusedBusy, Ancestor: ids[0]}}, refused)
			require.Contains(t, refused[0].String(), "try again")
		}
		require.Zero(t, got.Jobs)
	}
	_, err := attempt.EndStep(t.Context(), pgdb.Of(k), w, c.Fence, "pay", "", true, nil)
	require.NoError(t, err)
	got, err := deadletter.Restore(t.Context(), pgdb.Of(k), ids[1:], deadletter.RestoreOptions{}, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, 1, got.Stopped)
}

func TestRestoreSkipsStepThatEditCompleted(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	id := k.MustInsert(tree.New(storetest.Task{}))[0]
	c := k.MustClaim(w, tree.DefaultQueue, 1)[0]
	_, err := attempt.BeginStep(t.Context(), pgdb.Of(k), w, c.Fence, "charge", "charge")
	require.NoError(t, err)
	k.MustSettle(w, storetest.Failed(&c))
	require.Equal(t, tree.ReasonEffectInFlight, k.MustJob(id).Reason)
	_, err = deadletter.EditAndRestore(t.Context(), pgdb.Of(k), id, deadletter.Edit{StepDone: "mail"}, deadletter.RestoreOptions{}, storetest.Actor())
	require.ErrorIs(t, err, deadletter.ErrNotInStep)
	require.Equal(t, tree.Dead, k.MustJob(id).State, "nothing was written")
	out, err := deadletter.EditAndRestore(t.Context(), pgdb.Of(k), id, deadletter.Edit{StepDone: "charge", StepResult: []byte(`"ch_1"`)}, deadletter.RestoreOptions{}, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, 1, out.Jobs)
	again := k.MustClaim(w, tree.DefaultQueue, 1)[0]
	step, err := attempt.BeginStep(t.Context(), pgdb.Of(k), w, again.Fence, "charge", "charge")
	require.NoError(t, err)
	require.True(t, step.Done)
	require.JSONEq(t, `"ch_1"`, string(step.Result))
	k.MustSettle(w, storetest.Completed(&again))
}

// The other dead descendants of a reopened finalizer are restored with it.
func TestReopenDoesNotRepeatAnotherJobsStep(t *testing.T) {
	t.Parallel()
	for _, step := range []string{"", "pay"} {
		k := storetest.New(t)
		w := k.Worker()
		ids := k.MustInsert(tree.New(storetest.Task{}, tree.OnDead(tree.Proceed)).Add(tree.New(storetest.Task{}), tree.New(storetest.Task{})))
		claims := k.MustClaim(w, tree.DefaultQueue, 2)
		k.MustBeginStep(w, &claims[1], "pay")
		if step != "" {
			k.MustBeginStep(w, &claims[0], step)
		}
		k.MustSettle(w, storetest.Dead(&claims[0]), storetest.Dead(&claims[1]))
		k.CompleteNext(w, tree.DefaultQueue, 1)
		o := deadletter.RestoreOptions{Reopen: true}
		plan, err := deadletter.PlanRestore(t.Context(), pgdb.Of(k), ids[1:2], o)
		require.NoError(t, err)
		require.Equal(t, 1, plan.Jobs)
		var got *deadletter.Restored
		if step == "" {
			got, err = deadletter.Restore(t.Context(), pgdb.Of(k), ids[1:2], o, storetest.Actor())
		} else {
			got, err = deadletter.EditAndRestore(t.Context(), pgdb.Of(k), ids[1], deadletter.Edit{StepDone: step}, o, storetest.Actor())
		}
		require.NoError(t, err)
		require.Empty(t, got.Refused)
		require.Equal(t, []tree.State{tree.Waiting, tree.Ready, tree.Dead}, k.States(ids...))
		require.Equal(t, 1, k.MustRestore(o, ids[2]).Jobs, "it is named")
	}
}

// Its ancestors are reopened for the other entries.
func TestInterruptedStepBlocksNoReopen(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	proceed := tree.OnDead(tree.Proceed)
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("root")).Add(
		tree.New(storetest.Task{}, tree.Queue("outer"), proceed).Add(
			tree.New(storetest.Task{}, tree.Queue("inner"), proceed).Add(tree.New(storetest.Task{})), tree.New(storetest.Task{}, tree.Queue("paid"))),
		tree.New(storetest.Task{})))
	deep, paid, beside := ids[3], ids[4], ids[5]
	claim := k.MustClaim(w, "paid", 1)[0]
	k.MustBeginStep(w, &claim, "pay")
	k.MustSettle(w, storetest.Dead(&claim))
	k.Kill(w, tree.DefaultQueue, 2)
	k.CompleteNext(w, "inner", 1)
	k.CompleteNext(w, "outer", 1)
	o := deadletter.RestoreOptions{Reopen: true}
	plan, err := deadletter.PlanRestore(t.Context(), pgdb.Of(k), []tree.ID{deep, beside}, o)
	require.NoError(t, err)
	got, err := deadletter.Restore(t.Context(), pgdb.Of(k), []tree.ID{deep, beside}, o, storetest.Actor())
	require.NoError(t, err)
	require.Empty(t, append(plan.Refused, got.Refused...))
	require.Equal(t, [3]int{2, 2, 2}, [3]int{plan.Jobs, got.Jobs, got.Reopened})
	k.RequireState(tree.Ready, beside, deep)
	k.RequireState(tree.Dead, paid)
	require.Equal(t, 1, k.MustRestore(o, paid).Jobs)
}

// Its handler ignored the step's error, so whether the step took effect is unknown.
func TestFinalizerCompletedMidStepIsNotReopened(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.OnDead(tree.Proceed)).Add(tree.New(storetest.Task{})))
	k.Kill(w, tree.DefaultQueue, 1)
	c := k.MustClaim(w, tree.DefaultQueue, 1)[0]
	k.MustBeginStep(w, &c, "pay")
	k.MustSettle(w, storetest.Completed(&c))
	o := deadletter.RestoreOptions{Reopen: true}
	refused := []deadletter.Refusal{{ID: ids[1], Because: deadletter.RefusedHalfDone, Ancestor: ids[0]}}
	plan, err := deadletter.PlanRestore(t.Context(), pgdb.Of(k), ids[1:], o)
	require.NoError(t, err)
	require.Equal(t, refused, plan.Refused)
	got, err := deadletter.Restore(t.Context(), pgdb.Of(k), ids[1:], o, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, refused, got.Refused)
	require.Contains(t, got.Refused[0].String(), "it can only be detached")
	require.Equal(t, []tree.State{tree.Completed, tree.Dead}, k.States(ids...))
	o.Detach = true
	require.Equal(t, 1, k.MustRestore(o, ids[1]).Detached)
}

func TestEndStepIsIdempotent(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.MustInsert(storetest.Tasks(1)...)
	c := k.MustClaim(w, tree.DefaultQueue, 1)[0]
	for _, result := range []string{"1", "null"} {
		name := "returns " + result
		_, err := attempt.BeginStep(t.Context(), pgdb.Of(k), w, c.Fence, name, name)
		require.NoError(t, err)
		for range 2 {
			held, err := attempt.EndStep(t.Context(), pgdb.Of(k), w, c.Fence, name, "", true, []byte(result))
			require.NoError(t, err)
			require.True(t, held)
		}
	}
	require.Equal(t, 2, k.QueryInt(`SELECT count(*) FROM coppice.jobs, json_each(steps)`))
}

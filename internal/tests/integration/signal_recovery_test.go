package integration_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func approve(t *testing.T, k *storetest.Fixture, id tree.ID, payload any) storetype.SignalStatus {
	t.Helper()
	receipt, err := k.SendSignal(t.Context(), id, storetype.Delivery{Name: "approve", Actor: "ada", Payload: payload})
	require.NoError(t, err)
	return receipt.Status
}

func TestAResultThatWasUsedIsNotReopened(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, use := range []string{"signal before", "signal after", "fan-out"} {
		t.Run(use, func(t *testing.T) {
			t.Parallel()
			k := storetest.New(t)
			w := k.Worker()
			sum := tree.New(storetest.Task{}, tree.OnDead(tree.Proceed)).Add(storetest.Tree())
			ids := k.MustInsert(storetest.Tree(sum, tree.WaitFor("approve", 0)))
			if use != "signal after" {
				approve(t, k, ids[0], nil)
			}
			k.Kill(w, tree.DefaultQueue, 1)
			k.CompleteNext(w, tree.DefaultQueue, 1)
			approve(t, k, ids[0], nil)
			if use == "fan-out" {
				_, err := enqueue.FanOut(t.Context(), pgdb.Of(k), w, k.MustClaim(w, tree.DefaultQueue, 1)[0].Fence, k.MustFanOut(storetest.Tree()))
				require.NoError(t, err)
			}
			got, err := deadletter.Restore(t.Context(), pgdb.Of(k), ids[2:3], deadletter.RestoreOptions{Reopen: true}, storetest.Actor())
			require.NoError(t, err)
			if use == "signal before" {
				require.Equal(t, 1, got.Reopened)
				return
			}
			require.Equal(t, []deadletter.Refusal{{ID: ids[2], Because: deadletter.RefusedResultUsed, Ancestor: ids[0]}}, got.Refused)
			require.Equal(t, 1, k.MustRestore(deadletter.RestoreOptions{Reopen: true, Detach: true}, ids[2]).Detached)
		})
	}
}

func TestASignalCorrectsThePayloadOnceTheParentHasDied(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	for _, wrong := range []any{nil, "five"} {
		ids := k.MustInsert(storetest.Tree(tree.WaitFor("approve", 0)))
		approve(t, k, ids[0], wrong)
		require.Equal(t, storetype.SignalRepeated, approve(t, k, ids[0], 5))
		k.Kill(w, tree.DefaultQueue, 1)
		require.Equal(t, storetype.SignalDelivered, approve(t, k, ids[1], 5))
		require.Equal(t, storetype.SignalRepeated, approve(t, k, ids[0], 5))
		require.Equal(t, storetype.SignalRepeated, approve(t, k, ids[0], nil))
		require.Equal(t, "5", k.QueryText(`SELECT value::text FROM coppice.results WHERE child_id = $1`, ids[1]))
		require.Equal(t, "5", string(k.MustJob(ids[1]).Result))
		require.Equal(t, 2, k.QueryInt(`SELECT count(*) FROM coppice.audit WHERE job_id = $1`, ids[1]))
	}
}

func TestAnEarlySignalIsHiddenAndEndsWithItsJob(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.Tasks(2, tree.Expect("approve", "other"), tree.Meta(`a,"coppice.early.x`, "stays"))...)
	before := string(k.MustJob(ids[0]).Meta)
	k.Exec(`INSERT INTO coppice.queues (name, hidden) VALUES ('default', true) ON CONFLICT (name) DO UPDATE SET hidden = true`)
	for _, id := range ids {
		approve(t, k, id, strings.Repeat(`secret",\`, 5_000))
		_, err := k.SendSignal(t.Context(), id, storetype.Delivery{Name: "other", Actor: "ada", Payload: "secret"})
		require.NoError(t, err)
	}
	row, err := k.Redacted().Job(t.Context(), ids[0])
	require.NoError(t, err)
	require.JSONEq(t, `{"coppice.early.approve": "(hidden)", "coppice.early.other": "(hidden)", `+before[1:], string(row.Meta))
	require.Contains(t, string(k.MustJob(ids[0]).Meta), "secret")
	k.CompleteNext(w, tree.DefaultQueue, 1)
	k.MustCancel(ids[1], store.ScopeJob)
	for _, id := range ids {
		require.JSONEq(t, before, k.QueryText(`SELECT meta::text FROM coppice.history WHERE id = $1`, id))
	}
}

// awaitAfterRetry retries a dead letter in bulk, which then adds a step that waits. It returns the text that names the step.
func awaitAfterRetry(t *testing.T, k *storetest.Fixture, spec bulk.Spec) (id dlqtype.BulkID, step string) {
	t.Helper()
	w := k.Worker()
	k.InsertDead(w, 2)
	id = k.MustStartBulk(spec).ID
	k.MustStepBulk(id)
	for _, c := range k.MustClaim(w, tree.DefaultQueue, 2) {
		_, err := enqueue.FanOut(t.Context(), pgdb.Of(k), w, c.Fence, k.MustFanOut(storetest.Tree(tree.WaitFor("approve", 0))))
		require.NoError(t, err)
	}
	return id, fmt.Sprintf(`"approve" (job %d)`, k.QueryInt(`SELECT min(id) FROM coppice.jobs WHERE NOT sealed`))
}

func TestWaitingForARetryEndsAtSignalsAndNamesThem(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	id, step := awaitAfterRetry(t, k, storetest.RetryAll())
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	_, err := dlq.New(k.Store).Wait(ctx, id, nil)
	require.NoError(t, err)
	stored, err := bulk.Get(ctx, pgdb.Of(k), id)
	require.NoError(t, err)
	require.EqualValues(t, 6, stored.Outcomes.Awaiting, "two restored jobs, each with a new child and its step")
	require.Contains(t, fmt.Sprint(stored.Outcomes), step)
}

func TestACanaryNamesTheSignalsThatItWaitsFor(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	spec := storetest.RetryAll()
	spec.Canary = &bulk.Canary{Trees: 1, Share: 1, Within: time.Hour}
	id, step := awaitAfterRetry(t, k, spec)
	k.Exec(`UPDATE coppice.bulks SET canary_at = canary_at - interval '2 hours'`)
	require.Contains(t, k.RunBulk(id).Why, step)
}

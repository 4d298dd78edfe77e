package pipeline_test

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/pipeline"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// approved returns the pipeline of the example with an approval before its last stage.
func (k *fixture) approved(each ...tree.Option) *pipeline.Pipeline[Report, string] {
	return pipeline.Then(pipeline.Await[string](k.total(each...), "approve", time.Hour), "publish",
		func(_ context.Context, _ *job, in pipeline.Signal[int, string]) (string, error) {
			return fmt.Sprintf("%d words %s", in.Input, in.Payload), k.call("publish")
		})
}

func (k *fixture) approve(id tree.ID, payload any) storetype.SignalStatus {
	k.t.Helper()
	receipt, err := k.SendSignal(k.ctx, id, engine.Delivery{Name: "approve", Actor: "test", Payload: payload})
	require.NoError(k.t, err)
	return receipt.Status
}

// live waits for a live job of a tree that meets a condition.
func (k *fixture) live(root tree.ID, condition string) (id tree.ID) {
	k.t.Helper()
	require.Eventually(k.t, func() bool {
		return k.db.Pool.QueryRow(k.ctx, `SELECT id FROM coppice.jobs WHERE root_id = $1 AND `+condition, root).Scan(&id) == nil
	}, time.Minute, 10*time.Millisecond, "no job with %s", condition)
	return id
}

func (k *fixture) reopen(ids ...tree.ID) error {
	k.t.Helper()
	retried, err := dlq.New(k.Store()).Retry(k.ctx, dlq.By{Actor: "test"}, dlq.Options{Reopen: true}, ids...)
	require.NoError(k.t, err)
	if len(retried.Refused) > 0 { // Err excuses an orphan if other jobs return
		return &dlq.RefusedError{Refused: retried.Refused}
	}
	return retried.Err()
}

func TestAMergeIsNotReopenedOnceTheNextStageHasItsOutput(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	p := pipeline.Then(k.total(tree.Tolerate(1)), "publish", counted(k, "publish", publish))
	k.work(registered(p))
	k.setBroken("count b", "publish")
	id := k.insert(p.Node(Report{"a\nb\nc"}))
	item, _ := k.dead(id, "report.count")
	stage, _ := k.dead(id, "report.publish")
	k.setBroken()
	require.ErrorContains(t, k.reopen(item, stage), "a later step or a signal")
	requireOutput(k, p, id, "2 words")
	require.ErrorContains(t, k.reopen(item), "a later step or a signal")
	require.Equal(t, 1, k.takeCalls()["sum"])
}

func TestAMergeIsReopenedOnlyBeforeItsApproval(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	p := k.approved(tree.Tolerate(1))
	k.work(registered(p))
	start := func() (id, item tree.ID) {
		k.setBroken("count b")
		id = k.insert(p.Node(Report{"a\nb\nc"}))
		item, _ = k.dead(id, "report.count")
		k.live(id, `kind = 'coppice.signal'`)
		k.setBroken()
		return id, item
	}
	id, item := start()
	require.NoError(t, k.reopen(item))
	k.approve(id, "ok")
	requireOutput(k, p, id, "3 words ok")

	id, item = start()
	_, err := k.Hold(k.ctx, id, engine.ScopeJob, dlq.By{Actor: "test"})
	require.NoError(t, err)
	k.approve(id, "ok")
	require.ErrorContains(t, k.reopen(item), "a later step or a signal")
	_, err = k.Release(k.ctx, id, engine.ScopeJob, dlq.By{Actor: "test"})
	require.NoError(t, err)
	requireOutput(k, p, id, "2 words ok")
}

func TestTheArgsOfARunCannotBeEditedOnceAStageHasThem(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	p := k.total()
	letters, by, edit := dlq.New(k.Store()), dlq.By{Actor: "test"}, dlq.Edit{Args: json.RawMessage(`{"Text":"a b"}`)}
	id := k.insert(p.Node(Report{"a"}, tree.OnDead(tree.Fail)))
	_, err := k.Store().DeadLetter(k.ctx, id, store.ScopeJob, by, nil)
	require.NoError(t, err)
	_, err = letters.EditAndRetry(k.ctx, by, id, edit, dlq.Options{})
	require.NoError(t, err, "it has not begun")

	k.setBroken("list")
	k.work(registered(p))
	k.dead(id, "report")
	k.setBroken()
	patch := dlq.Edit{Patch: json.RawMessage(`{"Text":"c"}`)}
	require.ErrorContains(t, letters.Edit(k.ctx, by, id, patch), "insert a new run")
	_, err = letters.EditAndRetry(k.ctx, by, id, patch, dlq.Options{})
	require.ErrorIs(t, err, dlq.ErrBadPatch)
	edit.MaxAttempts = new(3)
	_, err = letters.EditAndRetry(k.ctx, by, id, edit, dlq.Options{})
	require.NoError(t, err, "the args stay the same")
	requireOutput(k, p, id, 2)
}

func TestARunThatFailsFastDiesWithAnItemThatIsNotTolerated(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	p := k.total(tree.Tolerate(1))
	k.work(registered(p))
	k.setBroken("count b")
	requireOutput(k, p, k.insert(p.Node(Report{"a\nb"}, tree.OnDead(tree.Fail))), 1)
	id := k.insert(p.Node(Report{"a\nb\nb"}, tree.OnDead(tree.Fail)))
	k.dead(id, "report")
	k.setBroken()
	k.retry(id)
	requireOutput(k, p, id, 3)
}

func TestAPayloadOfTheWrongTypeIsCorrectedByANewSignal(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	p := k.approved()
	id := k.insert(p.Node(Report{"a"}))
	k.approve(id, 7)
	k.work(registered(p))
	_, text := k.dead(id, "report")
	require.Contains(t, text, `send the signal "approve" again`)
	require.Equal(t, storetype.SignalRepeated, k.approve(id, 7))
	require.Equal(t, storetype.SignalDelivered, k.approve(id, "ok"))
	k.retry(id)
	requireOutput(k, p, id, "1 words ok")
}

func TestAPayloadIsCorrectedWhileItsParentBacksOff(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	reg := engine.NewRegistry()
	engine.MustFinalize(reg, func(ctx context.Context, _ *engine.Job[parent], kids *engine.Children) (engine.None, error) {
		for _, err := range engine.Results[string](ctx, kids) {
			if err != nil {
				return engine.None{}, engine.RetryAfter(time.Hour, err)
			}
		}
		return engine.None{}, engine.RetryAfter(time.Hour, context.DeadlineExceeded)
	})
	k.work(reg)
	for payload, want := range map[any]storetype.SignalStatus{7: storetype.SignalDelivered, "decodes": storetype.SignalRepeated} {
		id := k.insert(tree.New(parent{}).Add(tree.WaitFor("approve", 0)))
		k.approve(id, payload)
		k.live(id, `state = 'scheduled'`)
		require.Equal(t, want, k.approve(id, "ok"))
	}
}

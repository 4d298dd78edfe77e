package api_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

type retryAnswer struct {
	Requeued bool `json:"requeued"`
	view.Retry
}

func (f *fixture) retry(body object) retryAnswer {
	f.t.Helper()
	return decode[retryAnswer](f.post("/dead-letters/retry", body))
}

// awaitBulkDone waits for a bulk operation to finish. No reaper runs in these tests.
func (f *fixture) awaitBulkDone(id dlqtype.BulkID) view.Bulk {
	f.t.Helper()
	require.Eventually(f.t, func() bool {
		b, err := bulk.Get(f.t.Context(), pgdb.Of(f), id)
		return err == nil && b.State == dlq.BulkDone
	}, storetest.Timeout, 10*time.Millisecond)
	return decode[view.Bulk](f.get(fmt.Sprint("/bulks/", id)))
}

func TestRetryRequeuesOnceAndSaysSo(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t).as(api.RoleOperator)
	ids := f.InsertDead(f.Worker(), 4)
	plan := f.retry(object{"filter": object{"queue": "default"}, "dry_run": true})
	require.Equal(t, []any{false, 4, int64(4)}, []any{plan.Requeued, plan.Jobs, *plan.Matched})
	f.RequireState(tree.Dead, ids...)

	var requeued atomic.Int32
	storetest.Concurrently(t, 4, func(int) error {
		if f.retry(object{"ids": ids[:1], "reason": "fixed", "priority": 7, "delay": "1h"}).Requeued {
			requeued.Add(1)
		}
		return nil
	})
	require.EqualValues(t, 1, requeued.Load())
	require.Equal(t, []any{tree.Scheduled, 7}, []any{f.MustJob(ids[0]).State, f.MustJob(ids[0]).Priority})
	repeat := f.retry(object{"ids": []tree.ID{ids[0], 4711}})
	require.Equal(t, []any{false, 0, 2}, []any{repeat.Requeued, repeat.Jobs, repeat.Refused[deadletter.RefusedNotDead]})
	require.Equal(t, "ann fixed", f.QueryText(`SELECT actor || ' ' || reason FROM coppice.audit`))

	for _, body := range []object{
		{},
		{"ids": []int{}},
		{"ids": []string{"x"}},
		{"ids": []int{0}},
		{"ids": ids, "filter": object{"all": true}},
		{"filter": object{"id": []int{}}},
		{"ids": ids, "rate": 0},
		{"ids": ids, "delay": -1},
		{"ids": ids, "canary": object{"trees": 0}},
	} {
		f.post("/dead-letters/retry", body).requireProblem(422, "invalid-request")
	}
	f.post("/dead-letters/retry", object{"filter": object{}}).requireProblem(422, "empty-filter")
	f.as(api.RoleOperator, "default").post("/dead-letters/retry", object{"filter": object{}}).requireProblem(422, "empty-filter")
	f.RequireState(tree.Dead, ids[1:]...)

	all := object{"filter": object{"queue": []string{"default"}, "tree": ids, "min_attempts": 1}}
	started := f.retry(all)
	require.True(t, started.Requeued)
	require.EqualValues(t, 3, f.awaitBulkDone(started.Bulk.ID).Jobs)
	repeat = f.retry(all)
	require.False(t, repeat.Requeued)
	require.Nil(t, repeat.Bulk)
}

func TestBulkOperationsRunWithoutAReaper(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	w := f.Worker()
	ids := f.InsertDead(w, 3)
	change := func(id dlqtype.BulkID, action string) view.BulkChange {
		return decode[view.BulkChange](f.post(fmt.Sprint("/bulks/", id, "/", action), nil))
	}

	id := f.retry(object{"ids": ids, "canary": object{"trees": 1, "within": "1h"}, "rate": "600/s", "stop": object{"share": 0.5}}).Bulk.ID
	require.Eventually(t, func() bool { return f.MustJob(ids[0]).State == tree.Ready }, storetest.Timeout, 10*time.Millisecond)
	paused := change(id, "pause").Bulk
	require.Equal(t, []any{dlq.BulkPaused, 600.0, 0.5, 3600.0}, []any{paused.State, paused.Pace, paused.Stop.Share, paused.Canary.WithinSeconds})
	f.CompleteNext(w, "default", 1)
	f.RequireState(tree.Dead, ids[1:]...)
	require.True(t, change(id, "resume").Changed)
	require.EqualValues(t, 3, f.awaitBulkDone(id).Jobs)

	f.Kill(w, "default", 2)
	abandoned, cancelled := f.MustStartBulk(storetest.RetryAll()).ID, f.MustStartBulk(storetest.RetryAll()).ID
	require.Equal(t, dlq.BulkCancelled, change(cancelled, "cancel").Bulk.State)
	require.Contains(t, decode[view.Bulk](f.get(fmt.Sprint("/bulks/", abandoned))).Why, "no reaper is active")
	require.False(t, change(abandoned, "resume").Changed)
	require.Empty(t, f.awaitBulkDone(abandoned).Why)
	require.Len(t, f.pages("/bulks", "bulks", "id"), 3)
	f.get("/bulks/99").requireProblem(404, "not-found")

	f.Kill(w, "default", 2)
	limited := f.as(api.RoleOperator, "default")
	own := limited.retry(object{"ids": ids[1:], "rate": 1000}).Bulk.ID
	require.EqualValues(t, 2, limited.awaitBulkDone(own).Jobs)
	require.Equal(t, []any{float64(own)}, limited.pages("/bulks", "bulks", "id"))
	limited.post(fmt.Sprint("/bulks/", id, "/cancel"), nil).requireProblem(403, "outside-queues")
}

func TestKeepAndDeleteDeadLetters(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t).as(api.RoleOperator)
	ids := f.InsertDead(f.Worker(), 3)
	f.AgeDead("2 days")
	f.MustSetDeadRetention("default", time.Hour)
	all := object{"all": true}

	kept := decode[view.Keep](f.post("/dead-letters/keep", object{"ids": []tree.ID{ids[0], 4711}}))
	require.Equal(t, []int{1, 1}, []int{kept.Changed, kept.Total()})
	require.Equal(t, 2, decode[view.Keep](f.post("/dead-letters/keep", object{"filter": all, "dry_run": true})).Changed)
	require.Equal(t, 2, decode[view.Keep](f.post("/dead-letters/keep", object{"filter": all})).Changed)
	require.EqualValues(t, 3, decode[object](f.post("/dead-letters/unkeep", object{"filter": all, "dry_run": true}))["expired"])
	require.Equal(t, 1, decode[view.Keep](f.post("/dead-letters/unkeep", object{"ids": ids[:1]})).Changed)

	plan := decode[view.Delete](f.post("/dead-letters/delete", object{"filter": all, "dry_run": true}))
	require.Equal(t, []int64{3, 2}, []int64{plan.Matched, plan.Kept})
	require.Equal(t, 1, decode[view.Delete](f.post("/dead-letters/delete", object{"ids": ids[:1]})).Deleted)
	require.Zero(t, decode[view.Delete](f.post("/dead-letters/delete", object{"ids": ids[:1]})).Deleted)
	started := decode[view.Delete](f.post("/dead-letters/delete", object{"filter": object{"kept": true}}))
	require.EqualValues(t, 2, f.awaitBulkDone(started.Bulk.ID).Jobs)
	require.Empty(t, f.listedDead(""))
}

func TestNullNeitherWidensASelectionNorEndsADryRun(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for location, body := range map[string]object{
		"body.filter.queue": {"filter": object{"queue": nil, "kind": "mail"}},
		"body.dry_run":      {"filter": object{"kind": "mail"}, "dry_run": nil},
		"body.ids":          {"filter": object{"kind": "mail"}, "ids": nil},
	} {
		for _, path := range []string{"/dead-letters/delete", "/jobs/cancel"} {
			got := f.post(path, body)
			require.Contains(t, got.body, "must not be null", path)
			require.Contains(t, got.body, location, path)
		}
	}
}

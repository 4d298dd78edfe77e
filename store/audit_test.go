package store_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// For a tree that spans queues, each queue has a row with its own share.
func TestQueueAuditListsActionsOnItsJobs(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	of := func(queue string) (out []string) {
		rows, _, err := k.Audit(t.Context(), store.AuditFilter{Queue: queue})
		require.NoError(t, err)
		for _, r := range rows {
			out = append(out, r.Action+" "+string(r.Detail))
		}
		return out
	}
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents"), tree.OnDead(tree.Proceed)).
		Add(tree.New(storetest.Task{}, tree.Dedup("a")), tree.New(storetest.Task{})))
	k.Kill(w, tree.DefaultQueue, 2)
	k.Kill(w, "parents", 1)
	k.MustRestore(deadletter.RestoreOptions{}, ids[0])
	require.Equal(t, []string{`restore {"jobs":1,"finalizers":1}`}, of("parents"))
	require.Equal(t, []string{`restore {"jobs":2,"keys":1}`, `drop_keys {"keys" : [{"job" : 2, "key" : "a"}]}`}, of(tree.DefaultQueue))

	for _, act := range []func() error{
		func() error { _, err := k.Hold(t.Context(), ids[1], store.ScopeJob, storetest.Actor()); return err },
		func() error { _, err := k.Release(t.Context(), ids[1], store.ScopeJob, storetest.Actor()); return err },
		func() error { _, err := k.Cancel(t.Context(), ids[1], store.ScopeJob, storetest.Actor()); return err },
	} {
		require.NoError(t, act())
	}
	k.Kill(w, tree.DefaultQueue, 1)
	k.Kill(w, "parents", 1)
	_, err := deadletter.KeepDead(t.Context(), pgdb.Of(k), ids, true, storetest.Actor())
	require.NoError(t, err)
	k.MustDeleteDead(ids...)
	require.Equal(t, []string{`delete {"jobs" : [1]}`, `keep {"jobs" : [1]}`}, of("parents")[:2])
	rows := of(tree.DefaultQueue)
	require.Len(t, rows, 7)
	require.Equal(t, `delete {"jobs" : [3]}`, rows[0])

	b := k.MustStartBulk(bulk.Spec{Kind: dlq.BulkDelete, Filter: deadletter.DeadFilter{Queue: "mail"}})
	_, err = bulk.Pause(t.Context(), pgdb.Of(k), b.ID, storetest.Actor())
	require.NoError(t, err)
	_, err = bulk.Resume(t.Context(), pgdb.Of(k), b.ID, storetest.Actor())
	require.NoError(t, err)
	k.RunBulk(b.ID)
	require.Len(t, of("mail"), 4, "its start, pause, resume and end")
}

func TestQueueAuditListsTreeHoldNamedByEndedJob(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents")).Add(tree.New(storetest.Task{}, tree.Queue("dead")), tree.New(storetest.Task{}, tree.Queue("done"))))
	k.Kill(w, "dead", 1)
	k.CompleteNext(w, "done", 1)
	for n, queue := range []string{"parents", "dead", "done"} {
		act := k.Hold
		if n%2 == 1 {
			act = k.Release
		}
		_, err := act(t.Context(), ids[n], store.ScopeTree, storetest.Actor())
		require.NoError(t, err)
		rows, _, err := k.Audit(t.Context(), store.AuditFilter{Queue: queue})
		require.NoError(t, err)
		require.Len(t, rows, 1, queue)
	}
}

// The audit shows who dead-lettered a job, even after the job is deleted.
func TestJobAuditIncludesActionsOnAncestors(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	// 1 root, 2 branch with 3, 4 its sibling.
	ids := k.MustInsert(storetest.Tree(tree.New(storetest.Task{}).Add(storetest.Tree()), storetest.Tree()))
	actions := func(id tree.ID) (out []string) {
		rows, _, err := k.Audit(t.Context(), store.AuditFilter{JobID: id})
		require.NoError(t, err)
		for _, r := range rows {
			out = append(out, r.Action)
		}
		return out
	}
	_, err := k.Hold(t.Context(), ids[0], store.ScopeJob, storetest.Actor())
	require.NoError(t, err)
	_, err = k.Hold(t.Context(), ids[1], store.ScopeBranch, storetest.Actor())
	require.NoError(t, err)
	_, err = k.Release(t.Context(), ids[3], store.ScopeTree, storetest.Actor())
	require.NoError(t, err)
	_, err = k.DeadLetter(t.Context(), ids[0], store.ScopeTree, store.By{Actor: "ann", Reason: "maintenance"}, nil)
	require.NoError(t, err)
	require.Equal(t, []string{"dead_letter", "release", "hold"}, actions(ids[2]))
	require.Equal(t, []string{"dead_letter", "release"}, actions(ids[3]))
	for _, id := range ids {
		require.Equal(t, "ann", k.MustJob(id).Actor)
	}
	k.MustRestore(deadletter.RestoreOptions{}, ids[0])
	_, err = k.DeadLetter(t.Context(), ids[1], store.ScopeBranch, storetest.Actor(), nil)
	require.NoError(t, err)
	k.MustDeleteDead(ids[1], ids[2])
	require.Equal(t, []string{"delete", "restore", "dead_letter", "release"}, actions(ids[2]), "of a deleted job's ancestors only the root is known")
	require.Equal(t, []string{"restore", "dead_letter", "release"}, actions(ids[3]))
}

func TestAuditRecordsQueueSettings(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.MustSetDeadRetention("mail", time.Hour)
	k.MustSetDeadRetention("mail", 90*time.Minute)
	_, err := deadletter.SetDeadRetention(t.Context(), pgdb.Of(k), "mail", nil, storetest.Actor())
	require.NoError(t, err)
	_, err = deadletter.SetDeadFloor(t.Context(), pgdb.Of(k), "mail", new(24*time.Hour), storetest.Actor())
	require.NoError(t, err)
	k.MustSetHistoryRetention("mail", new(time.Duration(0)))
	_, err = k.LimitQueue(t.Context(), "mail", 3, storetest.Actor())
	require.NoError(t, err)
	_, err = k.PauseQueue(t.Context(), "mail", storetest.Actor())
	require.NoError(t, err)
	rows, _, err := k.Audit(t.Context(), store.AuditFilter{Queue: "mail"})
	require.NoError(t, err)
	got := make([]string, len(rows))
	for i, r := range rows {
		got[i] = r.Action + " " + string(r.Detail)
	}
	require.Equal(t, []string{
		`queue_pause `,
		`queue_limit {"before" : null, "after" : 3}`,
		`history_retention {"before" : null, "after" : 0}`,
		`dead_floor {"before" : null, "after" : 86400}`,
		`dead_retention {"before" : 5400, "after" : null}`,
		`dead_retention {"before" : 3600, "after" : 5400}`,
		`dead_retention {"before" : null, "after" : 3600}`,
	}, got)
}

func TestAuditRecordsLimitChanges(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	for _, maxRunning := range []int{3, 5} {
		require.NoError(t, k.SetLimit(t.Context(), "api", store.Limit{MaxRunning: maxRunning}, storetest.Actor()))
	}
	_, err := k.DeleteLimit(t.Context(), "api", storetest.Actor())
	require.NoError(t, err)
	rows, _, err := k.Audit(t.Context(), store.AuditFilter{})
	require.NoError(t, err)
	require.Len(t, rows, 3)
	three, five := `{"max_running": 3, "rate": null, "burst": 1}`, `{"max_running": 5, "rate": null, "burst": 1}`
	for i, want := range [][2]string{{five, "null"}, {three, five}, {"null", three}} {
		require.JSONEq(t, `{"key": "api", "before": `+want[0]+`, "after": `+want[1]+`}`, string(rows[i].Detail))
	}
}

// A restore can make an orphan the root of a new tree.
func TestJobAuditIncludesActionsBeforeDetach(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("over"), tree.OnDead(tree.Proceed)).Add(tree.New(storetest.Task{}), tree.New(storetest.Task{})))
	k.Kill(w, tree.DefaultQueue, 2)
	k.CompleteNext(w, "over", 1)
	_, err := deadletter.KeepDead(t.Context(), pgdb.Of(k), ids[1:], true, storetest.Actor())
	require.NoError(t, err)
	k.MustRestore(deadletter.RestoreOptions{Detach: true}, ids[1])
	actions := func(f store.AuditFilter) (out []string) {
		rows, _, err := k.Audit(t.Context(), f)
		require.NoError(t, err)
		for _, r := range rows {
			out = append(out, r.Action)
		}
		return out
	}
	of := actions(store.AuditFilter{JobID: ids[1]})
	require.Equal(t, "keep", of[len(of)-1])
	require.Subset(t, of, []string{"detach", "restore"})
	require.Equal(t, []string{"keep"}, actions(store.AuditFilter{JobID: ids[1], RootID: ids[0], Action: "keep"}))
	require.Equal(t, []string{"keep"}, actions(store.AuditFilter{JobID: ids[2]}))
	k.Exec(`DELETE FROM coppice.dead_jobs WHERE id = $1`, int64(ids[2])) // its tree is no longer known
	require.Equal(t, []string{"keep"}, actions(store.AuditFilter{JobID: ids[2]}))
}

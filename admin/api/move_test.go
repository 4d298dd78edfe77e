package api_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

func TestMoveNeedsTheTargetQueueAndForceNeedsAnAdmin(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	dead := f.InsertDead(f.Worker(), 1)
	operator := f.as(api.RoleOperator, "default", "mail")
	for path, ids := range map[string][]tree.ID{"/dead-letters/edit": dead, "/jobs/move": f.MustInsert(storetest.Tasks(1)...)} {
		operator.post(path, object{"ids": ids, "to_queue": "payroll"}).requireProblem(403, "outside-queues")
		operator.post(path, object{"ids": ids, "to_queue": "mail", "force": true}).requireProblem(403, "forbidden")
		require.Less(t, operator.post(path, object{"ids": ids, "to_queue": "mail"}).status, 300)
	}
}

func TestManySignalsKeepToTheirDryRun(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.MustInsert(tree.WaitFor("approve", 0))
	plan := decode[view.SentSignals](f.post("/signals/send", object{"name": "approve", "dry_run": true}))
	later := f.MustInsert(tree.WaitFor("approve", 0))
	require.Equal(t, 409, f.post("/signals/send", object{"name": "approve", "max_matched": plan.Matched}).status)
	require.Zero(t, decode[view.SentSignals](f.as(api.RoleOperator, "mail").post("/signals/send", object{"name": "approve"})).Matched)
	require.Equal(t, 1, decode[view.SentSignals](f.post("/signals/send", object{"name": "approve", "as_of": plan.AsOf})).Delivered)
	f.RequireState(tree.Waiting, later...)
}

package dbtest_test

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
)

func TestCancellingAJobAsTheAPIDoesKeepsItsPlans(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	actions := ops.JobActions()
	cancel := actions[slices.IndexFunc(actions, func(a ops.JobAction) bool { return a.Bulk == store.BulkCancel })]
	require.Empty(t, k.Replanned(func(ctx context.Context, s *store.Store) error {
		session := &ops.Session{Store: s, By: storetest.Actor()}
		plan, err := session.PlanJob(ctx, ops.JobChange{JobAction: cancel, Scope: store.ScopeBranch}, k.MustInsert(storetest.Tasks(1)...)[0])
		if err != nil {
			return err
		}
		return plan.Apply(ctx)
	}))
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.jobs`))
}

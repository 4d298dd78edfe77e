package dlq_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

func TestStrictRetryChangesNothingIfAnyTreeHasAFinding(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	ctx := t.Context()
	f.putTrees(2)
	f.exec(`UPDATE coppice.dead_jobs SET removed = 1 WHERE id = 20`)
	ids := []tree.ID{10, 11, 12, 20, 21, 22}
	all := dlq.Filter{All: true}
	strict := dlq.Options{Strict: true}
	edit := dlq.Edit{Priority: new(7)}
	refuses := func(_ any, err error) {
		t.Helper()
		var failure *tree.StrictError
		require.ErrorAs(t, err, &failure)
		require.Equal(t, deadletter.FindingMissingResults, failure.Findings[0].Code)
	}
	refuses(f.Plan(ctx, strict, ids...))
	refuses(f.Retry(ctx, testActor(), strict, ids...))
	refuses(f.RetryMatching(ctx, testActor(), strict, all, nil))
	refuses(f.Start(ctx, testActor(), dlq.BulkSpec{Kind: dlq.BulkRetry, Filter: all, Options: strict}))
	refuses(f.EditAndRetry(ctx, testActor(), 21, edit, strict))
	refuses(f.EditMany(ctx, testActor(), dlq.EditSpec{Filter: all, Edit: edit, Retry: &strict}))
	tx, err := f.db.Pool.Begin(ctx)
	require.NoError(t, err)
	defer tx.Rollback(ctx)
	refuses(f.InTx(tx).Retry(ctx, testActor(), strict, ids...))
	require.NoError(t, tx.Commit(ctx))

	const missing = 999
	_, err = f.Retry(ctx, testActor(), strict, 10, 11, 12, missing)
	require.ErrorIs(t, err, tree.ErrStrict)
	_, err = f.Complete(ctx, testActor(), dlq.Decision{Filter: dlq.Filter{IDs: []tree.ID{12, missing}}, Strict: true}, json.RawMessage("null"))
	require.ErrorIs(t, err, tree.ErrStrict)
	require.Zero(t, f.queryInt(`SELECT count(*) FROM coppice.audit`))

	got, err := f.EditMany(ctx, testActor(), dlq.EditSpec{Filter: dlq.Filter{RootID: 10}, Edit: edit, Retry: &strict})
	require.NoError(t, err)
	require.Equal(t, 3, got.Retried.Jobs)
}

func TestStrictBulkRetryFailsIfPartOfItsSelectionVanishes(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putTrees(2)
	spec := dlq.BulkSpec{Kind: dlq.BulkRetry, Filter: dlq.Filter{All: true}, Options: dlq.Options{Strict: true, Release: true}}
	b, err := f.Start(t.Context(), testActor(), spec)
	require.NoError(t, err)
	_, err = f.Delete(t.Context(), testActor(), 20, 21, 22)
	require.NoError(t, err)
	b, err = f.Run(t.Context(), b.ID, nil)
	require.ErrorIs(t, err, tree.ErrStrict)
	require.EqualValues(t, 3, b.Jobs)
}

package dbtest_test

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Each time, the opposite operation commits after the jobs have been listed and before they are changed.
func TestInterleavedHoldAndReleaseLeaveTreeUniform(t *testing.T) {
	t.Parallel()
	type operation func(*store.Store, context.Context, tree.ID, store.Scope, store.By) (storetype.Steered, error)
	k := storetest.New(t)
	for _, c := range []struct {
		ours, theirs operation
		held         int
	}{{(*store.Store).Hold, (*store.Store).Release, 5}, {(*store.Store).Release, (*store.Store).Hold, 0}} {
		ids := k.MustInsert(storetest.Tree(storetest.Tree(storetest.Tree(), storetest.Tree()), storetest.Tree()))
		require.NoError(t, storetest.ErrorOf(k.Hold(t.Context(), ids[1], store.ScopeBranch, storetest.Actor())))
		config := k.DB.Pool.Config()
		config.ConnConfig.Tracer = testdb.Intercept(func(ctx context.Context, sql string, _ []any) string {
			if strings.HasPrefix(sql, "WITH changed") {
				require.NoError(t, storetest.ErrorOf(c.theirs(k.Store, ctx, ids[0], store.ScopeTree, storetest.Actor())))
			}
			return ""
		})
		s, _ := k.WithConfig(config)
		require.NoError(t, storetest.ErrorOf(c.ours(s, t.Context(), ids[0], store.ScopeTree, storetest.Actor())))
		require.Equal(t, c.held, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE root_id = $1 AND held`, int64(ids[0])))
	}
}

package store_test

import (
	"context"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testdb"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Each time, the opposite operation commits after the jobs have been listed and before they are changed.
func TestAHoldAndAReleaseInLockstepLeaveATreeAllHeldOrAllReleased(t *testing.T) {
	t.Parallel()
	type operation func(*store.Store, context.Context, tree.ID, store.Scope, store.By) (store.Steered, error)
	k := newKit(t)
	for _, c := range []struct {
		ours, theirs operation
		held         int
	}{{(*store.Store).Hold, (*store.Store).Release, 5}, {(*store.Store).Release, (*store.Store).Hold, 0}} {
		ids := k.insert(wood(wood(wood(), wood()), wood()))
		require.NoError(t, errorOf(k.Hold(t.Context(), ids[1], store.ScopeBranch, me())))
		config := k.db.Pool.Config()
		config.ConnConfig.Tracer = testdb.Intercept(func(ctx context.Context, sql string, _ []any) string {
			if strings.HasPrefix(sql, "WITH changed") {
				require.NoError(t, errorOf(c.theirs(k.Store, ctx, ids[0], store.ScopeTree, me())))
			}
			return ""
		})
		pool, err := pgxpool.NewWithConfig(t.Context(), config)
		require.NoError(t, err)
		t.Cleanup(pool.Close)
		s, err := store.New(pool, k.db.Schema)
		require.NoError(t, err)
		require.NoError(t, errorOf(c.ours(s, t.Context(), ids[0], store.ScopeTree, me())))
		require.Equal(t, c.held, k.number(`SELECT count(*) FROM coppice.jobs WHERE root_id = $1 AND held`, int64(ids[0])))
	}
}

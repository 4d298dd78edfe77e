package deadletter_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
)

func TestReadingADeadLetterKeepsItsPlans(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	id := k.InsertDead(k.Worker(), 1)[0]
	require.Empty(t, k.Replanned(func(ctx context.Context, s *store.Store) error { return storetest.ErrorOf(dlq.New(s).Get(ctx, id)) }))
}

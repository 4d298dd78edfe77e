package deadletter_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/archive"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

func TestAPurgeWithoutAnArchiveRemovesNothingOnceOneIsRequired(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.MustSetDeadRetention(tree.DefaultQueue, time.Hour)
	k.InsertDead(k.Worker(), 2)
	k.AgeDead("2 hours")
	setRequired := func(required bool) error {
		return storetest.ErrorOf(archive.Require(t.Context(), pgdb.Of(k), tree.DefaultQueue, required, storetest.Actor()))
	}
	purgeWith := func(hook storetest.Hook) int {
		got, err := deadletter.PurgeDead(t.Context(), pgdb.Of(k.WithHooks(hook)), tree.DefaultQueue, deadletter.PurgeLimit)
		require.NoError(t, err)
		return got.Entries
	}

	afterListing := storetest.Hook{Before: "FOR KEY SHARE", Do: func() { require.NoError(t, setRequired(true)) }}
	require.Zero(t, purgeWith(afterListing))
	require.Zero(t, k.MustPurgeDead(tree.DefaultQueue))
	require.NoError(t, setRequired(false))

	commit := k.Lock(`SELECT FROM coppice.queues FOR UPDATE`)
	require.Zero(t, k.MustPurgeDead(tree.DefaultQueue), "a setting is being changed")
	commit()

	required := make(chan error, 1)
	afterChecking := storetest.Hook{Before: "dead_jobs d USING", Do: func() {
		go func() { required <- setRequired(true) }()
		k.WaitBlocked(1)
	}}
	require.Equal(t, 2, purgeWith(afterChecking), "the requirement waits for this purge")
	require.NoError(t, <-required)
}

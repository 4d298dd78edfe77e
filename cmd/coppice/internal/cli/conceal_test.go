package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
)

func TestSearchTermsOfBulksInHiddenQueuesAreRedacted(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.insert("dead_jobs", row{"id": 1, "error": "refused " + secret})
	spec := bulk.Spec{Kind: dlq.BulkRetry, Filter: deadletter.DeadFilter{Queue: "q", Text: secret}}
	_, err := bulk.Start(t.Context(), pgdb.Of(f.store), spec, store.By{Actor: "ann"})
	require.NoError(t, err)
	f.run("queue", "hide", "other").ok()
	require.Contains(t, f.run("bulk", "show", "1").ok(), secret)

	f.run("queue", "hide", "q").ok()
	for _, command := range []string{
		"bulk watch 1 --json", "bulk show 1", "bulk show 1 --json", "bulk list --json", "bulk pause 1 --json",
		"audit", "audit --json", "audit --after 0 --json",
	} {
		args := strings.Fields(command)
		out := f.run(args...).ok()
		require.NotContains(t, out, secret, command)
		require.Contains(t, out, store.Hidden, command)
		require.Contains(t, f.run(append(args, "--reveal")...).ok(), secret, command)
	}
}

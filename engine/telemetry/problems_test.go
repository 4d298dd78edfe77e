package telemetry_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/telemetry"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

func TestProblemsAreCountedByQueueAndType(t *testing.T) {
	t.Parallel()
	f := newFixture(t, telemetry.Config{})
	job, err := f.client.Insert(t.Context(), tree.New(step{}))
	require.NoError(t, err)
	_, err = f.client.Hold(t.Context(), job.ID, engine.ScopeJob, storetest.Actor())
	require.NoError(t, err)
	f.scrape().has(t, "coppice_problems queue=default type=held_jobs 1", "coppice_problems queue=default type=backlog 0")
}

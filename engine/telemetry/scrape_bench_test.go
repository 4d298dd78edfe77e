package telemetry_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/telemetry"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
)

// BenchmarkScrape reads the gauges of a queue that is too long to count.
func BenchmarkScrape(b *testing.B) {
	k := storetest.New(b)
	k.Exec(`INSERT INTO coppice.jobs (id, root_id, state, queue, kind, args)
		SELECT id, id, 'ready', 'default', 'step', '{}' FROM generate_series(1, 100000) id`)
	client, err := engine.NewClient(k.DB.Pool, engine.ClientConfig{})
	require.NoError(b, err)
	tel, err := telemetry.New(client, telemetry.Config{MaxAge: -1})
	require.NoError(b, err)
	for b.Loop() {
		require.Contains(b, get(tel.MetricsHandler()).Body.String(), `coppice_count_capped{count="jobs",schema="coppice"} 1`)
	}
}

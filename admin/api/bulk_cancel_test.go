package api_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
)

func TestCancellingARetryNeedsConfirmationIfReapersThenPurge(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.InsertDead(f.Worker(), 2)
	f.Exec(`UPDATE coppice.dead_jobs SET failed_at = '2026-01-01'`)
	cancel := func() string { return fmt.Sprint("/bulks/", f.MustStartBulk(storetest.RetryAll()).ID, "/cancel") }
	require.True(t, decode[view.BulkChange](f.post(cancel(), nil)).Changed, "no retention applies")

	path := cancel()
	f.Exec(`INSERT INTO coppice.queues (name, dead_retention) VALUES ('default', '1h') ON CONFLICT (name) DO UPDATE SET dead_retention = '1h'`)
	require.EqualValues(t, 2, decode[view.BulkChange](f.post(path, object{"dry_run": true})).Spared)
	refused := f.post(path, nil)
	refused.requireProblem(409, "unconfirmed-purge")
	require.Contains(t, refused.body, "2 expired dead letters")
	require.True(t, decode[view.BulkChange](f.post(path, object{"confirm": true})).Changed)
}

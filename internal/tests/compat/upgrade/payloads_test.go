package upgrade_test

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/encryption"
	"github.com/coppicehq/coppice/internal/tests/compat/upgrade/pipeline"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// encryptedJob gives the release an encrypted job with a subject. It must dead-letter the job without running it, and keep
// both as it moves the job between tables.
func encryptedJob(t *testing.T, db *testdb.DB, old, current programs) {
	t.Helper()
	ctx := t.Context()
	worker := start(t, on(t, db.URL, old.pipeline, "work", filepath.Join(t.TempDir(), "outage")))
	eventually(t, "the release has started", func() bool { return count(t, db.Pool, `workers`) > 0 })
	succeed(t, on(t, db.URL, current.coppice, "migrate", "up"))
	keyring, err := encryption.NewKeyring(encryption.Key{ID: "k", Secret: make([]byte, encryption.KeySize)})
	require.NoError(t, err)
	client, err := engine.NewClient(db.Pool, engine.ClientConfig{Codec: keyring})
	require.NoError(t, err)
	receipt, err := client.Insert(ctx, tree.New(pipeline.Item{}, tree.Subject("user:1"), tree.Origin("shop")))
	require.NoError(t, err)
	require.NoError(t, client.Close(ctx))
	eventually(t, "the job dies", func() bool { return count(t, db.Pool, `dead_jobs`) == 1 })
	succeed(t, on(t, db.URL, current.coppice, "dlq", "retry", "--subject", "user:1", "--yes"))
	eventually(t, "the job dies again", func() bool { return count(t, db.Pool, `dead_jobs WHERE restores = 1`) == 1 })
	worker.stop(t)

	job, err := client.Store().Job(ctx, receipt.ID)
	require.NoError(t, err)
	require.Equal(t, tree.ReasonUndecodable, job.Reason)
	require.NoError(t, encryption.DecryptJob(client.Store(), job))
	user, err := client.Store().SubjectImpact(ctx, "user:1")
	require.NoError(t, err)
	require.Equal(t, []store.OriginImpact{{Origin: "shop", Impact: tree.ImpactDegraded, Dead: 1, JobID: job.ID}}, user.Origins)
}

package claim_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// A worker would otherwise claim and release the job forever.
func TestAClaimKeepsOneJobThatIsLargerThanMaxBytes(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.MustInsert(storetest.Tree(), storetest.Tree())
	got, err := k.Claim(t.Context(), store.ClaimRequest{
		WorkerID: k.Worker(), Queue: tree.DefaultQueue, Limit: 2, WorkKinds: []string{"task"}, MaxBytes: 1,
	})
	require.NoError(t, err)
	var kept []string
	for _, job := range got.Jobs {
		if !job.Dropped {
			kept = append(kept, string(job.Args))
		}
	}
	require.Len(t, got.Jobs, 2)
	require.Equal(t, []string{"{}"}, kept)
}

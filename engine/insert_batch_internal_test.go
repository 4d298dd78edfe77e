package engine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/tree"
)

func TestMetadataAndTagsCountTowardTheSizeOfABatchedInsert(t *testing.T) {
	t.Parallel()
	spec := tree.Spec{Args: []byte("{}"), Meta: map[string]string{"key": "value"}, Tags: []string{"tag"}}
	require.Equal(t, 13, bytesOf(&tree.Plan{Specs: []tree.Spec{spec}}))
}

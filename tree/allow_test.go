package tree_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/tree"
)

func TestAllowAcceptsOnlyCodesThatStopAnAction(t *testing.T) {
	t.Parallel()
	require.NoError(t, tree.Allow(nil).Check())
	require.NoError(t, tree.Allow{tree.FindingAbsentInput, tree.FindingPlaintext, tree.FindingUndecided}.Check())
	for _, code := range []tree.FindingCode{"", "all", "Undecided", tree.FindingInterrupted} {
		err := tree.Allow{tree.FindingUndecided, code}.Check()
		require.ErrorContains(t, err, `cannot allow "`+string(code)+`"`)
		assert.ErrorContains(t, err, "pending, plaintext, undecided")
	}
}

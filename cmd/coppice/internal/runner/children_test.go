package runner

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// The jobs have no kind, which would be the error if one of them were built.
func TestTooManyChildrenAreRefusedBeforeAnyIsBuilt(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, text := range []string{
		strings.Repeat("{}\n", tree.MaxNodes+1),
		strings.Repeat(`{"args": 1, "children": [`+strings.Repeat("{},", tree.MaxNodes/2)+`{"children": null}]}`, 2),
	} {
		_, err := Children(t.Context(), strings.NewReader(text))
		assert.ErrorContains(t, err, "more than 1,000,000 children")
	}
}

func TestChildrenInArgsAreNotJobs(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	children, err := Children(t.Context(), strings.NewReader(strings.Repeat(
		`{"kind": "k", "args": {"children": [`+strings.Repeat("{},", tree.MaxNodes/4)+`{}]}}`, 4)))
	require.NoError(t, err)
	assert.Len(t, children, 4)
}

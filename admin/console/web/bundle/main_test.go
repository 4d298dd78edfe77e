package main

import (
	"bytes"
	"io/fs"
	"maps"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestCommittedBundleMatchesItsSource(t *testing.T) {
	t.Parallel()
	built, err := build("..")
	require.NoError(t, err)
	dist := os.DirFS("../../dist")
	names, err := fs.Glob(dist, "*")
	require.NoError(t, err)
	assert.ElementsMatch(t, slices.Collect(maps.Keys(built)), names)
	for _, name := range names {
		committed, err := fs.ReadFile(dist, name)
		require.NoError(t, err)
		same := bytes.Equal(built[name], committed) // a diff of minified code is of no use
		assert.True(t, same, `dist/%s is out of date: run "make console"`, name)
	}
}

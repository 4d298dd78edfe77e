//go:build unix

package pglocal

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Clients split the host of a connection string at commas, however they are encoded.
func TestAFolderWithACommaIsNotUsedForASocket(t *testing.T) {
	t.Parallel()
	require.True(t, clusterFolder("/home/Doe Jane", 15, false).usesSocket())
	require.False(t, clusterFolder("/home/Doe, Jane", 15, false).usesSocket())
}

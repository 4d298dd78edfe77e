package pipelinefile

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/tree"
)

// prepareRows builds the commands of n rows of 20 KB that belong to two runs in turn. It returns how often their list was converted.
func prepareRows(t testing.TB, n int) (conversions int) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "p.yaml")
	require.NoError(t, os.WriteFile(path, []byte("steps: {list: {script: x}, s: {each: list, script: echo list}}"), 0o600))
	p, err := workconfig.ReadPipeline(path)
	require.NoError(t, err)
	line := strings.Repeat("x", 20_000)
	var cache resultCache
	for i := range n {
		results, err := cache.get(p.Step("s"), tree.ID(1+i%2), func() (map[string]json.RawMessage, error) {
			conversions++
			return map[string]json.RawMessage{"list": encode(strings.Repeat(line+"\n", n))}, nil
		})
		require.NoError(t, err)
		_, err = p.Step("s").CommandFor(workconfig.Values{Row: encode(map[string]string{"line": line}), Results: results})
		require.NoError(t, err)
	}
	return conversions
}

func TestRowsShareTheConvertedResultsOfTheirRun(t *testing.T) {
	t.Parallel()
	assert.Equal(t, 2, prepareRows(t, 10))
}

func BenchmarkPrepareLargeRows(b *testing.B) {
	for b.Loop() {
		prepareRows(b, 200)
	}
}

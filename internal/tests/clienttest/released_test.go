package clienttest_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/tests/compat"
)

func TestTheReleasedPythonExampleRuns(t *testing.T) {
	t.Parallel()
	skipUnlessAsked(t)
	env := append(startServer(t, ""), "PYTHONPATH="+inRepository(t, "clients/python/src"))
	example := compat.Recorded(t, "programs/clients/python/examples/count_words.py")
	assert.Equal(t, exampleOutput, run(t, env, t.TempDir(), os.Getenv(pythonEnv), "-B", example))
}

func TestTheReleasedTypeScriptExampleCompilesAndRuns(t *testing.T) {
	t.Parallel()
	skipUnlessAsked(t)
	example, err := os.ReadFile(compat.Recorded(t, "programs/clients/typescript/examples/count-words.ts"))
	require.NoError(t, err)
	project := t.TempDir()
	scope := filepath.Join(project, "node_modules", "@coppicehq")
	require.NoError(t, os.MkdirAll(scope, 0o755))
	require.NoError(t, os.Symlink(inRepository(t, "clients/typescript"), filepath.Join(scope, "client")))
	require.NoError(t, os.WriteFile(filepath.Join(project, "main.mts"), example, 0o600))
	run(t, nil, project, inRepository(t, "clients/typescript/node_modules/.bin/tsc"), "--strict", "--skipDefaultLibCheck", "--module", "nodenext", "main.mts")
	assert.Equal(t, exampleOutput, run(t, startServer(t, ""), project, "node", "main.mjs"))
}

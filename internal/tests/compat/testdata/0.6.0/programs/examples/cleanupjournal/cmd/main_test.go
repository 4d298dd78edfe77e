package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/enginetest"
)

func TestProgramDoesNotTouchTheUsersTables(t *testing.T) { //nolint:paralleltest // the environment is the process's
	env := enginetest.New(t, nil, enginetest.Config{})
	_, err := env.Pool().Exec(t.Context(), `CREATE TABLE albums (name text PRIMARY KEY); INSERT INTO albums VALUES ('mine')`)
	require.NoError(t, err)
	from := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(from, "mine"), 0o750))
	require.NoError(t, os.WriteFile(filepath.Join(from, "mine", "a.go"), []byte("package a"), 0o600))
	t.Setenv("COPPICE_DATABASE_URL", env.URL())
	t.Setenv("COPPICE_SCHEMA", env.Schema())
	require.NoError(t, run(t.Context(), from))
	var name string
	require.NoError(t, env.Pool().QueryRow(t.Context(), `SELECT name FROM albums`).Scan(&name))
	require.Equal(t, "mine", name)
}

package sample_test

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/demo/sample"
)

// read returns the name and content of each file, in the order of a walk.
func read(t *testing.T, folder string) (files [][2]string) {
	t.Helper()
	require.NoError(t, fs.WalkDir(os.DirFS(folder), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(filepath.Join(folder, path))
		files = append(files, [2]string{path, string(content)})
		return err
	}))
	return files
}

func TestFilesAreDeterministicAndALimitKeepsTheFirst(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	more, err := sample.Create(t.Context(), "a", 200)
	require.NoError(t, err)
	fewer, err := sample.Create(t.Context(), "a", 120)
	require.NoError(t, err)
	want := read(t, more)[:120]
	require.Equal(t, want, read(t, fewer))

	require.NoError(t, os.RemoveAll(filepath.Join(fewer, "accounts", "api")))
	require.NoError(t, sample.Recreate(t.Context(), fewer, 120))
	require.Equal(t, want, read(t, fewer))
}

func TestACancelledCreateLeavesNothing(t *testing.T) {
	temp := t.TempDir()
	t.Setenv("TMPDIR", temp)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := sample.Create(ctx, "a", 0)
	require.ErrorIs(t, err, context.Canceled)
	left, err := os.ReadDir(temp)
	require.NoError(t, err)
	require.Empty(t, left)
}

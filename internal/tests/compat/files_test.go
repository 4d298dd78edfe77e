package compat_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/tests/compat"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
)

const (
	module         = "github.com/coppicehq/coppice"
	recordedFolder = "testdata/" + compat.LastVersion
	upgradedFolder = "testdata/upgraded"
)

func TestMain(m *testing.M) { testdb.Main(m) }

// recorded returns the text of a file that the last release has recorded.
func recorded(t testing.TB, name string) string {
	t.Helper()
	return readFile(t, filepath.Join(recordedFolder, name))
}

func readFile(t testing.TB, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	require.NoError(t, err)
	return string(text)
}

func writeFile(t testing.TB, name, text string) {
	t.Helper()
	require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o755))
	require.NoError(t, os.WriteFile(name, []byte(text), 0o644))
}

// filesIn returns the slash-separated names of the files below dir, relative to it. A missing dir has none.
func filesIn(t testing.TB, dir string) []string {
	t.Helper()
	if _, err := os.Stat(dir); os.IsNotExist(err) {
		return nil
	}
	var names []string
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			names = append(names, name)
		}
		return err
	}))
	return names
}

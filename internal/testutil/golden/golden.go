// Package golden compares generated text with files that are committed for review.
package golden

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// SQL checks that the folder sql of the tested package holds exactly these statements, each written out whole in a file
// of its name. expand fills in their placeholders. Under "make generate" it writes the files instead.
func SQL(t *testing.T, expand func(string) string, statements map[string]string) {
	t.Helper()
	const folder = "sql"
	if os.Getenv("UPDATE_DOCS") != "" {
		require.NoError(t, os.RemoveAll(folder))
		require.NoError(t, os.Mkdir(folder, 0o750))
		for name, text := range statements {
			require.NoError(t, os.WriteFile(filepath.Join(folder, name+".sql"), []byte(Text(expand(text))), 0o600))
		}
	}
	files := os.DirFS(folder)
	written, err := Read(files, "*.sql")
	require.NoError(t, err)
	assert.Len(t, written, len(statements), "a file has no statement, or a statement no file")
	for name, text := range statements {
		assert.Equal(t, Text(expand(text)), written[name], "%s.sql is out of date; run make generate", name)
	}
}

// Text returns a statement as its file holds it.
func Text(statement string) string { return strings.TrimSpace(statement) + "\n" }

// Read returns the content of the files that match pattern, by their names without folder and extension.
func Read(files fs.FS, pattern string) (map[string]string, error) {
	paths, err := fs.Glob(files, pattern)
	if err != nil {
		return nil, err
	}
	texts := make(map[string]string, len(paths))
	for _, p := range paths {
		text, err := fs.ReadFile(files, p)
		if err != nil {
			return nil, err
		}
		texts[strings.TrimSuffix(filepath.Base(p), ".sql")] = string(text)
	}
	return texts, nil
}

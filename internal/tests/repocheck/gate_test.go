package repocheck_test

import (
	"io/fs"
	"os"
	"path"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Package standing only moves runs that exist to their periods.
func TestOnlyTheGateStartsARun(t *testing.T) {
	t.Parallel()
	files := os.DirFS(root(t))
	require.NoError(t, fs.WalkDir(files, "internal/store", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return err
		}
		text, err := fs.ReadFile(files, name)
		if dir := path.Base(path.Dir(name)); strings.Contains(string(text), "period.Start(") && dir != "gate" && dir != "standing" {
			t.Errorf("%s must start its run with gate.Assessed.Start", name)
		}
		return err
	}))
}

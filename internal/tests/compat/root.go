package compat

import (
	"os"
	"path/filepath"
	"testing"
)

// LastVersion is the last release.
const LastVersion = "0.6.0"

// Root returns the absolute path of the repository that the test runs in.
func Root(t testing.TB) string {
	t.Helper()
	dir, err := os.Getwd()
	for ; err == nil && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
	}
	t.Fatal("no go.mod above the working directory")
	return ""
}

// Recorded returns the absolute path of a file that the last release has recorded, or that of its upgraded copy if it has one.
func Recorded(t testing.TB, name string) string {
	t.Helper()
	testdata := filepath.Join(Root(t), "internal", "tests", "compat", "testdata")
	upgraded := filepath.Join(testdata, "upgraded", name)
	if info, err := os.Stat(upgraded); err == nil && !info.IsDir() {
		return upgraded
	}
	return filepath.Join(testdata, LastVersion, name)
}

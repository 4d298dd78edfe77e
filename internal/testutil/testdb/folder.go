package testdb

import (
	"os"
	"testing"
)

// ServerFolder creates a folder for a test's private server, and removes it when the test ends. Its path is short
// enough for a socket, and the account that runs root's servers can enter it.
func ServerFolder(t testing.TB) string {
	t.Helper()
	folder, err := os.MkdirTemp("", "pg") //nolint:usetesting // the name of t.TempDir is too long
	if err != nil {
		t.Fatalf("create a folder for a server: %v", err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(folder) })
	if err := os.Chmod(folder, 0o755); err != nil { //nolint:gosec // another account runs the server
		t.Fatalf("open the server's folder to its account: %v", err)
	}
	return folder
}

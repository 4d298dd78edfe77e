package testdb

import (
	"os"
	"testing"
)

// ServerFolder makes a folder for a server of the test's own, and removes it when the test ends. Its name leaves room
// for that of a socket, and the account that runs root's servers can enter it.
func ServerFolder(t testing.TB) string {
	t.Helper()
	folder, err := os.MkdirTemp("", "pg") //nolint:usetesting // the name of t.TempDir is too long
	if err != nil {
		t.Fatalf("make a folder for a server: %v", err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(folder) })
	if err := os.Chmod(folder, 0o755); err != nil { //nolint:gosec // another account runs the server
		t.Fatalf("open the server's folder to its account: %v", err)
	}
	return folder
}

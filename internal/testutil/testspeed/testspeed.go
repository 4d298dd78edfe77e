// Package testspeed keeps make test quick, by leaving slow tests to make test-full.
package testspeed

import "testing"

// Slow skips the test under go test -short. It is for tests that take more than about half a second on an idle machine.
func Slow(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("slow: make test-full runs it")
	}
}

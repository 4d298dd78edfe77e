package testdb

import (
	"fmt"
	"slices"
)

// ForExample is [New] for examples, which have no testing.TB: the database is dropped by release, which the
// example must call. It panics where New would fail the test.
func ForExample() (db *DB, release func()) {
	e := &exampleTB{}
	db = open(e, tables{}, "example")
	return db, e.runCleanups
}

// exampleTB stands in for the testing.TB of an example.
type exampleTB struct {
	cleanups []func()
}

// Helper does nothing.
func (*exampleTB) Helper() {}

// Failed returns false, since an example's result is unknown here.
func (*exampleTB) Failed() bool { return false }

// Logf does nothing, because an example's output is compared.
func (*exampleTB) Logf(string, ...any) {}

// Cleanup registers f for runCleanups.
func (e *exampleTB) Cleanup(f func()) { e.cleanups = append(e.cleanups, f) }

// Errorf panics: an example has no other way to fail.
func (*exampleTB) Errorf(format string, a ...any) { panic(fmt.Sprintf(format, a...)) }

// Fatalf panics like Errorf.
func (*exampleTB) Fatalf(format string, a ...any) { panic(fmt.Sprintf(format, a...)) }

// runCleanups runs the registered functions in reverse order, as package testing does.
func (e *exampleTB) runCleanups() {
	for _, f := range slices.Backward(e.cleanups) {
		f()
	}
}

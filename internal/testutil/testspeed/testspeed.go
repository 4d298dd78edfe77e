// Package testspeed divides the tests by their cost. make test runs the quick ones, .ci/run adds the slow ones, and
// make check-all adds the long ones.
//
// If $COPPICE_SKIPPED names a folder, each test that is skipped or shortened adds its own folder and name to the file "slow" or
// "long" there. .ci/run uses these lists to run these tests without repeating the others.
package testspeed

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Slow skips the test under go test -short. It is for tests that take more than about half a second of CPU time,
// including the database's, or that wait for several seconds.
func Slow(t testing.TB) {
	t.Helper()
	if Short(t) {
		t.Skip("slow: runs without -short")
	}
}

// Short reports whether the test should run in a smaller form. Tests call it instead of [testing.Short].
func Short(t testing.TB) bool {
	t.Helper()
	if testing.Short() {
		record(t, "slow")
	}
	return testing.Short()
}

// Long skips the test unless $COPPICE_ALL is set. It is for long runs with random faults, clusters or a large load.
// A plain regression test is at most [Slow], however long it takes, so that it runs before every merge.
func Long(t testing.TB) {
	t.Helper()
	if !All(t) {
		t.Skip("long: make check-all runs it, or set COPPICE_ALL=1")
	}
}

// All reports whether the test should run in its largest form, as it does in make check-all.
func All(t testing.TB) bool {
	t.Helper()
	all := os.Getenv("COPPICE_ALL") != ""
	if !all {
		record(t, "long")
	}
	return all
}

// record lists a subtest under the name of its test, because it may depend on the subtests before it.
func record(t testing.TB, list string) {
	t.Helper()
	lists := os.Getenv("COPPICE_SKIPPED")
	if lists == "" {
		return
	}
	folder, err := os.Getwd()
	if err != nil {
		t.Fatalf("find the folder of a skipped test: %v", err)
	}
	file, err := os.OpenFile(filepath.Join(lists, list), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600) //nolint:gosec // whoever runs the tests names the file
	if err != nil {
		t.Fatalf("open the list of skipped tests: %v", err)
	}
	name, _, _ := strings.Cut(t.Name(), "/")
	_, err = fmt.Fprintf(file, "%s\t%s\n", folder, name)
	if err = errors.Join(err, file.Close()); err != nil {
		t.Fatalf("add to the list of skipped tests: %v", err)
	}
}

// Package testcheck ends database tests with the invariant check.
//
// The check itself is in package store, since it also runs in production.
package testcheck

import (
	"context"
	"testing"
	"time"

	"github.com/coppicehq/coppice/store"
)

// timeout bounds one check, so that a hung database fails the test that caused it.
const timeout = time.Minute

// AssertInvariants fails the test for every violated invariant, listing the offending rows. It may run while workers
// do, and in t.Cleanup, after t.Context is cancelled.
func AssertInvariants(t testing.TB, s *store.Store) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	report, err := s.Check(ctx, store.CheckOptions{Rows: 20, History: true})
	if err != nil {
		t.Errorf("the invariants could not be checked: %v", err)
		return
	}
	if !report.OK() {
		t.Errorf("schema %s: %s", s.Schema(), report)
	}
}

//go:build !unix

package compat_test

import "testing"

func (*session) startCluster(t testing.TB) (kill func()) {
	t.Helper()
	t.Skip("clusters for tests need Unix")
	return nil
}

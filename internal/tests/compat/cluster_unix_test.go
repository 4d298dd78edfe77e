//go:build unix

package compat_test

import (
	"testing"

	"github.com/coppicehq/coppice/internal/testutil/testcluster"
)

// startCluster makes a coordinator with two empty nodes the session's database. It returns a function that kills the second node.
func (e *session) startCluster(t testing.TB) (kill func()) {
	t.Helper()
	c := testcluster.NewEmpty(t, 2)
	e.pool, e.vars["URL"], e.vars["ADMIN_URL"] = c.Pool, c.URL, c.Admin
	return c.Nodes[1].Kill
}

// Package testdb gives every test a PostgreSQL database of its own.
//
// [New] clones a migrated template, which takes tens of milliseconds, and drops the clone if the test passes. All test
// binaries of a run share one server: a private, non-durable one that package pglocal starts, or the one in
// $COPPICE_TEST_DATABASE_URL, whose user must be a superuser. A TCP URL needs sslmode=disable or sslmode=require,
// because the drivers under test have different defaults.
//
// A package that uses it releases the server in its TestMain:
//
//	func TestMain(m *testing.M) { testdb.Main(m) }
//
// Examples, which have no testing.TB, use [ForExample].
//
// The invariant check is in package testcheck.
package testdb

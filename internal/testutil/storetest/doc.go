// Package storetest holds the fixtures that the tests of store and of the packages under internal/store share.
//
// Most tests use a [Fixture], which checks the invariants when the test ends. Tests that write rows directly, including
// invalid ones, use [Tables]. Helpers without an error result fail the test if anything goes wrong.
package storetest

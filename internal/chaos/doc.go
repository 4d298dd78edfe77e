// Package chaos has the tests that break things around the engine while it works: worker processes are
// killed and frozen, the server is stopped and crashes, connections are cut between a commit and its answer.
//
// Workers note starts and settles in a file, which a checker compares with the database in the end.
//
// Most tests run in a short form with the others; "make chaos" runs the long ones, for less than five
// minutes. README.md describes what they check.
//
// What does not live here: races that can be forced within one process, which are tests of store and engine.
package chaos

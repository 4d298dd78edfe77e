// Package chaos holds the fault injection tests. Worker processes are killed and frozen, the server is stopped and
// crashed, and connections are cut between a commit and its response.
//
// Workers record starts and settles in a file, which a checker compares with the database at the end.
//
// "make test-full" runs a short form of most tests, and "make chaos" the long form, in under five minutes. README.md
// describes what they check.
//
// Races that can be forced within one process are tested beside the code that they concern.
package chaos

// This command runs the last release's own tests of the public packages and of the command against the current code.
// Run it with "make test-previous". docs/internals/releasing.md explains its report.
//
// The current tests cannot show that an old program still works, because whoever changes a behavior changes its test too. The
// release's tests can, but they also use internals, which are free to change, and one compile error stops a whole package. The
// command therefore works on a copy of the repository, and takes out of it the declarations that the compiler rejects.
//
// Suppose that the internal function plan.New has gained a parameter. TestPlan calls it, and so does the helper newFixture, which
// 200 other tests use. TestPlan is left out, and listed. Leaving out newFixture would cost all 200 tests, so the current helper of
// that name takes its place. If there is none, the next compilation rejects the helper's callers, and so on until the rest compiles.
//
// A compile error does not say whether a public name caused it. After any such error, the command therefore runs the comparison
// with the recorded Go API, and fails if that does.
package main

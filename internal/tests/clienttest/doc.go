// Package clienttest runs the tests of the Python and TypeScript clients against coppice serve, behind a proxy that injects
// faults. Run it with make clients-test; RUN selects files, as in RUN=TestClients/0.2.0/test_worker.py.
//
// It also runs each release's own tests, from the repository's history, against the current clients. A test is left out if a
// later version has the same text and the same helpers. The releases, and the tests that are expected to fail, are listed in
// releases_test.go.
package clienttest

// Package clienttest runs the tests of the Python and TypeScript clients against coppice serve, behind a proxy that injects
// faults. Run it with make clients-test; RUN selects files, as in RUN=TestClients/test_worker.py.
package clienttest

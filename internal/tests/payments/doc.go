// Package payments tests that a service which pays orders with tree.OnceFor pays none twice. The service runs in real processes, which
// are killed again and again, and its database crashes. The test plays the bank, so it has a ledger that does not depend on Coppice.
package payments

// Package paging tests a service that walks many rows: in a paged job, and with marks of its own and engine.FanOutTx. The service runs in real
// processes, which are killed again and again. For the marks, the test plays the mail provider, so it has a ledger that does not depend on Coppice.
package paging

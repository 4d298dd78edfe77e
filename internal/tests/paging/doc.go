// Package paging tests a mail service that pages through its own rows with engine.FanOutTx. The service runs in real processes,
// which are killed again and again. The test plays the mail provider, so it has a ledger that does not depend on Coppice.
package paging

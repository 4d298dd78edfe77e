// Package pgdb runs statements on one schema of a PostgreSQL database. It knows nothing about jobs. The rules that it
// implements are in docs/internals/sql.md.
//
//   - db.go, statements.go: the [DB], and the placeholders of its statements.
//   - tx.go, settings.go: the transaction helpers ([DB.Batch], [DB.Transact], [DB.Read]) and their options.
//   - caller_tx.go: [Tx], for statements that may run in a caller's pgx or database/sql transaction.
//   - pipeline.go: a [Tx] that sends several statements in each round trip.
//   - poll.go: reads without BEGIN and COMMIT.
//   - conn.go, reset.go, spare.go, timeout.go: acquiring connections, and replacing those that no longer work.
//   - outside.go, shortage.go: limiting the connections outside the pool, and sharing the pool's when the server allows no more.
//   - credentials.go: passwords and certificates that change.
//   - hosts.go, failover.go: finding the primary among several hosts, and leaving a former one.
//   - errors.go, retry.go, batch_size.go: error classes, retries, and batches that shrink after a timeout.
//   - params.go, rows.go, encoding.go: writing parameters and reading rows.
//   - durations.go: SQL for durations, and steps that limit and measure a statement's time.
package pgdb

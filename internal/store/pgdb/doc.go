// Package pgdb runs statements on one schema: connections, transactions, planner settings, retries and error classes. It
// knows nothing about jobs.
package pgdb

// Package jobsql holds what several protocols must agree on: the fence, column lists, shared SQL conditions, redaction,
// and the reads of one job.
package jobsql

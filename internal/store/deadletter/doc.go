// Package deadletter reads, edits, restores, deletes and purges dead letters, singly or in durable bulk operations. See
// docs/internals-dlq.md.
package deadletter

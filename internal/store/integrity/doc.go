// Package integrity checks the invariants and the state of the database, and repairs what can be repaired.
package integrity

// Package settle records the outcomes of attempts, and updates the parents in the same transaction. See
// docs/internals/settle.md.
package settle
